// SPDX-License-Identifier: Apache-2.0
#include "shape_registry.hpp"

#include "wire/shape_fit.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// Every key of a hand-over carries it. That is room for some 60 fields.
constexpr std::size_t handed_shape_bytes_max = 1024;
/// One for each release whose states may still wait for their next start. Beyond it the oldest is forgotten.
constexpr std::size_t long_shapes_max = 16;
/// A record takes three calls of the store. Later hand-overs carry the shape's text instead.
constexpr std::chrono::seconds hand_over_delay_max{1};
/// A refused host notices within this time that the rows are gone, or that an operator has named their shape.
constexpr std::chrono::seconds refusal_check_interval{5};
/// Writes wait for the search before a record. In muster's own stores this is 100 000 rows, and well below a
/// second.
constexpr std::size_t pages_before_record_max = 10;

} // namespace

ShapeRegistry::ShapeRegistry(NodeInternals node, const ActorOptions& options, const detail::ActorType& type,
                             std::shared_ptr<Storage> storage, OnRefusal on_refusal)
    : node_(std::move(node)), name_(options.name), storage_(std::move(storage)),
      on_refusal_(std::move(on_refusal)), has_hook_(type.convert_state != nullptr),
      allows_misfits_(options.allows_incompatible_states) {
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
    needs_record_ = storage_ != nullptr;
}

ShapeMark ShapeRegistry::own_mark() const {
    const bool has_text = (!storage_ || needs_record()) && own_text_.size() <= handed_shape_bytes_max;
    return {own_tag_, has_text ? own_text_ : std::string{}};
}

std::vector<std::string> ShapeRegistry::long_shapes() const {
    std::vector<std::string> texts;
    if (storage_) return texts;
    const std::scoped_lock lock{mutex_};
    texts.reserve(long_shapes_.size());
    for (const auto& [tag, text] : long_shapes_) texts.push_back(text);
    if (own_text_.size() > handed_shape_bytes_max) texts.push_back(own_text_);
    return texts;
}

void ShapeRegistry::learn_long_shapes(std::vector<std::string> texts) {
    const std::scoped_lock lock{mutex_};
    for (std::string& text : texts) {
        const std::uint64_t tag = wire::tag_of_shape(text);
        if (tag == own_tag_) continue;
        std::erase_if(long_shapes_, [tag](const auto& known) { return known.first == tag; });
        if (long_shapes_.size() == long_shapes_max) long_shapes_.erase(long_shapes_.begin());
        long_shapes_.emplace_back(tag, std::move(text));
    }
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
    if (mark.tag == 0) return untagged_fit_;
    if (const Entry* const recorded = find(mark.tag)) return recorded->fit;
    const auto known = std::ranges::find(long_shapes_, mark.tag, [](const auto& one) { return one.first; });
    if (const std::string& text = known == long_shapes_.end() ? mark.text : known->second; !text.empty()) {
        if (handed_over_.text != text) handed_over_ = compare(text);
        return handed_over_.fit;
    }
    // It has been dropped or lost. If no recorded edit is incompatible, there is no sign that this one is.
    if (std::ranges::all_of(recorded_, &Entry::fits)) return {};
    return Error{Errc::not_found, "shape " + std::to_string(mark.tag),
                 "the store has no record of it; let the release that wrote this state write one more"};
}

bool ShapeRegistry::has_incompatible_shape() const {
    const std::scoped_lock lock{mutex_};
    return !std::ranges::all_of(recorded_, &Entry::fits);
}

bool ShapeRegistry::is_outdated(std::optional<std::uint64_t> tag, std::uint32_t doubts) const {
    if (own_tag_ == 0) return false;
    if (doubts > settled_doubts_.load(std::memory_order_relaxed)) return true;
    if (!tag || *tag == own_tag_) return false;
    const std::scoped_lock lock{mutex_};
    // Before an untagged state is refused, an operator may have named its shape.
    return *tag == 0 ? !untagged_fit_ && !has_hook_ : !find(*tag);
}

std::optional<Error> ShapeRegistry::refusal() const {
    const std::scoped_lock lock{mutex_};
    return refusal_;
}

// --- requests

