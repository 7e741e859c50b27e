// SPDX-License-Identifier: Apache-2.0
#include "declaration.hpp"

#include "base/byte_order.hpp"
#include "base/utf8.hpp"
#include "shape_fit.hpp"
#include <utility>

namespace muster::wire {
namespace {

using RecordLength = DeclarationRecord::Length;

constexpr std::string_view unknown_shape = "unknown";
constexpr std::size_t declared_text_bytes_max = 300;

/// Names come from peers, and end up in logs and in the errors of asks.
std::string short_declared_text(std::string_view text) {
    return to_utf8(utf8_front(text, declared_text_bytes_max));
}

std::string_view name_of_format(detail::MessageFormat format) noexcept {
    return format == detail::MessageFormat::Bincode ? "bincode" : "the evolving format";
}

void append_declared_text(std::string& bytes, std::string_view text) {
    append_little_endian<RecordLength>(bytes, static_cast<RecordLength>(text.size()));
    bytes += text;
}

bool take_declared_text(std::string_view& bytes, std::string& text) {
    if (bytes.size() < sizeof(RecordLength)) return false;
    const auto size = read_little_endian<RecordLength>(bytes);
    bytes.remove_prefix(sizeof(RecordLength));
    if (size > bytes.size()) return false;
    text = bytes.substr(0, size);
    bytes.remove_prefix(size);
    return true;
}

} // namespace

std::string Declaration::name_of(const detail::MessageType& type) { return short_declared_text(type.name()); }

Declaration Declaration::of(const detail::MessageUse& use) {
    std::string shape = use.type->shape();
    if (shape.size() > Shape::text_bytes_max) shape = unknown_shape;
    return {std::string{use.key}, name_of(*use.type), use.format, std::move(shape)};
}

result<void> check_declared_fit(const Declaration& written, const Declaration& reader,
                                std::string_view root) {
    // A program's own Serializer has its own rules, and may read both formats.
    if (written.shape == unknown_shape || reader.shape == unknown_shape) return {};
    if (written.format != reader.format)
        return Error{Errc::mismatch, short_declared_text(root),
                     std::string{"it was written in "}
                         .append(name_of_format(written.format))
                         .append(" and is now read in ")
                         .append(name_of_format(reader.format))
                         .append("; give the new format a new manifest")};

    const bool is_bincode = reader.format == detail::MessageFormat::Bincode;
    const auto fit = check_fit_of_texts(written.shape, reader.shape, root,
                                        is_bincode ? AppendedFields::Refused : AppendedFields::Allowed);
    if (fit) return {};
    return Error{Errc::mismatch, short_declared_text(fit.error().subject),
                 short_declared_text(fit.error().advice)};
}

std::string encode_declaration(const Declaration& declaration, std::uint8_t relay) {
    std::string body{static_cast<char>(relay), static_cast<char>(declaration.format)};
    append_declared_text(body, declaration.key);
    append_declared_text(body, declaration.type_name);
    append_declared_text(body, declaration.shape);

    std::string record;
    append_declared_text(record, body);
    return record;
}

std::optional<DeclarationRecord> decode_declaration(std::string_view body) {
    if (body.size() < 2) return std::nullopt;
    DeclarationRecord record{.declaration = {}, .relay = static_cast<std::uint8_t>(body[0])};
    const auto format = static_cast<detail::MessageFormat>(body[1]);
    body.remove_prefix(2);

    Declaration& declaration = record.declaration;
    if (!take_declared_text(body, declaration.key) || !take_declared_text(body, declaration.type_name) ||
        !take_declared_text(body, declaration.shape))
        return std::nullopt;
    declaration.type_name = short_declared_text(declaration.type_name);
    if (format > detail::MessageFormat::Bincode) // of a later release
        declaration.shape = unknown_shape;
    else
        declaration.format = format;
    return record;
}

} // namespace muster::wire
