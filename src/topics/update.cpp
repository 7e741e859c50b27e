// SPDX-License-Identifier: Apache-2.0
#include "update.hpp"

#include "base/byte_order.hpp"

namespace muster::topics {
namespace {

constexpr std::size_t instance_bytes = 8;

} // namespace

std::string encode(const Update& update) {
    std::string out;
    for (const Instance instance : {update.from, update.to})
        append_little_endian<std::uint64_t>(out, static_cast<std::uint64_t>(instance));
    for (const Change& change : update.changes) {
        out += static_cast<char>(change.is_subscribed);
        out += static_cast<char>(change.topic.size());
        out += change.topic;
    }
    return out;
}

std::optional<Update> decode_update(std::string_view bytes) {
    if (bytes.size() < 2 * instance_bytes) return std::nullopt;
    Update update;
    update.from = Instance{read_little_endian<std::uint64_t>(bytes)};
    update.to = Instance{read_little_endian<std::uint64_t>(bytes, instance_bytes)};
    bytes.remove_prefix(2 * instance_bytes);
    if (update.from == Instance::None) return std::nullopt;
    while (!bytes.empty()) {
        if (bytes.size() < 2 || update.changes.size() == changes_per_update_max) return std::nullopt;
        const auto flag = static_cast<unsigned char>(bytes[0]);
        const std::size_t length = static_cast<unsigned char>(bytes[1]);
        if (flag > 1 || length == 0 || bytes.size() < 2 + length) return std::nullopt;
        update.changes.push_back({std::string{bytes.substr(2, length)}, flag == 1});
        bytes.remove_prefix(2 + length);
    }
    return update;
}

} // namespace muster::topics