void ShapeRegistry::refresh(std::uint32_t doubts, EntityStore::Done<void> done) {
    request_round(Purpose::Read, doubts, std::move(done));
}

void ShapeRegistry::check_stored_states(EntityStore::Done<void> done) {
    request_round(Purpose::Check, 0, std::move(done));
}

bool ShapeRegistry::use_own_tag() noexcept {
    if (needs_record()) return false;
    if (!has_used_own_tag_.load(std::memory_order_relaxed)) has_used_own_tag_ = true;
    return true;
}

void ShapeRegistry::record(EntityStore::Done<void> done) {
    const std::optional<Error> why = refusal();
    if (!why) return request_round(Purpose::Record, 0, std::move(done));
    if (done) done(*why);
}

void ShapeRegistry::record_for_hand_over(EntityStore::Done<void> done) {
    std::unique_lock lock{mutex_};
    if (has_delayed_hand_overs_) {
        lock.unlock();
        record({});
        return done({});
    }
    hand_overs_.push_back(std::move(done));
    if (hand_overs_.size() > 1) return;
    lock.unlock();
    const auto release = [weak = weak_from_this()](const auto&... /*outcome*/) {
        if (const auto self = weak.lock()) self->release_hand_overs();
    };
    node_.call_after(hand_over_delay_max, release).detach();
    record(release);
}

void ShapeRegistry::release_hand_overs() {
    std::unique_lock lock{mutex_};
    has_delayed_hand_overs_ = needs_record();
    Waiting waiting = std::exchange(hand_overs_, {});
    lock.unlock();
    for (auto& done : waiting) done({});
}

void ShapeRegistry::request_round(Purpose purpose, std::uint32_t doubts, EntityStore::Done<void> done) {
    const std::scoped_lock lock{mutex_};
    if (!this_round_ && !next_round_) node_.post([self = shared_from_this()] { self->begin_round(); });
    Round& round = next_round_ ? *next_round_ : next_round_.emplace(Round{});
    round.purpose = std::max(round.purpose, purpose);
    round.doubts = std::max(round.doubts, doubts);
    if (done) round.waiting.push_back(std::move(done));
}

void ShapeRegistry::stop() {
    std::unique_lock lock{mutex_};
    const std::tuple waiting{std::exchange(this_round_, {}), std::exchange(next_round_, {}),
                             std::exchange(hand_overs_, {})};
    lock.unlock();
}

// --- a round

void ShapeRegistry::begin_round() {
    {
        const std::scoped_lock lock{mutex_};
        if (this_round_ || !next_round_) return;
        purpose_ = next_round_->purpose;
        this_round_ = std::exchange(next_round_, {});
    }
    table_.update(
        [weak = weak_from_this()](ShapeRecord stored, EntityStore::Done<ShapeRecord> done) {
            if (const auto self = weak.lock()) self->complete(std::move(stored), std::move(done));
        },
        [weak = weak_from_this()](const result<ShapeRecord>& outcome) {
            if (const auto self = weak.lock()) self->end_round(outcome);
        });
}

/// Adds what the database has lost since the last read, and the own shape if it is needed and may be used.
void ShapeRegistry::complete(ShapeRecord stored, EntityStore::Done<ShapeRecord> done) {
    // Only the node's loop changes these members, so it reads them without the lock.
    for (const Entry& known : recorded_) restore_shape(stored, known.text);
    // The database has lost the record, unless an operator has named the shape.
    if (stored.named_tag == 0 && has_mixed_untagged_rows_) stored.has_mixed_untagged_rows = true;
    if (has_used_own_tag_) add_shape(stored, own_text_);
    if (purpose_ == Purpose::Read) return done(std::move(stored));

    ShapeMisfits misfits =
        has_hook_ || allows_misfits_ ? ShapeMisfits{} : blocking_misfits(stored, own_text_);
    auto on_decided = [weak = weak_from_this(), stored = std::move(stored),
                       done = std::move(done)](const result<void>& decided) mutable {
        const auto self = weak.lock();
        if (!self) return;
        if (!decided) return done(decided.error());
        if (!self->refusal_ && self->purpose_ == Purpose::Record) add_shape(stored, self->own_text_);
        done(std::move(stored));
    };
    decide_refusal(std::move(misfits), std::move(on_decided));
}

