// SPDX-License-Identifier: Apache-2.0
/// Whole nodes that ask each other, and watch each other's end.
#include "../cluster/sample.hpp"
#include "node/messaging/watches/watches.hpp"
#include "world.hpp"

#include <boost/asio/awaitable.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/system/system_error.hpp>
#include <muster/node/as_error_code.hpp>
#include <muster/node/typed.hpp>

namespace muster::test {
namespace {

namespace asio = boost::asio;

struct Question {
    std::string text;
    template <class Archive>
    void serialize(Archive& archive, unsigned) {
        archive& text;
    }
};
struct Reply {
    std::size_t length = 0;
    template <class Archive>
    void serialize(Archive& archive, unsigned) {
        archive& length;
    }
};

class AskingNodes : public testing::Test {
protected:
    void SetUp() override {
        world.start_all(3);
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    }
    using Asked = std::shared_ptr<std::optional<result<Answer>>>;
    Asked ask(std::size_t from, const ActorAddress& to, std::string_view text = "hello",
              Duration timeout = 5s) {
        auto asked = std::make_shared<std::optional<result<Answer>>>();
        world[from].node->async_ask(to, {.manifest = "text", .payload = payload_of(text)},
                                    std::chrono::duration_cast<std::chrono::milliseconds>(timeout),
                                    [asked](result<Answer> answer) { asked->emplace(std::move(answer)); });
        return asked;
    }
    bool fails(const Asked& asked, Errc code, Duration limit = 60s) {
        return world.run_until([&] { return asked->has_value(); }, limit) && (*asked)->has_error() &&
               (*asked)->error() == code;
    }
    ActorAddress echo_at(std::size_t node) const { return world.nodes[node]->node->actor("/user/echo"); }
    Registration echo(std::size_t node) {
        return world[node]
            .node->receive("/user/echo", [](const Delivery& d) { d.reply("echo", d.payload()); })
            .value();
    }
    World world;
};

TEST(SnapshotOwners, AreChosenAmongTheUpMembersOfARole) {
    DaemonSnapshot snapshot;
    snapshot.state = std::make_shared<const MembershipState>(
        sample::state("a", sample::gossip({sample::member("a", MemberStatus::Up, 1),
                                           sample::member("b", MemberStatus::Up, 2, {"cache"}),
                                           sample::member("c", MemberStatus::Up, 3, {"cache"}),
                                           sample::member("d", MemberStatus::Leaving, 4, {"cache"})})));
    for (const char* key : {"one", "two", "three", "four"}) {
        EXPECT_EQ(snapshot.owners_of(key, 2).size(), 2U);
        EXPECT_EQ(snapshot.owners_of(key, 2).at(0), snapshot.owner_of(key));
        const std::vector<Member> caches = snapshot.owners_of(key, 9, "cache");
        EXPECT_TRUE(std::ranges::is_permutation(sample::hosts(caches), sample::Names{"b", "c"}));
        EXPECT_EQ(caches.at(0), snapshot.owner_of(key, "cache"));
    }
    EXPECT_TRUE(snapshot.owners_of("one", 2, "nobody").empty());
}

TEST_F(AskingNodes, GetAnAnswerFromTheOtherNodeAndFromThemselves) {
    const auto one = echo(1), own = echo(0);
    for (const std::size_t node : {1U, 0U}) {
        const Asked asked = ask(0, echo_at(node));
        ASSERT_TRUE(world.run_until([&] { return asked->has_value(); }, 1s));
        ASSERT_TRUE((*asked)->has_value()) << (*asked)->error().message();
        EXPECT_EQ((*asked)->value().manifest, "echo");
        EXPECT_EQ((*asked)->value().payload.text(), "hello");
        EXPECT_EQ((*asked)->value().from, world[node].unique_address());
    }
    EXPECT_EQ(world[0].sink->count(), 0U) << "an answer is no tell to the application's sink";
}

TEST_F(AskingNodes, AreAnsweredLaterThroughTheSendersAddress) {
    ActorAddress waits;
    const auto slow =
        world[1].node->receive("/user/echo", [&](const Delivery& d) { waits = d.sender(); }).value();
    const Asked asked = ask(0, echo_at(1));
    ASSERT_TRUE(world.run_until([&] { return !waits.is_nobody(); }));
    EXPECT_EQ(waits.node(), world[0].address());
    EXPECT_EQ(world[1].node->tell(waits, {.manifest = "late", .payload = payload_of("y")}),
              TellResult::Queued);
    ASSERT_TRUE(world.run_until([&] { return asked->has_value(); }));
    EXPECT_EQ((*asked)->value().manifest, "late");
}

TEST_F(AskingNodes, HearWhyThereIsNoAnswer) {
    const auto bad =
        world[1]
            .node->receive("/user/bad", [](const Delivery&) { throw std::runtime_error("no money"); })
            .value();
    const auto mute = world[1].node->receive("/user/mute", [](const Delivery&) {}).value();
    const Asked failed = ask(0, world[1].node->actor("/user/bad"));
    EXPECT_TRUE(fails(failed, Errc::closed, 1s));
    EXPECT_NE((*failed)->error().message().find("no money"), std::string::npos);
    EXPECT_TRUE(fails(ask(0, world[1].node->actor("/user/mute"), "x", 2s), Errc::timed_out, 3s));
    const auto nobody = Address::remote("akka.tcp", "test", "10.9.9.9", 1);
    EXPECT_TRUE(fails(ask(0, ActorAddress::of(nobody, "/user/x").value(), "x", 2s), Errc::timed_out, 3s));
}

/// The worlds' nodes have a sink for the rest, which may know more paths; a node without one answers itself.
TEST_F(AskingNodes, HearThatNobodyHasThePathWhereNothingElseTakesIt) {
    world.add_host();
    const SimNode& alone = world.start(3, world.config(3), nullptr);
    EXPECT_TRUE(fails(ask(0, alone.node->actor("/user/nobody")), Errc::not_found, 2s));
    EXPECT_EQ(alone.runtime->metrics().value("node.tells.dropped.no_sink"), 1);
}

TEST_F(AskingNodes, HearAtOnceThatTheProcessHasEnded) {
    const auto mute = world[1].node->receive("/user/mute", [](const Delivery&) {}).value();
    const Asked asked = ask(0, world[1].node->actor("/user/mute"), "x", 10min);
    world.network.run_for(100ms);
    world[1].kill();
    EXPECT_TRUE(fails(asked, Errc::reset, 5s)) << "refused connections say it before the member is removed";
}

TEST_F(AskingNodes, HearThatTheNodeWasRemovedWhenTheNetworkSwallowsIt) {
    const auto mute = world[2].node->receive("/user/mute", [](const Delivery&) {}).value();
    const Asked asked = ask(0, world[2].node->actor("/user/mute"), "x", 10min);
    world.network.run_for(100ms);
    world.cut({world.hosts[2]}, {world.hosts[0], world.hosts[1]});
    EXPECT_TRUE(fails(asked, Errc::reset));
    EXPECT_TRUE(world[0].saw<MemberRemoved>(world[2].unique_address()));
}

TEST_F(AskingNodes, EndAllTheirQuestionsWhenTheyStop) {
    const auto mute = world[1].node->receive("/user/mute", [](const Delivery&) {}).value();
    const Asked asked = ask(0, world[1].node->actor("/user/mute"), "x", 10min);
    world[0].node->leave();
    EXPECT_TRUE(fails(asked, Errc::closed));
    EXPECT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_TRUE(fails(ask(0, echo_at(1)), Errc::closed, 1s)) << "a stopped node asks nobody";
}

TEST_F(AskingNodes, MayCancelTheWait) {
    const auto mute = world[1].node->receive("/user/mute", [](const Delivery&) {}).value();
    asio::cancellation_signal signal;
    Asked asked = std::make_shared<std::optional<result<Answer>>>();
    world[0].node->async_ask(world[1].node->actor("/user/mute"), {}, 1min,
                             asio::bind_cancellation_slot(
                                 signal.slot(), [asked](result<Answer> a) { asked->emplace(std::move(a)); }));
    world.network.run_for(100ms);
    signal.emit(asio::cancellation_type::all);
    EXPECT_TRUE(fails(asked, Errc::cancelled, 1s));
}

TEST_F(AskingNodes, MayNameNodeAndPathApart) {
    const auto one = echo(1);
    std::vector<std::string> heard;
    const auto note = [&](const result<Answer>& answer) {
        heard.emplace_back(answer ? answer->payload.text() : "no such path");
        EXPECT_TRUE(answer || answer.error() == Errc::invalid_argument);
    };
    Tell question = text("hello");
    for (const std::string_view path : {"/user/echo", "", "no path"}) {
        question.target_path = path;
        world[0].node->async_ask(world[1].address(), question, 5s, note);
    }
    ASSERT_TRUE(world.run_until([&] { return heard.size() == 3; }, 1s));
    EXPECT_EQ(heard, (std::vector<std::string>{"no such path", "no such path", "hello"}));
}

TEST_F(AskingNodes, SeeTheTraceContextOfQuestionsAndAnswers) {
    const std::string traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    std::string seen;
    const auto traced = world[1]
                            .node
                            ->receive("/user/traced",
                                      [&](const Delivery& d) {
                                          seen = Slice{d.trace_context()}.text();
                                          Tell answer = text("seen");
                                          answer.trace_context = d.trace_context();
                                          d.reply(answer);
                                      })
                            .value();
    Tell question = text("hello");
    question.trace_context = payload_of(traceparent);
    std::optional<result<Answer>> answer;
    world[0].node->async_ask(world[1].node->actor("/user/traced"), question, 5s,
                             [&](result<Answer> a) { answer.emplace(std::move(a)); });
    ASSERT_TRUE(world.run_until([&] { return answer.has_value(); }, 1s));
    EXPECT_EQ(seen, traceparent);
    EXPECT_EQ(answer->value().payload.text(), "seen");
}

/// The operation begins when what was asked with is gone.
TEST_F(AskingNodes, MayBeginLaterThanTheCall) {
    const auto one = echo(1);
    auto hello = std::make_unique<std::string>("hello");
    auto later = world[0].node->async_ask(echo_at(1), text(*hello), 5s, asio::deferred);
    auto told = world[0].node->async_tell(world[1].address(), {.target_path = *hello, .manifest = *hello},
                                          asio::deferred);
    hello->assign("?????");
    hello.reset();
    std::optional<result<Answer>> answer;
    std::move(later)([&](result<Answer> a) { answer.emplace(std::move(a)); });
    std::move(told)([](const result<void>&) {});
    ASSERT_TRUE(world.run_until([&] { return answer && !world[1].sink->empty(); }, 1s));
    EXPECT_EQ(answer->value().payload.text(), "hello");
    EXPECT_EQ(world[1].sink->records().front().target_path, "hello");
}

// --- many at once, and later

TEST_F(AskingNodes, TellAllMembersWithARole) {
    std::vector<std::string> heard;
    std::vector<Registration> inboxes;
    for (std::size_t i = 0; i < 3; ++i)
        inboxes.push_back(world[i]
                              .node
                              ->receive("/user/news",
                                        [&heard, i](const Delivery& d) {
                                            heard.push_back(std::to_string(i) + std::string{d.text()});
                                        })
                              .value());
    EXPECT_EQ(world[0].node->tell_members("/user/news", text("!")), 3U);
    EXPECT_EQ(world[0].node->tell_members("/user/news", text("?"), "nobody's role"), 0U);
    ASSERT_TRUE(world.run_until([&] { return heard.size() == 3; }, 1s));
    std::ranges::sort(heard);
    EXPECT_EQ(heard, (std::vector<std::string>{"0!", "1!", "2!"}));
}

TEST_F(AskingNodes, AreCalledBackAfterATimeUnlessItIsTakenBack) {
    std::string calls;
    const Instant began = world.network.now();
    auto& node = *world[0].node;
    const auto b = node.call_after(2s, [&] { calls += 'b'; });
    const auto a = node.call_after(1s, [&] { calls += 'a'; });
    auto taken_back = node.call_after(1s, [&] { calls += '?'; });
    node.call_after(1s, [&] { calls += '?'; }).end();
    node.call_after(3s, [&] { throw std::runtime_error("no harm"); }).detach();
    node.call_after(3s, [&] { calls += 'c'; }).detach();
    node.call_after(1min, [&] { calls += '?'; }).detach();
    taken_back.end();
    ASSERT_TRUE(world.run_until([&] { return calls == "abc"; }, 4s)) << calls;
    EXPECT_EQ((world.network.now() - began) / 1s, 3);
    node.leave();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    world.network.run_for(2min);
    EXPECT_EQ(calls, "abc") << "a node that has stopped calls nobody";
}

// --- values

std::shared_ptr<const wire::Codec> codec() {
    auto types = std::make_shared<wire::Codec>();
    types->add<Question>("question").value();
    types->add<Reply>("reply").value();
    return types;
}

TEST_F(AskingNodes, AskWithValues) {
    TypedNode there{*world[1].node, codec()}, here{*world[0].node, codec()};
    std::vector<std::string> told;
    const auto length =
        there.receive<Question>("/user/length", [](const Question& q) { return Reply{q.text.size()}; })
            .value();
    const auto note =
        there
            .receive<Question>("/user/note",
                               [&](const Question& q, const Delivery& d) {
                                   told.push_back(q.text + " from " +
                                                  std::string{d.from()->address().host.value()});
                               })
            .value();
    std::optional<result<Reply>> right;
    std::optional<result<Question>> wrong;
    const ActorAddress target = world[1].node->actor("/user/length");
    here.async_ask<Reply>(target, Question{"four"}, 5s,
                          [&](result<Reply> r) { right.emplace(std::move(r)); });
    here.async_ask<Question>(target, Question{"x"}, 5s,
                             [&](result<Question> r) { wrong.emplace(std::move(r)); });
    EXPECT_TRUE(here.try_tell(world[1].node->actor("/user/note"), Question{"hi"}));
    ASSERT_TRUE(world.run_until([&] { return right && wrong && !told.empty(); }, 1s));
    EXPECT_EQ(right->value().length, 4U);
    EXPECT_EQ(wrong->error(), Errc::mismatch) << "the answer is of another type";
    EXPECT_EQ(told.front(), "hi from " + *world[0].address().host);

    const Asked other_type = ask(0, target, "no Question at all");
    EXPECT_TRUE(fails(other_type, Errc::closed)) << "the handler could not read it";
}

// --- completion with an error_code

asio::awaitable<void> ask_twice(ClusterRemoteAdapter& node, ActorAddress good, ActorAddress mute,
                                std::string& told) {
    const Tell hello{.manifest = "text", .payload = payload_of("hello")};
    const Answer answer = co_await node.async_ask(good, hello, 5s, as_error_code(asio::use_awaitable));
    told = answer.payload.text();
    try {
        co_await node.async_ask(mute, hello, 1s, as_error_code(asio::use_awaitable));
    } catch (const boost::system::system_error& error) {
        if (error.code() == Errc::timed_out) told += ", then nothing";
    }
}

TEST_F(AskingNodes, ThrowTheErrorCodeInCoAwaitIfAskedTo) {
    const auto one = echo(1);
    const auto mute = world[1].node->receive("/user/mute", [](const Delivery&) {}).value();
    std::string told;
    auto work = ask_twice(*world[0].node, echo_at(1), world[1].node->actor("/user/mute"), told);
    asio::co_spawn(world[0].runtime->executor(), std::move(work), asio::detached);
    EXPECT_TRUE(world.run_until([&] { return told == "hello, then nothing"; }, 10s)) << told;
}

// --- watches

class WatchingNodes : public AskingNodes {
protected:
    std::function<void(NodeFate)> note() {
        return [this](NodeFate fate) { fates.push_back(fate); };
    }
    std::vector<NodeFate> fates;
};

TEST_F(WatchingNodes, AreToldOnceWhenTheNodeIsRemoved) {
    const auto watch = world[0].node->watch_node(world[2].unique_address(), note());
    auto ended = world[0].node->watch_node(world[2].unique_address(), note());
    ended.end();
    world.network.run_for(1s);
    EXPECT_TRUE(fates.empty());
    world[2].kill();
    EXPECT_TRUE(world.run_until([&] { return !fates.empty(); }));
    world.network.run_for(10s);
    EXPECT_EQ(fates, (std::vector{NodeFate::Removed}));
}

TEST_F(WatchingNodes, AreToldOfALongSilenceButNotOfAShortOne) {
    const auto other = world[2].unique_address();
    const auto watch = world[0].node->watch_node(other, note(), 2s);
    const std::vector<sim::HostId> rest{world.hosts[0], world.hosts[1]};
    world.cut({world.hosts[2]}, rest);
    ASSERT_TRUE(world.run_until([&] { return world[0].saw<UnreachableMember>(other); }));
    world.network.run_for(200ms); // the silence lasts until TCP's next retransmission
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return world[0].saw<ReachableMember>(other); }));
    world.network.run_for(5s);
    EXPECT_TRUE(fates.empty());
    world.cut({world.hosts[2]}, rest);
    ASSERT_TRUE(world.run_until([&] { return !fates.empty(); }));
    EXPECT_EQ(fates, (std::vector{NodeFate::Unreachable}));
}

