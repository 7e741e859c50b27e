// SPDX-License-Identifier: Apache-2.0
/// The cost of encoding and decoding: a compact tell, and a user's struct in both formats.
/// gossip_throughput measures the frames of gossip.
#include "wire/compact_tell.hpp"
#include <muster/wire/codec.hpp>
#include <string>
#include <vector>

#include "checked_rows.hpp"

namespace {

/// Encoded as bincode. Decoding allocates a string and a vector.
struct Order {
    std::uint64_t id = 0;
    double price = 0;
    std::string item;
    std::vector<std::uint16_t> lines;

    template <class Archive>
    void serialize(Archive& ar, unsigned /*version*/) {
        ar& id& price& item& lines;
    }
};

/// The same fields with a manifest, as the guide advises.
struct SerializedOrder {
    static constexpr auto manifest = "order";
    std::uint64_t id = 0;
    double price = 0;
    std::string item;
    std::vector<std::uint16_t> lines;
};

} // namespace

namespace muster::wire {
namespace {

using bench::repeat;

/// Its target, manifest and sender have numbers, as after their first uses.
CompactTell tell_of(std::span<const std::byte> payload) {
    constexpr auto number = CompactText::Form::Number;
    return {{number, 1}, {number, 2}, {number, 3}, {}, payload};
}

/// Returns whether the tell fills the frame.
bool write_frame(std::span<std::byte> frame, const CompactTell& tell) {
    std::byte* const payload = write_compact_head(frame.data(), tell, compact_frame_bytes(tell));
    return put_bytes(payload, tell.payload) == frame.data() + frame.size();
}

void EncodeCompactTell(benchmark::State& state) {
    const std::vector<std::byte> payload(static_cast<std::size_t>(state.range(0)), std::byte{7});
    CompactTell tell = tell_of(payload);
    std::vector<std::byte> frame(compact_frame_bytes(tell));
    benchmark::DoNotOptimize(frame.data());
    benchmark::DoNotOptimize(tell);
    repeat(state, [&] { return write_frame(frame, tell); });
    bench::require(frame.back() == payload.back());
}
BENCHMARK(EncodeCompactTell)->Arg(64)->Arg(1024);

/// An ask. A link reads a tell that has only numbers with a shortcut, which `floods` measures.
void DecodeCompactTell(benchmark::State& state) {
    const std::vector<std::byte> payload(64, std::byte{7});
    CompactTell tell = tell_of(payload);
    constexpr std::uint64_t ask_number = 4711;
    tell.sender = {CompactText::Form::Question, 3, ask_number};
    std::vector<std::byte> frame(compact_frame_bytes(tell));
    write_frame(frame, tell);
    auto body = std::span<const std::byte>{frame}.subspan(frame_header_bytes);
    benchmark::DoNotOptimize(body);
    repeat(state, [&] {
        CompactTell parsed;
        benchmark::DoNotOptimize(parsed);
        return parse_compact_tell(body, parsed) && parsed.sender.question == ask_number;
    });
}
BENCHMARK(DecodeCompactTell);

template <class T>
T order() {
    return {0x0123456789abcdef, 9.99, "a thing of some name, as things go", {1, 2, 3, 1000}};
}

template <class T>
void EncodeStruct(benchmark::State& state) {
    Codec codec;
    if constexpr (!HasManifest<T>) codec.add<T>("order").value();
    const T value = order<T>();
    repeat(state, [&] {
        PayloadSink sink;
        return codec.encode(value, sink) && sink.size() > value.item.size();
    });
}
BENCHMARK(EncodeStruct<Order>);
BENCHMARK(EncodeStruct<SerializedOrder>);

template <class T>
void DecodeStruct(benchmark::State& state) {
    Codec codec;
    if constexpr (!HasManifest<T>) codec.add<T>("order").value();
    const T value = order<T>();
    const EncodedValue encoded = codec.encode(value).value();
    repeat(state,
           [&] { return codec.decode<T>("order", encoded.payload.bytes()).value().lines == value.lines; });
}
BENCHMARK(DecodeStruct<Order>);
BENCHMARK(DecodeStruct<SerializedOrder>);

} // namespace
} // namespace muster::wire

BENCHMARK_MAIN();
