// SPDX-License-Identifier: Apache-2.0
#include "extensions.hpp"

#include "frame_codec.hpp"
#include <algorithm>
#include <muster/wire/archive.hpp>
#include <utility>

namespace muster::wire {
namespace {

using Value = std::vector<std::byte>;
using Extensions = std::vector<std::pair<std::uint32_t, Value>>;

std::vector<std::byte> encoded(ExtensionTag tag, Value value) {
    const Extensions all{{static_cast<std::uint32_t>(tag), std::move(value)}};
    const Slice bytes = encode(all).value();
    return {bytes.bytes().begin(), bytes.bytes().end()};
}

void append_extension(std::vector<std::byte>& extensions, ExtensionTag tag, Value value) {
    Extensions all;
    if (!extensions.empty()) all = decode<Extensions>(extensions).value();
    all.emplace_back(static_cast<std::uint32_t>(tag), std::move(value));
    const Slice bytes = encode(all).value();
    extensions.assign(bytes.bytes().begin(), bytes.bytes().end());
}

/// The first one with that tag, which has to have `size` bytes if that is given.
result<std::optional<Value>> find(std::span<const std::byte> extensions, ExtensionTag tag,
                                  std::optional<std::size_t> size) {
    if (extensions.empty()) return std::optional<Value>{};
    auto all = decode<Extensions>(extensions);
    if (!all) return std::move(all).error();
    const auto found =
        std::ranges::find(*all, static_cast<std::uint32_t>(tag), &Extensions::value_type::first);
    if (found == all->end()) return std::optional<Value>{};
    if (size && found->second.size() != *size)
        return Error{Errc::malformed, "handshake extension", "its value has the wrong length", {}};
    return std::optional{std::move(found->second)};
}

} // namespace

std::vector<std::byte> extensions_with(const SameHostOffer& offer) {
    Value value{offer.socket.begin(), offer.socket.end()};
    value.insert(value.end(), offer.token.begin(), offer.token.end());
    return encoded(ExtensionTag::SameHostOffer, std::move(value));
}

std::vector<std::byte> extensions_with(const SameHostToken& token) {
    return encoded(ExtensionTag::SameHostToken, {token.begin(), token.end()});
}

std::vector<std::byte> extensions_with(const Pairing& pairing) {
    Value value;
    for (const Token* const token : {&pairing.challenge, &pairing.name, &pairing.heard})
        value.insert(value.end(), token->begin(), token->end());
    value.push_back(std::byte{pairing.holds});
    return encoded(ExtensionTag::Pairing, std::move(value));
}

std::vector<std::byte> extensions_with(Elsewhere /*elsewhere*/) {
    return encoded(ExtensionTag::Elsewhere, {});
}

std::vector<std::byte> extensions_with(const Endpoints& endpoints) {
    return encoded(ExtensionTag::Endpoints, {endpoints.bytes.begin(), endpoints.bytes.end()});
}

void add_extension(std::vector<std::byte>& extensions, const IncarnationProof& proof) {
    Value value{proof.key.begin(), proof.key.end()};
    value.insert(value.end(), proof.signature.begin(), proof.signature.end());
    append_extension(extensions, ExtensionTag::IncarnationProof, std::move(value));
}

void add_extension(std::vector<std::byte>& extensions, const SideReport& report) {
    constexpr std::size_t usual_bytes = 128;
    BufferSink sink{frame_bytes_max_default, usual_bytes};
    OArchive out{sink};
    detail::FieldWriter{out, agreed_by_all, detail::GossipBody::Included}.put(report);
    out.finish();
    append_extension(extensions, ExtensionTag::SideReport, {sink.bytes().begin(), sink.bytes().end()});
}

result<std::optional<SameHostOffer>> same_host_offer(std::span<const std::byte> extensions) {
    SameHostOffer offer;
    const std::size_t size = offer.socket.size() + offer.token.size();
    const auto value = find(extensions, ExtensionTag::SameHostOffer, size);
    if (!value) return value.error();
    if (!*value) return std::optional<SameHostOffer>{};
    const std::span<const std::byte> bytes{**value};
    std::ranges::copy(bytes.first(offer.socket.size()), offer.socket.begin());
    std::ranges::copy(bytes.last(offer.token.size()), offer.token.begin());
    return std::optional{offer};
}

result<std::optional<SameHostToken>> same_host_token(std::span<const std::byte> extensions) {
    SameHostToken token{};
    const auto value = find(extensions, ExtensionTag::SameHostToken, token.size());
    if (!value) return value.error();
    if (!*value) return std::optional<SameHostToken>{};
    std::ranges::copy(**value, token.begin());
    return std::optional{token};
}

result<std::optional<Pairing>> pairing(std::span<const std::byte> extensions) {
    Pairing pairing;
    const auto value = find(extensions, ExtensionTag::Pairing, 3 * std::tuple_size_v<Token> + 1);
    if (!value) return value.error();
    if (!*value) return std::optional<Pairing>{};
    std::span<const std::byte> bytes{**value};
    for (Token* const token : {&pairing.challenge, &pairing.name, &pairing.heard}) {
        std::ranges::copy(bytes.first(token->size()), token->begin());
        bytes = bytes.subspan(token->size());
    }
    pairing.holds = bytes.front() != std::byte{};
    return std::optional{pairing};
}

result<std::optional<IncarnationProof>> incarnation_proof(std::span<const std::byte> extensions) {
    IncarnationProof proof;
    const auto value =
        find(extensions, ExtensionTag::IncarnationProof, proof.key.size() + proof.signature.size());
    if (!value) return value.error();
    if (!*value) return std::optional<IncarnationProof>{};
    const std::span<const std::byte> bytes{**value};
    std::ranges::copy(bytes.first(proof.key.size()), proof.key.begin());
    std::ranges::copy(bytes.last(proof.signature.size()), proof.signature.begin());
    return std::optional{proof};
}

result<std::optional<SideReport>> side_report(std::span<const std::byte> extensions) {
    const auto value = find(extensions, ExtensionTag::SideReport, std::nullopt);
    if (!value) return value.error();
    if (!*value) return std::optional<SideReport>{};
    const Slice bytes = Slice::copy_of(**value);
    IArchive in{bytes.bytes(), detail::frame_limits};
    detail::FieldReader reader{in, bytes, agreed_by_all, nullptr};
    try {
        SideReport report;
        reader.get(report); // a later release may append fields
        return std::optional{std::move(report)};
    } catch (...) {
        return detail::decode_error("side report", reader.field());
    }
}

result<std::optional<Endpoints>> endpoints(std::span<const std::byte> extensions) {
    Endpoints found;
    const auto value = find(extensions, ExtensionTag::Endpoints, found.bytes.size());
    if (!value) return value.error();
    if (!*value) return std::optional<Endpoints>{};
    std::ranges::copy(**value, found.bytes.begin());
    return std::optional{found};
}

result<bool> is_elsewhere(std::span<const std::byte> extensions) {
    const auto value = find(extensions, ExtensionTag::Elsewhere, 0);
    if (!value) return value.error();
    return value->has_value();
}

bool is_same_token(const Token& a, const Token& b) noexcept {
    std::byte difference{};
    for (std::size_t i = 0; i < a.size(); ++i) difference |= a[i] ^ b[i];
    return difference == std::byte{};
}

} // namespace muster::wire
