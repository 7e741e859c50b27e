// SPDX-License-Identifier: Apache-2.0
#include "shape_commands.hpp"

#include "base/byte_encoding.hpp"
#include "entities/runtime/store_access/shape_registry.hpp"
#include "row_json.hpp"
#include "shape_json.hpp"
#include <boost/json/serialize.hpp>
#include <charconv>

namespace muster::sharding {
namespace {

Error shape_command_refusal(std::string why) { return {Errc::invalid_argument, {}, std::move(why)}; }

Error unknown_shape_tag() {
    return shape_command_refusal("the type has no shape with this tag; `muster entity shapes` lists them");
}

/// It may outlive the type.
class ShapeCommand : public std::enable_shared_from_this<ShapeCommand> {
public:
    ShapeCommand(const ActorContext& context, Responder asker)
        : node_(context.node), name_(context.options.name), handlers_(context.type.handlers),
          registry_(context.shapes), table_(context.node, context.storage), asker_(std::move(asker)) {}

    void list(std::string from) {
        table_.count(std::move(from), [self = shared_from_this()](result<StateShapePage> page) {
            if (!page) return self->fail(page.error());
            // Afterwards, so that the record has each tag that was counted.
            self->table_.read([self, rows = *std::move(page)](const result<ShapeRecord>& record) {
                if (!record) return self->fail(record.error());
                boost::json::object all =
                    describe_shapes(*record, &rows, self->registry_->own_text(), self->handlers_);
                if (rows.next) all["next"] = to_hex(*rows.next);
                self->reply(all);
            });
        });
    }

    void forget(std::uint64_t tag) {
        change(tag, "forgotten", [self = shared_from_this(), tag](ShapeRecord record, Edited done) {
            self->forget_if_unused(tag, std::move(record), std::move(done));
        });
    }

    void assume(std::uint64_t tag) {
        change(tag, "assumed", [registry = registry_, tag](ShapeRecord record, Edited done) {
            const std::string* const found =
                tag == registry->own_tag() ? &registry->own_text() : find_shape(record, tag);
            if (!found) return done(unknown_shape_tag());
            name_untagged_shape(record, std::string{*found});
            done(std::move(record));
        });
    }

    void fail(const Error& why) { asker_.fail(for_asker(why)); }

private:
    using Edited = EntityStore::Done<ShapeRecord>;

    void forget_if_unused(std::uint64_t tag, ShapeRecord record, Edited done) const {
        const std::string* const shape = find_shape(record, tag);
        if (!shape && std::ranges::count(record.forgotten_tags, tag) == 0) return done(unknown_shape_tag());
        if (!shape) return done(std::move(record));
        if (tag == registry_->own_tag())
            return done(shape_command_refusal("the host that has answered runs this shape"));

        // Otherwise untagged rows would count as the second shape.
        std::vector<std::uint64_t> tags{tag};
        if (shape == untagged_shape(record)) tags.push_back(0);
        auto on_searched = [tag, record = std::move(record),
                            done = std::move(done)](const result<ShapeTable::Found>& found) mutable {
            if (!found) return done(found.error());
            if (found->page.rows_by_shape.contains(tag))
                return done(shape_command_refusal("stored states still have this shape"));
            if (!found->page.rows_by_shape.empty())
                return done(shape_command_refusal("untagged states count as this shape; if they have "
                                                  "another, name it with `muster entity assume-shape`"));
            forget_shape(record, tag);
            done(std::move(record));
        };
        table_.find_rows(std::move(tags), {}, ShapeTable::all_pages, std::move(on_searched));
    }

    void change(std::uint64_t tag, const char* outcome, ShapeTable::Edit edit) {
        table_.update(std::move(edit),
                      [self = shared_from_this(), tag, outcome](const result<ShapeRecord>& record) {
                          if (!record) return self->fail(record.error());
                          self->node_.log(LogLevel::Warning, "sharding.shapes.changed",
                                          {{"name", self->name_}, {outcome, std::to_string(tag)}});
                          self->announce_change();
                          boost::json::object facts;
                          facts[outcome] = std::to_string(tag);
                          self->reply(facts);
                      });
    }

    /// To all members, itself included, since a refused host does not know which of them host the type.
    void announce_change() const {
        const std::string path = control_path_of(name_);
        const auto state = node_.snapshot().state;
        for (const Member& member : state->latest().members())
            if (state->is_own_dc(member))
                node_.tell(member.address(),
                           {.target_path = path, .manifest = shapes_changed_manifest, .priority = true});
    }

    void reply(const boost::json::object& facts) {
        const std::string text = boost::json::serialize(facts);
        asker_.reply({.manifest = reply_manifest, .payload = payload_of(text)});
    }

    const NodeInternals node_;
    const std::string name_;
    const std::span<const detail::ActorHandler> handlers_; ///< static
    const std::shared_ptr<ShapeRegistry> registry_;
    const ShapeTable table_;
    Responder asker_;
};

} // namespace

bool takes_shape_command(const ActorContext& context, const Delivery& message) {
    const std::string_view manifest = message.manifest();
    if (manifest == shapes_changed_manifest) {
        if (context.storage && context.shapes->own_tag() != 0) context.shapes->refresh(0, {});
        return true;
    }
    if (manifest != list_shapes_manifest && manifest != forget_shape_manifest &&
        manifest != assume_shape_manifest)
        return false;
    if (!context.storage) {
        message.responder().fail({Errc::not_supported, {}, "this type has no store"});
        return true;
    }

    const auto command = std::make_shared<ShapeCommand>(context, message.responder());
    const std::string_view text = message.text();
    std::uint64_t tag = 0;
    const char* const end = text.data() + text.size();
    if (manifest == list_shapes_manifest)
        command->list(std::string{text});
    else if (std::from_chars(text.data(), end, tag).ptr != end || tag == 0)
        command->fail(unknown_shape_tag());
    else if (manifest == forget_shape_manifest)
        command->forget(tag);
    else
        command->assume(tag);
    return true;
}

} // namespace muster::sharding
