// SPDX-License-Identifier: Apache-2.0
#include "suite.hpp"

#include "net/resolver.hpp"
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <thread>

namespace muster::net::test {

using namespace boost::asio::experimental::awaitable_operators;

namespace {

using Resolve = RuntimeSuite;
using ResolverThread = RuntimeSuite;

INSTANTIATE_TEST_SUITE_P(Net, Resolve, ::testing::ValuesIn(backends()), backend_name);
INSTANTIATE_TEST_SUITE_P(Net, ResolverThread, ::testing::ValuesIn(real_backends()), backend_name);

/// A name server that answers all names but, while it is stuck, those that begin with "slow".
class NameServer {
public:
    /// Keeps the server, since a detached thread may ask it when the test is over.
    static Resolver::Lookup lookup(std::shared_ptr<NameServer> server) {
        return [server = std::move(server)](const std::string& host) { return server->answer(host); };
    }
    void get_stuck(bool stuck) {
        const std::lock_guard lock(mutex_);
        stuck_ = stuck;
        changed_.notify_all();
    }
    void forget_everything() {
        const std::lock_guard lock(mutex_);
        knows_ = false;
    }
    std::size_t times_asked(const std::string& host) {
        const std::lock_guard lock(mutex_);
        return asked_[host];
    }
    void wait_until_asked(const std::string& host) {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [&] { return asked_[host] != 0; });
    }

private:
    Resolver::Addresses answer(const std::string& host) {
        std::unique_lock lock(mutex_);
        ++asked_[host];
        changed_.notify_all();
        if (host.starts_with("slow")) changed_.wait(lock, [this] { return !stuck_; });
        if (!knows_ || host == "unknown") return Error{Errc::not_found, host, {}, {}};
        return std::vector{Endpoint::loopback_v4(0)};
    }

    std::mutex mutex_;
    std::condition_variable changed_;
    std::map<std::string, std::size_t> asked_;
    bool stuck_ = true;
    bool knows_ = true;
};

class ResolverOfItsOwn : public RuntimeSuite {
protected:
    Resolver& resolver(std::size_t queue_max = 16) {
        if (!resolver_) resolver_.emplace(runtime(), queue_max, NameServer::lookup(server_));
        return *resolver_;
    }
    /// Has a thread look `host` up, which is slow, and waits for it no longer.
    Task<Resolver::Addresses> begin(std::string host, NamedBy by = NamedBy::Member) {
        for (;;) { // a stranger's name leaves with who asked, and a thread may take longer to come to it
            auto late = co_await resolver().resolve(host, 80, runtime().monotonic_now() + 1ms, by);
            if (server_->times_asked(host) != 0) co_return late;
        }
    }
    std::int64_t metric(std::string_view name) { return runtime().metrics().value(name); }

    const std::shared_ptr<NameServer> server_ = std::make_shared<NameServer>();
    std::optional<Resolver> resolver_;
};
INSTANTIATE_TEST_SUITE_P(Net, ResolverOfItsOwn, ::testing::ValuesIn(real_backends()), backend_name);

} // namespace

TEST_P(Resolve, LiteralsNeedNoThread) {
    const std::size_t threads = count_threads();
    auto body = [&]() -> Task<void> {
        for (const char* host : {"127.0.0.1", "::1", "[::1]", "10.1.2.3"}) {
            auto addresses = co_await runtime().resolve(host, 2551, Instant::max());
            CO_ASSERT_OK(addresses);
            CO_ASSERT(addresses->size() == 1);
            EXPECT_EQ(addresses->front(), *Endpoint::parse(host, 2551));
        }
        EXPECT_EQ(count_threads(), threads);
    };
    run(body());
}

TEST_P(Resolve, LocalhostIsFound) {
    auto body = [&]() -> Task<void> {
        auto addresses = co_await runtime().resolve("localhost", 80, Instant::max());
        CO_ASSERT_OK(addresses);
        CO_ASSERT(!addresses->empty());
        for (const Endpoint& endpoint : *addresses) EXPECT_EQ(endpoint.port, 80);
    };
    run(body());
}

TEST_P(Resolve, CancellationAndDeadlineEndTheWait) {
    auto body = [&]() -> Task<void> {
        auto late = co_await runtime().resolve("localhost", 80, runtime().monotonic_now() - 1s);
        EXPECT_TRUE(late || late.error().code == Errc::timed_out);
        TaskGroup group(runtime());
        Errc code{};
        auto task = [&]() -> Task<void> {
            co_await runtime().sleep_for(1h);
            auto addresses = co_await runtime().resolve("localhost", 80, Instant::max());
            CO_ASSERT(!addresses);
            code = addresses.error().code;
        };
        group.spawn(task());
        co_await runtime().sleep_for(1ms);
        group.cancel();
        co_await group.join();
        EXPECT_EQ(code, Errc::cancelled);
    };
    run(body());
}

