// SPDX-License-Identifier: Apache-2.0
/// The log names the code that has blocked the node's loop, once for each stall.
#include "journals.hpp"

#include "net/blocking_watch.hpp"

namespace muster::test {
namespace {

class BlockedLoop : public Journals {
protected:
    void block(Duration time = 1500ms) { kit.world()[0].runtime->spend(time); }
    void expect_one_record(const std::string& subject) {
        kit.advance(5s);
        EXPECT_THAT(logged("node.loop.blocked"),
                    testing::ElementsAre(testing::AllOf(testing::StartsWith(subject + " took_ms=1500"),
                                                        testing::HasSubstr("set workers"))));
    }
    Node& node() { return *kit.world()[0].node; }
    void tell(std::string_view path) { node().tell(node().address(), {.target_path = path}); }
};

TEST_F(BlockedLoop, NamesATurnOfASecondOrMore) {
    scripts.by_text["short"] = [this](Journal&) { block(900ms); };
    scripts.by_text["long"] = [this](Journal&) { block(); };
    start();
    ASSERT_TRUE(append("a", "short") && append("b", "long"));
    ASSERT_TRUE(kit.ask<Journal>("c", Nap{}));
    expect_one_record("name=journals key=b during=append");
}

TEST_F(BlockedLoop, NamesAReminder) {
    scripts.by_text["r"] = [](Journal& self) { self.remind("report", Append{"long"}, 1s); };
    scripts.by_text["long"] = [this](Journal&) { block(); };
    start();
    ASSERT_TRUE(append("a", "r"));
    expect_one_record("name=journals key=a during=reminder report");
}

TEST_F(BlockedLoop, NamesAStart) {
    scripts.on_start = [this](Journal&) { block(); };
    start();
    ASSERT_TRUE(append("a", "."));
    expect_one_record("name=journals key=a during=on_start");
}

TEST_F(BlockedLoop, NamesAnActionAfterTheCommit) {
    scripts.by_text["."] = [this](Journal& self) { self.entity_context().after_commit([this] { block(); }); };
    start();
    ASSERT_TRUE(append("a", "."));
    expect_one_record("name=journals key=a during=after_commit");
}

TEST_F(BlockedLoop, NamesAHandler) {
    start();
    const Registration handler = node().receive("/user/report", [this](const Delivery&) { block(); }).value();
    tell("/user/report");
    expect_one_record("handler=/user/report");
}

TEST_F(BlockedLoop, NamesAHandlerWhoseMailboxFindsNoWorker) {
    start();
    const Registration handler = node()
                                     .receive(
                                         "/user/report", [this](const Delivery&) { block(); }, on_worker())
                                     .value();
    tell("/user/report");
    expect_one_record("handler=/user/report");
}

TEST_F(BlockedLoop, NamesATimer) {
    start();
    const Registration timer = node().call_after(1s, [this] { block(); });
    expect_one_record("during=call_after");
}

TEST_F(BlockedLoop, NamesAnUntimedTurnOnlyIfTheLoopWasNotIdleBeforeIt) {
    start();
    const net::BlockingWatch watch{*kit.world()[0].runtime};
    const Registration idle = node().call_after(1s, [&] {
        watch.note_suspect({{"key", "innocent"}});
        block();
    });
    expect_one_record("during=call_after");
    const Registration busy = node().call_after(1s, [&] {
        block();
        watch.note_suspect({{"key", "guilty"}});
    });
    kit.advance(5s);
    EXPECT_THAT(logged("node.loop.blocked").back(), testing::HasSubstr("key=guilty"));
}

TEST(BlockedWorker, IsNoBlockedLoop) {
    JournalScripts scripts;
    sim::WorldOptions world{.nodes = 1};
    world.config.daemon.workers = 1;
    sim::EntityKit kit{world};
    scripts.by_text["long"] = [&kit](Journal&) {
        dynamic_cast<sim::Runtime&>(*kit.world()[0].runtime->worker(0).value()).spend(2s);
    };
    kit.start<Journal>({.name = "journals"}, &scripts);
    ASSERT_TRUE(kit.ask<Journal>("a", Append{"long"}));
    EXPECT_THAT(logged_by(kit, "node.loop.blocked"), testing::IsEmpty());
}

} // namespace
} // namespace muster::test
