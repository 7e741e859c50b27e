// SPDX-License-Identifier: Apache-2.0
/// What the lease costs, and whether it lasts, when relays are slow or cut off: many protocols in virtual
/// time.
#include "node/ownership/protocol.hpp"
#include <algorithm>
#include <functional>
#include <gtest/gtest.h>
#include <numeric>

namespace muster::ownership {
namespace {

using namespace std::chrono_literals;
using Kind = Message::Kind;
using Indices = std::vector<std::size_t>;

/// The protocols of one data center, and links between them. No failure detector marks anybody unreachable.
/// The members 0 and 1 are the relays.
class Protocols {
public:
    static constexpr std::size_t size = 60;
    /// What two healthy relays cost.
    static constexpr std::size_t messages_per_round = 8 * size;

    explicit Protocols(Duration length = lease_length, std::shared_ptr<const DowningStrategy> strategy =
                                                           std::make_shared<KeepMajorityStrategy>())
        : interval(length / renewals_per_lease) {
        for (std::size_t i = 0; i < size; ++i) {
            const UniqueAddress address{
                Address::remote("akka.tcp", "test", "h" + std::to_string(100 + i), 2551),
                Uid{static_cast<std::int64_t>(i) + 1}};
            std::vector<std::string> roles;
            if (length != lease_length) roles.emplace_back("muster:failover");
            members_.emplace_back(address, MemberStatus::Up, roles, static_cast<std::int32_t>(i) + 1);
            nodes_.push_back({Protocol{strategy, 20s, length, 525ms}, SbrModel{address, "default"}});
        }
        publish(members_.front());
    }

    static Indices all() {
        Indices indices(size);
        std::iota(indices.begin(), indices.end(), 0);
        return indices;
    }
    /// The relays, and then the others in the order in which they substitute.
    Indices candidates() const {
        Indices order = all();
        std::sort(order.begin() + 2, order.end(), [this](std::size_t a, std::size_t b) {
            return substitutes_before(members_[a].unique_address(), members_[b].unique_address());
        });
        return order;
    }
    void set_status(const Indices& changed, MemberStatus status) {
        for (const std::size_t i : changed)
            members_[i] =
                members_[i].with_same_identity(members_[i].unique_address(), status, members_[i].up_number());
        publish(members_[changed.front()]);
    }
    /// From then on the leases need contact. The next ten members are each one's neighbours.
    void elect_all() {
        SbrDecree decree{members_.front().unique_address()};
        for (const Member& member : members_)
            decree.entries.push_back({member.unique_address(), ElectorStatus::Voting});
        const LeaderMandate mandate{std::make_shared<const SbrElectorate>(SbrElectorate{}.after(decree))};
        for (std::size_t i = 0; i < size; ++i) {
            nodes_[i].model.set_electorate(mandate.electorate);
            act(i, [&](Protocol& protocol) { protocol.on_mandate(mandate, now_); });
            Indices next(10);
            for (std::size_t k = 0; k < next.size(); ++k) next[k] = (i + 1 + k) % size;
            set_neighbours(i, next);
        }
    }
    void set_neighbours(std::size_t i, const Indices& neighbours) {
        std::vector<UniqueAddress> addresses;
        addresses.reserve(neighbours.size());
        for (const std::size_t neighbour : neighbours)
            addresses.push_back(members_[neighbour].unique_address());
        nodes_[i].protocol.set_neighbours(addresses);
    }
    /// Spreads their renewals over one interval.
    void want(const Indices& holders) {
        for (const std::size_t i : holders) {
            act(i, [this](Protocol& protocol) { protocol.set_wanted(true, now_); });
            run_for(interval / std::ssize(holders));
        }
    }
    /// As want(), and then counts from a steady state.
    void hold(const Indices& holders) {
        want(holders);
        run_for(4 * interval);
        for (Node& node : nodes_) node.has_lapsed = false;
        reset_counts();
    }
    void act(std::size_t i, const std::function<void(Protocol&)>& action) {
        Node& node = nodes_[i];
        node.has_lapsed = node.has_lapsed || node.protocol.valid_until() <= now_;
        action(node.protocol);
        while (node.protocol.advance({now_, {}})) {
        }
        for (auto& [address, message] : node.protocol.take_outbox(now_)) {
            const auto to = static_cast<std::size_t>(address.uid().value - 1);
            ++(message.is_contact_request() ? contact_requests : sent_[message.kind]);
            if (!is_cut(i, to)) in_flight_.emplace(now_ + delay(i, to), Packet{i, to, message.encode()});
        }
    }
    void run_for(Duration duration) {
        const Instant end = now_ + duration;
        for (; now_ < end; now_ += step) {
            for (std::size_t i = 0; i < size; ++i)
                if (nodes_[i].protocol.due() <= now_ - lateness) act(i, [](Protocol&) {});
            while (!in_flight_.empty() && in_flight_.begin()->first <= now_)
                deliver(in_flight_.extract(in_flight_.begin()).mapped());
        }
    }
    void run_rounds(int rounds) { run_for(rounds * interval); }

