// SPDX-License-Identifier: Apache-2.0
#include "call_chain.hpp"

#include "base/byte_order.hpp"
#include "base/setting_limits.hpp"
#include "entities/shards/group/message_subject.hpp"
#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <span>

namespace muster::sharding {
namespace {

constexpr std::size_t chain_bytes_max = 4096;
constexpr std::size_t link_header_bytes = 9;
constexpr std::size_t link_name_bytes_max = 255;

struct ChainLink {
    std::uint64_t id = 0;
    std::string_view name;
};

/// Removes the oldest turn. Nothing at the end, and for a rest that is cut off.
std::optional<ChainLink> pop_link(std::string_view& chain) noexcept {
    if (chain.size() < link_header_bytes) return std::nullopt;
    ChainLink link{.name = chain.substr(link_header_bytes, static_cast<unsigned char>(chain[8]))};
    std::memcpy(&link.id, chain.data(), sizeof link.id);
    chain.remove_prefix(link_header_bytes + link.name.size());
    return link;
}

constexpr std::uint64_t timeout_mark = std::uint64_t{0xff} << 56U;

std::array<char, link_header_bytes> timeout_link(std::chrono::milliseconds timeout) noexcept {
    const std::uint64_t id =
        timeout_mark | std::clamp<std::int64_t>(timeout.count(), 0, setting_duration_max.count());
    std::array<char, link_header_bytes> link{};
    std::memcpy(link.data(), &id, sizeof id);
    return link;
}

} // namespace

void append_timeout(std::string& chain, std::chrono::milliseconds timeout) {
    chain.append(timeout_link(timeout).data(), link_header_bytes);
}

void rewrite_for_retry(std::vector<std::byte>& payload, std::chrono::milliseconds timeout, bool is_lookup) {
    std::uint16_t length = 0;
    std::memcpy(&length, &payload[payload.size() - sizeof length], sizeof length);
    payload.resize(payload.size() - link_header_bytes - sizeof length);

    std::string tail(is_lookup ? link_header_bytes : 0, '\0');
    length = boost::endian::native_to_little(
        static_cast<std::uint16_t>(boost::endian::little_to_native(length) + tail.size()));
    append_timeout(tail, timeout);
    tail.append(std::bit_cast<std::array<char, sizeof length>>(length).data(), sizeof length);
    const auto bytes = std::as_bytes(std::span{tail});
    payload.insert(payload.end(), bytes.begin(), bytes.end());
}

bool is_lookup_chain(std::string_view chain) noexcept {
    constexpr std::array<char, link_header_bytes> link{};
    return chain.ends_with(std::string_view{link.data(), link.size()});
}

std::optional<std::chrono::milliseconds> take_timeout(std::string_view& chain) noexcept {
    if (chain.size() < link_header_bytes || chain.back() != 0) return std::nullopt;
    std::uint64_t id = 0;
    std::memcpy(&id, chain.data() + chain.size() - link_header_bytes, sizeof id);
    if (id < timeout_mark) return std::nullopt;
    chain.remove_suffix(link_header_bytes);
    return std::min<std::chrono::milliseconds>(std::chrono::milliseconds{id - timeout_mark},
                                               setting_duration_max);
}

std::string_view take_idempotency_key(std::string_view& chain) noexcept {
    std::string_view rest = chain;
    const auto link = pop_link(rest);
    if (!link || link->id != 0) return {};
    chain = rest;
    return link->name;
}

void append_chain(fmt::memory_buffer& out, std::string_view chain, std::uint64_t id, std::string_view type,
                  std::string_view key, std::chrono::milliseconds timeout, std::string_view idempotency_key) {
    const std::size_t first = out.size();
    if (!idempotency_key.empty()) {
        out.append(std::array<char, sizeof id>{});
        out.push_back(static_cast<char>(idempotency_key.size()));
        out.append(idempotency_key);
    }
    const std::size_t begin = out.size();
    if (id != 0) {
        while (chain.size() > chain_bytes_max) pop_link(chain);
        const std::size_t name_at = begin + chain.size() + link_header_bytes;
        out.resize(name_at + type.size());
        std::memcpy(std::ranges::copy(chain, out.data() + begin).out, &id, sizeof id);
        type.copy(out.data() + name_at, type.size());
        if (!key.empty()) {
            out.push_back(' ');
            append_quoted_key(out, key);
        }
        out.resize(std::min(out.size(), name_at + link_name_bytes_max));
        out[name_at - 1] = static_cast<char>(out.size() - name_at);
    }
    out.append(timeout_link(timeout));
    const auto length = boost::endian::native_to_little(static_cast<std::uint16_t>(out.size() - first));
    out.append(std::bit_cast<std::array<char, sizeof length>>(length));
}

std::optional<ChainedPayload> split_chain(std::string_view bytes) noexcept {
    if (bytes.size() < sizeof(std::uint16_t)) return std::nullopt;
    const auto length = read_little_endian<std::uint16_t>(bytes, bytes.size() - sizeof(std::uint16_t));
    bytes.remove_suffix(sizeof length);
    if (bytes.size() < length) return std::nullopt;
    return ChainedPayload{bytes.substr(0, bytes.size() - length), bytes.substr(bytes.size() - length)};
}

std::optional<std::string> cycle_in(std::string_view chain, std::uint64_t id) {
    auto link = pop_link(chain);
    while (link && link->id != id) link = pop_link(chain);
    if (!link) return std::nullopt;
    const std::string_view first = link->name;
    std::string text;
    for (; link; link = pop_link(chain))
        if (!link->name.empty()) text.append(link->name).append(" -> ");
    return text.append(first);
}

} // namespace muster::sharding
