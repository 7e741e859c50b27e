// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The last published membership state, for the threads that send and handle tells.
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <muster/cluster/state/membership.hpp>
#include <muster/cluster/state/questions.hpp>
#include <mutex>
#include <optional>
#include <vector>

namespace muster {

/// Thread-safe.
class PublishedState {
public:
    void set(std::shared_ptr<const MembershipState> state) {
        const std::scoped_lock lock{mutex_};
        state_.swap(state);
        ++version_;
    }
    std::shared_ptr<const MembershipState> state() const {
        const std::scoped_lock lock{mutex_};
        return state_;
    }
    /// As UnmonitoredMembers::silent().
    void set_silent(std::vector<UniqueAddress> members) {
        const std::scoped_lock lock{mutex_};
        silent_.swap(members);
        ++version_;
    }
    std::vector<UniqueAddress> silent() const {
        const std::scoped_lock lock{mutex_};
        return silent_;
    }
    bool is_silent(const UniqueAddress& node) const {
        const std::scoped_lock lock{mutex_};
        return std::ranges::binary_search(silent_, node);
    }
    /// As DaemonSnapshot::suspected.
    void set_suspected(std::vector<UniqueAddress> members) {
        const std::scoped_lock lock{mutex_};
        suspected_.swap(members);
        ++version_;
    }
    /// Whether the member at `address` is suspected.
    bool is_suspected(const Address& address) const {
        const std::scoped_lock lock{mutex_};
        if (std::ranges::count(suspected_, address, &UniqueAddress::address) == 0) return false;
        const std::optional<Member> member = member_at(*state_, address);
        return member && std::ranges::binary_search(suspected_, member->unique_address());
    }
    /// Rises with each change, from 1. A reader that keeps a state checks it without a lock.
    std::uint64_t version() const noexcept { return version_.load(std::memory_order_acquire); }

private:
    std::atomic<std::uint64_t> version_{0};
    alignas(64) mutable std::mutex mutex_;
    std::shared_ptr<const MembershipState> state_;
    std::vector<UniqueAddress> silent_;
    std::vector<UniqueAddress> suspected_;
};

} // namespace muster
