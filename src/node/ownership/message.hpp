// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The messages of the ownership lease (wire.md, Ownership lease).
#include <cstdint>
#include <muster/address.hpp>
#include <muster/hash.hpp>
#include <muster/time.hpp>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace muster::ownership {

/// What one member knows about the lease of a removed one.
struct FormerLease {
    Hash128 node;         ///< UniqueAddress::key(); zero stands for members removed before the sender joined
    Duration remaining{}; ///< at most; 0 if `is_over`
    bool is_over = false; ///< it released its lease: one witness is enough
    bool operator==(const FormerLease&) const = default;
};

struct Message {
    enum class Kind : std::uint8_t {
        Renew = 1,        ///< asks for one grant
        Grant = 2,        ///< answers Renew
        RelayRenew = 3,   ///< asks a relay for a lease within the relay's own
        RelayGrant = 4,   ///< answers RelayRenew
        Release = 5,      ///< the sender holds and grants no more, and hands over its records
        Claim = 6,        ///< asks a member to record an epoch
        ClaimGranted = 7, ///< answers Claim
        ClaimRefused = 8, ///< answers Claim: the epoch is not above all that the sender knew
        Records = 9,      ///< hands over the sender's records of grants, when a member has become Up
    };
    Kind kind{};
    Uid to{};                    ///< a restarted process must not use its predecessor's grants
    std::uint64_t epoch_max = 0; ///< the highest epoch that the sender knows
    Instant asked_at{};          ///< of a renewal, by the holder's clock; a grant echoes it
    Duration length{};           ///< of the lease, from `asked_at`; 0 in Renew and Grant: 5 s
    std::uint64_t epoch = 0;     ///< of a claim and its answer
    std::uint64_t members = 0;   ///< Claim: View::digest() to wait for, or 0; Records: names the change
    std::vector<FormerLease> formers{}; ///< ClaimGranted; in Release and Records: Ledger::records()
    bool is_failing = false;            ///< Renew: the sender's rounds find no quorum, so it cannot relay
    /// Grant: the lowest version of the electorate for which it counts. With `contact`: the sender's version.
    std::uint64_t electorate = 0;
    Duration contact{}; ///< Renew and RelayRenew: the sender's contact time, or 0 if it announces none
    bool asks_newcomers = false; ///< Claim: the sender also asks the members that join during its round

    bool operator==(const Message&) const = default;
    bool is_grant() const noexcept { return kind == Kind::Grant || kind == Kind::RelayGrant; }
    bool is_request() const noexcept { return kind == Kind::Renew || kind == Kind::RelayRenew; }
    /// A Renew whose grant is too short to renew a lease.
    bool is_contact_request() const noexcept { return contact != Duration{} && length == contact; }
    std::string encode() const;
    /// Nothing for an unknown kind, too few bytes or a number out of range. Bytes at the end are ignored.
    static std::optional<Message> decode(std::span<const std::byte> bytes);
};

struct Outgoing {
    UniqueAddress to;
    Message message;
};
using Outbox = std::vector<Outgoing>;

} // namespace muster::ownership
