// SPDX-License-Identifier: Apache-2.0
#include "protocol.hpp"

#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/exit_reason.hpp>
#include <caf/uri_builder.hpp>
#include <charconv>
#include <muster/node/actor_life.hpp>

namespace caf_bridge {
namespace {

constexpr std::string_view actor_path_front = "/caf/";
constexpr const char* node_scheme = "muster";

template <class Number>
std::optional<Number> parse_number(std::string_view text) noexcept {
    Number number{};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    return error == std::errc{} && end == text.data() + text.size() ? std::optional{number} : std::nullopt;
}

std::string_view view_of(caf::string_view text) noexcept { return {text.data(), text.size()}; }

} // namespace

caf::node_id node_id_of(const muster::UniqueAddress& node) {
    return caf::make_node_id(caf::uri_builder{}
                                 .scheme(node_scheme)
                                 .path(node.address().to_string())
                                 .fragment(std::to_string(node.uid().value))
                                 .make());
}

std::optional<muster::UniqueAddress> incarnation_of(const caf::node_id& node) {
    if (!caf::wraps_uri(node)) return std::nullopt;
    const caf::uri& uri = static_cast<const caf::node_id::uri_data&>(*node).value();
    const auto address = muster::Address::parse(view_of(uri.path()));
    const auto uid = parse_number<std::int64_t>(view_of(uri.fragment()));
    if (view_of(uri.scheme()) != node_scheme || !address || !uid) return std::nullopt;
    return muster::UniqueAddress{*address, muster::Uid{*uid}};
}

muster::ActorAddress address_of(const muster::UniqueAddress& node, caf::actor_id actor) {
    const std::string path = std::string{actor_path_front} + std::to_string(actor);
    return muster::ActorAddress::of_incarnation(node, path).value();
}

caf::actor_id actor_id_of(std::string_view path) noexcept {
    return path.starts_with(actor_path_front) ? parse_actor_id(path.substr(actor_path_front.size())) : 0;
}

caf::actor_id parse_actor_id(std::string_view decimal) noexcept {
    return parse_number<caf::actor_id>(decimal).value_or(0);
}

caf::error encode_envelope(caf::actor_system& system, caf::mailbox_element& element,
                           std::vector<char>& bytes) {
    bytes.clear();
    caf::binary_serializer out{system, bytes};
    const bool is_foreign = element.sender && element.sender->node() != system.node();
    std::uint64_t id = element.mid.integer_value();
    caf::actor_id sender_id = element.sender && !is_foreign ? element.sender->id() : 0;
    std::uint8_t has_handle = is_foreign ? 1 : 0;
    if (auto error = out(id, sender_id, has_handle)) return error;
    if (auto error = is_foreign ? out(element.sender) : caf::error{}) return error;
    if (auto error = out(element.stages)) return error;
    return caf::message::save(out, element.content());
}

caf::error decode_envelope(caf::execution_unit& unit, std::span<const std::byte> bytes, Envelope& envelope) {
    caf::binary_deserializer in{&unit, reinterpret_cast<const char*>(bytes.data()), bytes.size()};
    std::uint64_t id = 0;
    std::uint8_t has_handle = 0;
    if (auto error = in(id, envelope.sender_id, has_handle)) return error;
    envelope.id = caf::message_id{id};
    if (auto error = has_handle != 0 ? in(envelope.sender) : caf::error{}) return error;
    if (auto error = in(envelope.stages)) return error;
    return envelope.content.load(in);
}

std::string encode_exit_reason(caf::actor_system& system, const caf::error& reason) {
    const auto encode = [&](caf::error value) {
        std::vector<char> bytes;
        caf::binary_serializer out{system, bytes};
        const bool fits = !out(value) && bytes.size() <= muster::ActorLife::reason_bytes_max;
        return fits ? std::string{bytes.begin(), bytes.end()} : std::string{};
    };
    const std::string whole = encode(reason);
    return whole.empty() ? encode({reason.code(), reason.category()}) : whole;
}

caf::error decode_exit_reason(caf::execution_unit& unit, std::string_view bytes) {
    if (bytes.empty()) return caf::exit_reason::remote_link_unreachable;
    caf::binary_deserializer in{&unit, bytes.data(), bytes.size()};
    caf::error reason;
    if (in(reason)) return caf::exit_reason::unknown;
    return reason;
}

} // namespace caf_bridge
