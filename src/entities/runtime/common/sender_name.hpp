// SPDX-License-Identifier: Apache-2.0
#pragma once
#include "base/byte_order.hpp"
#include "entities/store/row_names.hpp"
#include <muster/hash.hpp>

namespace muster::sharding {

/// How the names of that entity's sends begin. This is a stored format.
inline std::string sender_name(std::string_view type, std::string_view key) {
    const auto hash = Hasher{"muster.sender"}.add(type).add(key).finish();
    std::string name{store::send_name_front};
    append_big_endian<std::uint64_t>(name, hash.high);
    append_big_endian<std::uint64_t>(name, hash.low);
    return name;
}

} // namespace muster::sharding
