// SPDX-License-Identifier: Apache-2.0
#include <muster/node/ownership_lease.hpp>

#include "daemon_impl.hpp"
#include "ownership/service.hpp"
#include <algorithm>

namespace muster {

class OwnershipLease::Share {
public:
    explicit Share(const ClusterDaemonHandle::Daemon& daemon)
        : service_(daemon.ownership()), gate_(daemon.gate()) {
        service_->post([](ownership::Service& service) { service.add_share(); });
    }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;
    ~Share() {
        service_->post([](ownership::Service& service) { service.remove_share(); });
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
        auto callback = guard(std::move(function));
        call.floor = std::min(call.floor, floor_max);
        service_->post([call, callback](ownership::Service& service) { service.add_call(call, callback); });
        return Registration{std::move(callback)};
    }

private:
    const std::shared_ptr<ownership::Service> service_;
    const std::shared_ptr<RuntimeGate> gate_;
};

OwnershipLease::OwnershipLease(const ClusterDaemonHandle& node)
    : share_(std::make_shared<const Share>(*ClusterDaemonHandle::Daemon::of(node))) {}

bool OwnershipLease::is_valid() const noexcept { return share_->service().is_valid(); }

Registration OwnershipLease::on_change(SyncFunction<void(bool)> callback) const {
    auto observer = share_->guard(std::move(callback));
    share_->service().post([observer](ownership::Service& service) { service.add_observer(observer); });
    return Registration{std::move(observer)};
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
