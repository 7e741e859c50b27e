// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tell that carries metadata to and from a member that does not gossip it (wire.md, Member metadata).
#include <cstdint>
#include <muster/node/metadata.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace muster::metadata {

struct Message {
    enum class Kind : std::uint8_t { Update = 1, Acknowledgement = 2 };

    Kind kind = Kind::Update;
    Uid owner;                 ///< keeps a restarted process from taking its predecessor's acknowledgement
    std::uint64_t version = 0; ///< from 1
    MemberMetadata metadata{}; ///< of an Update: all of it

    std::string encode() const;
    /// Nothing for malformed bytes, and for metadata that check() refuses.
    static std::optional<Message> decode(std::string_view bytes);
    bool operator==(const Message&) const = default;
};

} // namespace muster::metadata
