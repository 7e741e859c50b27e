// SPDX-License-Identifier: Apache-2.0
/// g++ and clang may write an enum in a class template differently, and each must read both forms
/// (internals/wire.md, Enums). The stage compat builds this program with both compilers.
///
/// The program names no enumerator of a Job, because that would make clang find them.
#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <iostream>
#include <muster/wire/archive.hpp>
#include <source_location>
#include <span>

namespace {

template <class T>
struct Job {
    enum class State : std::uint8_t { Waiting, Running, Lost = 5 };
};
struct ReadFirst;
struct WrittenFirst;

/// clang prints Pool<short{1}> with a cast, and Pool<';'> looks to both compilers like the end of a name.
template <auto size>
struct Pool {
    enum class State : std::uint8_t { Idle, Busy };
};

/// The scan finds none of its enumerators either, but index 0 does not stand for the value 0.
enum class Sparse : std::uint16_t { Far = 1000 };

using Bytes = std::initializer_list<std::uint8_t>;
constexpr Bytes index_one{0x01};
constexpr Bytes number_one{0xfe, 0x02};

std::span<const std::byte> view_of(Bytes bytes) { return std::as_bytes(std::span{bytes}); }

template <class Enum>
bool reads(Bytes bytes, Enum expected) {
    const auto value = muster::wire::decode<Enum>(view_of(bytes));
    return value && *value == expected;
}

template <class Enum>
bool refuses(Bytes bytes) {
    return !muster::wire::decode<Enum>(view_of(bytes));
}

template <class Enum>
bool writes(Enum value, Bytes bytes) {
    const muster::Slice written = muster::wire::encode(value).value();
    return std::ranges::equal(std::span{written.data(), written.size()}, view_of(bytes));
}

/// The stored form, where it depends on the compiler.
template <class Enum>
bool writes_one_as_released(Enum one) {
#if !defined(__clang__)
    return writes(one, index_one);
#elif __clang_major__ == 16
    return writes(one, number_one);
#else
    return writes(one, index_one) || writes(one, number_one);
#endif
}

} // namespace

int main() {
    int failures = 0;
    const auto expect = [&failures](bool holds, std::source_location at = std::source_location::current()) {
        if (holds) return;
        std::cerr << at.file_name() << ':' << at.line() << ": failed\n";
        ++failures;
    };

    using State = Job<ReadFirst>::State;
    expect(reads({0x00}, State{0}));
    expect(reads(index_one, State{1}));
    expect(reads(number_one, State{1}));
    expect(reads({0xfe, 0x0a}, State{5}));
    expect(refuses<State>({0x02}));
    expect(refuses<State>({0x05}));
    expect(writes_one_as_released(State{1}));

    expect(writes_one_as_released(Job<WrittenFirst>::State{1}));
    expect(reads(index_one, Job<WrittenFirst>::State{1}));

    expect(writes_one_as_released(Pool<short{1}>::State::Busy));
    expect(reads(index_one, Pool<short{1}>::State::Busy));
    expect(reads(number_one, Pool<short{1}>::State::Busy));
    expect(writes(Pool<';'>::State{1}, index_one));

    expect(refuses<Sparse>({0x00}));
    return failures == 0 ? 0 : 1;
}