/// "a" watches "x" of another data center, where "y" says whether it can be reached.
class WatchesOfAnotherDataCenter : public testing::Test {
protected:
    static MembershipState state(bool is_silent) {
        const auto rows = is_silent ? sample::unreachable({{"y", "x"}}) : Reachability{};
        return sample::state(
            "a", sample::gossip({sample::member("a"), sample::in_dc("x", "west"), sample::in_dc("y", "west")},
                                {}, rows));
    }
    void watch(const MembershipState& first) {
        watches.add(std::make_shared<Watch>(
                        sample::node("x"), [](NodeFate) {}, 2s),
                    first, now, told);
    }
    void publish(const MembershipState& before, const MembershipState& after) {
        now += 1s;
        watches.on_published(after, diff_events(&before, &after), now, told);
    }
    const MembershipState healthy = state(false);
    const MembershipState silent = state(true);
    Instant now{1000s};
    Watches watches;
    std::vector<Watches::Told> told;
};

TEST_F(WatchesOfAnotherDataCenter, TellOfAMemberThatFallsSilentLater) {
    watch(healthy);
    EXPECT_FALSE(watches.next());
    publish(healthy, silent);
    EXPECT_EQ(watches.next(), now + 2s);
    watches.on_time(now + 2s, told);
    ASSERT_EQ(told.size(), 1U);
    EXPECT_EQ(told[0].fate, NodeFate::Unreachable);
}

