// SPDX-License-Identifier: Apache-2.0
/// The Directory and the confirmations skip idle peers, and still decide as a scan of all peers does.
#include "topic_fixture.hpp"
#include "topics/confirmations.hpp"
#include "topics/confirmed_prefix.hpp"
#include "topics/directory.hpp"
#include <gmock/gmock.h>
#include <muster/sim/random.hpp>

namespace muster::test {
namespace {

using topics::Directory;
using topics::Instance;

UniqueAddress directory_node(std::uint64_t port, std::int64_t uid = 1) {
    return {Address::remote("akka.tcp", "test", "h", static_cast<std::uint16_t>(port)), Uid{uid}};
}

/// The sending side of a Directory without a schedule: the model visits every peer at every call.
struct ScanningDirectory {
    struct Peer {
        Instance instance{};
        bool is_absent = false;
        std::uint64_t answered = 0, in_flight = 0, failures = 0;
        std::set<std::string> sent{}; ///< the subscriptions as of the last update
        std::vector<topics::Change> unacknowledged{};
        std::optional<Instant> retry_at{};
    };

    void meet(const UniqueAddress& node, Instance instance) {
        if (instance > peers.at(node).instance) peers.at(node) = {.instance = instance};
    }
    void set_absent(const UniqueAddress& node, Instance instance, std::uint64_t answered) {
        peers.at(node) = {.instance = instance, .is_absent = true, .answered = answered};
        awaited.erase(node);
    }
    void fail(Peer& peer, Instant now) {
        peer.in_flight = 0;
        peer.retry_at = now + BackOff{50ms, 5s}.after(peer.failures++);
    }
    void fill(Peer& peer) const {
        for (const std::string& topic : peer.sent)
            if (!own.contains(topic)) peer.unacknowledged.push_back({topic, false});
        for (const std::string& topic : own)
            if (!peer.sent.contains(topic)) peer.unacknowledged.push_back({topic, true});
        peer.sent = own;
    }

    std::vector<Directory::Send> take_sends(Instant now) {
        std::vector<Directory::Send> sends;
        for (auto& [node, peer] : peers) {
            if (peer.is_absent && peer.answered >= recheck_id) continue;
            if (peer.in_flight != 0 || (peer.retry_at && now < *peer.retry_at)) continue;
            peer.retry_at.reset();
            const bool is_met = peer.instance != Instance::None && !peer.is_absent;
            if (is_met && peer.unacknowledged.empty()) fill(peer);
            const bool probes = awaited.contains(node) && awaited.at(node).value_or(now) <= now;
            if (is_met && peer.unacknowledged.empty() && !probes) continue;
            if (probes) awaited.at(node) = now + 100ms;
            peer.in_flight = ++last_id;
            sends.push_back({node, peer.in_flight, {Instance{1}, peer.instance, peer.unacknowledged}});
        }
        return sends;
    }
    std::optional<Instant> next_retry() const {
        std::optional<Instant> next;
        for (const auto& [node, peer] : peers) {
            std::optional<Instant> at = peer.retry_at;
            if (!at && peer.in_flight == 0 && awaited.contains(node)) at = awaited.at(node);
            if (at && (!next || *at < *next)) next = at;
        }
        return next;
    }

    std::uint64_t last_id = 0, recheck_id = 0;
    std::set<std::string> own;
    std::map<UniqueAddress, Peer> peers;
    std::map<UniqueAddress, std::optional<Instant>> awaited; ///< with the time of the next probe
};

/// Gives the same random inputs to a Directory and to the model.
struct DirectoryTrial {
    explicit DirectoryTrial(std::uint64_t seed) : random(seed) {
        for (std::uint64_t port = 1; port <= 1 + seed % 4; ++port)
            for (const std::int64_t uid : {INT64_MIN, std::int64_t{0}, INT64_MAX})
                nodes.push_back(directory_node(port, uid));
    }

    void give_input() {
        now += std::chrono::milliseconds{10 * random.below(4)};
        const UniqueAddress& node = nodes[random.below(nodes.size())];
        if (!model.peers.contains(node) || random.chance(1, 4)) return give_local_input(node);
        const Instance known = model.peers.at(node).instance;
        const Instance instance{std::max<std::uint64_t>(1, static_cast<std::uint64_t>(known)) +
                                (random.chance(1, 6) ? 1U : 0U)};
        if (model.peers.at(node).in_flight != 0 && random.chance(3, 4)) return give_answer(node, instance);
        if (random.chance(1, 3)) give_message(node, instance);
    }

