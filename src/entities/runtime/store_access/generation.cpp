// SPDX-License-Identifier: Apache-2.0
#include "generation.hpp"

#include "entities/shards/activity/type_meter.hpp"
#include "entities/shards/group/hosting.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds identity_poll_interval{50};
constexpr std::chrono::seconds life_beat_interval{5};
constexpr std::chrono::seconds outranked_watch_interval{1};
static_assert(life_beat_interval + rival_silence_max + 2 * outranked_watch_interval <=
                  std::chrono::seconds{40},
              "the time in internals/actors.md");
static_assert(life_beat_interval * SideWatch::lone_beats_min >= rival_silence_max);
// The first watch() may count two intervals that it has not watched.
static_assert(rival_silence_max - unwatched_silence_max > life_beat_interval + 2 * outranked_watch_interval);
constexpr std::chrono::seconds last_record_wait_max{1};
/// How long a lease that watch() has seen counts as held. watch() runs several times a second, so an older
/// sighting means that this host has stalled, and may have been removed.
constexpr std::chrono::seconds lease_sighting_lasts{1};

KeyClaim life_row_of(const StoreScope& scope) {
    return {std::make_shared<const StoreScope>(StoreScope{scope.cluster, scope.data_center, "muster.lives"}),
            scope.type,
            {}};
}

WallTime wall_time_of(const NodeInternals& node) {
    WallTime now;
    node.with_runtime([&now](net::Runtime& runtime) { now = runtime.wall_now(); });
    return now;
}

} // namespace

Generation::Generation(NodeInternals node, std::shared_ptr<Storage> storage)
    : node_(std::move(node)), storage_(std::move(storage)), row_(life_row_of(*storage_->scope())) {}

void Generation::get(EntityStore::Done<std::uint64_t> done) {
    std::unique_lock lock{mutex_};
    if (const std::uint64_t number = known_; number != 0) {
        lock.unlock();
        return done(number);
    }
    waiting_.push_back(std::move(done));
    if (!std::exchange(is_busy_, true)) node_.post([self = shared_from_this()] { self->start(); });
}

void Generation::refresh() {
    const std::scoped_lock lock{mutex_};
    known_ = 0;
    must_repeat_ = true;
    if (!std::exchange(is_busy_, true)) node_.post([self = shared_from_this()] { self->start(); });
}

void Generation::note_rewound(std::uint64_t generation) {
    storage_->alarms().note_rewound(row_.key, std::max(generation, known()));
    refresh();
}

void Generation::note_refused_claim(Shard shard, const KeyFence& fence) {
    node_.post([self = shared_from_this(), shard, fence] {
        self->sides_.on_refused_claim(shard, fence, time_of(self->node_));
    });
}

void Generation::stop() {
    std::unique_lock lock{mutex_};
    const auto waiting = std::exchange(waiting_, {});
    lock.unlock();
}

void Generation::watch(Instant now, const Hosting& hosting, bool beats) {
    const bool has_expired = hosting.has_lease_expired();
    lease_seen_at_ = has_expired ? Instant::min() : now;
    const auto token_of = [&](Shard shard) {
        return has_expired ? std::nullopt : hosting.table().token(shard);
    };
    // A host that does not beat reads the row at once, to mark it. The poller waits for its next beat.
    if (sides_.confirm_refusal(now, token_of) && !beats && !is_outranked_)
        watched_at_ = now - life_beat_interval;

    // A new poller beats at once, so that a short-lived side is noticed. Beats also measure the other side's
    // silence, so a host that loses and regains the duty keeps their interval.
    is_poller_ = beats;
    is_watch_due_ = is_rewound() || (beats && now >= last_beat_at_ + life_beat_interval) ||
                    now >= watched_at_ + (is_outranked_ ? outranked_watch_interval : life_beat_interval);
    if (!is_watch_due_) return;
    if (const std::scoped_lock lock{mutex_}; std::exchange(is_busy_, true)) return;
    start();
}

/// Makes the next read the periodic one, whoever has asked for that read. Under load, fenced calls can cause
/// one refresh() after another, so that watch() never finds this object idle.
void Generation::begin_watch() {
    const Instant now = time_of(node_);
    // The other cluster cannot write either while the database is away.
    watched_for_ = std::min<Duration>(now - std::exchange(watched_at_, now), 2 * outranked_watch_interval);
    if (!is_poller_) return;
    beat_ = Beat::Due;
    last_beat_at_ = now;
}

void Generation::compare(std::uint64_t theirs, Instant now) noexcept {
    // After a freeze their number may be old.
    if (is_outranked_ || theirs == 0 || now >= watched_at_ + life_beat_interval) return;
    // After a failed refresh() an idle host must read again, or it would never prune.
    if (theirs == number_ && known_ != 0) watched_at_ = now;
    if (theirs > number_) watched_at_ = now - life_beat_interval;
}

