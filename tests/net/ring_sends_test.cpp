// SPDX-License-Identifier: Apache-2.0
/// Small direct sends of several connections, which go through the ring while nobody waits for them.
#include "net/loop_loan.hpp"
#include "net/reusable_task.hpp"
#include "suite.hpp"
#include <array>
#include <atomic>
#include <thread>

namespace muster::net::test {
namespace {

class RingSends : public RuntimeSuite {
protected:
    /// Odd, so that the socket's buffer ends inside a send.
    static constexpr std::size_t piece_bytes = 4001;

    void SetUp() override {
        const auto connect = [this]() -> Task<void> {
            ends = co_await connect_pair();
            bystander = co_await connect_pair();
        };
        run(connect());
    }
    static DirectSender& sender_of(const Pair& pair) { return dynamic_cast<DirectSender&>(*pair.client); }
    std::int64_t metric(std::string_view name) { return runtime().metrics().value(name); }

    /// Sends the next bytes of the pattern in two parts, and overwrites them at once.
    std::size_t send_next(std::size_t bytes) {
        std::string text = pattern(bytes, taken);
        const auto all = std::as_bytes(std::span{text});
        const std::array parts{Slice{all.first(1)}, Slice{all.subspan(1)}};
        const std::size_t sent = sender_of(ends).send_directly(parts);
        text.assign(bytes, '!');
        taken += sent;
        return sent;
    }
    std::size_t send_beside_another(std::size_t bytes = piece_bytes) {
        EXPECT_TRUE(sender_of(bystander).post_sender(nothing));
        return send_next(bytes);
    }
    /// Returns while a send waits for room in the socket, whose peer has stopped reading.
    Task<void> fill_socket() {
        for (int refusals = 0; refusals < 4;) {
            const Duration pause = refusals * 20ms;
            co_await runtime().sleep_for(pause);
            refusals = send_beside_another() == 0 ? refusals + 1 : 0;
        }
        EXPECT_LT(metric("net.send.bytes"), static_cast<std::int64_t>(taken));
    }
    Task<void> send_awaited(std::size_t bytes) {
        std::string text = pattern(bytes, taken);
        taken += bytes;
        outcome = co_await send_text(*ends.client, std::move(text));
    }
    Task<void> expect_all_taken() {
        const std::string got = co_await receive_text(*ends.server, taken);
        EXPECT_TRUE(got == pattern(taken));
    }

    Pair ends, bystander;
    ReusableTask nothing{[] {}};
    std::size_t taken = 0;
    result<void> outcome;
};

std::vector<Backend> backends_with_a_ring() {
    std::vector<Backend> found = backends();
    std::erase_if(found, [](const Backend& backend) { return !backend.name.starts_with("Uring"); });
    return found;
}
INSTANTIATE_TEST_SUITE_P(On, RingSends, ::testing::ValuesIn(backends_with_a_ring()), backend_name);
GTEST_ALLOW_UNINSTANTIATED_PARAMETERIZED_TEST(RingSends);

TEST_P(RingSends, ASmallSendIsTakenWholeWithoutASystemCallAndTheNextOneFollowsIt) {
    const auto body = [this]() -> Task<void> {
        EXPECT_EQ(send_beside_another(4097), 0U);
        for (const std::size_t bytes : {10U, 4096U, 100U}) {
            EXPECT_EQ(send_beside_another(bytes), bytes);
            EXPECT_EQ(send_beside_another(bytes), 0U);
            co_await send_awaited(bytes);
            CO_ASSERT_OK(outcome);
        }
        EXPECT_EQ(metric("runtime.uring.sends.at_once"), 0);
        co_await expect_all_taken();
    };
    run(body());
}

TEST_P(RingSends, AFullSocketLosesNothingAndHoldsUpNoOther) {
    const auto body = [this]() -> Task<void> {
        co_await fill_socket();
        TaskGroup group(runtime());
        group.spawn(send_awaited(100'000));
        co_await send_text(*bystander.client, "hello");
        const std::string hello = co_await receive_text(*bystander.server, 5);
        EXPECT_EQ(hello, "hello");
        co_await expect_all_taken();
        co_await group.join();
        CO_ASSERT_OK(outcome);
    };
    run(body());
}

TEST_P(RingSends, TheNextRunFinishesAPartialSend) {
    run(fill_socket()); // its end takes the send back from the kernel
    run(expect_all_taken());
}

TEST_P(RingSends, AGracefulCloseFollowsTheSendEvenIfTheConnectionIsDestroyed) {
    const auto body = [this]() -> Task<void> {
        co_await fill_socket();
        ends.client->close(Close::Graceful);
        ends.client.reset();
        co_await expect_all_taken();
        const Errc end = co_await receive_end(*ends.server);
        EXPECT_EQ(end, Errc::end_of_stream);
    };
    run(body());
}

TEST_P(RingSends, DestroyingTheConnectionEndsTheSendWithAReset) {
    const auto body = [this]() -> Task<void> {
        co_await fill_socket();
        ends.client.reset();
        const Errc end = co_await receive_end(*ends.server);
        EXPECT_EQ(end, Errc::reset);
        EXPECT_EQ(metric("net.connections.open"), 3);
    };
    run(body());
}

TEST_P(RingSends, TheNextSendReportsTheError) {
    const auto body = [this]() -> Task<void> {
        ends.server.reset();
        co_await receive_end(*ends.client);
        EXPECT_EQ(send_beside_another(), piece_bytes);
        for (int i = 0; i < 2; ++i) { // behind the send, and after it
            co_await send_awaited(10);
            EXPECT_FALSE(outcome.has_value());
            EXPECT_EQ(send_beside_another(), 0U);
        }
    };
    run(body());
}

TEST_P(RingSends, TheRuntimeMayEndDuringASend) {
    run(fill_socket());
    ends.client->close(Close::Graceful);
    ends = {};
    bystander = {};
    stage().destroy();
}

TEST_P(RingSends, ABorrowerStartsNoOperationAndOvertakesNone) {
    const auto loan = LoopLoan::of(runtime().executor());
    const auto send_as_borrower = [&]() -> Task<void> {
        std::atomic<bool> is_done{false};
        const std::jthread worker{[&] {
            for (; !is_done; std::this_thread::yield()) {
                LoopLoan::allow_one();
                is_done = loan->borrow([this]() noexcept {
                    send_next(10);
                    return true;
                });
            }
        }};
        while (!is_done) co_await runtime().sleep_for(1ms);
    };
    const auto body = [&]() -> Task<void> {
        send_beside_another();
        co_await send_awaited(10);
        co_await send_as_borrower();
        EXPECT_EQ(metric("runtime.uring.sends.at_once"), 1);
        co_await fill_socket();
        co_await send_as_borrower();
        co_await expect_all_taken();
    };
    run(body());
}

} // namespace
} // namespace muster::net::test
