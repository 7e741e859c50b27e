// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The model of the ownership lease (protocol.md §19.1): the production protocols of a few nodes, in virtual
/// time. Gossip and the vote are steps of a script, and each step names the nodes that learn of it.
#include "node/ownership/protocol.hpp"
#include <deque>

namespace muster::lease_model {

using Nodes = std::vector<std::size_t>;

/// The rule that a history leaves out, to show that it is needed.
enum class Rule : std::uint8_t {
    None,
    HolderAnnounces,  ///< a holder that announces no contact time is waited for in full
    VersionIsCurrent, ///< so is one whose version of the electorate is older than the grantor's
};

struct Setup {
    std::size_t electors = 3;         ///< one more node may join
    std::size_t slow = 0;             ///< its clock runs 5 % slow, and the others 5 % fast
    std::optional<std::size_t> old{}; ///< it runs 0.15.0, and so neither sends nor reads a contact time
    Rule dropped = Rule::None;
};

class Cluster {
public:
    static constexpr Duration contact_length = std::chrono::milliseconds{525};
    /// Also the delay of each message.
    static constexpr Duration step = std::chrono::milliseconds{10};

    /// The electors have held their leases for longer than any grant lasts.
    explicit Cluster(const Setup& setup);

    /// Makes the next version. False unless `learners` are a quorum, because the rest then stops (§15.12).
    [[nodiscard]] bool decree(std::size_t node, ElectorStatus status, const Nodes& learners,
                              bool is_in_force = true);
    void learn_last_decree(std::size_t learner);
    /// In the gossip of `learners`. Removed removes the node.
    void set_status(std::size_t node, MemberStatus status, const Nodes& learners);
    /// Starts the additional node, which only knows the members.
    void start_joiner();
    void release(std::size_t node);
    /// From now on `node` exchanges messages only with `kept`.
    void cut_off(std::size_t node, std::optional<std::size_t> kept);
    void take_over(std::size_t claimant);
    void run_for(Duration duration);

    /// Nothing while the takeover waits.
    std::optional<Duration> takeover_time() const { return takeover_time_; }
    /// Whether a node that the claimant has removed has had a valid lease after the takeover.
    bool has_had_two_owners() const { return has_had_two_owners_; }

private:
    struct Node {
        ownership::Protocol protocol;
        SbrModel model;
        std::vector<Member> members{};
        LeaderMandate mandate{};
        Nodes cut{};
    };
    struct Packet {
        std::size_t from;
        std::size_t to;
        std::string bytes;
    };

    Instant clock(std::size_t node) const;
    void publish(std::size_t node, const std::vector<ClusterEvent>& events, bool has_converged);
    void flush(std::size_t node);
    void deliver(const Packet& packet);

    const Setup setup_;
    std::deque<Node> nodes_;
    SbrElectoratePtr electorate_;
    std::vector<Packet> in_flight_;
    Duration elapsed_{};
    std::size_t claimant_ = 0;
    Duration claimed_at_{};
    std::optional<Duration> takeover_time_;
    bool has_had_two_owners_ = false;
};

} // namespace muster::lease_model