void Generation::write_last_record(UniqueFunction<void()> done) {
    const auto store = storage_->store();
    if (!store || number_ == first_number_) return done();
    const auto end = [once = std::make_shared<UniqueFunction<void()>>(std::move(done))] {
        if (auto call = std::exchange(*once, {})) call();
    };
    node_.call_after(last_record_wait_max, end).detach();
    const auto on_row = [weak = weak_from_this(), end](const result<StoredState>& row) {
        const auto self = weak.lock();
        const auto open = self ? self->storage_->store() : nullptr;
        if (!open || !row) return end();
        auto last = decode_record<BeatRecord>(row->state.value_or(""));
        // A side that shares the generation may still run.
        if (!last || last->generation != self->number_ || last->is_shared) return end();
        last->has_stopped = true;
        open->save(self->row_, row->version + 1, self->encode_as_writer(*std::move(last)),
                   [node = self->node_, end](const result<void>&) { node.post(end); });
    };
    store->load(row_, [node = node_, on_row](result<StoredState> row) {
        node.post([on_row, row = std::move(row)] { on_row(row); });
    });
}

/// Goes on with `next(*this, value)` on the node's loop, or finishes with the error.
template <class T, class Next>
EntityStore::Done<T> Generation::then(Next next) {
    return [node = node_, weak = weak_from_this(), next](result<T> outcome) {
        node.post([weak, next, outcome = std::move(outcome)] {
            const auto self = weak.lock();
            if (self && outcome) next(*self, outcome);
            if (self && !outcome) self->finish(outcome.error());
        });
    };
}

void Generation::start() {
    if (!storage_->store()) return;
    const std::optional<ClusterId> id = node_.cluster_id();
    if (!id)
        return node_.call_after(identity_poll_interval, [self = shared_from_this()] { self->start(); })
            .detach();
    identity_ = std::to_string(id->formed_at_ms) + '/' + std::to_string(id->number);
    {
        const std::scoped_lock lock{mutex_};
        must_repeat_ = false;
    }
    if (std::exchange(is_watch_due_, false)) begin_watch();
    if (number_ == 0) {
        sides_ = SideWatch{id_of(node_.snapshot().self())}; // the uid may change until the node has joined
        return take_number({});
    }
    if (is_rewound()) return take_number_after_rewind(0);
    read();
}

/// Any type of this node may have noticed it.
bool Generation::is_rewound() const noexcept {
    return number_ != 0 && number_ <= storage_->alarms().rewound_generation();
}

/// The database may have lost generations too. Every host asks for the same identities, and so gets the same
/// number.
void Generation::take_number_after_rewind(std::uint64_t attempt) {
    const auto store = storage_->store();
    if (!store) return;
    const std::uint64_t rewound = storage_->alarms().rewound_generation();
    const auto next = [attempt, rewound](Generation& self, const result<std::uint64_t>& number) {
        if (*number <= rewound) return self.take_number_after_rewind(attempt + 1);
        self.number_ = *number;
        self.seen_version_ = 0;
        ++self.findings_;
        self.read();
    };
    store->generation(row_.scope->cluster, fmt::format("{}#rewound {}/{}", identity_, rewound, attempt),
                      then<std::uint64_t>(next));
}

void Generation::take_number(const std::string& suffix) {
    if (const auto store = storage_->store())
        store->generation(row_.scope->cluster, identity_ + suffix,
                          then<std::uint64_t>([](Generation& self, const result<std::uint64_t>& number) {
                              if (self.first_number_ == 0) self.first_number_ = *number;
                              self.number_ = *number;
                              self.read();
                          }));
}

void Generation::read() {
    if (const auto store = storage_->store())
        store->load(row_, then<StoredState>(
                              [](Generation& self, const result<StoredState>& row) { self.on_read(*row); }));
}

