// SPDX-License-Identifier: Apache-2.0
#include "frame.hpp"

#include "pairs.hpp"
#include "wire/field_cursor.hpp"
#include <algorithm>
#include <array>
#include <muster/ensure.hpp>
#include <utility>

namespace muster::metadata {
namespace {

using wire::detail::Like;

constexpr std::uint64_t flag_tree_link = 1;
constexpr std::uint64_t flag_eager = 2;
constexpr std::uint64_t flag_wants_ack = 4;
constexpr std::uint64_t flags_end = 8;

// One list of fields per record serves for measuring, writing and reading.
bool record_fields(auto& f, Like<Stamp> auto& m) { return f(m.owner) && f(m.version); }
bool record_fields(auto& f, Like<record::Change> auto& m) { return record_fields(f, m.stamp) && f(m.pairs); }
bool record_fields(auto& f, Like<record::Snapshot> auto& m) {
    return record_fields(f, m.stamp) && f(m.pairs);
}
bool record_fields(auto& f, Like<record::Request> auto& m) { return record_fields(f, m.stamp); }
bool record_fields(auto& f, Like<record::Summary> auto& m) { return f(m.hash) && f(m.is_reply); }
bool record_fields(auto& f, Like<record::Digest> auto& m) {
    return f(m.first) && f(m.last) && f(m.wants_reply) && f.count(m.stamps) &&
           std::ranges::all_of(m.stamps, [&](auto& stamp) { return record_fields(f, stamp); });
}
bool record_fields(auto& f, Like<record::Ack> auto& m) { return f(m.position); }
bool record_fields(auto& f, Like<record::Poll> auto& m) { return record_fields(f, m.stamp) && f(m.round); }
bool record_fields(auto& f, Like<record::PollReply> auto& m) {
    return f(m.owner) && f(m.round) && f(m.members);
}

/// Passes the bytes of each field to `put`.
template <class Put>
struct RecordWriter {
    bool operator()(std::uint64_t number) {
        std::array<std::byte, wire::varint_bytes_max> bytes{};
        put(std::span<const std::byte>{bytes.data(), wire::put_varint(bytes.data(), number)});
        return true;
    }
    bool operator()(OwnerId owner) { return (*this)(static_cast<std::uint64_t>(owner)); }
    bool operator()(const std::string& text) {
        (*this)(text.size());
        put(std::as_bytes(std::span{text}));
        return true;
    }
    bool count(const std::vector<Stamp>& stamps) { return (*this)(stamps.size()); }

    void write(const Record& record) {
        (*this)(record.index());
        std::visit([this](const auto& one) { record_fields(*this, one); }, record);
    }
    Put put;
};

struct RecordReader {
    bool operator()(std::uint64_t& number) noexcept { return in.u64(number); }
    bool operator()(std::uint32_t& number) noexcept { return in.u32(number); }
    bool operator()(bool& flag) noexcept { return in.option(flag); }
    bool operator()(OwnerId& owner) noexcept {
        std::uint64_t number = 0;
        if (!in.u64(number)) return false;
        owner = OwnerId{number};
        return true;
    }
    bool operator()(std::string& pairs) {
        std::string_view text;
        if (!in.text(text) || !are_valid_pairs(text)) return false;
        pairs = text;
        return true;
    }
    bool count(std::vector<Stamp>& stamps) {
        std::uint64_t size = 0;
        if (!in.u64(size) || size > Frame::stamps_max) return false;
        stamps.resize(size);
        return true;
    }
    wire::FieldCursor in;
};

bool is_consistent(const auto& /*record*/) noexcept { return true; }
bool is_consistent(const record::Change& change) noexcept {
    return change.stamp.version != 0 && change.stamp.version != version_direct && !change.pairs.empty();
}
bool is_consistent(const record::Snapshot& snapshot) noexcept {
    return snapshot.stamp.version != 0 &&
           (snapshot.stamp.version != version_direct || snapshot.pairs.empty());
}
bool is_consistent(const record::Digest& digest) noexcept {
    const auto is_listed_rightly = [&](const Stamp& stamp) {
        return stamp.version != 0 && digest.first <= stamp.owner && stamp.owner <= digest.last;
    };
    return digest.first <= digest.last && std::ranges::all_of(digest.stamps, is_listed_rightly) &&
           std::ranges::adjacent_find(digest.stamps, std::greater_equal{}, &Stamp::owner) ==
               digest.stamps.end();
}

template <std::size_t index = 0>
bool read_record(RecordReader& reader, std::uint64_t kind, std::vector<Record>& records) {
    if constexpr (index == std::variant_size_v<Record>) {
        return false;
    } else {
        if (kind != index) return read_record<index + 1>(reader, kind, records);
        auto& one = std::get<index>(records.emplace_back(std::in_place_index<index>));
        return record_fields(reader, one) && is_consistent(std::as_const(one));
    }
}

} // namespace

std::size_t encoded_bytes(const Record& record) noexcept {
    std::size_t size = 0;
    const auto measure = [&](std::span<const std::byte> bytes) { size += bytes.size(); };
    RecordWriter<decltype(measure)>{measure}.write(record);
    return size;
}

std::vector<std::byte> Frame::encode() const {
    std::vector<std::byte> out;
    out.reserve(bytes_max);
    const auto append = [&](std::span<const std::byte> bytes) {
        out.insert(out.end(), bytes.begin(), bytes.end());
    };
    RecordWriter<decltype(append)> writer{append};

    writer((is_tree_link ? flag_tree_link : 0) | (is_eager ? flag_eager : 0) |
           (wants_ack ? flag_wants_ack : 0));
    if (wants_ack) writer(position);
    for (const Record& record : records) writer.write(record);
    MUSTER_ENSURE(out.size() <= bytes_max, "a link cuts its records into frames");
    return out;
}

std::optional<Frame> Frame::decode(std::span<const std::byte> bytes) {
    RecordReader reader{wire::FieldCursor{bytes}};
    std::uint64_t flags = 0;
    if (bytes.size() > bytes_max || !reader(flags) || flags >= flags_end) return std::nullopt;

    Frame frame{.is_tree_link = (flags & flag_tree_link) != 0,
                .is_eager = (flags & flag_eager) != 0,
                .wants_ack = (flags & flag_wants_ack) != 0};
    if (frame.wants_ack && !reader(frame.position)) return std::nullopt;
    while (!reader.in.at_end()) {
        std::uint64_t kind = 0;
        if (!reader(kind) || !read_record(reader, kind, frame.records)) return std::nullopt;
    }
    return frame;
}

} // namespace muster::metadata
