// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The sender path of a forwarded tell: "/temp/ask/via/HOPS/ORIGIN" on the forwarding node (wire.md,
/// Forwarding).
#include "wire/ask_path.hpp"
#include "wire/shape_directory.hpp"
#include <algorithm>
#include <charconv>
#include <cstdint>
#include <muster/wire/tell.hpp>
#include <optional>
#include <string_view>

namespace muster {

/// Below wire::ask_path_front, where no release lets a program register a handler.
inline constexpr std::string_view via_path_front = "/temp/ask/via/";
inline constexpr std::uint32_t forward_hops_max = 16;
/// Set in the number of a forwarded ask: any member may answer it.
inline constexpr std::uint64_t forwarded_ask_bit = std::uint64_t{1} << 62;

struct ViaPath {
    std::uint32_t hops = 0;
    std::size_t zeros = 0;   ///< before the hops: which of the forwarder's relayed declarations applies
    std::string_view origin; ///< the text of an ActorAddress; empty if the tell had no sender
};

/// `path` has no address in front. Nothing for other paths.
inline std::optional<ViaPath> parse_via_path(std::string_view path) noexcept {
    if (!path.starts_with(via_path_front)) return std::nullopt;
    path.remove_prefix(via_path_front.size());
    const std::size_t slash = path.find('/');
    if (slash == std::string_view::npos) return std::nullopt;
    ViaPath via{.origin = path.substr(slash + 1)};
    const auto parsed = std::from_chars(path.data(), path.data() + slash, via.hops);
    if (parsed.ec != std::errc{} || parsed.ptr != path.data() + slash) return std::nullopt;
    via.zeros = std::min(path.find_first_not_of('0'), slash - 1);
    return via;
}

/// The MessageSource::relay of `tell`.
inline std::uint8_t relay_of(const ReceivedTell& tell) noexcept {
    if (!tell.sender_path) return 0;
    const auto via = parse_via_path(wire::path_of(*tell.sender_path));
    if (!via) [[likely]]
        return 0;
    const bool is_known = via->zeros != 0 && via->zeros <= wire::ShapeDirectory::relays_max;
    return is_known ? static_cast<std::uint8_t>(via->zeros) : wire::detail::MessageSource::unknown_relay;
}

/// Whether a tell to `path` answers an ask, directly or through a forwarding node.
inline bool awaits_answer(std::string_view path, const detail::AskNumber& known = {}) noexcept {
    // The path of an actor may end as that of an ask does, so only the original sender's whole path counts.
    while (const auto via = parse_via_path(path)) path = wire::path_of(via->origin);
    return wire::ask_number(path, known).has_value();
}

} // namespace muster