void Generation::on_read(const StoredState& row) {
    const auto decoded = decode_record<BeatRecord>(row.state.value_or(""));
    const BeatRecord newest = decoded ? *decoded : BeatRecord{};
    if (row.version < seen_version_ && newest.generation <= number_) {
        storage_->alarms().note_rewound(row_.key, number_);
        return take_number_after_rewind(0);
    }
    const Beat beat = std::exchange(beat_, Beat::None);
    sides_.on_read(newest, beat == Beat::Written || beat == Beat::Repeated);
    silent_for_ += std::exchange(watched_for_, {});
    if (std::exchange(seen_version_, row.version) != row.version) {
        silent_for_ = {};
        is_waiting_ = false;
    }
    // A host that has read before may have been frozen, and then trusts only what it watches.
    if (!own_side_.has_read() && newest.identity == identity_) {
        silent_for_ = OwnSide::silence_at_first_read(newest, wall_time_of(node_));
        is_waiting_ = silent_for_ >= unwatched_silence_max;
    }
    newest_ = newest.generation;
    if (newest.generation > number_) ++findings_;
    if (is_of_own_side(newest, row.version)) number_ = std::max(number_, newest.generation);
    is_outranked_ = newest.generation > number_;
    is_waiting_ = is_waiting_ && is_outranked_;
    // Without a writer, the record may still be that of a member, and the next beat tells.
    is_outlived_ = is_outranked_ && newest.identity == identity_ && newest.writer != 0;
    if (is_outranked_) {
        if (!has_lease() || silent_for_ < rival_silence_max) return finish(number_);
        silent_for_ = {};
        is_waiting_ = false;
        if (newest.has_stopped) return take_number('#' + std::to_string(newest.generation)); // no warning
        return outrank(newest.generation);
    }
    if (newest.generation < number_) return write(encode_as_writer({.generation = number_}));
    tend_own_row(newest, beat);
}

bool Generation::is_of_own_side(const BeatRecord& row, std::uint64_t version) {
    if (row.identity != identity_) {
        own_side_.on_read_of_other_cluster(version);
        return false;
    }
    const DaemonSnapshot snapshot = node_.snapshot();
    return own_side_.on_read(row, version, snapshot.state->latest(), snapshot.self());
}

/// Handles a row that has this host's generation: replaces a shared generation if the other side has stopped,
/// and otherwise writes the beat or the mark that is due.
void Generation::tend_own_row(BeatRecord row, Beat beat) {
    const bool is_leased = has_lease();
    if (beat == Beat::Due && is_leased && sides_.has_outlived_other_side(row)) {
        // The entities verify their rows, and those that are loaded again wait for the new number.
        known_ = 0;
        ++findings_;
        return outrank(number_);
    }

    // Of two sides that beat in step, one could lose every write and seem to have stopped.
    const bool beats = beat == Beat::Due || (beat == Beat::Written && !sides_.is_own(row));
    const bool marks = sides_.must_mark(row);
    if (!beats && !marks) return finish(number_);
    if (marks) row.is_shared = true;
    if (!beats) return write(encode_record(row));

    beat_ = beat == Beat::Due ? Beat::Written : Beat::Repeated;
    const auto state = node_.snapshot().state;
    // A host without a lease may have missed joins, so it calls nobody a non-member.
    const auto is_member = [&state, is_leased](NodeId node) {
        return !is_leased || std::ranges::any_of(state->latest().members(), [node](const Member& member) {
            return id_of(member.unique_address()) == node;
        });
    };
    row.has_stopped = false;
    write(encode_as_writer(sides_.next_beat(std::move(row), is_member)));
}

bool Generation::has_lease() const { return time_of(node_) < lease_seen_at_ + lease_sighting_lasts; }

void Generation::outrank(std::uint64_t generation) {
    node_.log(LogLevel::Warning, "sharding.store.regained", {{"name", row_.key}});
    take_number('#' + std::to_string(generation));
}

/// `row` with this host's cluster, name, side and time.
std::string Generation::encode_as_writer(BeatRecord row) const {
    const DaemonSnapshot snapshot = node_.snapshot();
    row.identity = identity_;
    row.writer = static_cast<std::uint64_t>(id_of(snapshot.self()));
    row.members = OwnSide::members_to_name(snapshot.state->latest(), snapshot.self());
    row.written_at_ms = wall_time_of(node_).ms;
    return encode_record(row);
}

/// Of two writes with the same version only the first takes effect, so the row is read again afterwards.
void Generation::write(std::string record) {
    if (const auto store = storage_->store())
        store->save(row_, seen_version_ + 1, std::move(record),
                    then<void>([](Generation& self, const result<void>&) { self.read(); }));
}

void Generation::finish(result<std::uint64_t> outcome) {
    beat_ = Beat::None;
    std::unique_lock lock{mutex_};
    if (outcome && must_repeat_) {
        lock.unlock();
        return start();
    }
    if (outcome && is_waiting_) {
        is_busy_ = false; // watch() reads again
        return;
    }
    if (is_outlived_) {
        // Its tokens may be above those with which the other side's entities were loaded.
        known_ = 0;
        if (outcome)
            outcome = Error{Errc::fenced, {}, "another side of this cluster has taken over the store"};
    } else if (outcome) {
        known_ = *outcome;
        last_known_ = *outcome;
    }
    is_busy_ = false;
    auto waiting = std::exchange(waiting_, {});
    lock.unlock();
    for (auto& done : waiting) done(outcome);
}

} // namespace muster::sharding
