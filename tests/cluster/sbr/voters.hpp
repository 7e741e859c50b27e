// SPDX-License-Identifier: Apache-2.0
#pragma once
// Resolvers that poll and vote over a network that the test controls. Gossip is up to the test as well.
#include "../sbr_support.hpp"
#include "cluster/sbr/polling_decider.hpp"
#include "cluster/sbr/voting_decider.hpp"
#include <deque>
#include <functional>
#include <map>

namespace muster::test::voting {

inline std::string name_of_host(char host) { return {host}; }
inline char host_of(const UniqueAddress& node) { return node.address().host.value_or("?").front(); }

/// The role matters only with failover-after.
inline Member member_at(char host) {
    return member(name_of_host(host), MemberStatus::Up, {"muster:failover"});
}

template <class Decider>
class Consulting {
public:
    using Resolver = Driven<Decider>;

    /// All of `hosts` are Up, and stable-after is 2 s.
    explicit Consulting(const std::string& hosts,
                        const SbrSettings& settings = settings_of("keep-majority", 2000)) {
        for (const char host : hosts) {
            Resolver& r =
                resolvers_.try_emplace(host, make(setup_of(name_of_host(host), settings))).first->second;
            for (const char up : hosts) r.tell(0, MemberUp{member_at(up)});
            r.leader(0, hosts.substr(0, 1));
        }
    }

    Resolver& operator[](char host) { return resolvers_.at(host); }

    /// Each of `side` learns that the others of `side` cannot reach `lost`, and that the first of `side`
    /// leads.
    void lose(const std::string& side, const std::string& lost) {
        std::vector<std::pair<std::string, std::string>> records;
        for (const char observer : side)
            for (const char subject : lost)
                records.emplace_back(name_of_host(observer), name_of_host(subject));
        for (const char host : side) {
            Resolver& r = (*this)[host];
            for (const char one : lost) r.tell(now_, UnreachableMember{member_at(one)});
            r.tell(now_, ReachabilityChanged{rows(records)});
            r.tell(now_, SeenChanged{false, nodes(side)});
            r.leader(now_, side.substr(0, 1));
            r.runtime.set_health({.failed_probes = nodes(lost)}, at(now_));
        }
    }

    void heal(const std::string& side, const std::string& lost) {
        for (const char host : side) {
            for (const char one : lost) (*this)[host].tell(now_, ReachableMember{member_at(one)});
            (*this)[host].tell(now_, ReachabilityChanged{});
            (*this)[host].runtime.set_health({}, at(now_));
        }
    }

    /// From now on messages pass only inside `side`, or only outside it.
    void split(const std::string& side) {
        passes = [side](char from, char to, const ClusterMessage&) {
            return (side.find(from) == std::string::npos) == (side.find(to) == std::string::npos);
        };
    }

    /// Ticks every resolver each `tick_ms`, and delivers what passes.
    void run_until(std::int64_t end_ms) {
        while (now_ < end_ms) {
            now_ += tick_ms;
            for (auto& [host, resolver] : resolvers_) {
                resolver.tick(now_);
                resolver.runtime.on_timer({CoreTimer::EarlyVerdict, 0}, at(now_), resolver.effects);
                collect(host);
            }
            deliver();
        }
    }

    /// What `host` has downed in all; it learns of its own Downs, and nobody else does.
    std::string downed_by(char host) { return downed_[host]; }
    SbrTrigger last_trigger(char host) const { return triggers_.at(host); }
    std::uint64_t count(char host, std::string_view id) {
        collect(host);
        return counts_[{host, id}];
    }

    std::int64_t now() const { return now_; }

    std::int64_t tick_ms = 100;
    std::function<bool(char, char, const ClusterMessage&)> passes = [](char, char, const ClusterMessage&) {
        return true;
    };

private:
    static Decider make(const DeciderSetup& setup) {
        if constexpr (std::is_same_v<Decider, VotingDecider>)
            return VotingDecider{setup, VotingDecider::Quorums::ByStatuses};
        else
            return Decider{setup};
    }

    void collect(char host) {
        Resolver& r = (*this)[host];
        for (const Effect& effect : std::exchange(r.effects, {})) {
            if (const auto* send = std::get_if<effect::Send>(&effect)) {
                const char to = send->to.address.host.value_or("?").front();
                if (resolvers_.contains(to) && passes(host, to, send->message))
                    in_flight_.push_back(send->message);
            } else if (const auto* down = std::get_if<effect::Down>(&effect)) {
                downed_[host] += hosts(down->nodes);
                for (const UniqueAddress& node : down->nodes)
                    r.tell(now_, MemberDowned{member(name_of_host(host_of(node)), MemberStatus::Down)});
            } else if (const auto* record = std::get_if<effect::Record>(&effect)) {
                triggers_[host] = record->decision->trigger;
            } else if (const auto* counted = std::get_if<effect::Count>(&effect)) {
                counts_[{host, counted->id}] += counted->n;
            }
        }
    }

    void deliver() {
        for (; !in_flight_.empty(); in_flight_.pop_front()) {
            const auto* const request = std::get_if<VoteRequest>(&in_flight_.front());
            const auto* const reply = std::get_if<VoteReply>(&in_flight_.front());
            const char to = host_of(request != nullptr ? request->to : reply->to);
            Resolver& r = (*this)[to];
            if (request != nullptr)
                r.runtime.on_message(*request, r.effects);
            else
                r.runtime.on_message(*reply, at(now_), r.effects);
            collect(to);
        }
    }

    std::map<char, Resolver> resolvers_;
    std::deque<ClusterMessage> in_flight_;
    std::map<char, std::string> downed_;
    std::map<char, SbrTrigger> triggers_;
    std::map<std::pair<char, std::string_view>, std::uint64_t> counts_;
    std::int64_t now_ = 0;
};

using Voters = Consulting<VotingDecider>;
using Pollers = Consulting<PollingDecider>;

} // namespace muster::test::voting
