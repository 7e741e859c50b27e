// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The payload of a routed message: sequence number (8 bytes), shard (4), key length (2), key, and the
/// application's payload. Numbers are little endian.
#include "../protocol/messages.hpp"
#include <cstring>
#include <span>

namespace muster::sharding {

struct Envelope {
    static constexpr std::size_t header_bytes = 14;
    /// In place of the shard: the message only advances the sequence, and an ask gets an empty reply.
    static constexpr Shard marker = ~Shard{0};

    /// Leaves the sequence number to set_sequence().
    static void write(std::string& out, Shard shard, std::string_view key,
                      std::span<const std::byte> payload) {
        const auto key_bytes = static_cast<std::uint16_t>(key.size());
        out.resize(header_bytes + key.size() + payload.size());
        std::memcpy(out.data() + 8, &shard, sizeof shard);
        std::memcpy(out.data() + 12, &key_bytes, sizeof key_bytes);
        if (!key.empty()) std::memcpy(out.data() + header_bytes, key.data(), key.size());
        if (!payload.empty())
            std::memcpy(out.data() + header_bytes + key.size(), payload.data(), payload.size());
    }
    static void set_sequence(std::string& written, std::uint64_t sequence) noexcept {
        std::memcpy(written.data(), &sequence, sizeof sequence);
    }
    static std::optional<Envelope> read(std::span<const std::byte> bytes) noexcept {
        if (bytes.size() < header_bytes) return std::nullopt;
        Envelope envelope;
        std::uint16_t key_bytes = 0;
        std::memcpy(&envelope.sequence, bytes.data(), sizeof envelope.sequence);
        std::memcpy(&envelope.shard, bytes.data() + 8, sizeof envelope.shard);
        std::memcpy(&key_bytes, bytes.data() + 12, sizeof key_bytes);
        if (bytes.size() - header_bytes < key_bytes) return std::nullopt;
        envelope.key = {reinterpret_cast<const char*>(bytes.data()) + header_bytes, key_bytes};
        envelope.payload = bytes.subspan(header_bytes + key_bytes);
        return envelope;
    }

    std::uint64_t sequence = 0;
    Shard shard = 0;
    std::string_view key;
    std::span<const std::byte> payload;
};

} // namespace muster::sharding
