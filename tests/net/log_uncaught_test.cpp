// SPDX-License-Identifier: Apache-2.0
#include <muster/net/log_uncaught.hpp>

#include "suite.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>
#include <stdexcept>

namespace muster::net::test {
namespace {

class LogUncaught : public ::testing::TestWithParam<Backend> {
protected:
    std::shared_ptr<MemoryLogSink> log = std::make_shared<MemoryLogSink>();
    std::unique_ptr<Stage> stage = GetParam().make(RuntimeOptions{.log_sink = log});
};
INSTANTIATE_TEST_SUITE_P(Net, LogUncaught, ::testing::ValuesIn(backends()), backend_name);

Task<int> end_by_value() { co_return 1; }
Task<void> end_by_exception() {
    throw std::runtime_error{"the reader has a bug"};
    co_return;
}

} // namespace

TEST_P(LogUncaught, LogsAnExceptionOnceAndANormalEndNotAtAll) {
    Runtime& runtime = stage->runtime();
    for (Runtime* const loop : {&runtime, runtime.worker(0).value()}) {
        co_spawn(loop->executor(), end_by_value(), log_uncaught);
        co_spawn(loop->executor(), end_by_exception(), log_uncaught);
        // It takes the same steps as those two, so it ends after them.
        co_spawn(loop->executor(), end_by_value(),
                 [&](const std::exception_ptr&, int) { runtime.post([this] { stage->stop(); }); });
        stage->run();
    }
    ASSERT_EQ(log->count("runtime.coroutine.threw"), 2U);
    EXPECT_THAT(log->records().back().to_line(), testing::HasSubstr("the reader has a bug"));
}

TEST(LogUncaughtWithoutARuntime, WritesToStderr) {
    testing::internal::CaptureStderr();
    boost::asio::io_context context;
    co_spawn(context, end_by_exception(), log_uncaught);
    context.run();
    stderr_log_sink()->flush(std::chrono::seconds{60});
    EXPECT_THAT(testing::internal::GetCapturedStderr(),
                testing::ContainsRegex("runtime.coroutine.threw.*the reader has a bug"));
}

} // namespace muster::net::test
