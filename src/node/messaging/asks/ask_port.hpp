// SPDX-License-Identifier: Apache-2.0
#pragma once
/// AskPort adds to the NodePort the loops on which asks wait, and says who may answer them.
#include "base/failed_asks.hpp"
#include "loop_messaging.hpp"
#include "node/messaging/common/node_port.hpp"
#include "wire/ask_path.hpp"

namespace muster {

class AskPort : public NodePort {
public:
    AskPort(NodeAccess access, Loops all_loops, Metrics& metrics)
        : NodePort(std::move(access), metrics), loops(std::move(all_loops)),
          ask_front(self + std::string{wire::ask_path_front}) {
        for (const auto& worker : std::span{loops}.subspan(1)) worker->open_answers(*this);
    }

    bool is_member(const UniqueAddress& peer) const {
        const auto state = membership();
        return state && state->latest().has_member(peer);
    }
    /// The last tells of a member that leaves may be handled after its removal.
    bool may_forward(const UniqueAddress& peer) const {
        const auto state = membership();
        return state && (state->latest().has_member(peer) || state->latest().is_tombstoned(peer));
    }

    /// The last published state; null once the node has ended. Any thread.
    std::shared_ptr<const MembershipState> membership() const {
        return loops.front()->is_stopped() ? nullptr : published.state();
    }

    const Loops loops;
    const std::string ask_front; ///< the sender path of this node's asks, up to the number
    // Set before the node starts.
    std::shared_ptr<detail::FailedAsks> failed_asks;
    std::shared_ptr<AskDiagnosis> ask_diagnosis;
};

} // namespace muster
