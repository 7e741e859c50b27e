// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Asks which node lives at an address, over connections of its own, and settles claims by the answers
/// (claims.hpp decides).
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

class Hub;

/// A part of the Hub, which its coroutines keep alive. Runtime's thread.
class ClaimCheck {
public:
    /// For resolving, connecting and shaking hands together.
    static constexpr std::chrono::milliseconds question_timeout{2000};
    /// At a time; more come to nothing.
    static constexpr std::size_t probes_max = 64;
    /// `owner`: the node that answered, if one did.
    using Done = UniqueFunction<void(Verdict verdict, const std::optional<UniqueAddress>& owner)>;

    explicit ClaimCheck(Hub& hub);

    /// Calls `done` once, unless the Hub ends before. When too many claims wait, or nobody can be asked at
    /// the address: at once, with Unanswered.
    void settle(const UniqueAddress& claimed, Done done);
    /// Asks which node lives at `node`'s address. The reporter then says Answered. A process that connected
    /// as `node` without living there is told so.
    void prove(const UniqueAddress& node);
    /// Dials `node`'s address once, besides all questions. The reporter then says ReconnectRefused of it, or
    /// who answered.
    void probe(const UniqueAddress& node);
    /// Whether `peer`, which has connected, names an address that is another incarnation's as far as this
    /// node knows.
    bool is_claimed(const UniqueAddress& peer);
    /// Asks nothing more, and no longer waits for answers.
    void stop();
    net::Task<void> join();

private:
    bool can_be_asked(const Address& address) const;
    void ask_next();
    net::Task<void> ask(std::shared_ptr<Hub> keep, Address address);
    net::Task<void> dial_once(std::shared_ptr<Hub> keep, UniqueAddress node);
    struct Reached {
        std::shared_ptr<net::Connection> connection; ///< null: there is none
        bool is_refused = false;                     ///< by every address of the name
    };
    struct Answer {
        std::optional<UniqueAddress> from;
        bool is_refused = false;
    };
    net::Task<Answer> answer_from(Address address);
    net::Task<Reached> connect(Address address, Instant deadline);
    void answered(const Address& address, const std::optional<UniqueAddress>& answer);

    Hub& hub_;
    Claims claims_;
    std::map<Claims::Id, Done> waiting_;
    std::set<UniqueAddress> proving_;
    std::size_t probes_ = 0; ///< under way
    net::TaskGroup questions_;
    net::TimerId timer_ = net::TimerId::None;
    bool stopped_ = false;
};

} // namespace muster::transport
