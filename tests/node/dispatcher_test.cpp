// SPDX-License-Identifier: Apache-2.0
/// Which handler gets a tell, without a node.
#include <gtest/gtest.h>
#include <muster/node/dispatcher.hpp>
#include <muster/transport/recording_sink.hpp>
#include <optional>
#include <vector>

namespace muster::test {
namespace {

class DispatcherTest : public testing::Test {
protected:
    Dispatcher::Handler note(std::string name) {
        return [this, name = std::move(name)](const Delivery& d) {
            calls.push_back(name + ":" + std::string{d.text()});
        };
    }
    static ReceivedTell tell(std::string_view target, std::string_view text = "x") {
        return {.target_path = target, .manifest = "text", .payload = payload_of(text)};
    }
    using Calls = std::vector<std::string>;
    Calls calls;
    Dispatcher dispatcher;
};

TEST_F(DispatcherTest, HandsEachTellToTheHandlerOfItsPath) {
    const auto a = dispatcher.receive("/user/a", note("a")).value();
    const auto b = dispatcher.receive("/user/b", note("b")).value();
    const std::vector<ReceivedTell> tells{tell("/user/b", "1"), tell("/user/a", "2"), tell("/user/b", "3")};
    dispatcher.deliver_batch(tells);
    EXPECT_EQ(calls, (Calls{"b:1", "a:2", "b:3"}));
}

TEST_F(DispatcherTest, LooksAnInternedPathUpOnceAndFollowsChanges) {
    auto a = dispatcher.receive("/user/a", note("a")).value();
    std::uint64_t tag = 0, foreign = 0x00000002'00000005U; // as another sink may have left it
    ReceivedTell interned = tell("/user/a"), other = tell("/user/a");
    interned.target_tag = &tag;
    other.target_tag = &foreign;
    dispatcher.deliver_batch({&interned, 1});
    EXPECT_NE(tag, 0U);
    dispatcher.deliver_batch({&interned, 1});
    dispatcher.deliver_batch({&other, 1});
    a = {};
    dispatcher.deliver_batch({&interned, 1});
    const auto again = dispatcher.receive("/user/a", note("again")).value();
    dispatcher.deliver_batch({&interned, 1});
    EXPECT_EQ(calls, (Calls{"a:x", "a:x", "a:x", "again:x"}));
}

TEST_F(DispatcherTest, WhatHasNoHandlerGoesToTheRestInOrderAndTogether) {
    struct Batches final : RemoteMessageSink {
        void deliver(std::string_view, std::string_view, const Slice&,
                     std::optional<std::string_view>) override {}
        void deliver_batch(std::span<const ReceivedTell> tells) override { sizes.push_back(tells.size()); }
        std::vector<std::size_t> sizes;
    };
    const auto rest = std::make_shared<Batches>();
    Dispatcher before{rest};
    const std::vector<ReceivedTell> tells{tell("/1"), tell("/2"), tell("/user/a"), tell("/3")};
    before.deliver_batch(tells);
    EXPECT_EQ(rest->sizes, (std::vector<std::size_t>{4})) << "without handlers nothing is taken apart";
    const auto a = before.receive("/user/a", note("a")).value();
    before.deliver_batch(tells);
    EXPECT_EQ(rest->sizes, (std::vector<std::size_t>{4, 2, 1}));
    EXPECT_EQ(calls, (Calls{"a:x"}));
}

TEST_F(DispatcherTest, ADeadLetterIsShownToTheHook) {
    dispatcher.on_dead_letter(note("dead"));
    const ReceivedTell lost = tell("/user/nobody");
    dispatcher.deliver_batch({&lost, 1});
    dispatcher.deliver("/user/nobody", "text", Slice{payload_of("y")}, std::nullopt);
    EXPECT_EQ(calls, (Calls{"dead:x", "dead:y"}));
}

TEST_F(DispatcherTest, AHandlerThatThrowsHarmsNoOtherTellAndIsReported) {
    const auto bad =
        dispatcher.receive("/bad", [](const Delivery&) { throw std::runtime_error("no"); }).value();
    const auto worse = dispatcher.receive("/worse", [](const Delivery&) { throw 1; }).value();
    const auto good = dispatcher.receive("/good", note("good")).value();
    const std::vector<ReceivedTell> tells{tell("/bad"), tell("/good"), tell("/worse"), tell("/good")};
    try {
        dispatcher.deliver_batch(tells);
        FAIL() << "the transport has to know";
    } catch (const TellsFailed& failed) {
        EXPECT_EQ(failed.failed(), 2U);
        EXPECT_EQ(failed.first_target(), "/bad");
        EXPECT_STREQ(failed.what(), "no");
    }
    EXPECT_EQ(calls, (Calls{"good:x", "good:x"}));
}

TEST_F(DispatcherTest, AnExceptionOfTheRestFailsAllTellsThatItWasGiven) {
    struct Throwing final : RemoteMessageSink {
        void deliver(std::string_view, std::string_view, const Slice&,
                     std::optional<std::string_view>) override {}
        void deliver_batch(std::span<const ReceivedTell> tells) override {
            if (tells.size() == 2) throw TellsFailed{1, tells.back().target_path, "one"};
            throw std::runtime_error("all");
        }
    };
    Dispatcher before{std::make_shared<Throwing>()};
    const auto a = before.receive("/a", note("a")).value();
    const std::vector<ReceivedTell> tells{tell("/1"), tell("/2"), tell("/a"),
                                          tell("/3"), tell("/4"), tell("/5")};
    try {
        before.deliver_batch(tells);
        FAIL() << "the transport has to know";
    } catch (const TellsFailed& failed) {
        EXPECT_EQ(failed.failed(), 1U + 3U);
        EXPECT_EQ(failed.first_target(), "/2");
    }
    EXPECT_EQ(calls, (Calls{"a:x"}));
}

TEST_F(DispatcherTest, AHandlerMayEndItselfAndAddAnother) {
    Registration first, second;
    first = dispatcher
                .receive("/a",
                         [&](const Delivery& d) {
                             const std::string text{d.text()};
                             first.end(); // its captures live until it returns
                             second = dispatcher.receive("/a", note("second")).value();
                             calls.push_back("first:" + text);
                         })
                .value();
    std::uint64_t tag = 0;
    std::vector<ReceivedTell> tells{tell("/a", "1"), tell("/a", "2")};
    for (ReceivedTell& interned : tells) interned.target_tag = &tag;
    dispatcher.deliver_batch(tells);
    EXPECT_EQ(calls, (Calls{"first:1", "second:2"}));
    EXPECT_EQ(dispatcher.handlers(), 1U);
}

TEST_F(DispatcherTest, RefusesAPathThatIsTakenOrCannotBe) {
    const auto a = dispatcher.receive("/a", note("a")).value();
    for (const std::string& path :
         {std::string{"/a"}, std::string{"a"}, std::string{"/\n"}, std::string{"/\xff"},
          "/" + std::string(100'000, 'x'), std::string{"/temp/ask/1"}})
        EXPECT_FALSE(dispatcher.receive(path, note("b"))) << path.substr(0, 20);
    EXPECT_FALSE(dispatcher.receive("/b", nullptr));
    EXPECT_EQ(dispatcher.handlers(), 1U);
}

TEST_F(DispatcherTest, ARegistrationMayOutliveItAndBeMoved) {
    auto other = std::make_optional<Dispatcher>();
    Registration a = other->receive("/a", note("a")).value();
    Registration moved = std::move(a);
    EXPECT_FALSE(a);
    moved = other->receive("/b", note("b")).value();
    EXPECT_EQ(other->handlers(), 1U) << "what it held before has ended";
    moved.detach();
    EXPECT_EQ(other->handlers(), 1U);
    moved = other->receive("/c", note("c")).value();
    other.reset();
    moved.end();
}

/// Targets as a peer may send them: nothing of this is a path that a handler can have.
TEST_F(DispatcherTest, AnyTargetIsADeadLetterAtWorst) {
    int dead = 0;
    dispatcher.on_dead_letter([&](const Delivery&) { ++dead; });
    const auto a = dispatcher.receive("/a", note("a")).value();
    const std::string huge(100'000, '/');
    const std::vector<std::string_view> targets{"",
                                                "/",
                                                "\x01",
                                                "\xff\xfe",
                                                "akka.tcp://",
                                                "akka.tcp://x",
                                                huge,
                                                "/temp/ask/",
                                                "/temp/ask/-1",
                                                "/temp/ask/99999999999999999999"};
    for (const std::string_view target : targets) {
        ReceivedTell t = tell(target);
        t.sender_path = target;
        dispatcher.deliver_batch({&t, 1});
    }
    EXPECT_EQ(dead, static_cast<int>(targets.size()));
    EXPECT_TRUE(calls.empty());
}

} // namespace
} // namespace muster::test
