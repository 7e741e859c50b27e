// SPDX-License-Identifier: Apache-2.0
#include "stored_note.hpp"

#include "base/byte_order.hpp"
#include "fields.hpp"
#include "frame_codec.hpp"
#include "note_fields.hpp"
#include <fmt/format.h>
#include <muster/hash.hpp>
#include <string_view>

namespace muster::wire {
namespace {

/// "MSEN".
constexpr std::uint32_t stored_note_magic = 0x4e45534d;
constexpr std::uint32_t stored_note_format = 1;
constexpr std::size_t stored_note_head_bytes = 8;
constexpr std::size_t stored_note_checksum_bytes = 8;

std::uint64_t stored_note_checksum(std::span<const std::byte> bytes) {
    return Hasher{"muster-note"}.add(bytes).finish().low;
}

template <class Fields>
void stored_note_fields(Fields& f, detail::Like<StoredNote> auto& stored) {
    f("folder", stored.folder.number)("folder", stored.folder.birth_ns);
    f("file", stored.file.number)("file", stored.file.birth_ns)("note", stored.note);
}

Error damaged_note(std::string_view why) {
    return {Errc::malformed, {}, fmt::format("the note is damaged: {}", why), {}};
}

} // namespace

std::vector<std::byte> encode_stored_note(const StoredNote& stored) {
    BufferSink sink;
    OArchive out{sink};
    out.put_fixed(stored_note_magic);
    out.put_fixed(stored_note_format);
    detail::FieldWriter writer{out, agreed_by_all, detail::GossipBody::Included};
    stored_note_fields(writer, stored);
    out.finish();

    OArchive tail{sink};
    tail.put_fixed(stored_note_checksum(sink.bytes()));
    tail.finish();
    return {sink.bytes().begin(), sink.bytes().end()};
}

result<StoredNote> decode_stored_note(std::span<const std::byte> bytes) {
    if (bytes.size() < stored_note_head_bytes + stored_note_checksum_bytes)
        return damaged_note(fmt::format("it has only {} bytes", bytes.size()));
    if (read_little_endian<std::uint32_t>(bytes) != stored_note_magic)
        return damaged_note("it does not begin with MSEN");
    const auto checked = bytes.first(bytes.size() - stored_note_checksum_bytes);
    if (read_little_endian<std::uint64_t>(bytes, checked.size()) != stored_note_checksum(checked))
        return damaged_note("its checksum is wrong");
    if (const auto format = read_little_endian<std::uint32_t>(bytes, 4); format != stored_note_format)
        return Error{
            Errc::not_supported, {}, fmt::format("only a later release can read its format {}", format), {}};

    const Slice body{checked.subspan(stored_note_head_bytes)};
    IArchive in{body.bytes(), detail::frame_limits};
    detail::FieldReader reader{in, body, agreed_by_all, nullptr};
    try {
        StoredNote stored;
        stored_note_fields(reader, stored);
        in.finish();
        return stored;
    } catch (const Failure& failure) {
        return damaged_note(fmt::format("field {}: {}", reader.field(), failure.error().advice));
    }
}

} // namespace muster::wire