/// The search begins where the last one has ended, since the rows found there usually still exist.
void ShapeRegistry::decide_refusal(ShapeMisfits misfits, EntityStore::Done<void> done) {
    if (misfits.empty()) {
        set_refusal(nullptr);
        return done({});
    }
    std::vector<std::uint64_t> tags;
    for (const auto& [tag, misfit] : misfits) tags.push_back(tag);
    auto then = [weak = weak_from_this(), misfits = std::move(misfits),
                 done = std::move(done)](const result<ShapeTable::Found>& found) mutable {
        const auto self = weak.lock();
        if (!self) return;
        if (found) return self->on_searched(std::move(misfits), *found, std::move(done));
        done(found.error());
    };
    table_.find_rows(std::move(tags), misfit_page_,
                     purpose_ == Purpose::Record ? pages_before_record_max : ShapeTable::all_pages,
                     std::move(then));
}

void ShapeRegistry::on_searched(ShapeMisfits misfits, const ShapeTable::Found& found,
                                EntityStore::Done<void> done) {
    const Error* misfit = misfit_with_rows(misfits, found.page);
    const bool was_partial = !std::exchange(misfit_page_, found.from).empty();
    if (found.is_cut) {
        // A shape that was recorded since the last whole search counts as used, until the next one.
        for (const std::uint64_t tag : unused_tags_) misfits.erase(tag);
        misfit = misfit_without_counts(misfits);
    } else if (!misfit && was_partial) {
        return decide_refusal(std::move(misfits), std::move(done));
    } else if (!misfit) {
        unused_tags_.clear();
        for (const auto& [tag, why] : misfits) unused_tags_.push_back(tag);
    }
    set_refusal(misfit);
    done({});
}

void ShapeRegistry::set_refusal(const Error* misfit) {
    std::optional<Error> why;
    if (misfit) why = host_refusal(name_, *misfit);
    std::unique_lock lock{mutex_};
    const bool was_refused = std::exchange(refusal_, why).has_value();
    lock.unlock();
    if (!why && !was_refused) return;
    on_refusal_(why);
    if (!why) return node_.log(LogLevel::Info, "sharding.host.compatible", {{"name", name_}});
    if (!was_refused)
        node_.log(LogLevel::Error, "sharding.host.incompatible", {{"name", name_}, {"error", why->advice}});
}

void ShapeRegistry::check_again_later() {
    if (std::exchange(is_check_planned_, true)) return;
    const auto again = [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self) return;
        self->is_check_planned_ = false;
        self->check_stored_states({});
    };
    node_.call_after(refusal_check_interval, again).detach();
}

void ShapeRegistry::learn(const ShapeRecord& stored) {
    std::vector<Entry> entries;
    entries.reserve(stored.shapes.size());
    for (const std::string& text : stored.shapes) {
        const Entry* const known = find(wire::tag_of_shape(text));
        entries.push_back(known ? *known : compare(text));
    }
    result<void> untagged_fit;
    if (untagged_shape(stored)) untagged_fit = entries.front().fit;
    if (!untagged_fit && is_untagged_shape_assumed(stored)) untagged_fit = as_assumed(untagged_fit.error());

    const std::scoped_lock lock{mutex_};
    recorded_ = std::move(entries);
    has_mixed_untagged_rows_ = stored.has_mixed_untagged_rows;
    untagged_fit_ = std::move(untagged_fit);
    needs_record_ = !find(own_tag_);
}

void ShapeRegistry::end_round(const result<ShapeRecord>& outcome) {
    if (outcome) learn(*outcome);
    std::unique_lock lock{mutex_};
    std::optional<Round> ended = std::exchange(this_round_, {});
    const bool is_refused = refusal_.has_value();
    lock.unlock();
    if (!ended) return; // it has stopped
    if (outcome) settled_doubts_ = std::max(settled_doubts_.load(), ended->doubts);
    if (is_refused) check_again_later();
    for (auto& done : ended->waiting) done(outcome ? result<void>{} : result<void>{outcome.error()});
    begin_round();
}

} // namespace muster::sharding
