// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The *catch-up* of a new Topics lasts from its start until its node is Up, and it knows the subscriptions
/// of the members that it has found. Meanwhile it keeps what it publishes. A member gets nothing while the
/// Directory awaits it, and then a *replay* of the kept messages of its topics. So no member waits for
/// another, and each gets a message once and in order.
#include "directory.hpp"
#include "publisher.hpp"

namespace muster::topics {

/// Not thread-safe: one lock must guard it and the Directory, so that no publication falls between a replay
/// and the direct messages.
class CatchUp {
public:
    /// A topic may keep as much of it as is still free.
    static constexpr std::size_t bytes_max = std::size_t{128} << 20;
    /// From the join. Members that are still awaited then get only what is known of their subscriptions.
    static constexpr std::chrono::seconds duration_max{60};
    /// A join or an answer to a greeting that takes longer makes no publication wait or fail.
    static constexpr std::chrono::seconds silence_max{2};

    /// What becomes of a publication.
    struct Outcome {
        Directory::Nodes direct;     ///< the subscribing nodes to which the caller sends it
        Topics::Published awaited{}; ///< for the other nodes
    };

    CatchUp(NodeInternals services, Directory& directory, Publisher& publisher, Instant now) noexcept
        : services_(std::move(services)), directory_(directory), publisher_(publisher), started_(now) {}

    bool is_over() const noexcept { return is_over_; }
    /// Whether kept messages wait for a reachable member. A silent one may only be connecting.
    bool owes_messages() const;

    /// Keeps a publication. Beyond the limit, `publication` gets a part that waits for the end of the
    /// catch-up; if it is null, the message is dropped.
    Outcome keep(std::string_view topic, const Tell& message, const std::shared_ptr<Publication>& publication,
                 Instant now);

    // The Runtime's thread.
    /// Call it before the Directory learns of the member. `state` is at least as new as that event.
    void on_member(const UniqueAddress& member, const DaemonSnapshot& state, Instant now);
    /// Call it after each input of the Directory that concerns `member`.
    void on_progress(const UniqueAddress& member);
    /// Call it periodically until is_over().
    void on_tick(Instant now);

    /// Drops what is kept, and fails what waits.
    void stop();

private:
    bool awaits_members() const noexcept { return deadline_ && !is_over_; }
    /// Whether it waits only for unreachable or silent members, or for a join that takes long.
    bool is_stalled(Instant now) const;
    bool awaits_only_promotion() const noexcept { return deadline_ && awaited_.empty(); }
    void await_if_earlier(const Member& member, const Member& self, Instant now);
    void replay_to(const UniqueAddress& member);
    void report_loss() const;
    void release_waiting(const result<void>& outcome);
    void finish(const result<void>& outcome);

    const NodeInternals services_;
    Directory& directory_;
    Publisher& publisher_;
    const Instant started_;
    std::optional<Instant> deadline_; ///< set by the join
    bool is_joiner_ = true;           ///< so its members may be out of date
    bool is_over_ = false;
    bool has_overflowed_ = false;
    std::set<UniqueAddress> awaited_; ///< they have had no replay
    std::set<UniqueAddress> seen_;    ///< a member is awaited only once
    std::vector<KeptMessage> kept_;
    PartyHoldings<TopicKey> bytes_;
    std::vector<std::shared_ptr<Publication>> waiting_; ///< their messages are kept beyond the limit
};

} // namespace muster::topics
