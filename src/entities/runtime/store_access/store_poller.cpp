// SPDX-License-Identifier: Apache-2.0
#include "store_poller.hpp"

#include "entities/runtime/common/back_off.hpp"
#include "row_pruner.hpp"
#include <fmt/format.h>
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds store_poll_interval{250};
/// For a store that has no timeout of its own.
constexpr std::chrono::seconds fetch_patience{10};
/// Hosts whose clocks are all stepped together disagree until the next pulse.
constexpr std::chrono::seconds clocks_reported_after{5};
constexpr std::chrono::minutes clocks_reported_every{10};
/// Longer than a failover of a type's last host, and than the restart of a process.
constexpr std::chrono::minutes stranded_after{1};

} // namespace

/// Goes on with `next(*this, outcome)` on the node's loop.
template <class T, class Next>
EntityStore::Done<T> StorePoller::then(Next next) {
    return [node = group_->node(), weak = weak_from_this(), next](result<T> outcome) {
        node.post([weak, next, outcome = std::move(outcome)]() mutable {
            if (const auto self = weak.lock(); self && self->takes_part()) next(*self, std::move(outcome));
        });
    };
}

Now StorePoller::clocks() const {
    Now now;
    group_->node().with_runtime([&now](net::Runtime& runtime) { now = runtime.now(); });
    return now;
}

void StorePoller::start() {
    window_ = std::make_shared<WakeWindow>(group_, [weak = weak_from_this()] {
        if (const auto self = weak.lock(); self && self->has_more_ && self->takes_part())
            self->fetch(WakeWindow::keys_max / 2);
    });
    tick_later(store_poll_interval);
}

void StorePoller::tick_later(std::chrono::milliseconds after) {
    const auto again = [weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->tick();
    };
    group_->node().call_after(after, again).detach();
}

void StorePoller::tick() {
    if (!storage_->store()) return;
    // Or one side of a partition could always be first at a reminder that it cannot deliver.
    std::byte jitter{};
    if (duty_.is_on_duty() && !duty_.hears_all())
        group_->node().with_runtime([&jitter](net::Runtime& runtime) { runtime.fill_entropy({&jitter, 1}); });
    tick_later(store_poll_interval - std::chrono::milliseconds{std::to_integer<int>(jitter) / 4});

    const Now own = clocks();
    if (takes_part()) update_peers();
    advance_majority_clock(own);
    if (!takes_part()) return sweeper_->tick(swept_, false);

    const Instant now = own.monotonic;
    compare_clocks(own);
    if (group_->hosting().has_lease_expired() || group_->core()->is_leaving())
        duty_.resign(now);
    else if (duty_.volunteers(now))
        send(peers_, {});
    generation_->watch(now, group_->hosting(), duty_.is_on_duty());
    check_health(now);
    look_for_stranded_types(now);
    fetch(0);
    sweep();
}

void StorePoller::on_exiting(UniqueFunction<void()> done) {
    const GroupCore* const core = group_->core();
    if (!core || !core->is_leaving() || core->has_shards() || !core->peers(HostKind::Actors).empty())
        return done();
    generation_->write_last_record(std::move(done));
}

// --- the other hosts

void StorePoller::update_peers() {
    const std::uint64_t version = group_->core()->peers_version();
    if (std::exchange(peers_version_, version) == version) return;
    peers_ = group_->core()->peers(HostKind::Actors);
    std::vector<NodeId> ids;
    ids.reserve(peers_.size());
    for (const UniqueAddress& peer : peers_) ids.push_back(id_of(peer));
    duty_.set_hosts(id_of(group_->node().snapshot().self()), ids);
}

void StorePoller::send(std::span<const UniqueAddress> hosts, Pulse pulse) const {
    pulse.wall_ms = clocks().wall.ms;
    pulse.reconnects = storage_->reconnects();
    pulse.prunes = true;
    pulse.takes_erased_rows = duty_.is_on_duty();
    const std::string payload = encode_record(pulse);
    for (const UniqueAddress& host : hosts)
        group_->node().tell(host.address(), {.target_path = control_path_,
                                             .manifest = pulse_manifest,
                                             .payload = payload_of(payload),
                                             .priority = true});
}