TEST_F(WatchesOfAnotherDataCenter, TellNothingOfAMemberThatCameBack) {
    watch(silent);
    EXPECT_EQ(watches.next(), now + 2s);
    publish(silent, healthy);
    EXPECT_FALSE(watches.next());
}

TEST_F(WatchesOfAnotherDataCenter, TellThoseThatAreDueInTheOrderOfTheirStart) {
    for (const Duration patience : {3s, 9s, 1s, 2s})
        watches.add(std::make_shared<Watch>(sample::node("x"), nullptr, patience), silent, now, told);
    EXPECT_EQ(watches.next(), now + 1s);
    watches.on_time(now + 3s, told);
    std::vector<Duration> patiences;
    for (const auto& one : told) patiences.push_back(*one.watch->patience);
    EXPECT_EQ(patiences, (std::vector<Duration>{3s, 1s, 2s}));
    EXPECT_EQ(watches.next(), now + 9s);
    EXPECT_EQ(watches.size(), 1U);
}

TEST_F(WatchesOfAnotherDataCenter, KeepNoDeadlineOfAForgottenWatchOrARemovedMember) {
    watch(silent);
    for (std::size_t i = 1; i < SweepThreshold::size_min; ++i) {
        const auto ended = std::make_shared<Watch>(sample::node("x"), nullptr, 1s);
        watches.add(ended, silent, now, told);
        ended->end();
    }
    watch(silent);
    EXPECT_EQ(watches.size(), 2U);
    EXPECT_EQ(watches.next(), now + 2s);

    publish(silent, sample::state("a", sample::gossip({sample::member("a"), sample::in_dc("y", "west")})));
    EXPECT_EQ(told.size(), 2U);
    EXPECT_FALSE(watches.next());
}

