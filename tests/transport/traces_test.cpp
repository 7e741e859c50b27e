// SPDX-License-Identifier: Apache-2.0
/// What travels beside a tell for whoever follows a request (Tell::trace_context).
#include "harness.hpp"
#include "link/frame_reader.hpp"
#include "transport/sending/outbox.hpp"
#include "transport/teller.hpp"

#include <muster/wire/frame.hpp>
#include <string>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

/// Notes "TARGET TRACE" of each tell.
struct TracingSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells)
            seen.push_back(std::string{tell.target_path} + ' ' +
                           std::string{Slice{tell.trace_context}.text()});
    }
    std::vector<std::string> seen;
};

class Traces : public TransportTest {
protected:
    void SetUp() override {
        there_ = TcpClusterTransport::listen(*runtime_, options()).value();
        there_->start(handler_, sink_);
        route_ = here_->transport->route(there_->self().address());
    }
    void TearDown() override {
        route_ = {};
        stop(*here_);
        there_.reset();
    }
    static Tell tell(std::string_view to, std::string_view context = traceparent,
                     std::string_view payload = "x") {
        return {.target_path = to,
                .manifest = "m",
                .payload = std::as_bytes(std::span{payload}),
                .trace_context = std::as_bytes(std::span{context})};
    }
    bool arrive(std::size_t count) {
        return run_until([&] { return sink_->seen.size() >= count; });
    }
    static std::string traced(std::string_view to) {
        return std::string{to} + ' ' + std::string{traceparent};
    }

    std::unique_ptr<Node> here_ = node();
    RecordingHandler handler_;
    std::shared_ptr<TracingSink> sink_ = std::make_shared<TracingSink>();
    std::unique_ptr<TcpClusterTransport> there_;
    TellRoute route_;
};
INSTANTIATE_TEST_SUITE_P(On, Traces, testing::ValuesIn(backends()), backend_name);

TEST_P(Traces, ArriveWithTheirTellAndWithNoOther) {
    const std::vector<std::string> expected{traced("/a"), "/a ", traced("/b"), "/a ", "/a ", traced("/a")};
    for (int round = 0; round < 3; ++round) { // without a link, and with numbers for the texts
        sink_->seen.clear();
        EXPECT_EQ(route_.tell(tell("/a")), TellResult::Queued);
        EXPECT_EQ(route_.tell(tell("/a", "")), TellResult::Queued);
        const std::vector<Tell> batch{tell("/b"), tell("/a", ""), tell("/a", ""), tell("/a")};
        EXPECT_EQ(route_.tell_batch(batch).queued, batch.size());
        ASSERT_TRUE(arrive(expected.size()));
        EXPECT_EQ(sink_->seen, expected);
    }
}

TEST_P(Traces, ArriveByEveryWayToTell) {
    const std::vector both{tell("/a"), tell("/b")};
    const std::string large(400'000, 'x'); // goes in parts
    const auto teller = teller_for(route_);
    for (int round = 0; round < 2; ++round) {
        sink_->seen.clear();
        EXPECT_EQ(route_.tell_batch(both).queued, 2U);
        EXPECT_EQ(teller->tell(tell("/c")), TellResult::Queued);
        teller->flush();
        here_->transport->tell_when_room(there_->self().address(), tell("/d"), [](TellResult) {});
        ASSERT_TRUE(arrive(4));
        EXPECT_EQ(sink_->seen, (std::vector{traced("/a"), traced("/b"), traced("/c"), traced("/d")}));
        sink_->seen.clear();
        EXPECT_EQ(route_.tell(tell("/e", traceparent, large)), TellResult::Queued);
        EXPECT_EQ(route_.tell(tell("/e")), TellResult::Queued) << "behind it";
        ASSERT_TRUE(arrive(2));
        EXPECT_EQ(sink_->seen, (std::vector{traced("/e"), traced("/e")}));
    }
}

TEST_P(Traces, ArriveAtTheOwnAddress) {
    EXPECT_EQ(there_->tell(there_->self().address(), tell("/a")), TellResult::Queued);
    ASSERT_TRUE(arrive(1));
    EXPECT_EQ(sink_->seen, (std::vector{traced("/a")}));
}

TEST_P(Traces, HaveALimit) {
    const std::string long_one(trace_context_bytes_max + 1, 'x');
    EXPECT_EQ(route_.tell(tell("/a", long_one)), TellResult::TooLarge);
    EXPECT_EQ(metric("transport.tells.refused.too_large"), 1);
}

} // namespace
} // namespace muster::test