void StorePoller::on_pulse(const UniqueAddress& from, const Pulse& pulse) {
    const Now own = clocks();
    const Instant now = own.monotonic;
    if (!pulse.is_reply) send({&from, 1}, {.is_reply = true, .clock_round = pulse.clock_round});
    if (!takes_part()) return;
    if (peers_.empty()) update_peers();
    duty_.on_pulse(id_of(from), pulse, now);
    // A peer that starts a round doubts its own clock, which is no reason to doubt this host's clock.
    if (pulse.is_reply || pulse.clock_round == 0)
        storage_->majority_clock().on_clock(id_of(from), {pulse.wall_ms}, pulse.clock_round, own);
    advance_majority_clock(own);
    if (!pulse.has_polled) return;
    if (pulse.takes_erased_rows && pulse.hears_half && !duty_.is_on_duty()) send_erased(from);
    health_.on_witness(now);
    generation_->compare(pulse.generation, now);
    // An idle store learns only from a call that its server is gone.
    if (std::exchange(pollers_reconnects_, pulse.reconnects) != pulse.reconnects) generation_->refresh();
}

void StorePoller::advance_majority_clock(Now now) {
    MajorityClock& clock = storage_->majority_clock();
    if (const auto round = clock.advance(peers_.size(), now)) send(peers_, {.clock_round = *round});
    if (std::exchange(was_overruled_, clock.is_overruled()) || !was_overruled_) return;
    group_->node().log(LogLevel::Warning, "sharding.clock.overruled",
                       {{"name", group_->options().name},
                        {"ahead_ms", std::to_string(now.wall.ms - clock.read(now).earliest.ms)},
                        {"advice", "entities use the time of the other hosts; set this host's clock"}});
}

void StorePoller::compare_clocks(Now now) {
    storage_->hosts_clock().update(duty_.second_clock(now), now);
    const auto [earliest, latest] = storage_->time_bounds(now);
    if (earliest == latest)
        report_clocks_at_ = Instant::max();
    else if (report_clocks_at_ == Instant::max())
        report_clocks_at_ = now.monotonic + clocks_reported_after;
    if (now.monotonic < report_clocks_at_) return;

    report_clocks_at_ = now.monotonic + clocks_reported_every;
    const auto store = storage_->store();
    const std::string error =
        fmt::format("this host's clock is {} s {} that of {}, so kept replies last longer; set the wrong one",
                    (latest.ms - earliest.ms) / 1000, latest == now.wall ? "ahead of" : "behind",
                    store && store->database_clock() ? "the database" : "the other hosts");
    group_->node().log(LogLevel::Warning, "sharding.clock.disagrees",
                       {{"name", group_->options().name}, {"error", error}});
}

// --- pruning

void StorePoller::sweep() {
    swept_->earlier_clusters->tick(duty_.is_on_duty());
    const bool sweeps = duty_.is_on_duty() && generation_->last_known() != 0;
    if (sweeps)
        for (ErasedRows erased = take_erased(); !erased.rows.empty(); erased = take_erased())
            on_erased(std::move(erased));
    sweeper_->tick(swept_, sweeps);
}

ErasedRows StorePoller::take_erased() {
    ErasedRows erased;
    for (UnusedRow& row : storage_->take_erased()) erased.rows.push_back(listed_row(std::move(row)));
    return erased;
}

/// The poller collects them, so that only one host scans the sends. A lap finds the rows of a lost tell.
void StorePoller::send_erased(const UniqueAddress& poller) {
    for (ErasedRows erased = take_erased(); !erased.rows.empty(); erased = take_erased()) {
        const std::string payload = encode_record(erased);
        group_->node().tell(
            poller.address(),
            {.target_path = control_path_, .manifest = erased_manifest, .payload = payload_of(payload)});
    }
}

void StorePoller::on_erased(ErasedRows erased) {
    sweeper_->add_erased(storage_->scope()->type, std::move(erased.rows));
}

// --- reminders

