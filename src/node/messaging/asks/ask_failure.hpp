// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The reply that fails an ask (wire.md, Asks).
#include <cstdint>
#include <muster/error.hpp>
#include <string>
#include <string_view>

namespace muster {

/// The manifest of an answer that says why there is none: a byte (AskFailure) and a text.
inline constexpr std::string_view ask_failed_manifest = "muster.ask.failed";
enum class AskFailure : std::uint8_t {
    NoRecipient,  ///< no handler has the path
    Failed,       ///< the handler threw, or said so
    TooLarge,     ///< the reply is too large
    LimitReached, ///< the mailbox is full, or too many replies wait
    TimedOut,     ///< the reply found no room before its deadline
    Application,  ///< the text begins with "error CODE: "
    Coded = 64,   ///< plus the number of an Errc
};

std::string ask_failure_payload(AskFailure failure, std::string_view cause);
/// Carries the code, the application's code and the advice.
std::string ask_failure_payload(const Error& why);
/// For an ask that no handler has seen, which the text then says.
std::string ask_refusal_payload(Errc code, std::string_view advice);
/// Any payload is some error. `asked` becomes its subject.
Error read_ask_failure(std::string_view payload, std::string asked);

} // namespace muster