    void give_local_input(const UniqueAddress& node) {
        const std::uint64_t kind = random.below(16);
        if (kind < 4) {
            directory.add_member(node);
            model.peers.try_emplace(node);
        } else if (kind < 9) {
            directory.await_member(node);
            if (!model.peers.contains(node) || !model.peers.at(node).is_absent)
                model.awaited.try_emplace(node);
        } else if (kind < 11) {
            const std::string topic = std::to_string(random.below(2));
            if (model.own.erase(topic) == 0) model.own.insert(topic);
            directory.set_subscribed(topic, model.own.contains(topic));
        } else if (kind < 13) {
            directory.on_session_ended(node.address(), now);
            for (auto& [other, peer] : model.peers)
                if (peer.in_flight != 0 && other.address() == node.address()) model.fail(peer, now);
        } else if (kind == 13) {
            directory.remove_member(node);
            model.peers.erase(node);
            model.awaited.erase(node);
        } else if (kind == 14) {
            directory.recheck_absent();
            model.recheck_id = ++model.last_id;
        } else {
            directory.stop_awaiting();
            model.awaited.clear();
        }
    }

    void give_answer(const UniqueAddress& node, Instance instance) {
        ScanningDirectory::Peer& peer = model.peers.at(node);
        const std::uint64_t id = peer.in_flight;
        const std::uint64_t kind = random.below(8);
        if (kind == 0) {
            directory.on_absent(node, id);
            return model.set_absent(node, peer.instance, id);
        }
        if (kind == 1) {
            directory.on_failed(node, id, now);
            return model.fail(peer, now);
        }
        const bool is_complete = kind == 2;
        directory.on_acknowledged(node, id, instance,
                                  is_complete ? Directory::Progress::Complete : Directory::Progress::Sending);
        peer.unacknowledged.clear();
        peer.in_flight = peer.failures = 0;
        peer.answered = id;
        model.meet(node, instance);
        if (is_complete) model.awaited.erase(node);
    }

    void give_message(const UniqueAddress& node, Instance instance) {
        const std::uint64_t kind = random.below(5);
        if (kind == 0) {
            directory.on_goodbye(node, instance);
            return model.set_absent(node, instance, 0);
        }
        const bool is_greeting = kind < 3;
        topics::Update update{instance, is_greeting ? Instance::None : Instance{1}};
        if (!is_greeting) update.changes.push_back({"news", kind == 3});
        directory.on_update(node, update);
        model.meet(node, instance);
        if (!is_greeting && !model.peers.at(node).is_absent) model.awaited.erase(node);
    }