TEST_P(ResolverThread, NamesShareExactlyOneThread) {
    auto body = [&]() -> Task<void> {
        const std::size_t threads = count_threads();
        TaskGroup group(runtime());
        auto task = [&]() -> Task<void> {
            auto addresses = co_await runtime().resolve("localhost", 80, Instant::max());
            CO_ASSERT_OK(addresses);
        };
        for (int i = 0; i < 50; ++i) group.spawn(task());
        co_await group.join();
        EXPECT_EQ(count_threads("muster-resolve"), 1U);
        EXPECT_EQ(count_threads(), threads + 1);
    };
    run(body());
    stage().destroy();
    EXPECT_EQ(count_threads("muster-resolve"), 0U);
}

TEST_P(ResolverOfItsOwn, ANameThatDoesNotExistIsNotFound) {
    auto body = [&]() -> Task<void> {
        auto addresses = co_await resolver().resolve("unknown", 80, Instant::max());
        CO_ASSERT(!addresses);
        EXPECT_EQ(addresses.error().code, Errc::not_found);
    };
    run(body());
}

TEST_P(ResolverOfItsOwn, ASlowNameHoldsUpNoOther) {
    auto body = [&]() -> Task<void> {
        auto slow = co_await begin("slow");
        CO_ASSERT(!slow);
        EXPECT_EQ(slow.error().code, Errc::timed_out);
        EXPECT_EQ(slow.error().subject, "host \"slow\"");
        auto found = co_await resolver().resolve("name", 80, Instant::max());
        EXPECT_TRUE(found.has_value());
        server_->get_stuck(false);
    };
    run(body());
}

TEST_P(ResolverOfItsOwn, ALateAnswerIsForWhoAsksNext) {
    auto body = [&]() -> Task<void> {
        auto late = co_await begin("slow");
        EXPECT_FALSE(late.has_value());
        auto raced = resolver().resolve("slow", 80, Instant::max()) || runtime().sleep_for(2ms);
        const auto given_up = co_await std::move(raced);
        EXPECT_EQ(given_up.index(), 1U);
        server_->get_stuck(false);
        while (metric("net.resolve.late") == 0) co_await runtime().sleep_for(1ms);

        server_->get_stuck(true);
        auto found = co_await resolver().resolve("slow", 81, runtime().monotonic_now() + 1h);
        CO_ASSERT_OK(found);
        EXPECT_EQ(*found, std::vector{Endpoint::loopback_v4(81)});
        EXPECT_EQ(metric("net.resolve.from_memory"), 1);
        server_->get_stuck(false);
    };
    run(body());
}

TEST_P(ResolverOfItsOwn, ANameKeepsItsAddressesWhileLookupsFail) {
    auto body = [&]() -> Task<void> {
        auto found = co_await resolver().resolve("name", 80, Instant::max());
        EXPECT_TRUE(found.has_value());
        server_->forget_everything();
        found = co_await resolver().resolve("name", 80, Instant::max());
        EXPECT_TRUE(found.has_value());
        // After Resolver::patience the answer comes from memory, whether or not the lookup has begun.
        while (server_->times_asked("name") < 2) co_await runtime().sleep_for(1ms);
        EXPECT_EQ(server_->times_asked("name"), 2U) << "new addresses count as soon as there are any";
    };
    run(body());
}

TEST_P(ResolverOfItsOwn, ALookupThatHangsDelaysNoLaterCaller) {
    auto body = [&]() -> Task<void> {
        for (const bool stuck : {false, true}) {
            server_->get_stuck(stuck);
            auto found = co_await resolver().resolve("slow", 80, Instant::max());
            EXPECT_TRUE(found.has_value());
        }
        constexpr int callers = 20;
        const Instant began = runtime().monotonic_now();
        for (int i = 0; i < callers; ++i) {
            auto found = co_await resolver().resolve("slow", 80, Instant::max());
            EXPECT_TRUE(found.has_value());
        }
        EXPECT_LT(runtime().monotonic_now() - began, callers * Resolver::patience);
        server_->get_stuck(false);
    };
    run(body());
}

TEST_P(ResolverOfItsOwn, AllWhoAskForANameShareOneLookup) {
    auto body = [&]() -> Task<void> {
        TaskGroup group(runtime());
        int found = 0;
        auto task = [&]() -> Task<void> {
            auto addresses = co_await resolver().resolve("slow", 80, Instant::max());
            if (addresses) ++found;
        };
        for (int i = 0; i < 10; ++i) group.spawn(task());
        co_await runtime().sleep_for(1ms);
        server_->get_stuck(false);
        co_await group.join();
        EXPECT_EQ(found, 10);
        EXPECT_EQ(server_->times_asked("slow"), 1U);
    };
    run(body());
}

