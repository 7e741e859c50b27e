// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The metadata of all members, and its replication. No I/O and no clock.
#include "message.hpp"
#include <chrono>
#include <muster/time.hpp>
#include <vector>

namespace muster::metadata {

/// Only a member writes its own entry. It numbers the versions, and sends the latest one to every other
/// member until that acknowledges it. A node that has never had metadata sends none.
///
/// After each input, send what take_sends() returns, report take_changes(), and come back at next_send().
class Table {
public:
    struct Send {
        UniqueAddress to;
        Message message;
    };
    struct Listed {
        UniqueAddress node;
        bool takes_updates = true; ///< false while sending is useless, as to an unreachable member
    };

    /// Two updates to one member are this far apart, or pause_per_member for each member if that is more.
    static constexpr std::chrono::milliseconds pause_min{100};
    static constexpr std::chrono::milliseconds pause_per_member{10};

    /// Whether it has metadata of any node, so that it needs to know the members.
    bool is_in_use() const noexcept { return version_ != 0 || has_received_; }
    const MemberMetadata& own() const noexcept { return own_; }
    /// Of another member. Empty if there is none.
    MemberMetadata of(const UniqueAddress& node) const;
    /// What take_changes() has reported, of every member that has metadata.
    std::vector<MetadataChanged> reported() const;

    /// `metadata` has passed check().
    void set_own(MemberMetadata metadata);
    /// `members` includes `self` once that has joined. The entries of all other nodes are dropped.
    void set_members(const UniqueAddress& self, const std::vector<Listed>& members);
    /// False if it is ignored: `from` is not a member, or the message is about another incarnation.
    bool on_message(const UniqueAddress& from, Message message);

    std::vector<Send> take_sends(Instant now);
    std::optional<Instant> next_send() const;
    std::vector<MetadataChanged> take_changes();

private:
    static constexpr std::chrono::milliseconds patience_min{250};
    static constexpr std::chrono::milliseconds patience_max{10'000};

    struct Peer {
        // Its metadata.
        std::uint64_t version = 0;
        MemberMetadata metadata;
        // This node's metadata there.
        bool takes_updates = true;
        std::uint64_t acknowledged = 0;
        std::uint64_t sent = 0;
        Instant pause_ends = Instant::min();
        Instant retry_at = Instant::min(); ///< counts while `sent` is not acknowledged
        std::chrono::milliseconds patience = patience_min;
    };

    std::optional<Instant> due(const Peer& peer) const noexcept;

    std::optional<UniqueAddress> self_; ///< once it is a member
    MemberMetadata own_;
    MemberMetadata own_reported_;
    std::uint64_t version_ = 0;
    bool has_received_ = false;
    std::map<UniqueAddress, Peer> peers_;
    std::vector<Send> acknowledgements_;
    std::vector<MetadataChanged> changes_;
};

} // namespace muster::metadata