    bool is_valid(std::size_t i) const { return nodes_[i].protocol.valid_until() > now_; }
    /// Those of `holders` whose lease has had a gap since hold().
    Indices lapsed(Indices holders) const {
        std::erase_if(holders, [this](std::size_t i) { return is_valid(i) && !nodes_[i].has_lapsed; });
        return holders;
    }
    std::size_t sent(Kind kind) { return sent_[kind]; }
    std::size_t sent() const {
        std::size_t sum = 0;
        for (const auto& [kind, count] : sent_) sum += count;
        return sum;
    }
    /// How often a member has asked all others.
    std::size_t rounds() { return sent(Kind::Renew) / (size - 1); }
    void reset_counts() {
        sent_.clear();
        contact_requests = 0;
    }

    const Duration interval;
    std::size_t contact_requests = 0;
    std::function<bool(std::size_t, std::size_t)> is_cut = [](std::size_t, std::size_t) { return false; };
    std::function<Duration(std::size_t, std::size_t)> delay = [](std::size_t, std::size_t) { return step; };
    Duration lateness{}; ///< of every timer that no message overtakes

private:
    static constexpr Duration step = 5ms;
    struct Node {
        Protocol protocol;
        SbrModel model;
        bool has_lapsed = false;
    };
    struct Packet {
        std::size_t from;
        std::size_t to;
        std::string bytes;
    };

    void publish(const Member& changed) {
        const auto gossip =
            std::make_shared<const Gossip>(Gossip::from_parts(members_, {}, {}, {}, {}).value());
        const std::vector<ClusterEvent> events{MemberUp{changed}};
        for (std::size_t i = 0; i < size; ++i) {
            const auto state =
                std::make_shared<const MembershipState>(members_[i].unique_address(), "default", gossip);
            SbrModel& model = nodes_[i].model = SbrModel::from_state(*state);
            model.count_downed();
            act(i, [&](Protocol& protocol) { protocol.on_published(state, events, true, &model, now_); });
        }
    }
    void deliver(const Packet& packet) {
        const Message message = Message::decode(std::as_bytes(std::span{packet.bytes})).value();
        act(packet.to, [&](Protocol& protocol) {
            protocol.on_message(members_[packet.from].unique_address(), message, now_);
        });
    }

