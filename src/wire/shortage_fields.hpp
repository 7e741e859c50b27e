// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The fields of a ShortageNotice (wire.md): a count of one byte, and that many members. Each has its uid,
/// the length of its address in two bytes, and that address as text.
#include "base/byte_order.hpp"
#include <algorithm>
#include <cstdint>
#include <muster/address.hpp>
#include <span>
#include <string>
#include <vector>

namespace muster::wire {

/// Far more than a member has monitors. Further members are left out, and their other monitors name them.
inline constexpr std::size_t shortage_members_max = 64;

inline std::string encode_shortage_fields(std::span<const UniqueAddress> members) {
    members = members.first(std::min(members.size(), shortage_members_max));
    std::string fields(1, static_cast<char>(members.size()));
    for (const UniqueAddress& member : members) {
        const std::string address = member.address().to_string();
        append_little_endian<std::int64_t>(fields, member.uid().value);
        append_little_endian<std::uint16_t>(fields, static_cast<std::uint16_t>(address.size()));
        fields += address;
    }
    return fields;
}

/// Empty if `fields` are malformed. Later releases may append further ones.
inline std::vector<UniqueAddress> decode_shortage_fields(std::span<const std::byte> fields) {
    constexpr std::size_t head_bytes = sizeof(std::int64_t) + sizeof(std::uint16_t);
    if (fields.empty()) return {};
    const auto count = std::to_integer<std::size_t>(fields.front());
    fields = fields.subspan(1);

    std::vector<UniqueAddress> members;
    while (members.size() < count) {
        if (fields.size() < head_bytes) return {};
        const Uid uid{read_little_endian<std::int64_t>(fields)};
        const std::size_t length = read_little_endian<std::uint16_t>(fields, sizeof(std::int64_t));
        fields = fields.subspan(head_bytes);
        if (fields.size() < length) return {};
        auto address = Address::parse({reinterpret_cast<const char*>(fields.data()), length});
        if (!address) return {};
        members.emplace_back(*std::move(address), uid);
        fields = fields.subspan(length);
    }
    return members;
}

} // namespace muster::wire
