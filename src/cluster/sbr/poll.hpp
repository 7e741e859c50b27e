// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Collects fresh evidence from the accusers before a resolver decides (protocol.md §15.1).
///
/// A reachability record may be stale, or the work of a node that has stalled itself. So no verdict rests on
/// gossip alone: an accuser must reply that a probe of the member has failed since.
#include "poll_kind.hpp"
#include <cstdint>
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/sbr/model.hpp>
#include <optional>
#include <span>
#include <vector>

namespace muster {

class Poll {
public:
    /// Which of the unreachable members that can be downed have failed an accuser's probe.
    enum class Confirmed : std::uint8_t { None, Some, AllLost };

    static constexpr std::size_t sample_size = 16;

    explicit Poll(SbrPollKind kind) noexcept : ballot_(poll_ballot(kind, 0)) {}

    /// Begins the poll, or repeats it. A node that only needs one confirmation asks the accusers alone.
    void ask(const SbrModel& model, bool accusers_only, Instant now, Effects& out);
    /// The same, but it asks one accuser of each unreachable member, and `sample_size` further members. Both
    /// take turns, because a monitor may be a witness without having written a record.
    void ask_sample(const SbrModel& model, Instant now, Effects& out);
    void cancel() noexcept;
    /// False if the reply belongs to no running poll.
    bool on_reply(const VoteReply& reply);
    bool has_answered(const UniqueAddress& node) const { return failed_probes_.contains(node); }

    std::optional<Instant> started() const noexcept { return started_; }
    /// `own`: the members whose probe by this node has failed, sorted.
    Confirmed confirmed(const SbrModel& model, std::span<const UniqueAddress> own) const;
    /// How many replies name `subject`.
    std::size_t confirmations(const UniqueAddress& subject) const;
    /// The other members that have not replied, sorted.
    std::vector<UniqueAddress> silent(const SbrModel& model) const;

private:
    void send_to(std::span<const UniqueAddress> asked, const SbrModel& model, Instant now, Effects& out);

    Ballot ballot_;
    std::size_t samples_ = 0; ///< of all polls, so that a restart does not ask the same members again
    std::optional<Instant> started_;
    std::map<UniqueAddress, std::vector<UniqueAddress>> failed_probes_; ///< by member; sorted
};

} // namespace muster
