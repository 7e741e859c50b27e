// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The routes to the peers that a node replies to, so that a reply needs no look-up by address.
#include "base/brief_mutex.hpp"
#include <array>
#include <cstddef>
#include <muster/transport/transport.hpp>
#include <mutex>
#include <optional>

namespace muster {

/// A cache with a few places for each peer. Any thread; one that finds them busy or taken by other peers
/// tells by address instead.
class ReplyRoutes {
public:
    TellResult tell(ClusterTransport& transport, const UniqueAddress& peer, const Tell& reply) {
        Set& set = sets_[peer.key().low % sets_.size()];
        if (const std::unique_lock lock{set.mutex, std::try_to_lock}; lock) [[likely]] {
            for (Place& place : set.places) {
                if (!place.peer) place = {peer, transport.route(peer.address())};
                if (place.route && *place.peer == peer) return place.route.tell(reply);
            }
        }
        return transport.tell(peer.address(), reply);
    }
    void clear() noexcept {
        for (Set& set : sets_) {
            const std::scoped_lock lock{set.mutex};
            set.places = {};
        }
    }

private:
    struct Place {
        std::optional<UniqueAddress> peer;
        TellRoute route;
    };
    struct Set {
        BriefMutex mutex;
        std::array<Place, 4> places;
    };
    std::array<Set, 32> sets_;
};

} // namespace muster