    Instant now_{1h};
    std::vector<Member> members_;
    std::vector<Node> nodes_;
    std::multimap<Instant, Packet> in_flight_;
    std::map<Kind, std::size_t> sent_;
};

bool is_among(const Indices& indices, std::size_t i) {
    return std::ranges::find(indices, i) != indices.end();
}
Indices first(const Indices& order, std::ptrdiff_t count) { return {order.begin(), order.begin() + count}; }
Indices after(const Indices& order, std::ptrdiff_t count) { return {order.begin() + count, order.end()}; }

TEST(LeaseFallback, OneSubstituteServesTheMajorityHoweverManyCandidatesAreCutOff) {
    for (const Duration length : {lease_length, Duration{2s}})
        for (const std::ptrdiff_t lost : {2, 4, 10, 18, 29}) {
            SCOPED_TRACE(testing::Message() << lost << " lost, length " << length.count());
            Protocols cluster{length};
            cluster.hold(Protocols::all());
            const Indices minority = first(cluster.candidates(), lost);
            cluster.is_cut = [&](auto a, auto b) { return is_among(minority, a) != is_among(minority, b); };
            cluster.run_rounds(16);
            EXPECT_EQ(cluster.lapsed(Protocols::all()).size(), minority.size());
            EXPECT_EQ(cluster.lapsed(minority), minority);

            cluster.reset_counts();
            cluster.run_rounds(10);
            EXPECT_LE(cluster.rounds(), 10 * 6U) << "two relays, a substitute, and the minority's retries";
            EXPECT_EQ(cluster.lapsed(after(cluster.candidates(), lost)), Indices{});
        }
}

TEST(LeaseFallback, TheLastHolderKeepsItsLeaseWhenItAloneIsCutOffFromTheCandidates) {
    for (const Duration length : {lease_length, Duration{2s}}) {
        Protocols cluster{length};
        cluster.hold(Protocols::all());
        const std::size_t holder = cluster.candidates().back();
        const Indices lost = first(cluster.candidates(), 29);
        cluster.is_cut = [&](auto a, auto b) {
            return (a == holder && is_among(lost, b)) || (b == holder && is_among(lost, a));
        };
        cluster.run_rounds(30);
        EXPECT_EQ(cluster.lapsed(Protocols::all()), Indices{});
        EXPECT_LE(cluster.rounds(), 2 * 30U + 5);
    }
}

TEST(LeaseFallback, HoldersPassOverCandidatesThatReachThemButNoQuorum) {
    Protocols cluster;
    cluster.hold(Protocols::all());
    const Indices order = cluster.candidates();
    const Indices lost = first(order, 6);
    const Indices beyond = first(after(order, 6), 32);
    cluster.is_cut = [&](auto a, auto b) {
        return (is_among(lost, a) && is_among(beyond, b)) || (is_among(lost, b) && is_among(beyond, a));
    };
    cluster.run_rounds(20);
    cluster.reset_counts();
    cluster.run_rounds(20);
    EXPECT_EQ(cluster.lapsed(after(order, 6)), Indices{});
    EXPECT_LE(cluster.rounds(), 20 * 4U);
}

TEST(LeaseFallback, ASoleHolderFindsTheOneMemberThatMakesAQuorum) {
    Protocols cluster{lease_length, std::make_shared<KeepOldestStrategy>()};
    cluster.set_status({0}, MemberStatus::PreparingForShutdown); // so the oldest is no relay
    const std::size_t holder = cluster.candidates().back();
    cluster.hold({holder});
    cluster.is_cut = [&](auto a, auto b) { return (a == 0 || a == holder) != (b == 0 || b == holder); };
    cluster.run_rounds(30);
    EXPECT_EQ(cluster.lapsed({holder}), Indices{});
}

TEST(LeaseFallback, AHolderWithoutALeaseGetsOneWhileTheRelaysAreCutOff) {
    Protocols cluster;
    cluster.is_cut = [](auto a, auto b) { return a < 2 || b < 2; };
    const std::size_t holder = cluster.candidates()[12];
    cluster.want({holder});
    cluster.run_rounds(14);
    EXPECT_TRUE(cluster.is_valid(holder));
}

TEST(LeaseFallback, SlowRelaysCostOneSubstituteAtMostAndOnlyWhileTheyAreSlow) {
    for (const Duration slowness : {400ms, 1000ms, 3000ms}) {
        SCOPED_TRACE(slowness.count());
        Protocols cluster;
        cluster.hold(Protocols::all());
        cluster.delay = [&](auto, auto to) { return to < 2 ? slowness : 5ms; };
        cluster.run_rounds(30);
        EXPECT_EQ(cluster.lapsed(after(Protocols::all(), 2)), Indices{});
        EXPECT_LE(cluster.rounds(), 30 * 3U + 10);

        cluster.delay = [](auto, auto) { return 5ms; };
        cluster.run_rounds(16);
        cluster.reset_counts();
        cluster.run_rounds(4);
        EXPECT_LE(cluster.sent(), 4 * Protocols::messages_per_round);
    }
}

TEST(LeaseFallback, DelaysOnAllLinksDoNotMultiplyTheRounds) {
    for (const Duration delay : {300ms, 600ms, 1000ms}) {
        SCOPED_TRACE(delay.count());
        Protocols cluster;
        cluster.hold(Protocols::all());
        cluster.delay = [&](auto, auto) { return delay; };
        cluster.run_rounds(40);
        EXPECT_LE(cluster.rounds(), 40 * 6U + Protocols::size)
            << "2 + ln N per interval, and each holder once";
    }
}

TEST(LeaseFallback, HoldersThatAreLateThemselvesDoNotConcludeThatTheRelaysFail) {
    Protocols cluster;
    cluster.hold(Protocols::all());
    cluster.lateness = 200ms;
    cluster.is_cut = [](auto from, auto) { return from >= 2; }; // the relays are heard, but get no grants
    cluster.run_for(lease_length);
    EXPECT_LE(cluster.rounds(), 10 * 4U) << "the relays and the first wave";
}

TEST(LeaseFallback, ALateHolderThatIsCutOffFromTheRelaysKeepsItsLease) {
    Protocols cluster;
    cluster.hold(Protocols::all());
    const std::size_t holder = cluster.candidates().back();
    cluster.lateness = 200ms;
    cluster.is_cut = [&](auto a, auto b) { return (a == holder && b < 2) || (b == holder && a < 2); };
    cluster.run_rounds(40);
    EXPECT_EQ(cluster.lapsed(Protocols::all()), Indices{});
}

TEST(LeaseFallback, AHolderWhoseLinksToTheRelaysAreSlowAndThenCutKeepsItsLease) {
    Protocols cluster;
    cluster.hold(Protocols::all());
    const std::size_t holder = cluster.candidates().back();
    const auto is_link = [&](auto a, auto b) { return (a == holder && b < 2) || (b == holder && a < 2); };
    for (Duration slowness = 100ms; slowness <= 1100ms; slowness += 100ms) {
        cluster.delay = [&](auto a, auto b) { return is_link(a, b) ? slowness : 5ms; };
        cluster.run_rounds(2);
    }
    cluster.delay = [](auto, auto) { return 5ms; };
    cluster.is_cut = is_link;
    cluster.run_rounds(30);
    EXPECT_EQ(cluster.lapsed(Protocols::all()), Indices{});
}

TEST(LeaseFallback, AHolderWhoseLinksToTheRelaysHaveAlwaysBeenSlowKeepsItsLeaseToo) {
    Protocols cluster;
    const std::size_t holder = cluster.candidates().back();
    const auto is_link = [&](auto a, auto b) { return (a == holder && b < 2) || (b == holder && a < 2); };
    cluster.delay = [&](auto a, auto b) { return is_link(a, b) ? 1100ms : 5ms; };
    cluster.want(Protocols::all());
    cluster.run_rounds(8);
    cluster.hold({});
    cluster.delay = [](auto, auto) { return 5ms; };
    cluster.is_cut = is_link;
    cluster.run_rounds(30);
    EXPECT_EQ(cluster.lapsed({holder}), Indices{});
}

TEST(LeaseFallback, HoldersThatNeverGetALeaseAddFewRounds) {
    Protocols cluster;
    cluster.is_cut = [](auto, auto) { return true; };
    cluster.want(Protocols::all());
    cluster.run_rounds(1);
    EXPECT_LE(cluster.rounds(), 3 * 2U) << "only the relays, at first";
    cluster.run_rounds(100);
    EXPECT_LE(cluster.rounds(), 100 * 6U);
}

TEST(LeaseFallback, ChangesOfTheMembersRepeatNoRequest) {
    Protocols cluster;
    cluster.is_cut = [](auto, auto) { return true; };
    cluster.want(Protocols::all());
    cluster.act(5, [](Protocol& protocol) { protocol.add_call({.id = 1, .takes_over = true}); });
    cluster.run_rounds(1);
    cluster.act(5, [](Protocol&) {});
    cluster.reset_counts();
    for (std::size_t i = 10; i < 20; ++i) cluster.set_status({i}, MemberStatus::Leaving);
    EXPECT_LE(cluster.sent(), 4U) << "the renewals that were due";
}

TEST(LeaseFallback, AClusterWithoutUpMembersStillHasRelays) {
    Protocols cluster;
    cluster.hold(Protocols::all());
    for (const MemberStatus status : {MemberStatus::Leaving, MemberStatus::Exiting}) {
        cluster.set_status(Protocols::all(), status);
        cluster.reset_counts();
        cluster.run_rounds(12);
        EXPECT_EQ(cluster.lapsed(Protocols::all()), Indices{});
        EXPECT_LE(cluster.sent(), 12 * Protocols::messages_per_round);
    }
}

TEST(LeaseFallback, HoldersOnTheMajoritysSideKeepContactThroughASplit) {
    Protocols cluster;
    cluster.elect_all();
    cluster.hold(Protocols::all());
    const Indices minority = first(cluster.candidates(), 18);
    cluster.is_cut = [&](auto a, auto b) { return is_among(minority, a) != is_among(minority, b); };
    cluster.run_rounds(16);
    EXPECT_EQ(cluster.lapsed(after(cluster.candidates(), 18)), Indices{});
}

TEST(LeaseFallback, AHolderWhoseNeighboursAreAllCutOffGoesOnToOtherMembers) {
    Protocols cluster;
    cluster.elect_all();
    const std::size_t holder = cluster.candidates().back();
    const Indices minority = first(cluster.candidates(), 10);
    cluster.set_neighbours(holder, minority);
    cluster.hold(Protocols::all());
    cluster.is_cut = [&](auto a, auto b) { return is_among(minority, a) != is_among(minority, b); };
    cluster.run_for(1s);
    EXPECT_TRUE(cluster.is_valid(holder)) << "no substitute relays yet";
    cluster.hold({});
    cluster.run_rounds(12);
    EXPECT_EQ(cluster.lapsed({holder}), Indices{});
}

TEST(LeaseTraffic, AHolderThatIsCutOffAsksForContactEverLessOften) {
    Protocols cluster;
    cluster.elect_all();
    cluster.hold({30});
    cluster.is_cut = [](auto a, auto b) { return a == 30 || b == 30; };
    cluster.run_rounds(20);
    EXPECT_GT(cluster.contact_requests, 10U);
    EXPECT_LE(cluster.contact_requests, 20U);
}

TEST(LeaseTraffic, HoldersWithSlowGrantsNeitherLapseNorAskForContactUntilTheyAreFastAgain) {
    Protocols cluster;
    cluster.elect_all();
    cluster.hold(Protocols::all());
    cluster.delay = [](auto, auto) { return 300ms; };
    cluster.run_rounds(4);
    cluster.hold({});
    cluster.run_rounds(16);
    EXPECT_EQ(cluster.lapsed(Protocols::all()), Indices{});
    EXPECT_EQ(cluster.contact_requests, 0U);

    cluster.delay = [](auto, auto) { return 5ms; };
    cluster.run_rounds(24);
    EXPECT_GT(cluster.contact_requests, Protocols::size);
}

TEST(LeaseTraffic, AnUnansweredClaimIsRepeatedEverLessOften) {
    Protocols cluster;
    cluster.is_cut = [](auto, auto) { return true; };
    cluster.act(5, [](Protocol& protocol) { protocol.add_call({.id = 1, .takes_over = true}); });
    cluster.run_for(12s);
    EXPECT_EQ(cluster.sent(Kind::Claim), 6 * (Protocols::size - 1)) << "at 0, 0.5, 1.5, 3.5, 7.5 and 11.5 s";
}

} // namespace
} // namespace muster::ownership
