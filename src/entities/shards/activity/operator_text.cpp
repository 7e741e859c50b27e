// SPDX-License-Identifier: Apache-2.0
#include "operator_text.hpp"

#include "base/byte_encoding.hpp"
#include "entities/shards/group/message_subject.hpp"
#include <charconv>

namespace muster::sharding {

std::string key_as_arguments(std::string_view key) {
    constexpr std::string_view special_in_quotes = "\"$`\\!";
    std::string encoded;
    bool needs_encoding = false;
    for (std::string_view rest = key; !rest.empty();) {
        const char byte = rest.front();
        const std::size_t size = visible_character(rest);
        const bool looks_like_flag = byte == '-' && encoded.empty();
        const bool is_plain =
            size > 0 && !looks_like_flag && special_in_quotes.find(byte) == std::string::npos;
        needs_encoding = needs_encoding || !is_plain;
        if (is_plain && byte != '%')
            encoded += rest.substr(0, size);
        else
            encoded += percent_encoded({&byte, 1}, {});
        rest.remove_prefix(is_plain ? size : 1);
    }
    return needs_encoding ? fmt::format("--encoded \"{}\"", encoded) : fmt::format("\"{}\"", key);
}

std::string with_key_as_arguments(std::string error) {
    constexpr std::string_view front = "key \"";
    constexpr std::string_view escape = "\\xNN"; // also for a quote or a backslash
    const std::size_t end = error.find('"', front.size());
    if (!error.starts_with(front) || end == std::string::npos) return error;
    std::string key;
    for (std::size_t at = front.size(); at < end;) {
        if (error[at] != escape.front()) {
            key += error[at++];
            continue;
        }
        at += escape.size();
        unsigned char byte = 0;
        if (at > end || std::from_chars(&error[at - 2], &error[at], byte, 16).ptr != &error[at]) return error;
        key += static_cast<char>(byte);
    }
    return "key " + key_as_arguments(key) + error.substr(end + 1);
}

std::string failure_text(const Error& why) {
    if (why != Errc::closed || why.cause || why.advice.empty()) return why.message();
    std::string text = why.subject.empty() ? "" : why.subject + ": ";
    // A failed start, or a turn that passes on the failure of its own ask, quotes another such message.
    constexpr std::string_view quoted = ": closed; ";
    std::string_view rest = why.advice;
    for (auto at = rest.find(quoted); at != std::string_view::npos; at = rest.find(quoted)) {
        text.append(rest.substr(0, at)).append(": ");
        rest.remove_prefix(at + quoted.size());
    }
    return text.append(rest);
}

} // namespace muster::sharding