void StorePoller::fetch(std::size_t room_min) {
    const Now now = clocks();
    const auto store = storage_->store();
    if (!store || now.monotonic < fetching_until_ || !duty_.may_poll(now.monotonic)) return;
    // Even without room, since only a poll shows the others that this host does its duty.
    const std::size_t count = std::max<std::size_t>(window_->room(now.monotonic), 1);
    if (count < room_min) return;
    fetching_until_ = now.monotonic + fetch_patience;
    // Whichever of the two clocks is right, no reminder is missed or put off for long.
    const AgreedTime time = duty_.time(now);
    storage_->hosts_clock().update(duty_.second_clock(now), now);
    const WallTime earliest = std::min(storage_->time_bounds(now).earliest, time.upper);
    const DueRowQuery query{.now = time.upper,
                            .retry_at = time.lower + reminder_back_off.first,
                            .replies_expired_by = clocks_agree(earliest, time.upper) ? time.upper : earliest,
                            .count_max = count};
    using Rows = std::vector<DueRowName>;
    const auto next = [count, time](StorePoller& self, result<Rows> rows) {
        self.on_fetched(std::move(rows), count, time);
    };
    store->take_due_rows(storage_->scope(), query, storage_->metered<Rows>(then<Rows>(next), false));
}

void StorePoller::on_fetched(result<std::vector<DueRowName>> rows, std::size_t count_max, AgreedTime time) {
    const Instant now = clocks().monotonic;
    fetching_until_ = Instant::min();
    if (!rows) {
        group_->node().count("sharding.reminders.poll_failed");
        group_->node().log(LogLevel::Warning, "sharding.reminders.poll_failed",
                           {{"name", group_->options().name}, {"error", rows.error().message()}});
        note_failure(rows.error());
        return duty_.resign(now);
    }
    health_.on_polled(now);
    if (duty_.on_polled(now))
        send(peers_,
             {.has_polled = true, .hears_half = duty_.hears_half(), .generation = generation_->newest()});
    // In a dispute the same keys come again at once.
    has_more_ = rows->size() == count_max && !time.is_disputed();
    window_->wake(*std::move(rows), time.is_disputed() ? time.lower : time.upper, now);
    if (has_more_) fetch(WakeWindow::keys_max / 2);
}

void StorePoller::look_for_stranded_types(Instant now) {
    storage_->alarms().note_polled(group_->options().name, now);
    if (!looked_at_) looked_at_ = now; // the other types of a cluster that starts get their time
    const auto store = storage_->store();
    if (!store || !duty_.is_on_duty() || now < *looked_at_ + stranded_after) return;
    looked_at_ = now;
    using Types = std::vector<OverdueEntityType>;
    const WallTime long_ago{clocks().wall.ms - std::chrono::milliseconds{stranded_after}.count()};
    store->list_overdue_types(
        storage_->scope(), long_ago, then<Types>([](StorePoller& self, result<Types> types) {
            if (!types) return; // the poll reports a failing store
            for (const OverdueEntityType& type : *types)
                self.storage_->alarms().note_overdue(self.group_->options().name, type, self.clocks());
        }));
}

// --- this host's access to the database

void StorePoller::note_failure(const Error& why) {
    failure_ = why;
    health_.on_failure();
}

void StorePoller::check_health(Instant now) {
    if (storage_->take_success()) health_.on_success(now);
    if (storage_->take_failure()) health_.on_failure();
    if (const auto store = storage_->store();
        store && !peers_.empty() && health_.probes(now, peers_.size() + 1))
        store->load(generation_->row(),
                    storage_->metered<StoredState>(
                        then<StoredState>([](StorePoller& self, const result<StoredState>& row) {
                            if (!row) return self.note_failure(row.error());
                            self.failure_.reset();
                            self.health_.on_success(self.clocks().monotonic);
                        }),
                        false));

    const bool is_withdrawn = health_.is_withdrawn();
    if (!is_withdrawn && !was_withdrawn_) return;
    const std::string& name = group_->options().name;
    const Error why{Errc::unreachable, "entities " + name,
                    "this host has lost the entity store while others reach it" +
                        (failure_ ? ": " + failure_->message() : std::string{})};
    // Without a witness it is no worse than the others.
    group_->set_obstacle(is_withdrawn && health_.has_witness(now) ? std::optional{why} : std::nullopt);
    if (std::exchange(was_withdrawn_, is_withdrawn) == is_withdrawn) return;
    group_->set_withdrawn(is_withdrawn);
    if (!is_withdrawn) {
        if (!group_->link_withdrawal().is_withdrawn())
            group_->node().log(LogLevel::Info, "sharding.host.returned", {{"name", name}});
        return;
    }
    group_->node().count("sharding.host.withdrawn");
    group_->node().log(LogLevel::Error, "sharding.host.withdrawn",
                       {{"name", name}, {"error", why.message()}});
}

} // namespace muster::sharding
