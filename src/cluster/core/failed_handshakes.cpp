// SPDX-License-Identifier: Apache-2.0
#include "failed_handshakes.hpp"

#include "base/utf8.hpp"
#include <chrono>

namespace muster {
namespace {

/// A joiner dials its seeds more often than this. A machine that is switched off refuses nothing, so only the
/// time ends what its last process has said.
constexpr Duration failed_handshake_lasts = std::chrono::minutes{1};
/// The peer may have written the cause.
constexpr std::size_t handshake_cause_bytes_max = 400;

} // namespace

void FailedHandshakes::note(const Address& peer, std::string_view cause, Instant now) {
    std::erase_if(failures_, [now](const auto& one) { return one.second.expires <= now; });
    if (failures_.size() == addresses_max && !failures_.contains(peer)) return;
    failures_[peer] = {to_utf8(utf8_front(cause, handshake_cause_bytes_max)), now + failed_handshake_lasts};
}

std::optional<std::string> FailedHandshakes::reason_of(const Address& peer, Instant now) const {
    const auto found = failures_.find(peer);
    if (found == failures_.end() || found->second.expires <= now) return std::nullopt;
    return "the handshake fails: " + found->second.cause;
}

} // namespace muster
