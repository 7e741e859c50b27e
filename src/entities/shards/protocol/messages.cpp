// SPDX-License-Identifier: Apache-2.0
#include "messages.hpp"

#include <algorithm>
#include <limits>
#include <tuple>
#include <type_traits>
#include <utility>

namespace muster::sharding {
namespace {

/// The fields of each type, in their order on the wire.
template <class Value>
auto fields_of(Value& v) {
    using T = std::remove_const_t<Value>;
    if constexpr (std::is_same_v<T, Profile>)
        return std::tie(v.instance, v.count, v.placement, v.is_host, v.promised, v.has_existed, v.is_early,
                        v.is_ready, v.traits, v.takes_hints, v.awaited, v.sees_crash_loop, v.forwards_hints,
                        v.replies_kept_for);
    else if constexpr (std::is_same_v<T, KeptFor>)
        return std::tie(v.ms);
    else if constexpr (std::is_same_v<T, HostTraits>)
        return std::tie(v.kind, v.database, v.lacks_callees);
    else if constexpr (std::is_same_v<T, Segment>)
        return std::tie(v.from_instance, v.to_instance, v.is_goodbye, v.offset, v.acknowledged, v.bytes);
    else if constexpr (std::is_same_v<T, FencingToken>)
        return std::tie(v.epoch, v.counter);
    else if constexpr (std::is_same_v<T, Participant>)
        return std::tie(v.node, v.instance);
    else if constexpr (std::is_same_v<T, Hail>)
        return std::tie(v.number);
    else if constexpr (std::is_same_v<T, Standing>)
        return std::tie(v.hail, v.is_ready, v.is_leaving, v.is_failing, v.weight, v.shunned, v.pinned,
                        v.epoch, v.is_sending, v.misfit, v.offer_bytes_max, v.nested_fields);
    else if constexpr (std::is_same_v<T, NestedFields>)
        return std::tie(v.count);
    else if constexpr (std::is_same_v<T, Offer>)
        return std::tie(v.shard, v.tenure, v.since, v.origin, v.marks, v.state_bytes, v.bytes, v.is_unlent);
    else if constexpr (std::is_same_v<T, OfferPart>)
        return std::tie(v.shard, v.tenure, v.bytes);
    else if constexpr (std::is_same_v<T, OfferReply>)
        return std::tie(v.shard, v.tenure, v.is_accepted);
    else if constexpr (std::is_same_v<T, Commit> || std::is_same_v<T, Abort> ||
                       std::is_same_v<T, KnownTenure>)
        return std::tie(v.shard, v.tenure);
    else if constexpr (std::is_same_v<T, Route>)
        return std::tie(v.shard, v.tenure, v.since, v.host, v.handled);
    else if constexpr (std::is_same_v<T, Whereabouts>)
        return std::tie(v.routes);
    else if constexpr (std::is_same_v<T, Receipt>)
        return std::tie(v.shard, v.handled, v.is_paused);
    else if constexpr (std::is_same_v<T, Receipts>)
        return std::tie(v.receipts);
    else if constexpr (std::is_same_v<T, Suggest>)
        return std::tie(v.moves);
    else if constexpr (std::is_same_v<T, Decline>)
        return std::tie(v.shard);
    else if constexpr (std::is_same_v<T, Survey>)
        return std::tie(v.epoch, v.reserved, v.hosts);
    else if constexpr (std::is_same_v<T, Sighting>)
        return std::tie(v.shard, v.tenure, v.host);
    else if constexpr (std::is_same_v<T, SurveyReply>)
        return std::tie(v.epoch, v.has_existed, v.sightings, v.is_unlent);
    else if constexpr (std::is_same_v<T, SurveyRefusal>)
        return std::tie(v.promised, v.reserved);
    else if constexpr (std::is_same_v<T, Hint>)
        return std::tie(v.shard, v.tenure, v.since, v.host);
    else if constexpr (std::is_same_v<T, Hints>)
        return std::tie(v.hints, v.is_for_all);
    else if constexpr (std::is_same_v<T, ForwardHints>)
        return std::tie(v.hints, v.recipients);
    else if constexpr (std::is_same_v<T, MarkRequest> || std::is_same_v<T, Locate>)
        return std::tie(v.shards);
    else if constexpr (std::is_same_v<T, ShardAt>)
        return std::tie(v.shard, v.node);
    else if constexpr (std::is_same_v<T, Mark>)
        return std::tie(v.node, v.sequence);
    else {
        static_assert(std::is_empty_v<T>);
        return std::tuple{};
    }
}

template <class T>
constexpr std::uint64_t highest_of() {
    if constexpr (std::is_same_v<T, ShardPlacement>)
        return static_cast<std::uint64_t>(T::Balanced);
    else if constexpr (std::is_same_v<T, StateOrigin>)
        return static_cast<std::uint64_t>(T::Lost);
    else if constexpr (std::is_same_v<T, HostKind>)
        return std::numeric_limits<std::uint8_t>::max();
    else if constexpr (std::is_same_v<T, NodeId>)
        return std::numeric_limits<std::uint64_t>::max();
    else
        return std::numeric_limits<T>::max();
}

/// Numbers are LEB128. Texts and lists have their length in front.
struct FieldWriter {
    template <class T>
    void put(const T& value) {
        if constexpr (std::is_scalar_v<T>) {
            auto number = static_cast<std::uint64_t>(value);
            for (; number >= 0x80; number >>= 7U) out.push_back(static_cast<char>(number | 0x80U));
            out.push_back(static_cast<char>(number));
        } else if constexpr (std::is_same_v<T, std::string>) {
            put(value.size());
            out += value;
        } else if constexpr (requires { value.size(); }) {
            put(value.size());
            for (const auto& element : value) put(element);
        } else {
            std::apply([&](const auto&... field) { (put(field), ...); }, fields_of(value));
        }
    }
    std::string out;
};

struct FieldReader {
    bool get_number(std::uint64_t& number) {
        number = 0;
        for (unsigned shift = 0; shift < 64 && !in.empty(); shift += 7) {
            const auto byte = static_cast<unsigned char>(in.front());
            in.remove_prefix(1);
            number |= std::uint64_t{byte & 0x7fU} << shift;
            if (byte < 0x80) return true;
        }
        return false;
    }
    template <class T>
    bool get(T& value) {
        [[maybe_unused]] std::uint64_t number = 0;
        if ((std::is_same_v<T, NestedFields> || std::is_same_v<T, KeptFor>)&&in.empty()) return true;
        if constexpr (std::is_scalar_v<T>) {
            if (!get_number(number) || number > highest_of<T>()) return false;
            value = static_cast<T>(number);
            return true;
        } else if constexpr (std::is_same_v<T, std::string>) {
            if (!get_number(number) || number > in.size()) return false;
            value = in.substr(0, number);
            in.remove_prefix(number);
            return true;
        } else if constexpr (requires { value.size(); }) {
            if (!get_number(number) || number > in.size()) return false; // an element takes a byte or more
            value.resize(number);
            return std::ranges::all_of(value, [&](auto& element) { return get(element); });
        } else {
            return std::apply([&](auto&... field) { return (get(field) && ...); }, fields_of(value));
        }
    }
    std::string_view in;
};

template <class T>
std::string write_fields(const T& value) {
    FieldWriter writer;
    writer.put(value);
    return std::move(writer.out);
}

template <class T>
std::optional<T> read_fields(std::string_view bytes) {
    T value;
    FieldReader reader{bytes};
    if (!reader.get(value)) return std::nullopt;
    return value;
}

template <class T>
bool has_valid_shards(const T& message, std::uint32_t count) {
    const auto exists = [count](Shard shard) { return shard < count; };
    if constexpr (std::is_same_v<T, Suggest>)
        return std::ranges::all_of(message.moves, exists, &ShardAt::shard);
    else if constexpr (std::is_same_v<T, Standing>)
        return message.weight > 0 && std::ranges::all_of(message.shunned, exists) &&
               std::ranges::is_sorted(message.shunned) && std::ranges::all_of(message.pinned, exists);
    else if constexpr (std::is_same_v<T, Whereabouts>)
        return std::ranges::all_of(message.routes, exists, &Route::shard);
    else if constexpr (std::is_same_v<T, Receipts>)
        return std::ranges::all_of(message.receipts, exists, &Receipt::shard);
    else if constexpr (std::is_same_v<T, SurveyReply>)
        return std::ranges::all_of(message.sightings, exists, &Sighting::shard);
    else if constexpr (std::is_same_v<T, Hints>)
        return std::ranges::all_of(message.hints, exists, &Hint::shard);
    else if constexpr (std::is_same_v<T, ForwardHints>)
        return has_valid_shards(message.hints, count);
    else if constexpr (std::is_same_v<T, MarkRequest>)
        return std::ranges::all_of(message.shards, exists);
    else if constexpr (std::is_same_v<T, Locate>)
        return std::ranges::all_of(message.shards, exists, &KnownTenure::shard);
    else if constexpr (requires { message.shard; })
        return exists(message.shard);
    else
        return true;
}

template <std::size_t index = 0>
std::optional<Message> read_message(std::size_t kind, std::string_view bytes, std::uint32_t count) {
    if constexpr (index == std::variant_size_v<Message>) {
        return std::nullopt;
    } else {
        if (kind != message_number_min + index) return read_message<index + 1>(kind, bytes, count);
        auto message = read_fields<std::variant_alternative_t<index, Message>>(bytes);
        if (!message || !has_valid_shards(*message, count)) return std::nullopt;
        return Message{*std::move(message)};
    }
}

} // namespace

std::string encode(const Profile& profile) { return write_fields(profile); }

std::string encode(const Segment& segment) { return write_fields(segment); }

std::string encode(const Message& message) {
    FieldWriter writer;
    writer.put(message_number_min + message.index());
    std::visit([&](const auto& one) { writer.put(one); }, message);
    return std::move(writer.out);
}

std::optional<Profile> decode_profile(std::string_view bytes) { return read_fields<Profile>(bytes); }

std::optional<Segment> decode_segment(std::string_view bytes) { return read_fields<Segment>(bytes); }

std::optional<Message> decode_message(std::string_view bytes, std::uint32_t count) {
    if (bytes.empty()) return std::nullopt;
    return read_message(static_cast<unsigned char>(bytes.front()), bytes.substr(1), count);
}

} // namespace muster::sharding