TEST_P(ResolverOfItsOwn, StrangersNamesWaitForEachOtherAndHoldUpNoOthers) {
    auto body = [&]() -> Task<void> {
        auto slow = co_await begin("slow", NamedBy::Stranger);
        EXPECT_FALSE(slow.has_value());
        const Instant soon = runtime().monotonic_now() + 1ms;
        auto behind = co_await resolver().resolve("name", 80, soon, NamedBy::Stranger);
        EXPECT_FALSE(behind.has_value());
        EXPECT_EQ(server_->times_asked("name"), 0U);
        auto members = co_await resolver().resolve("name", 80, Instant::max());
        EXPECT_TRUE(members.has_value());
        server_->get_stuck(false);
        auto next = co_await resolver().resolve("next", 80, Instant::max(), NamedBy::Stranger);
        EXPECT_TRUE(next.has_value());
        EXPECT_EQ(server_->times_asked("name"), 1U) << "a stranger's name leaves with who asked";
    };
    run(body());
}

TEST_P(ResolverOfItsOwn, KnownNamesLeaveThreadsToNewOnes) {
    auto body = [&]() -> Task<void> {
        for (const bool stuck : {false, true}) {
            server_->get_stuck(stuck);
            for (std::size_t i = 0; i < Resolver::threads_max; ++i) {
                const Instant deadline = stuck ? runtime().monotonic_now() + 1ms : Instant::max();
                auto found = co_await resolver().resolve("slow" + std::to_string(i), 80, deadline);
                EXPECT_TRUE(found.has_value());
            }
        }
        auto found = co_await resolver().resolve("name", 80, Instant::max());
        EXPECT_TRUE(found.has_value());
        server_->get_stuck(false);
    };
    run(body());
}

TEST_P(ResolverOfItsOwn, AFullQueueRefuses) {
    constexpr std::size_t queue_max = 2;
    auto body = [&]() -> Task<void> {
        TaskGroup group(runtime());
        std::size_t found = 0;
        auto task = [&](std::string host) -> Task<void> {
            auto addresses = co_await resolver(queue_max).resolve(std::move(host), 80, Instant::max());
            if (addresses) ++found;
        };
        const auto slow = [](std::size_t i) { return "slow" + std::to_string(i); };
        for (std::size_t i = 0; i < Resolver::threads_max; ++i) {
            group.spawn(task(slow(i)));
            co_await runtime().sleep_for(1ms);
            server_->wait_until_asked(slow(i));
        }
        for (std::size_t i = 0; i < queue_max; ++i) group.spawn(task(slow(Resolver::threads_max + i)));
        co_await runtime().sleep_for(1ms);
        auto refused = co_await resolver().resolve("name", 80, Instant::max());
        CO_ASSERT(!refused);
        EXPECT_EQ(refused.error().code, Errc::limit_reached);
        server_->get_stuck(false);
        co_await group.join();
        EXPECT_EQ(found, Resolver::threads_max + queue_max);
    };
    run(body());
    EXPECT_EQ(metric("net.resolve.refused"), 1);
}

TEST_P(ResolverOfItsOwn, DestructionDoesNotWaitForALongLookup) {
    auto body = [&]() -> Task<void> {
        auto timed_out = co_await begin("slow");
        EXPECT_FALSE(timed_out.has_value());
    };
    run(body());
    resolver_.reset();
    EXPECT_EQ(count_threads("muster-resolve"), 1U); // detached
    server_->get_stuck(false);
    while (count_threads("muster-resolve") != 0) std::this_thread::yield();
}

TEST(RememberedNames, ForgetStrangersFirstAndThenWhatWasNeededLongestAgo) {
    RememberedNames names(2);
    const std::vector somewhere{Endpoint::loopback_v4(0)};
    EXPECT_FALSE(names.put("one", somewhere, NamedBy::Member));
    EXPECT_FALSE(names.put("two", somewhere, NamedBy::Member));
    EXPECT_TRUE(names.put("stranger", somewhere, NamedBy::Stranger));
    EXPECT_EQ(names.find("stranger"), nullptr);
    EXPECT_NE(names.find("one"), nullptr);
    EXPECT_TRUE(names.put("three", somewhere, NamedBy::Member));
    EXPECT_EQ(names.find("two"), nullptr);
    EXPECT_NE(names.find("one"), nullptr);
    EXPECT_NE(names.find("three"), nullptr);
}

} // namespace muster::net::test
