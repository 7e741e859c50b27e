// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A routed message that waits in a queue, in memory of its own.
#include <muster/node/dispatcher.hpp>
#include <optional>
#include <string>

namespace muster::sharding {

struct KeptMessage {
    /// `tell` is a Tell or a ReceivedTell. Its payload is not used.
    template <class AnyTell>
    KeptMessage(const AnyTell& tell, std::string written)
        : envelope(std::move(written)), manifest(tell.manifest), sender_path(tell.sender_path),
          trace_context(Slice{tell.trace_context}.text()) {}

    template <class AnyTell>
    AnyTell view() const noexcept {
        AnyTell tell;
        tell.manifest = manifest;
        tell.payload = payload_of(envelope);
        if (sender_path) tell.sender_path = *sender_path;
        tell.trace_context = payload_of(trace_context);
        return tell;
    }
    /// What it counts against a limit.
    std::size_t bytes() const noexcept {
        constexpr std::size_t overhead = 200;
        return overhead + envelope.size() + manifest.size() + (sender_path ? sender_path->size() : 0) +
               trace_context.size();
    }

    std::string envelope;
    std::string manifest;
    std::optional<std::string> sender_path;
    std::string trace_context;
};

} // namespace muster::sharding
