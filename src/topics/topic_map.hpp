// SPDX-License-Identifier: Apache-2.0
#pragma once
/// TopicMap: a table by topic name, for the look-ups that every publication makes.
#include "base/text_hash.hpp"
#include <boost/unordered/unordered_flat_map.hpp>
#include <functional>
#include <string>
#include <string_view>

namespace muster::topics {

struct TopicHash {
    using is_transparent = void;
    std::size_t operator()(std::string_view topic) const noexcept { return hash_of_text(topic); }
};

/// An insertion moves the values. No result may depend on their order.
template <class Value>
using TopicMap = boost::unordered_flat_map<std::string, Value, TopicHash, std::equal_to<>>;

} // namespace muster::topics
