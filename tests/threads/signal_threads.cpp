// SPDX-License-Identifier: Apache-2.0
// Signals on the threads that muster starts.
#include "../support/forked.hpp"
#include "echo_node.hpp"

#include <future>
#include <pthread.h>
#include <tuple>

namespace muster::test {
namespace {

enum class OwnThread : std::uint8_t { Loop, Worker, WorkerStartedByLoop };

sigset_t mask_of_this_thread() {
    sigset_t mask;
    pthread_sigmask(SIG_BLOCK, nullptr, &mask);
    return mask;
}

bool is_blocked_here(int signal) {
    const sigset_t mask = mask_of_this_thread();
    return sigismember(&mask, signal) == 1;
}

sigset_t block_here(int signal) {
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, signal);
    pthread_sigmask(SIG_BLOCK, &one, nullptr);
    return one;
}

/// Without SA_RESTART, so that each wait ends with EINTR.
void handle_signal(int signal, void (*handler)(int)) {
    struct sigaction action {};
    action.sa_handler = handler;
    ::sigaction(signal, &action, nullptr);
}

template <class Work>
auto result_on(net::Runtime& loop, Work work) {
    std::packaged_task<decltype(work())()> task{std::move(work)};
    auto outcome = task.get_future();
    loop.post([task = std::move(task)]() mutable { task(); });
    return outcome.get();
}

class OwnThreadSignals : public ::testing::TestWithParam<std::tuple<Backend, OwnThread>> {
protected:
    net::Runtime& start() {
        runtime = silent_runtime(std::get<Backend>(GetParam()));
        runtime->start_thread();
        const auto worker = [this] { return runtime->worker(0).value(); };
        switch (std::get<OwnThread>(GetParam())) {
        case OwnThread::Worker: return *worker();
        case OwnThread::WorkerStartedByLoop: return *result_on(*runtime, worker);
        case OwnThread::Loop: break;
        }
        return *runtime;
    }

    std::unique_ptr<net::Runtime> runtime;
};

TEST_P(OwnThreadSignals, OnlyThoseOfFaultsAndProfilersAreUnblocked) {
    net::Runtime& loop = start();
    const sigset_t mask = result_on(loop, mask_of_this_thread);
    for (const int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPROF, SIGVTALRM})
        EXPECT_EQ(sigismember(&mask, signal), 0) << signal;
    for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGPIPE, SIGCHLD, SIGALRM, SIGUSR1, SIGRTMIN})
        EXPECT_EQ(sigismember(&mask, signal), 1) << signal;
    EXPECT_FALSE(is_blocked_here(SIGTERM)) << "the starting thread keeps its mask";
}

TEST_P(OwnThreadSignals, ACrashReachesTheProgramsHandler) {
    expect_in_new_process([this] {
        handle_signal(SIGSEGV, [](int) { ::_exit(0); });
        void* const forbidden = ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        result_on(start(), [forbidden] { *static_cast<volatile char*>(forbidden) = 1; });
        demand(false, "the write is a fault");
    });
}

TEST_P(OwnThreadSignals, SigwaitGetsASignalThatTheProgramBlockedAfterTheStart) {
    expect_in_new_process([this] {
        result_on(start(), [] {});
        const sigset_t terminate = block_here(SIGTERM);
        ::kill(::getpid(), SIGTERM);
        int signal = 0;
        demand(::sigwait(&terminate, &signal) == 0 && signal == SIGTERM, "sigwait returns SIGTERM");
    });
}

TEST_P(OwnThreadSignals, AForkedChildHasTheProgramsMask) {
    expect_in_new_process([this] {
        block_here(SIGUSR1);
        net::Runtime& loop = start();
        const auto check_mask = [] { return is_blocked_here(SIGUSR1) && !is_blocked_here(SIGTERM) ? 0 : 1; };
        demand(end_of(result_on(loop, [&] { return fork_child(check_mask); })) == 0,
               "it blocks only SIGUSR1");
        demand(result_on(loop, [] { return is_blocked_here(SIGTERM); }),
               "the parent's thread keeps its mask");
    });
}

INSTANTIATE_TEST_SUITE_P(Backends, OwnThreadSignals,
                         ::testing::Combine(::testing::Values(Backend::Auto, Backend::Epoll),
                                            ::testing::Values(OwnThread::Loop, OwnThread::Worker,
                                                              OwnThread::WorkerStartedByLoop)));

class ProfiledNodes : public ::testing::TestWithParam<Backend> {};

std::atomic<int> profiler_samples{0};

TEST_P(ProfiledNodes, ReplyAndKeepTimeWhileSignalsInterruptTheirWaits) {
    expect_in_new_process([] {
        handle_signal(SIGPROF, [](int) { ++profiler_samples; });
        const auto runtime = silent_runtime(GetParam());
        const Node server = start_echo_node(*runtime, 1);
        Node client = start_echo_node(*runtime, 0, port_of(server));
        runtime->start_thread();
        const auto self = [] { return pthread_self(); };
        const std::array sampled{result_on(*runtime, self), result_on(*runtime->worker(0).value(), self)};
        const std::jthread profiler{[&sampled](const std::stop_token& stop) {
            for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::microseconds{200}))
                for (const pthread_t thread : sampled) pthread_kill(thread, SIGPROF);
        }};
        const auto has_sampled_traffic = [&] {
            demand(echoes(client, port_of(server), 10), "each ask has its reply");
            return profiler_samples >= 200;
        };
        demand(comes_true(has_sampled_traffic), "the signals arrive");

        const Instant due = runtime->monotonic_now() + std::chrono::milliseconds{50};
        std::atomic<Instant> fired{Instant::min()};
        runtime->post([&] { runtime->schedule(due, [&] { fired = runtime->monotonic_now(); }); });
        demand(comes_true([&] { return fired.load() != Instant::min(); }), "the timer fires");
        demand(fired.load() >= due, "the timer is not early");
    });
}

INSTANTIATE_TEST_SUITE_P(Backends, ProfiledNodes, ::testing::Values(Backend::Auto, Backend::Epoll));

} // namespace
} // namespace muster::test
