// SPDX-License-Identifier: Apache-2.0
/// Reading and writing a connection from tasks of its loop, without a coroutine.
#include "net/loop_loan.hpp"
#include "net/readable_signal.hpp"
#include "suite.hpp"
#include <array>
#include <optional>

namespace muster::net::test {
namespace {

class Callbacks : public RuntimeSuite {
protected:
    void SetUp() override {
        const auto connect = [this]() -> Task<void> { ends = co_await connect_pair(); };
        run(connect());
        ASSERT_TRUE(ends.server);
        run_briefly();
    }
    void TearDown() override {
        if (ends.server) signal().forget_reader();
    }
    ReadableSignal& signal() { return dynamic_cast<ReadableSignal&>(*ends.server); }
    DirectSender& sender() { return dynamic_cast<DirectSender&>(*ends.client); }
    void run_briefly() {
        const auto sleep = [this]() -> Task<void> { co_await runtime().sleep_for(2ms); };
        run(sleep());
    }
    bool eventually(const std::function<bool()>& holds) {
        const Instant deadline = runtime().monotonic_now() + 20s;
        for (; runtime().monotonic_now() < deadline; run_briefly())
            if (holds()) return true;
        return false;
    }
    bool has_run(int times) {
        return eventually([this, times] { return runs >= times; });
    }
    void send(std::string_view text) {
        const std::array parts{Slice{std::as_bytes(std::span{text})}};
        ASSERT_EQ(sender().send_directly(parts), text.size());
    }
    std::string receive_now() {
        Slice bytes;
        return ends.server->try_receive(bytes) ? std::string{bytes.text()} : std::string{};
    }
    bool arm() { return receive_now().empty() && signal().post_when_readable(task); }

    Pair ends;
    int runs = 0;
    ReusableTask task{[this] { ++runs; }};
};
INSTANTIATE_TEST_SUITE_P(Net, Callbacks, ::testing::ValuesIn(backends()), backend_name);

TEST_P(Callbacks, TheReaderIsPostedOnceForEachTimeThatItAsks) {
    ASSERT_TRUE(arm());
    run_briefly();
    EXPECT_EQ(runs, 0);
    send("one");
    ASSERT_TRUE(has_run(1));
    EXPECT_FALSE(signal().post_when_readable(task)) << "bytes are waiting";
    EXPECT_EQ(receive_now(), "one");

    send("two");
    ASSERT_TRUE(eventually([this] { return receive_now() == "two"; }));
    run_briefly();
    EXPECT_EQ(runs, 1);

    ASSERT_TRUE(arm());
    send("three");
    ASSERT_TRUE(has_run(2));
    EXPECT_EQ(receive_now(), "three");
}

TEST_P(Callbacks, AForgottenReaderIsNotPosted) {
    ASSERT_TRUE(arm());
    signal().forget_reader();
    send("one");
    ASSERT_TRUE(eventually([this] { return receive_now() == "one"; }));
    run_briefly();
    EXPECT_EQ(runs, 0);
}

TEST_P(Callbacks, ThePeersCloseWakesTheReader) {
    ASSERT_TRUE(arm());
    ends.client->close(Close::Graceful);
    ASSERT_TRUE(has_run(1));
    EXPECT_FALSE(arm());
}

TEST_P(Callbacks, AResetWakesTheReader) {
    ASSERT_TRUE(arm());
    ends.client->close(Close::Abort);
    ASSERT_TRUE(has_run(1));
    EXPECT_FALSE(arm());
}

TEST_P(Callbacks, AnAbortOnThisSideWakesTheReaderButNotInsideTheCall) {
    ASSERT_TRUE(arm());
    ends.server->close(Close::Abort);
    EXPECT_EQ(runs, 0);
    ASSERT_TRUE(has_run(1));
    EXPECT_FALSE(arm());
}

TEST_P(Callbacks, SeveralPostsRunATaskOnceAndACancelledOneDoesNotRun) {
    ASSERT_TRUE(sender().post_sender(task));
    ASSERT_TRUE(sender().post_sender(task));
    run_briefly();
    EXPECT_EQ(runs, 1);

    ASSERT_TRUE(sender().post_sender(task));
    task.cancel();
    run_briefly();
    EXPECT_EQ(runs, 1);

    ASSERT_TRUE(sender().post_sender(task));
    task.cancel();
    ASSERT_TRUE(sender().post_sender(task));
    run_briefly();
    EXPECT_EQ(runs, 2);
}

TEST_P(Callbacks, AQueuedTaskMayBeDestroyedAndIsThenFreedByTheLoop) {
    const auto token = std::make_shared<int>();
    std::optional<ReusableTask> doomed{std::in_place, [this, token] { ++runs; }};
    ASSERT_TRUE(sender().post_sender(*doomed));
    doomed.reset();
    run_briefly();
    EXPECT_EQ(runs, 0);
    EXPECT_EQ(token.use_count(), 1);
}

} // namespace
} // namespace muster::net::test
