// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Integers of a fixed width in byte strings, with Boost.Endian. A call names the type, which sets the width.
#include "ensure.hpp"
#include <boost/endian/conversion.hpp>
#include <concepts>
#include <cstring>
#include <iterator>
#include <string>
#include <type_traits>

namespace muster {

template <std::integral Integer>
void append_little_endian(std::string& bytes, std::type_identity_t<Integer> number) {
    boost::endian::native_to_little_inplace(number);
    bytes.append(reinterpret_cast<const char*>(&number), sizeof number);
}

template <std::integral Integer>
void append_big_endian(std::string& bytes, std::type_identity_t<Integer> number) {
    append_little_endian<Integer>(bytes, boost::endian::endian_reverse(number));
}

/// `bytes` is a string or a span of bytes. The caller has checked that it is long enough.
template <std::integral Integer, class Bytes>
Integer read_little_endian(const Bytes& bytes, std::size_t offset = 0) noexcept {
    MUSTER_ENSURE(offset + sizeof(Integer) <= std::size(bytes),
                  "a decoder checks the length before it reads");
    Integer number = 0;
    std::memcpy(&number, std::data(bytes) + offset, sizeof number);
    return boost::endian::little_to_native(number);
}

template <std::integral Integer, class Bytes>
Integer read_big_endian(const Bytes& bytes, std::size_t offset = 0) noexcept {
    return boost::endian::endian_reverse(read_little_endian<Integer>(bytes, offset));
}

} // namespace muster
