// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Roster: which members take part in a group, and the channels to them.
///
/// A node greets every member once it is Up, and is ready when all have replied. Of any two participants the
/// later one has greeted the earlier one. So every participant knows every ready participant.
#include "channel.hpp"
#include "port.hpp"
#include <deque>
#include <map>
#include <muster/cluster/state/member.hpp>
#include <span>
#include <utility>

namespace muster::sharding {

/// The outcome of a greeting.
struct Greeted {
    bool has_replied = false;
    std::optional<Profile> profile{}; ///< nothing: the member does not run the group
};

class Roster final : public Outbox {
public:
    struct Entry {
        explicit Entry(Member m) : member(std::move(m)) {}
        Member member;
        std::optional<Profile> profile; ///< set for a participant
        std::uint64_t ended_instance = 0;
        Channel channel;
        bool must_reply = false; ///< before this node is ready
        Instant greet_at = Instant::max();
        /// While a greeting is under way: the participant's instance at its start, or 0.
        std::optional<std::uint64_t> greeted_instance;
    };
    struct Received {
        NodeId from{};
        Message message;
    };

    Roster(const GroupSettings& settings, UniqueAddress self, Port& port);

    /// `members`: those of the own data center. True if one was removed.
    bool on_members(std::span<const Member> members, Instant now);
    /// The reply to a greeting.
    Greeted on_greeting(const UniqueAddress& from, const Profile& theirs);
    /// True if a participant was dismissed. The reply may have come from another process at its address.
    bool on_greeted(const UniqueAddress& by, const Greeted& outcome, Instant now);
    void on_segment(const UniqueAddress& from, std::string_view bytes, Instant now);
    /// Messages wait until this node is ready.
    std::optional<Received> take_message();
    /// The participants that have gone since the last call.
    std::vector<UniqueAddress> take_dismissed() { return std::exchange(dismissed_, {}); }
    void flush(Instant now);
    Instant next_due() const;
    /// Takes no further part.
    void say_goodbye();

    void send(NodeId to, const Message& message) override;
    bool has_room(NodeId to) const override;
    /// Finds out whether the participant still runs the group, even if its goodbye was lost.
    void ping(NodeId to);

    bool is_ready() const noexcept { return phase_ == Phase::Ready; }
    bool has_ended() const noexcept { return phase_ == Phase::Ended; }
    bool has_messages() const noexcept { return is_ready() && !inbox_.empty(); }
    const std::optional<Error>& refusal() const noexcept { return refusal_; }
    /// Rises whenever a participant comes or goes.
    std::uint64_t version() const noexcept { return version_; }
    NodeId self() const noexcept { return id_of(self_); }
    const std::map<NodeId, Entry>& entries() const noexcept { return entries_; }
    NodeId oldest_host() const;

    /// The highest epoch that this node has accepted, or had heard of before it was ready.
    Epoch promised() const noexcept { return promised_; }
    void promise(Epoch epoch) noexcept { promised_ = epoch; }
    /// Whether this node has heard that shards were created. A missing one is lost then.
    bool has_existed() const noexcept { return has_existed_; }
    void note_existence() noexcept { has_existed_ = true; }

private:
    enum class Phase : std::uint8_t { Joining, Greeting, Ready, Ended };

    Entry* find(const UniqueAddress& node);
    Profile own_profile() const;
    bool matches(const Profile& theirs) const noexcept;
    void start_greeting(Instant now);
    void check_ready();
    void admit(Entry& entry, const Profile& profile);
    void dismiss(Entry& entry);
    void refuse(const UniqueAddress& other, const Profile& theirs);

    const GroupSettings& settings_;
    const UniqueAddress self_;
    Port& port_;
    Phase phase_ = Phase::Joining;
    std::map<NodeId, Entry> entries_; ///< all members
    std::deque<Received> inbox_;
    std::vector<UniqueAddress> dismissed_;
    std::uint64_t version_ = 0;
    Epoch promised_;
    bool has_existed_ = false;
    std::optional<Error> refusal_;
};

} // namespace muster::sharding
