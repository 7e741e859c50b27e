// SPDX-License-Identifier: Apache-2.0
#include <muster/transport/transport.hpp>

#include "base/fork.hpp"
#include <exception>
#include <utility>
#include <variant>

namespace muster {

std::string_view to_string(TellResult r) noexcept {
    switch (r) {
    case TellResult::Queued: return "queued";
    case TellResult::Full: return "full";
    case TellResult::NoRoute: return "no route";
    case TellResult::Unreachable: return "unreachable";
    case TellResult::TooLarge: return "too large";
    }
    return "unknown";
}

std::string_view to_string(SessionEnd::Reason reason) noexcept {
    switch (reason) {
    case SessionEnd::Reason::Removed: return "removed";
    case SessionEnd::Reason::Restarted: return "restarted";
    case SessionEnd::Reason::TimedOut: return "timed out";
    case SessionEnd::Reason::Lost: return "lost";
    case SessionEnd::Reason::Shutdown: return "shutdown";
    }
    return "unknown";
}

void GossipTransport::send_pdu(const Address& to, const GossipPdu& pdu) noexcept {
    struct Spell {
        ClusterMessage operator()(const GossipStatus& status) const { return status; }
        ClusterMessage operator()(const GossipEnvelope& envelope) const { return envelope; }
        // Both mean "mine is older, send yours", and only a GossipStatus travels.
        ClusterMessage operator()(const GossipMerge& merge) const {
            return static_cast<const GossipStatus&>(merge);
        }
    };
    send(to, std::visit(Spell{}, pdu));
}

TellRoute::Target::Target() noexcept : fork_generation_(ForkStamp{}.generation) {}

bool TellRoute::has_usable_target() const noexcept {
    return target_ && !ForkStamp{target_->fork_generation_}.refuses_use();
}

TellResult TellRoute::tell(const Tell& tell) const {
    return has_usable_target() ? target_->tell(tell) : TellResult::NoRoute;
}

TellBatchResult TellRoute::tell_batch(std::span<const Tell> tells) const {
    return has_usable_target() ? target_->tell_batch(tells) : TellBatchResult{0, TellResult::NoRoute};
}

result<void> TellRoute::when_room(const Tell& refused, UniqueFunction<void()> callback) const {
    if (!callback) return Error{Errc::invalid_argument, "when_room", "pass a non-empty callback"};
    if (!target_) return Error{Errc::closed, "when_room", "the route is empty, and its tells answer NoRoute"};
    if (!has_usable_target()) return orphaned_by_fork("the route");
    return target_->when_room(refused, std::move(callback));
}

result<void> TellRoute::Target::when_room(const Tell& /*refused*/, UniqueFunction<void()> /*callback*/) {
    return Error{Errc::not_supported, "when_room", "this transport does not report room: use async_tell"};
}

TellBatchResult TellRoute::Target::tell_batch(std::span<const Tell> tells) {
    TellBatchResult done{0, TellResult::Queued};
    for (; done.queued < tells.size(); ++done.queued) {
        done.last = tell(tells[done.queued]);
        if (done.last != TellResult::Queued) break;
    }
    return done;
}

void RemoteMessageSink::deliver_batch(std::span<const ReceivedTell> tells) {
    Slice payload; // keeps one reference for all tells of a buffer
    std::size_t failed = 0;
    std::string_view first_target;
    std::string first_error;
    for (const ReceivedTell& tell : tells) {
        if (tell.payload_owner && payload.owner() == tell.payload_owner)
            payload.view(tell.payload);
        else
            payload = tell.retain();
        std::string error;
        try {
            deliver(tell.target_path, tell.manifest, payload, tell.sender_path);
            continue;
        } catch (const std::exception& e) {
            error = e.what();
        } catch (...) {
            error = "an exception of unknown type";
        }
        if (++failed > 1) continue;
        first_target = tell.target_path;
        first_error = std::move(error);
    }
    if (failed) throw TellsFailed{failed, first_target, first_error};
}

} // namespace muster
