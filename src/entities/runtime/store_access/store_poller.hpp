// SPDX-License-Identifier: Apache-2.0
#pragma once
/// StorePoller does the periodic work of a host of a stored type. A store notifies nobody, so the poller
/// fetches the due rows and wakes their keys. The poller also does the I/O of PollDuty, MajorityClock and
/// StoreHealth, and drives Generation::watch(), EarlierClusters and the RowSweeper.
#include "generation.hpp"
#include "poll_duty.hpp"
#include "row_sweeper.hpp"
#include "site_check.hpp"
#include "store_health.hpp"
#include "wake_window.hpp"

namespace muster::sharding {

/// Runs on the node's loop until it is destroyed, which any thread may do.
class StorePoller : public std::enable_shared_from_this<StorePoller> {
public:
    StorePoller(std::shared_ptr<ShardGroup::Impl> group, std::shared_ptr<Storage> storage,
                std::shared_ptr<Generation> generation, std::shared_ptr<const SiteCheck> site,
                std::string control_path)
        : group_(std::move(group)), storage_(std::move(storage)), generation_(std::move(generation)),
          site_(std::move(site)), control_path_(std::move(control_path)) {}

    /// Any thread; once.
    void start();
    void on_pulse(const UniqueAddress& from, const Pulse& pulse);
    void on_erased(ErasedRows erased);
    /// The task of the shutdown phase cluster-exiting.
    void on_exiting(UniqueFunction<void()> done);

private:
    template <class T, class Next>
    EntityStore::Done<T> then(Next next);
    Now clocks() const;
    /// A host that the group has not admitted may have another database. A beat before the SiteCheck would
    /// make the data center count as one that has hosted the type.
    bool takes_part() const noexcept {
        return group_->core() && group_->core()->knows_participants() && site_->is_admitted();
    }
    void tick_later(std::chrono::milliseconds after);
    void tick();
    void update_peers();
    void send(std::span<const UniqueAddress> hosts, Pulse pulse) const;
    void sweep();
    ErasedRows take_erased();
    void send_erased(const UniqueAddress& poller);
    void fetch(std::size_t room_min);
    void on_fetched(result<std::vector<DueRowName>> rows, std::size_t count_max, AgreedTime time);
    void look_for_stranded_types(Instant now);
    void compare_clocks(Now now);
    void advance_majority_clock(Now now);
    void check_health(Instant now);
    void note_failure(const Error& why);

    const std::shared_ptr<ShardGroup::Impl> group_;
    const std::shared_ptr<Storage> storage_;
    const std::shared_ptr<Generation> generation_;
    const std::shared_ptr<const SiteCheck> site_;
    const std::string control_path_;
    std::shared_ptr<WakeWindow> window_;
    const std::shared_ptr<const SweptType> swept_ = std::make_shared<const SweptType>(SweptType{
        group_, storage_, std::make_shared<EarlierClusters>(group_->node(), storage_, generation_)});
    const std::shared_ptr<RowSweeper> sweeper_ = RowSweeper::of(group_->node(), storage_->store().get());
    std::vector<UniqueAddress> peers_;
    std::optional<std::uint64_t> peers_version_;
    PollDuty duty_;
    StoreHealth health_;
    Instant fetching_until_ = Instant::min();
    std::uint32_t pollers_reconnects_ = 0;      ///< in the last pulse
    Instant report_clocks_at_ = Instant::max(); ///< while they disagree
    std::optional<Instant> looked_at_;          ///< for stranded types
    bool has_more_ = false;                     ///< the last page was full
    bool was_overruled_ = false;
    bool was_withdrawn_ = false;
    std::optional<Error> failure_; ///< since the last probe that succeeded
};

} // namespace muster::sharding
