// SPDX-License-Identifier: Apache-2.0
#include <muster/node/ownership_lease.hpp>

#include "daemon_impl.hpp"
#include "messaging/registered_callback.hpp"
#include "ownership/service.hpp"
#include <algorithm>

namespace muster {

/// What the copies of one OwnershipLease have in common. The node renews its lease while a Share exists.
class OwnershipLease::Share {
public:
    explicit Share(ClusterDaemonHandle::Daemon& daemon)
        : service_(daemon.ownership()), gate_(daemon.gate()), loop_(daemon.messaging().loops().front()),
          can_work_(daemon.messaging().require_tells_or_log("an OwnershipLease")) {
        if (can_work_) service_->post([](ownership::Service& service) { service.add_share(); });
    }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;
    ~Share() {
        if (can_work_) service_->post([](ownership::Service& service) { service.remove_share(); });
    }

    ownership::Service& service() const noexcept { return *service_; }
    /// What `function` throws is counted and logged.
    template <class Argument>
    auto guard(SyncFunction<void(Argument)> function) const {
        return std::make_shared<ownership::Callback<Argument>>(
            [gate = gate_, function = std::move(function)](Argument argument) {
                try {
                    function(argument);
                } catch (...) {
                    note_thrown(*gate, std::current_exception());
                }
            });
    }
    Registration claim(ownership::Claims::Call call, SyncFunction<void(Epoch)> function) const {
        if (!can_work_) return {};
        call.floor = std::min(call.floor, floor_max);
        return register_callback(loop_, CallbackRuns::Once, std::move(function),
                                 [&](SyncFunction<void(Epoch)> done) {
                                     auto callback = guard(std::move(done));
                                     service_->post([call, callback](ownership::Service& service) {
                                         service.add_call(call, callback);
                                     });
                                     return Registration{std::move(callback)};
                                 });
    }
    Registration observe(SyncFunction<void(bool)> function) const {
        return register_callback(
            loop_, CallbackRuns::Repeatedly, std::move(function), [&](SyncFunction<void(bool)> call) {
                auto observer = guard(std::move(call));
                service_->post([observer](ownership::Service& service) { service.add_observer(observer); });
                return Registration{std::move(observer)};
            });
    }

private:
    const std::shared_ptr<ownership::Service> service_;
    const std::shared_ptr<RuntimeGate> gate_;
    const std::weak_ptr<LoopMessaging> loop_;
    const bool can_work_; ///< grants and epochs travel as tells
};

OwnershipLease::OwnershipLease(const ClusterDaemonHandle& node)
    : share_(std::make_shared<const Share>(*ClusterDaemonHandle::Daemon::of(node))) {}

bool OwnershipLease::is_valid() const noexcept { return share_->service().is_valid(); }

bool OwnershipLease::has_expired() const noexcept { return share_->service().has_expired(); }

Registration OwnershipLease::on_change(SyncFunction<void(bool)> callback) const {
    return share_->observe(std::move(callback));
}

Registration OwnershipLease::raise_epoch(Epoch floor, SyncFunction<void(Epoch)> callback) const {
    return share_->claim({.floor = floor}, std::move(callback));
}

Registration OwnershipLease::take_over(Epoch floor, SyncFunction<void(Epoch)> callback) const {
    return share_->claim({.floor = floor, .takes_over = true}, std::move(callback));
}

Registration OwnershipLease::take_over_from(std::vector<UniqueAddress> holders, Epoch floor,
                                            SyncFunction<void(Epoch)> callback) const {
    return share_->claim(
        {.floor = floor, .takes_over = true, .scope = ownership::Claims::Scope{std::move(holders)}},
        std::move(callback));
}

} // namespace muster
