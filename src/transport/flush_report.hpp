// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the sessions of a leaving node report about their marked tells (leave.md, The flush).
#include <algorithm>
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

namespace muster::transport {

/// Thread-safe: the loops of the peers write it, and the node's loop reads it.
class FlushReport {
public:
    /// The addresses of members that have been removed. Their tells get no further marks.
    void set_departed(std::set<Address> peers) {
        const std::scoped_lock lock{mutex_};
        departed_ = std::move(peers);
    }
    bool has_departed(const Address& peer) const {
        const std::scoped_lock lock{mutex_};
        return departed_.contains(peer);
    }

    /// The addresses of members that are unreachable or Down, or were so when they were removed.
    void set_suspected(std::set<Address> peers) {
        const std::scoped_lock lock{mutex_};
        suspected_ = std::move(peers);
    }
    bool is_suspected(const Address& peer) const {
        const std::scoped_lock lock{mutex_};
        return suspected_.contains(peer);
    }

    /// Instant::min() says that nothing is awaited from `peer`.
    void set_progress(const Address& peer, Instant at) {
        const std::scoped_lock lock{mutex_};
        progress_[peer] = at;
    }
    void add_unconfirmed(std::uint64_t tells, bool includes_marked) {
        const std::scoped_lock lock{mutex_};
        unconfirmed_ += tells;
        has_failed_ = has_failed_ || includes_marked;
    }

    /// The latest progress of a lane that still has marked tells. Instant::min() if none has.
    Instant last_progress() const {
        const std::scoped_lock lock{mutex_};
        Instant last = Instant::min();
        for (const auto& [peer, at] : progress_) last = std::max(last, at);
        return last;
    }
    /// The tells that were given up, later ones included. Nothing unless a marked one is among them.
    std::optional<std::uint64_t> unconfirmed() const {
        const std::scoped_lock lock{mutex_};
        return has_failed_ ? std::optional{unconfirmed_} : std::nullopt;
    }

private:
    mutable std::mutex mutex_;
    std::map<Address, Instant> progress_; ///< one for each association that was marked
    std::set<Address> departed_;
    std::set<Address> suspected_;
    std::uint64_t unconfirmed_ = 0;
    bool has_failed_ = false;
};

} // namespace muster::transport
