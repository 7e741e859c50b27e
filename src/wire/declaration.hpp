// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node says about a type that it sends, and the record of that in its log (wire.md, Declarations).
#include <compare>
#include <cstdint>
#include <muster/wire/detail/shape_check.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace muster::wire {

struct Declaration {
    static Declaration of(const detail::MessageUse& use);
    static std::string name_of(const detail::MessageType& type);
    auto operator<=>(const Declaration&) const = default;

    std::string key{}; ///< first, so that the declarations of one key are neighbours in a sorted container
    std::string type_name{};
    detail::MessageFormat format = detail::MessageFormat::Serializer;
    std::string shape{};
};

/// As check_fit(), and also for the formats. The texts of the error are short, and valid UTF-8.
result<void> check_declared_fit(const Declaration& written, const Declaration& reader, std::string_view root);

struct DeclarationRecord {
    /// The little-endian length that precedes each record in a log.
    using Length = std::uint32_t;

    Declaration declaration;
    std::uint8_t relay = 0; ///< as in MessageSource
};

/// With its length.
std::string encode_declaration(const Declaration& declaration, std::uint8_t relay);
/// `body` is without the length. Skips the fields of a later release. Empty if it is malformed.
std::optional<DeclarationRecord> decode_declaration(std::string_view body);

} // namespace muster::wire
