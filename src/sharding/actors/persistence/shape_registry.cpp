// SPDX-License-Identifier: Apache-2.0
#include "shape_registry.hpp"

#include "wire/shape_fit.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// Five years of a new shape each week. Beyond either limit the oldest shapes go, except the first.
constexpr std::size_t recorded_shapes_max = 256;
constexpr std::size_t recorded_shape_bytes_max = std::size_t{1} << 20;
/// A write loses only against that of another program, and few programs start at one time.
constexpr int shape_writes_max = 8;
/// Every key of a hand-over carries it. That is room for some 60 fields.
constexpr std::size_t handed_shape_bytes_max = 1024;

KeyClaim shape_row_of(const StoreScope& scope) {
    return {std::make_shared<const StoreScope>(StoreScope{scope.cluster, scope.data_center, "muster.shapes"}),
            scope.type,
            {}};
}

bool has_room_for(const ShapeRecord& record, std::string_view shape) noexcept {
    std::size_t bytes = shape.size();
    for (const std::string& recorded : record.shapes) bytes += recorded.size();
    return record.shapes.size() < recorded_shapes_max && bytes <= recorded_shape_bytes_max;
}

} // namespace

ShapeRegistry::ShapeRegistry(NodeServices node, std::string name, const detail::ActorType& type,
                             std::shared_ptr<Storage> storage)
    : node_(std::move(node)), name_(std::move(name)), storage_(std::move(storage)),
      has_hook_(type.convert_state != nullptr) {
    if (!type.state_shape) return;
    own_text_ = type.state_shape();
    if (auto parsed = wire::Shape::parse(own_text_)) {
        own_shape_ = *std::move(parsed);
    } else {
        own_text_ = own_shape_.root().word;
        node_.log(LogLevel::Warning, "sharding.state.unchecked",
                  {{"name", name_}, {"error", parsed.error().message()}});
    }
    own_tag_ = wire::tag_of_shape(own_text_);
}

ShapeMark ShapeRegistry::own_mark() const {
    return {own_tag_, !storage_ && own_text_.size() <= handed_shape_bytes_max ? own_text_ : std::string{}};
}

// --- checks

/// Logs a shape that does not fit.
ShapeRegistry::Entry ShapeRegistry::compare(std::string text) const {
    Entry entry{wire::tag_of_shape(text), std::move(text)};
    const auto shape = wire::Shape::parse(entry.text);
    const auto fit = shape ? wire::check_fit(*shape, own_shape_) : result<void>{shape.error()};
    if (fit) return entry;
    entry.fit = Error{Errc::mismatch, fit.error().subject, fit.error().advice};
    node_.log(has_hook_ ? LogLevel::Warning : LogLevel::Error, "sharding.state.incompatible",
              {{"name", name_},
               {"field", fit.error().subject},
               {"error", fit.error().advice + ", or convert such states in on_unreadable_state"}});
    return entry;
}

const ShapeRegistry::Entry* ShapeRegistry::find(std::uint64_t tag) const noexcept {
    const auto found = std::ranges::find(recorded_, tag, &Entry::tag);
    return found == recorded_.end() ? nullptr : &*found;
}

result<void> ShapeRegistry::check(const ShapeMark& mark) {
    if (mark.tag == own_tag_ || own_tag_ == 0) return {};
    const std::scoped_lock lock{mutex_};
    if (mark.tag == 0) {
        const bool is_first = !recorded_.empty() && storage_->has_queue_calls() && !has_mixed_untagged_rows_;
        return is_first ? recorded_.front().fit : result<void>{};
    }
    if (const Entry* const recorded = find(mark.tag)) return recorded->fit;
    if (!mark.text.empty()) {
        if (handed_over_.text != mark.text) handed_over_ = compare(mark.text);
        return handed_over_.fit;
    }
    // It has been dropped or lost. If no recorded edit is incompatible, there is no sign that this one is.
    if (std::ranges::all_of(recorded_, &Entry::fits)) return {};
    return Error{Errc::not_found, "shape " + std::to_string(mark.tag),
                 "the store has no record of it; start the release that wrote this state once more"};
}

bool ShapeRegistry::has_incompatible_shape() const {
    const std::scoped_lock lock{mutex_};
    return !std::ranges::all_of(recorded_, &Entry::fits);
}

// --- the row in the store

bool ShapeRegistry::is_outdated(std::uint64_t tag, std::uint32_t doubts) const {
    if (own_tag_ == 0) return false;
    if (doubts > settled_doubts_.load(std::memory_order_relaxed)) return true;
    if (tag == 0 || tag == own_tag_) return false;
    const std::scoped_lock lock{mutex_};
    return !find(tag);
}

