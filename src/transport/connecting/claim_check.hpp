// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Asks which node lives at an address, over connections of its own, and settles claims by the answers
/// (claims.hpp decides).
#include "acceptor.hpp"
#include "transport/link/claims.hpp"
#include <map>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/net/task_group.hpp>
#include <muster/unique_function.hpp>
#include <optional>
#include <set>
#include <string>

namespace muster::transport {

/// Learns what a ClaimCheck finds out. Runtime's thread.
class ClaimObserver {
public:
    /// `node` answered at its address.
    virtual void answered_at_its_address(const UniqueAddress& node) = 0;
    /// The links with `peer` on which nothing comes from it, as of `since` (Link::is_mute).
    virtual std::vector<std::shared_ptr<LiveLink>> mute_links(const UniqueAddress& peer, Instant since) = 0;
    virtual bool is_connected(const UniqueAddress& peer) = 0;

protected:
    ~ClaimObserver() = default;
};

/// A part of the transport, which its coroutines keep alive. Runtime's thread.
class ClaimCheck {
public:
    /// For resolving, connecting and shaking hands together.
    static constexpr std::chrono::milliseconds question_timeout{2000};
    /// At a time; more come to nothing.
    static constexpr std::size_t probes_max = 64;
    /// Of look_for_life(), at a time.
    static constexpr std::size_t looks_max = 8;
    /// `owner`: the node that answered, if one did.
    using Done = LinkObserver::Settled;

    ClaimCheck(Context& context, Acceptor& acceptor, ClaimObserver& observer);

    /// Calls `done` once, unless the transport ends before. When too many claims wait, or nobody can be asked
    /// at the address: at once, with Unanswered.
    void settle(const UniqueAddress& claimed, Done done);
    /// Asks which node lives at `node`'s address. The reporter then says Answered. A process that connected
    /// as `node` without living there is told so.
    void prove(const UniqueAddress& node);
    /// Dials `node`'s address once, besides all questions. The reporter then says ReconnectRefused of it, or
    /// who answered. A refusal is not reported if `node` still sends on an open link.
    void probe(const UniqueAddress& node);
    /// Dials `address` once for a handshake that is silent. The observer learns who answered. False: too many
    /// are under way, the dial budget is spent, or none can be made.
    bool look_for_life(const Address& address);
    /// Asks nothing more, and no longer waits for answers.
    void stop();
    net::Task<void> join();

private:
    bool can_be_asked(const Address& address) const;
    void ask_next();
    net::Task<void> ask(std::shared_ptr<Context> keep, Address address);
    net::Task<void> dial_once(std::shared_ptr<Context> keep, UniqueAddress node);
    net::Task<void> look(std::shared_ptr<Context> keep, Address address);
    struct Answer {
        std::optional<UniqueAddress> from;
        bool is_refused = false;
    };
    net::Task<Answer> answer_from(Address address);
    void answered(const Address& address, const std::optional<UniqueAddress>& answer);

    Context& context_;
    Acceptor& acceptor_;
    ClaimObserver& observer_;
    Claims claims_;
    std::map<Claims::Id, Done> waiting_;
    std::set<UniqueAddress> proving_;
    std::size_t probes_ = 0; ///< under way
    std::size_t looks_ = 0;  ///< under way
    net::TaskGroup questions_;
    net::TimerId timer_ = net::TimerId::None;
    bool stopped_ = false;
};

} // namespace muster::transport
