// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WaitingAsks: decides whether an ask waits for room in the queue to a node (flow-control.md, Asks at a full
/// queue). A burst should wait. In a lasting overload every ask would wait for longer than its timeout, and
/// the link would carry only expired ones. So no ask waits behind one that has waited long.
#include "mailbox/letters.hpp"
#include <list>
#include <map>
#include <memory>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <mutex>
#include <optional>

namespace muster {

/// Made by make_shared. Thread-safe. The queues limit how many asks wait.
class WaitingAsks : public std::enable_shared_from_this<WaitingAsks> {
public:
    /// Keep the result while the ask waits. Empty if the oldest one has waited for an eighth of `timeout`.
    std::optional<mail::Token> enter(const Address& node, Instant now, Duration timeout) {
        const std::scoped_lock lock{mutex_};
        const auto line = began_.try_emplace(node).first;
        if (!line->second.empty() && now - line->second.front() >= timeout / 8) return std::nullopt;
        const auto place = line->second.insert(line->second.end(), now);
        return mail::make_token([self = shared_from_this(), line, place] {
            const std::scoped_lock ending{self->mutex_};
            line->second.erase(place);
            if (line->second.empty()) self->began_.erase(line);
        });
    }

private:
    std::mutex mutex_;
    std::map<Address, std::list<Instant>> began_; ///< the oldest first; no list is empty
};

} // namespace muster
