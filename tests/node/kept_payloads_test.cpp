// SPDX-License-Identifier: Apache-2.0
/// Payloads that the program keeps cost their sender no credit.
#include "flow_fixture.hpp"

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// The parameter is the size of a payload: within a receive buffer, or fragmented.
class KeptPayloads : public ThreeNodes, public testing::WithParamInterface<std::size_t> {
protected:
    static constexpr std::size_t limit_bytes = std::size_t{2} << 20;

    KeptPayloads() { options.config.transport.retained_bytes_max = limit_bytes; }
    /// Node 1 keeps eight times the limit.
    void expect_all_kept(const std::function<void()>& send_one) {
        for (std::size_t sent = 1; sent * value.size() < 8 * limit_bytes; ++sent) {
            send_one();
            ASSERT_TRUE(world->run_until([&] { return kept.size() == sent; }, 5s)) << sent;
        }
        for (const Slice& payload : kept) ASSERT_EQ(payload.text(), value);
    }
    void expect_tells_kept() {
        expect_all_kept([this] { EXPECT_EQ(node(0).tell(at(1, "/set"), text(value)), TellResult::Queued); });
    }

    const std::string value = std::string(GetParam(), 'v');
    std::vector<Slice> kept;
};

TEST_P(KeptPayloads, ByAHandler) {
    start();
    node(1).receive("/set", [this](const Delivery& tell) { kept.push_back(tell.retain()); }).value().detach();
    expect_tells_kept();
}

TEST_P(KeptPayloads, ByAHandlerBehindAMailbox) {
    start();
    const auto keep = [this](const Delivery& tell) { kept.push_back(tell.retain()); };
    node(1).receive("/set", keep, on_worker(0)).value().detach();
    expect_tells_kept();
}

TEST_P(KeptPayloads, ByASink) {
    struct Keeper final : RemoteMessageSink {
        explicit Keeper(std::vector<Slice>& into) : payloads(into) {}
        void deliver(std::string_view, std::string_view, const Slice& payload,
                     std::optional<std::string_view>) override {
            payloads.push_back(payload);
        }
        std::vector<Slice>& payloads;
    };
    options.make_sink = [this](std::size_t) { return std::make_shared<Keeper>(kept); };
    start();
    expect_tells_kept();
}

TEST_P(KeptPayloads, ByAnAsker) {
    start();
    node(0).receive("/get", [this](const Delivery& get) { get.reply(text(value)); }).value().detach();
    expect_all_kept([this] {
        if (const result<Answer> answer = ask(1, at(0, "/get"))) kept.push_back(answer->payload);
    });
}

INSTANTIATE_TEST_SUITE_P(Sizes, KeptPayloads, testing::Values(20'000, 500'000));

} // namespace
} // namespace muster::test