    sim::Random random;
    Instant now{};
    std::vector<UniqueAddress> nodes; ///< three incarnations at each address
    Directory directory{directory_node(100), Instance{1}, 8};
    ScanningDirectory model;
};

TEST(TopicDirectory, SendsAndWakesAsAScanOfAllPeersDoes) {
    for (std::uint64_t seed = 0; seed < 60; ++seed) {
        DirectoryTrial trial{seed};
        for (int step = 0; step < 500; ++step) {
            SCOPED_TRACE(testing::Message{} << "seed " << seed << ", step " << step);
            trial.give_input();
            ASSERT_EQ(trial.directory.next_retry(), trial.model.next_retry());
            if (trial.random.chance(1, 4)) continue;
            const auto sends = trial.directory.take_sends(trial.now);
            const auto expected = trial.model.take_sends(trial.now);
            ASSERT_TRUE(std::ranges::equal(sends, expected, [](const auto& a, const auto& b) {
                return a.to == b.to && a.id == b.id && a.update == b.update;
            }));
            ASSERT_EQ(trial.directory.next_retry(), trial.model.next_retry());
        }
    }
}

TEST(TopicDirectory, CountsARevocationWheneverAConfirmationEnds) {
    for (std::uint64_t seed = 0; seed < 40; ++seed) {
        DirectoryTrial trial{seed};
        std::set<UniqueAddress> confirmed;
        std::uint64_t since = 0;
        for (int step = 0; step < 500; ++step) {
            const std::uint64_t revocations = trial.directory.revocations();
            trial.give_input();
            trial.directory.take_sends(trial.now);
            trial.model.take_sends(trial.now);
            if (trial.directory.revocations() != revocations) {
                confirmed.clear();
                since = trial.model.recheck_id;
            }
            for (const UniqueAddress& node : trial.nodes) {
                if (trial.directory.subscribes_to("0") && trial.directory.is_known_to(node, "0", since))
                    confirmed.insert(node);
                else
                    ASSERT_FALSE(confirmed.contains(node)) << "seed " << seed << ", step " << step;
            }
        }
    }
}

TEST(TopicDirectory, NeverChangesAListOfSubscribersThatItHasReturned) {
    Directory directory{directory_node(100), Instance{1}, 8};
    directory.add_member(directory_node(1));
    directory.set_subscribed("news", true);
    const auto first = directory.subscribers("news");
    directory.on_update(directory_node(1), {Instance{1}, Instance{1}, {{"news", true}}});
    const auto second = directory.subscribers("news");
    directory.set_subscribed("news", false);
    EXPECT_EQ(*first, Directory::Nodes{directory_node(100)});
    EXPECT_EQ(*second, (Directory::Nodes{directory_node(100), directory_node(1)}));
    EXPECT_EQ(*directory.subscribers("news"), Directory::Nodes{directory_node(1)});
}

TEST(TopicSendSchedule, OffersOnlyThePeersThatAreDueAmongAThousand) {
    topics::SendSchedule schedule;
    const Instant start{};
    for (std::uint64_t i = 1; i <= 1000; ++i) schedule.set(directory_node(i), {.timer = start + 1s});
    for (std::uint64_t i = 1; i <= 1000; ++i) {
        schedule.set(directory_node(i), {.is_ready = true, .timer = start});
        ASSERT_EQ(schedule.due(start), Directory::Nodes{directory_node(i)});
        schedule.set(directory_node(i), {});
    }
    EXPECT_TRUE(schedule.due(start + 1s).empty());
    EXPECT_FALSE(schedule.next_timer());
}

/// Half of the members run Topics. All reply in the order of their addresses, and each reply starts a search.
TEST(TopicConfirmations, LookAtEachOfAThousandMembersOnlyAFewTimes) {
    Directory directory{directory_node(2000), Instance{1}, 8};
    directory.set_subscribed("news", true);
    Directory::Nodes members;
    for (std::uint64_t i = 1; i <= 1000; ++i) directory.add_member(members.emplace_back(directory_node(i)));
    auto sends = directory.take_sends(Instant{});
    const std::uint64_t since = directory.recheck_absent();

    topics::ConfirmedPrefix prefix;
    std::size_t looks = 0;
    const auto has_confirmed = [&](const UniqueAddress& node) {
        ++looks;
        return directory.is_known_to(node, "news", since);
    };
    std::span<const UniqueAddress> rest = members;
    for (std::size_t i = 0; i < sends.size(); ++i) {
        if (i % 2 == 0)
            directory.on_absent(sends[i].to, sends[i].id);
        else
            directory.on_acknowledged(sends[i].to, sends[i].id, Instance{1}, Directory::Progress::Complete);
        std::ranges::move(directory.take_sends(Instant{}), std::back_inserter(sends));
        rest = prefix.skip<UniqueAddress>(members, {nullptr, directory.revocations()}, has_confirmed);
    }
    EXPECT_TRUE(rest.empty());
    EXPECT_EQ(sends.size(), 2 * members.size());
    EXPECT_LE(looks, sends.size() + members.size());
}

TEST(TopicConfirmations, SearchANewMemberListFromItsFront) {
    topics::ConfirmedPrefix prefix;
    for (const std::size_t confirmed : {2U, 0U}) {
        const auto members =
            std::make_shared<std::array<std::size_t, 3>>(std::array<std::size_t, 3>{0, 1, 2});
        const auto has_confirmed = [&](std::size_t member) { return member < confirmed; };
        EXPECT_EQ(prefix.skip<std::size_t>(*members, {members}, has_confirmed).size(), 3 - confirmed);
    }
}

TEST_F(TopicFlow, AnAcknowledgementChecksOnlyTheCallsForItsTopics) {
    const NodeInternals services{world[0].daemon()};
    const UniqueAddress member = world[1].unique_address();
    std::optional<UniqueAddress> unaware = member;
    std::vector<std::string> checked;
    const auto confirmations = std::make_shared<topics::Confirmations>(
        services, [&](const topics::Confirmations::Request& request, topics::ConfirmedPrefix&) {
            checked.push_back(request.topic);
            return result<std::optional<UniqueAddress>>{unaware};
        });
    const auto confirmed = std::make_shared<std::size_t>(0);
    const auto count = [confirmed](const result<void>& done) { *confirmed += done ? 1U : 0U; };
    for (int i = 0; i < 200; ++i)
        confirmations->add({std::to_string(i % 100)}, 5s,
                           detail::pending_completion<result<void>>(count, services.executor()));
    world.network.run_for(10ms);
    ASSERT_EQ(checked.size(), 200U);

    checked.clear();
    unaware.reset();
    services.post([&] {
        confirmations->on_acknowledged(member, std::vector<topics::Change>{{"10", true}, {"9", true}});
    });
    world.network.run_for(10ms);
    EXPECT_THAT(checked, testing::ElementsAre("9", "10", "9", "10"));
    EXPECT_EQ(*confirmed, 4U);

    services.post([&] { confirmations->on_progress(member); });
    world.network.run_for(10ms);
    EXPECT_EQ(*confirmed, 200U);
}

TEST_F(TopicFlow, SubscriptionsOfSeveralUpdatesAreConfirmedWithoutThePeriodicCheck) {
    world.network.run_for(1s);
    std::vector<Outcome> outcomes;
    for (std::size_t i = 0; i < 3 * topics::changes_per_update_max; ++i) {
        keep(topics[1]->subscribe(std::to_string(i), in_order()));
        outcomes.push_back(subscribed(1, std::to_string(i)));
    }
    const auto is_confirmed = [](const Outcome& outcome) { return outcome->has_value() && outcome->value(); };
    EXPECT_TRUE(world.run_until([&] { return std::ranges::all_of(outcomes, is_confirmed); }, 500ms));
}

TEST_F(TopicFlow, TheEndOfASubscriptionFailsItsWaitingCallsAtOnce) {
    world.network.run_for(1s);
    world.cut({world.hosts[1]}, {world.hosts[0]});
    keep(topics[1]->subscribe("kept", in_order()));
    Registration ended = topics[1]->subscribe("ended", in_order()).value();
    const Outcome other = subscribed(1, "kept");
    const std::array outcomes{subscribed(1, "ended"), subscribed(1, "ended")};
    world.network.run_for(10ms);
    ASSERT_FALSE(outcomes[0]->has_value());

    ended.end();
    world.network.run_for(10ms);
    for (const Outcome& outcome : outcomes) {
        ASSERT_TRUE(outcome->has_value());
        EXPECT_EQ(outcome->value().error(), Errc::not_found);
    }
    EXPECT_FALSE(other->has_value());
}

TEST_F(TopicFlow, ASubscriptionWaitsAgainForAMemberWhoseConfirmationHasEnded) {
    ASSERT_LT(world[1].unique_address(), world[2].unique_address());
    start(2);
    keep(topics[1]->subscribe("other", in_order()));
    ASSERT_TRUE(wait(subscribed(1, "other")));
    world[2].runtime->pause();
    keep(topics[0]->subscribe("news", in_order()));
    const Outcome outcome = subscribed(0, "news", 1500ms);
    world.network.run_for(1100ms); // the periodic check passes node 1

    topics[1].reset();
    const auto has_goodbye = [&] { return topics[0]->subscribing_nodes("other") == 0; };
    ASSERT_TRUE(world.run_until(has_goodbye, 100ms));
    world[1].runtime->pause();
    world[2].runtime->resume();
    const result<void> done = wait(outcome);
    world[1].runtime->resume();
    ASSERT_FALSE(done);
    EXPECT_THAT(done.error().message(), testing::HasSubstr(world[1].address().to_string()));
}

} // namespace
} // namespace muster::test