TEST_F(WatchingNodes, AreToldSoonOfANodeThatIsNoMember) {
    const auto nobody = world[0].node->watch_node(UniqueAddress{}, note());
    const UniqueAddress earlier{world[1].address(), Uid{1}};
    const auto before = world[0].node->watch_node(earlier, note());
    world.network.run_for(1ms);
    EXPECT_EQ(fates, (std::vector{NodeFate::Removed, NodeFate::Removed}));
}

TEST_F(WatchingNodes, AreToldOfTheirOwnEnd) {
    const auto own = world[0].node->watch_node(world[0].unique_address(), note());
    const auto other = world[0].node->watch_node(world[1].unique_address(), note());
    world[0].node->leave();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    world.network.run_for(1s);
    EXPECT_EQ(fates, (std::vector{NodeFate::Removed}));
}

TEST_F(WatchingNodes, AreAllToldAndLeaveNothingBehind) {
    for (int round = 0; round < 10; ++round) {
        std::vector<Registration> watches;
        for (int i = 0; i < 10'000; ++i)
            watches.push_back(world[0].node->watch_node(world[2].unique_address(), note(), 1h));
        world.network.run_for(1ms);
        if (round < 9) continue;
        world[2].kill();
        ASSERT_TRUE(world.run_until([&] { return !fates.empty(); }));
        world.network.run_for(1ms);
    }
    EXPECT_EQ(fates.size(), 10'000U) << "those of earlier rounds had ended";
}

} // namespace
} // namespace muster::test
