// SPDX-License-Identifier: Apache-2.0
#include "inspection.hpp"

#include "base/json_text.hpp"
#include "base/utf8.hpp"
#include "base/what_of.hpp"
#include "entities/runtime/store_access/shape_registry.hpp"
#include "entities/runtime/store_access/storage.hpp"
#include "entities/store/row_names.hpp"
#include "row_json.hpp"
#include "state_printer.hpp"
#include <boost/json/serialize.hpp>

namespace muster::sharding {
namespace {

/// Adds what the store has to what the host knows, and replies. On the node's loop.
struct Inspection : std::enable_shared_from_this<Inspection> {
    static constexpr std::uint32_t rows_max = 100;
    struct RecordedShapes {
        bool all_fit = false;
    };

    /// `shapes` is null if the state needs no check.
    void start(const NodeInternals& node, const Storage* storage, ShapeRegistry* shapes,
               const std::string& key) {
        const auto store = storage ? storage->store() : nullptr;
        if (!store) return reply();
        timeout = node.call_after(std::chrono::seconds{2}, [weak = weak_from_this()] {
            if (const auto self = weak.lock()) self->give_up("no result within 2 s");
        });
        const auto done = [node, self = shared_from_this()](auto read) {
            node.post([self, read = std::move(read)]() mutable {
                if (!self->asker) return;
                if (!read) return self->give_up(read.error().message());
                self->add(*std::move(read));
                if (--self->reads_left == 0) self->reply();
            });
        };
        if (shapes) { // another release may have recorded its shape since this host has read them
            ++reads_left;
            shapes->refresh(0, [shapes, done](const result<void>& read) {
                using Read = result<RecordedShapes>;
                done(read ? Read{RecordedShapes{!shapes->has_incompatible_shape()}} : Read{read.error()});
            });
        }
        store->load_unclaimed({storage->scope(), key, {}}, done);
        const KeyClaim unclaimed{storage->scope(), key, {}};
        // Apart, so that large reminders hide no send.
        store->read_waiting_rows(unclaimed, {.reminders = {.due_by = end_of_time, .rows_max = rows_max}},
                                 done);
        store->read_waiting_rows(unclaimed,
                                 {.senders = {.senders_max = rows_max, .rows_per_sender = rows_max}}, done);
        store->count_waiting_rows(unclaimed, done);
        facts["reminders"].emplace_array();
        facts["sends"].emplace_array();
    }

    void add(StoredState stored) {
        facts["version"] = stored.version;
        if (stored.state) facts["storedBytes"] = stored.state->size();
        if (!state) state = std::move(stored.state);
    }

    void add(RecordedShapes recorded) { is_checked = recorded.all_fit; }

    void add(WaitingRowCounts counts) {
        facts["reminderCount"] = counts.reminders;
        facts["sendCount"] = counts.sends;
        facts["keptReplies"] = counts.kept_replies;
    }

    void add(WaitingRowPage page) {
        for (StoredReminder& stored : page.rows) {
            boost::json::array& list =
                facts[store::is_send_name(stored.name) ? "sends" : "reminders"].as_array();
            if (list.size() < rows_max) list.push_back(describe_row(parse_row(std::move(stored)), now));
        }
    }

    void give_up(const std::string& why) {
        facts["storeError"] = to_utf8(why);
        reply();
    }

    void reply() {
        if (!asker) return;
        auto send = [to = std::exchange(asker, {}), known = std::move(facts)](StateJson json) mutable {
            if (!json.error.empty()) known["stateError"] = to_utf8(json.error);
            const std::string text =
                json_text::with_member(boost::json::serialize(known), "state", json.text);
            to.reply({.manifest = reply_manifest, .payload = payload_of(text)});
        };
        state_printer->print(std::move(state), is_checked, std::move(send));
    }

    Responder asker;
    boost::json::object facts;
    std::optional<std::string> state;
    std::optional<StatePrinter> state_printer;
    Registration timeout;
    WallTime now{};
    int reads_left = 4;
    bool is_checked = false; ///< the state is known to fit
};

bool inherits_fitting_state(const Cell& cell) {
    const PendingWork* const pending = cell.pending_if_any();
    if (!pending || !pending->inheritance || !pending->inheritance->has_state) return false;
    const ShapeMark mark{pending->inheritance->shape_tag, pending->inheritance->shape};
    ShapeRegistry& shapes = *cell.context().shapes;
    // Only a hand-over without a store carries the shape itself.
    return cell.context().storage ? mark.tag == shapes.own_tag() : shapes.check(mark).has_value();
}

} // namespace

void show_entity(Cell& cell, Responder asker) {
    // By LifeCycle::Phase.
    constexpr std::array phases{"stopped",  "starting", "running", "stopping",
                                "stopping", "stopping", "stopping"};
    const ActorContext& context = cell.context();
    const PendingWork* const pending = cell.pending_if_any();
    const auto look = std::make_shared<Inspection>();
    look->asker = std::move(asker);
    look->now = cell.wall_now();
    look->state_printer.emplace(context, cell.loop());
    look->is_checked = cell.actor() || inherits_fitting_state(cell);
    look->facts["status"] =
        cell.is_borrowed() ? "moving" : phases.at(static_cast<std::size_t>(cell.life().phase));
    look->facts["waitingMessages"] =
        (pending ? pending->backlog.size() : 0) + (pending && pending->borrow ? pending->borrow->held : 0);
    if (const Turn* const turn = cell.exclusive_turn()) look->facts["turn"] = to_utf8(turn->manifest());
    try {
        if (cell.actor())
            look->state = cell.state().encode(context);
        else if (pending && pending->inheritance && pending->inheritance->has_state)
            look->state = pending->inheritance->state;
    } catch (...) {
        look->facts["stateError"] = to_utf8(what_of(std::current_exception()));
    }
    if (look->state) look->facts["memoryBytes"] = look->state->size();
    const bool needs_check = !look->is_checked && context.type.state_as_json;
    context.node.post([look, node = context.node, storage = context.storage,
                       shapes = needs_check ? context.shapes : nullptr, key = std::string{cell.key()}] {
        look->start(node, storage.get(), shapes.get(), key);
    });
}

void list_keys(const ActorContext& context, std::string_view query, Responder asker) {
    const auto store = context.storage ? context.storage->store() : nullptr;
    if (!store) return asker.fail({Errc::not_supported, {}, "this type has no store"});
    auto decoded = decode_record<StoredKeyQuery>(query);
    if (!decoded) return asker.fail(for_asker(decoded.error()));
    auto done = [asker = std::move(asker)](const result<StoredKeyPage>& page) mutable {
        if (!page) return asker.fail(for_asker(page.error()));
        const std::string bytes = encode_record(*page);
        asker.reply({.manifest = reply_manifest, .payload = payload_of(bytes)});
    };
    store->list_stored_keys(context.storage->scope(), *std::move(decoded), std::move(done));
}

} // namespace muster::sharding
