// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What Hello and HelloReply carry behind their fixed fields (wire.md, Extensions): a list of tags with
/// bytes, of which everybody skips what he does not know.
#include "cluster/protocol/side_report.hpp"
#include <array>
#include <cstddef>
#include <cstdint>
#include <muster/error.hpp>
#include <muster/wire/handshake.hpp>
#include <optional>
#include <span>
#include <vector>

namespace muster::wire {

/// A tag never gets another meaning.
enum class ExtensionTag : std::uint32_t {
    SameHostOffer = 1,    ///< in a HelloReply
    SameHostToken = 2,    ///< in a Hello
    Pairing = 3,          ///< in a Hello
    Elsewhere = 4,        ///< in a HelloReply
    IncarnationProof = 5, ///< in both, over TLS
    SideReport = 6,       ///< in a HelloReply
    Endpoints = 7,        ///< in both, for a silent connection
};

/// Drawn anew for each HelloReply; good for one Hello.
using SameHostToken = Token;

/// Where the acceptor also listens on its own host, for a peer that turns out to be there.
struct SameHostOffer {
    std::array<std::byte, 16> socket{}; ///< the number in the name of its Unix socket
    SameHostToken token{};              ///< to be said there
    bool operator==(const SameHostOffer&) const = default;
};

/// What a dialler knows of the connections of a pair, so that one of them stays (wire.md, Both ways).
struct Pairing {
    Token challenge{};  ///< for whoever lives at the dialled address, to be said as a Proof
    Token name{};       ///< of this connection
    Token heard{};      ///< the name of the receiver's connection that the dialler answered last; 0: none
    bool holds = false; ///< that one is open
    bool operator==(const Pairing&) const = default;
};

/// In a HelloReply: this connection is not needed, since the one that the acceptor dialled stays.
struct Elsewhere {};

/// Who sends it has the key from which its uid follows (protocol.md §16, Encrypted links).
struct IncarnationProof {
    std::array<std::byte, 32> key{};       ///< public, of Ed25519
    std::array<std::byte, 64> signature{}; ///< of what both sides know of this connection and of each other
    bool operator==(const IncarnationProof&) const = default;
};

/// The IP addresses and ports of a connection as one side sees them, the dialler's first. A proxy or NAT
/// between the two makes them differ.
struct Endpoints {
    std::array<std::byte, 36> bytes{};
    bool operator==(const Endpoints&) const = default;
};

std::vector<std::byte> extensions_with(const SameHostOffer& offer);
std::vector<std::byte> extensions_with(const SameHostToken& token);
std::vector<std::byte> extensions_with(const Pairing& pairing);
std::vector<std::byte> extensions_with(Elsewhere elsewhere);
std::vector<std::byte> extensions_with(const Endpoints& endpoints);
/// Behind those that are there, which this build has written.
void add_extension(std::vector<std::byte>& extensions, const IncarnationProof& proof);
void add_extension(std::vector<std::byte>& extensions, const SideReport& report);

/// Nothing when it is not there. Errors: malformed, for the list or for the extension itself.
result<std::optional<SameHostOffer>> same_host_offer(std::span<const std::byte> extensions);
result<std::optional<SameHostToken>> same_host_token(std::span<const std::byte> extensions);

result<std::optional<Pairing>> pairing(std::span<const std::byte> extensions);
result<std::optional<IncarnationProof>> incarnation_proof(std::span<const std::byte> extensions);
result<std::optional<SideReport>> side_report(std::span<const std::byte> extensions);
result<std::optional<Endpoints>> endpoints(std::span<const std::byte> extensions);
result<bool> is_elsewhere(std::span<const std::byte> extensions);

/// Takes as long whatever the difference is.
bool is_same_token(const Token& a, const Token& b) noexcept;

} // namespace muster::wire