void ShapeRegistry::refresh(std::uint32_t doubts, EntityStore::Done<void> done) {
    const std::scoped_lock lock{mutex_};
    next_doubts_ = std::max(next_doubts_, doubts);
    if (done) next_round_.push_back(std::move(done));
    if (!std::exchange(is_busy_, true)) node_.post([self = shared_from_this()] { self->begin_round(); });
}

void ShapeRegistry::stop() {
    std::unique_lock lock{mutex_};
    const std::pair waiting{std::exchange(this_round_, {}), std::exchange(next_round_, {})};
    lock.unlock();
}

void ShapeRegistry::begin_round() {
    {
        const std::scoped_lock lock{mutex_};
        this_round_ = std::exchange(next_round_, {});
        round_doubts_ = next_doubts_;
    }
    read(0);
}

void ShapeRegistry::read(int writes) {
    const auto store = storage_->store();
    if (!store) return;
    store->load(shape_row_of(*storage_->scope()),
                [node = node_, weak = weak_from_this(), writes](result<StoredState> row) {
                    node.post([weak, writes, row = std::move(row)] {
                        const auto self = weak.lock();
                        if (self && row) self->on_read(*row, writes);
                        if (self && !row) self->end_round(row.error());
                    });
                });
}

void ShapeRegistry::on_read(const StoredState& row, int writes) {
    auto record = row.state ? decode_record<ShapeRecord>(*row.state) : ShapeRecord{};
    if (!record)
        return end_round(Error{Errc::malformed, "the row " + name_ + " of the type muster.shapes",
                               "restore or delete it; " + record.error().message()});
    if (!complete(*record)) {
        learn(*record);
        return end_round({});
    }
    if (writes == shape_writes_max)
        return end_round(Error{Errc::io, "the row " + name_ + " of the type muster.shapes",
                               "other writers have replaced each write of this host"});

    const auto store = storage_->store();
    if (!store) return;
    // Of two writes with one version the first counts, so the row is read again.
    store->save(shape_row_of(*storage_->scope()), row.version + 1, encode_record(*record),
                [node = node_, weak = weak_from_this(), writes](result<void> saved) {
                    node.post([weak, writes, saved = std::move(saved)] {
                        const auto self = weak.lock();
                        if (self && saved) self->read(writes + 1);
                        if (self && !saved) self->end_round(saved);
                    });
                });
}

/// Adds this program's shape, and what the database has lost since the last read. False if nothing is
/// missing.
bool ShapeRegistry::complete(ShapeRecord& record) const {
    std::vector<std::string>& shapes = record.shapes;
    const auto lacks = [&shapes](const std::string& text) { return std::ranges::count(shapes, text) == 0; };
    const ShapeRecord before = record;
    const std::scoped_lock lock{mutex_};
    for (const Entry& known : recorded_)
        if (lacks(known.text) && has_room_for(record, known.text)) shapes.push_back(known.text);
    if (lacks(own_text_)) {
        while (shapes.size() > 1 && !has_room_for(record, own_text_)) shapes.erase(shapes.begin() + 1);
        shapes.push_back(own_text_);
    }

    record.has_mixed_untagged_rows = record.has_mixed_untagged_rows || has_mixed_untagged_rows_;
    if (const auto first = wire::Shape::parse(shapes.front()); first && !storage_->has_queue_calls())
        record.has_mixed_untagged_rows =
            record.has_mixed_untagged_rows || !wire::check_fit(*first, own_shape_);
    return record != before;
}

void ShapeRegistry::learn(const ShapeRecord& record) {
    std::vector<Entry> entries;
    entries.reserve(record.shapes.size());
    // Only the node's loop changes recorded_, so the comparisons need no lock.
    for (const std::string& text : record.shapes) {
        const Entry* const known = find(wire::tag_of_shape(text));
        entries.push_back(known ? *known : compare(text));
    }
    const std::scoped_lock lock{mutex_};
    recorded_ = std::move(entries);
    has_mixed_untagged_rows_ = record.has_mixed_untagged_rows;
}

void ShapeRegistry::end_round(const result<void>& outcome) {
    std::unique_lock lock{mutex_};
    if (outcome) settled_doubts_ = round_doubts_;
    Waiting waiting = std::exchange(this_round_, {});
    const bool repeats = !next_round_.empty() || next_doubts_ != round_doubts_;
    is_busy_ = repeats;
    lock.unlock();
    for (auto& done : waiting) done(outcome);
    if (repeats) begin_round();
}

} // namespace muster::sharding
