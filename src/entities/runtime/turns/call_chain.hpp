// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A call chain: the turns that await an ask, oldest first. Each has its id (8 bytes), the length of its name
/// (1) and the name. The chain follows the payload of an ask, and its length (2 bytes) follows it.
/// The ask's timeout is a last entry without a name, whose id has the milliseconds and the highest byte 255.
/// An idempotency key is the name of a first entry with the id 0. A *lookup* asks only for the kept reply,
/// and has an entry with the id 0 and without a name before its timeout.
#include <chrono>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster::sharding {

struct ChainedPayload {
    std::string_view payload;
    std::string_view chain{};
};

/// The end of an ask's payload. Without an `id` the chain is empty. A long chain loses its oldest turns.
void append_chain(fmt::memory_buffer& out, std::string_view chain, std::uint64_t id, std::string_view type,
                  std::string_view key, std::chrono::milliseconds timeout,
                  std::string_view idempotency_key = {});
void append_timeout(std::string& chain, std::chrono::milliseconds timeout);
/// For a payload that append_chain() has ended.
void rewrite_for_retry(std::vector<std::byte>& payload, std::chrono::milliseconds timeout, bool is_lookup);
/// For a chain without its idempotency key and its timeout.
bool is_lookup_chain(std::string_view chain) noexcept;
/// Removes it from the chain.
std::optional<std::chrono::milliseconds> take_timeout(std::string_view& chain) noexcept;
/// The same. Empty if there is none.
std::string_view take_idempotency_key(std::string_view& chain) noexcept;
/// Nothing if the length does not fit.
std::optional<ChainedPayload> split_chain(std::string_view bytes) noexcept;
/// "a -> b -> a" if the turn `id` is in the chain.
std::optional<std::string> cycle_in(std::string_view chain, std::uint64_t id);

} // namespace muster::sharding
