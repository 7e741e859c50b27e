// SPDX-License-Identifier: Apache-2.0
#include "message.hpp"

#include "base/byte_order.hpp"
#include "pairs.hpp"

namespace muster::metadata {
namespace {

constexpr std::size_t word_bytes = 8;
constexpr std::size_t header_bytes = 1 + 2 * word_bytes;

} // namespace

std::string Message::encode() const {
    std::string out(1, static_cast<char>(kind));
    append_little_endian<std::int64_t>(out, owner.value);
    append_little_endian<std::uint64_t>(out, version);
    return out + to_pairs(metadata);
}

std::optional<Message> Message::decode(std::string_view bytes) {
    constexpr std::size_t bytes_max = header_bytes + metadata_bytes_max + 2 * metadata_keys_max;
    if (bytes.size() < header_bytes || bytes.size() > bytes_max) return std::nullopt;
    Message message{static_cast<Kind>(bytes[0]), Uid{read_little_endian<std::int64_t>(bytes, 1)},
                    read_little_endian<std::uint64_t>(bytes, 1 + word_bytes)};
    bytes.remove_prefix(header_bytes);
    const bool is_known =
        message.kind == Kind::Update || (message.kind == Kind::Acknowledgement && bytes.empty());
    if (!is_known || message.version == 0) return std::nullopt;
    std::string state;
    if (!are_valid_pairs(bytes) || !apply_pairs(bytes, state)) return std::nullopt;
    // An update has the whole state, so it removes no key.
    if (state != bytes) return std::nullopt;
    message.metadata = to_map(state);
    return message;
}

} // namespace muster::metadata
