// SPDX-License-Identifier: Apache-2.0
/// The Dispatcher's table: prefixes, tags, many handlers, and changes from other threads.
#include "node/messaging/handlers/handler_table.hpp"
#include <atomic>
#include <gtest/gtest.h>
#include <muster/node/dispatcher.hpp>
#include <set>
#include <thread>
#include <vector>

namespace muster::test {
namespace {

class Handlers : public testing::Test {
protected:
    Handlers() { dispatcher.on_dead_letter(named("dead")); }
    Dispatcher::Handler named(const std::string& name) {
        return [this, name](const Delivery& delivery) {
            last = name;
            last_path = delivery.path();
        };
    }
    /// The name of the handler that gets a tell to `target`.
    std::string recipient(std::string_view target, std::uint64_t* tag = nullptr) {
        const ReceivedTell tell{.target_path = target, .target_tag = tag};
        dispatcher.deliver_batch({&tell, 1});
        return std::exchange(last, {});
    }
    std::string last;
    std::string last_path;
    Dispatcher dispatcher;
};

TEST_F(Handlers, TheExactPathComesFirstThenTheLongestPrefix) {
    const auto all = dispatcher.receive_prefix("/", named("all")).value();
    const auto accounts = dispatcher.receive_prefix("/user/account/", named("accounts")).value();
    const auto user = dispatcher.receive_prefix("/user/", named("user")).value();
    const auto one = dispatcher.receive("/user/account/1", named("one")).value();
    EXPECT_EQ(recipient("/user/account/1"), "one");
    EXPECT_EQ(recipient("/user/account/12/card"), "accounts");
    EXPECT_EQ(last_path, "/user/account/12/card");
    EXPECT_EQ(recipient("/user/accounts"), "user");
    EXPECT_EQ(recipient("/system/log"), "all");
    EXPECT_EQ(recipient("/temp/ask/other"), "dead");
    EXPECT_EQ(recipient("/user/\n"), "dead");
    EXPECT_EQ(recipient("/user/" + std::string(2000, 'x')), "dead");
}

TEST_F(Handlers, AStarIsAnOrdinaryCharacter) {
    const auto star = dispatcher.receive("/user/account/*", named("star")).value();
    EXPECT_EQ(recipient("/user/account/1"), "dead");
    const auto accounts = dispatcher.receive_prefix("/user/account/", named("accounts")).value();
    EXPECT_EQ(recipient("/user/account/*"), "star");
    EXPECT_EQ(recipient("/user/account/1"), "accounts");
}

TEST_F(Handlers, APrefixMustEndInASlashAndBeFree) {
    const auto prefix = dispatcher.receive_prefix("/a/", named("prefix")).value();
    for (const char* bad : {"/a/", "/b", "/b/*", "b/", "", "/temp/ask/"})
        EXPECT_EQ(dispatcher.receive_prefix(bad, named("bad")).error().code, Errc::invalid_argument) << bad;
    EXPECT_TRUE(dispatcher.receive("/a/", named("exact")));
}

TEST_F(Handlers, ATagFollowsAMoreSpecificHandlerAndBack) {
    const auto user = dispatcher.receive_prefix("/user/", named("user")).value();
    std::uint64_t tag = 0;
    EXPECT_EQ(recipient("/user/a/1", &tag), "user");
    auto longer = dispatcher.receive_prefix("/user/a/", named("longer")).value();
    EXPECT_EQ(recipient("/user/a/1", &tag), "longer");
    auto exact = dispatcher.receive("/user/a/1", named("exact")).value();
    EXPECT_EQ(recipient("/user/a/1", &tag), "exact");
    exact.end();
    longer.end();
    EXPECT_EQ(recipient("/user/a/1", &tag), "user");
}

TEST_F(Handlers, APrefixHandlerActivatesAnActorForTheRestOfTheBatch) {
    std::vector<std::string> calls;
    const auto activate = [&](const Delivery& first) {
        calls.emplace_back("prefix");
        const auto actor = [&](const Delivery&) { calls.emplace_back("actor"); };
        dispatcher.receive(std::string{first.path()}, actor).value().detach();
    };
    const auto prefix = dispatcher.receive_prefix("/user/", activate).value();
    std::uint64_t tag = 0;
    const std::vector<ReceivedTell> tells(3, {.target_path = "/user/a", .target_tag = &tag});
    dispatcher.deliver_batch(tells);
    EXPECT_EQ(calls, (std::vector<std::string>{"prefix", "actor", "actor"}));
}

TEST_F(Handlers, ATagOutlivesChangesOfOtherHandlersAndNeedsNoPath) {
    const auto a = dispatcher.receive("/a", named("a")).value();
    std::uint64_t tag = 0;
    EXPECT_EQ(recipient("/a", &tag), "a");
    dispatcher.receive("/b", named("b")).value().end();
    dispatcher.receive_prefix("/", named("all")).value().end();
    EXPECT_EQ(recipient("/never/compared", &tag), "a");
}

TEST_F(Handlers, ATagMatchesNeitherAReusedSlotNorAnotherDispatcher) {
    auto a = dispatcher.receive("/a", named("a")).value();
    std::uint64_t tag = 0;
    EXPECT_EQ(recipient("/a", &tag), "a");

    Dispatcher other;
    const auto foreign = other.receive("/foreign", named("foreign")).value();
    const ReceivedTell tell{.target_path = "/a", .target_tag = &tag};
    other.deliver_batch({&tell, 1});
    EXPECT_EQ(last, "");

    a.end();
    const auto b = dispatcher.receive("/b", named("b")).value();
    EXPECT_EQ(recipient("/a", &tag), "dead");
}

TEST_F(Handlers, ManyAreFoundWhileTheTableGrowsAndEmpties) {
    constexpr std::size_t count = 20'000;
    std::vector<std::string> paths;
    std::vector<Registration> registrations;
    std::vector<int> calls(count);
    for (std::size_t i = 0; i < count; ++i) {
        paths.push_back("/user/" + std::string(i % 30, 'x') + std::to_string(i));
        const auto handler = [&, i](const Delivery& delivery) { calls[i] += delivery.path() == paths[i]; };
        registrations.push_back(dispatcher.receive(paths[i], handler).value());
    }
    std::vector<ReceivedTell> tells(count);
    for (std::size_t i = 0; i < count; ++i) tells[i].target_path = paths[i];
    dispatcher.deliver_batch(tells);
    for (std::size_t i = 0; i < count; i += 2) registrations[i].end();
    dispatcher.deliver_batch(tells);
    for (std::size_t i = 0; i < count; ++i) ASSERT_EQ(calls[i], i % 2 == 0 ? 1 : 2) << paths[i];
    EXPECT_EQ(dispatcher.handlers(), count / 2);
}

TEST_F(Handlers, PathsThatNeverRepeatReuseTheSlots) {
    HandlerTable table;
    std::set<std::uint32_t> slots;
    for (int i = 0; i < 5000; ++i) {
        const auto slot =
            table.add("/user/" + std::to_string(i), HandlerTable::Match::Exact, named("")).value();
        slots.insert(slot);
        table.remove(slot);
    }
    EXPECT_EQ(slots.size(), 1U);
}

TEST_F(Handlers, AnEndedHandlerIsDestroyedAtOnceOrAfterTheBatch) {
    const auto capture = std::make_shared<int>();
    dispatcher.receive("/idle", [capture](const Delivery&) {}).value().end();
    EXPECT_EQ(capture.use_count(), 1);
    Registration busy;
    busy = dispatcher
               .receive("/busy",
                        [&busy, capture](const Delivery&) {
                            busy.end();
                            EXPECT_EQ(capture.use_count(), 2);
                        })
               .value();
    recipient("/busy");
    EXPECT_EQ(capture.use_count(), 1);
}

TEST_F(Handlers, ASinkMayEndTheHandlerOfTheNextTell) {
    struct Ending final : RemoteMessageSink {
        void deliver(std::string_view target, std::string_view, const Slice&,
                     std::optional<std::string_view>) override {
            targets.emplace_back(target);
            handler.end();
        }
        Registration handler;
        std::vector<std::string> targets;
    };
    const auto sink = std::make_shared<Ending>();
    Dispatcher before{sink};
    sink->handler = before.receive("/a", named("a")).value();
    const std::vector<ReceivedTell> tells{{.target_path = "/other"}, {.target_path = "/a"}};
    before.deliver_batch(tells);
    EXPECT_EQ(sink->targets, (std::vector<std::string>{"/other", "/a"}));
    EXPECT_EQ(last, "");
}

TEST_F(Handlers, OtherThreadsAddAndEndThemDuringDelivery) {
    constexpr std::size_t count = 8;
    std::vector<std::string> paths(count);
    std::vector<std::uint64_t> tags(count);
    std::vector<ReceivedTell> tells(count);
    for (std::size_t i = 0; i < count; ++i) {
        paths[i] = "/user/" + std::string(3 * i, 'x') + std::to_string(i);
        tells[i] = {.target_path = paths[i], .target_tag = i % 4 == 0 ? nullptr : &tags[i]};
    }
    std::size_t handled = 0;
    dispatcher.on_dead_letter([&](const Delivery&) { ++handled; });
    std::atomic<int> running{2};
    const auto churn = [&](std::size_t first) {
        std::vector<Registration> held(count);
        for (std::size_t round = 0; round < 4000; ++round) {
            const std::size_t i = (first + 2 * round) % count;
            const auto handler = [&handled, own = paths[i]](const Delivery& delivery) {
                handled += delivery.raw().target_path == own ? 1 : 0;
            };
            held[i].end();
            held[i] = dispatcher.receive(paths[i], handler).value();
        }
        --running;
    };
    std::thread even{churn, 0U};
    std::thread odd{churn, 1U};
    std::size_t told = 0;
    for (; running != 0 || told == 0; told += count) dispatcher.deliver_batch(tells);
    even.join();
    odd.join();
    EXPECT_EQ(handled, told);
}

} // namespace
} // namespace muster::test
