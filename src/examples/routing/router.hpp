// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Sends jobs to the members that advertise a service. A job may run on several of them.
#include <muster/muster.hpp>

#include <algorithm>
#include <boost/asio/deferred.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/steady_timer.hpp>
#include <random>
#include <set>
#include <sstream>

namespace routing {

namespace asio = boost::asio;
using namespace std::chrono_literals;
using std::chrono::milliseconds;
using Reply = muster::result<muster::Answer>;

/// Use it on one thread or strand. It must outlive its calls, and the node must outlive it.
class Router {
    auto ask(const muster::UniqueAddress& provider, const std::string& text, milliseconds timeout,
             bool may_go_elsewhere, auto token) {
        const auto to = muster::ActorAddress::of(provider.address(), path_).value();
        return node_.async_ask(to, muster::text(text), timeout,
                               {.fail_fast = true, .fail_if_suspected = may_go_elsewhere}, token);
    }

public:
    Router(muster::Node& node, const std::string& service, milliseconds hedge_after)
        : node_(node), key_("service." + service), path_("/user/" + service), hedge_after_(hedge_after) {}

    asio::awaitable<Reply> run(std::string text, milliseconds timeout) {
        using asio::experimental::awaitable_operators::operator||;
        Job job{std::move(text), Clock::now() + timeout};
        try {
            const auto first = co_await (try_providers(job, 0ms) || try_providers(job, hedge_after_));
            co_return std::visit([](const Reply& reply) { return reply; }, first);
        } catch (const asio::multiple_exceptions&) { // both have run out of providers
            co_return job.last_error;
        }
    }

    /// One reply or error for each available provider.
    asio::awaitable<std::vector<Reply>> survey(std::string text, milliseconds timeout) {
        std::vector<decltype(ask({}, text, timeout, false, asio::deferred))> asks;
        for (const Candidate& one : providers(node_.snapshot().available_members()))
            asks.push_back(ask(one.member, text, timeout, false, asio::deferred));
        if (asks.empty()) co_return std::vector<Reply>{};
        auto group = asio::experimental::make_parallel_group(std::move(asks));
        auto all = co_await group.async_wait(asio::experimental::wait_for_all(), asio::use_awaitable);
        co_return std::get<1>(std::move(all));
    }

private:
    using Clock = std::chrono::steady_clock;
    static constexpr std::size_t attempts_max = 3;

    struct Candidate {
        muster::UniqueAddress member;
        int load = 0;
    };
    struct Job {
        std::string text;
        Clock::time_point deadline;
        std::set<muster::UniqueAddress> tried{};
        muster::Error last_error{muster::Errc::not_found, "job", "no provider is available"};
    };

    std::vector<Candidate> providers(const std::vector<muster::Member>& members) const {
        std::vector<Candidate> found;
        for (const muster::Member& member : members) {
            const muster::MemberMetadata metadata = node_.metadata_of(member.unique_address());
            const auto entry = metadata.find(key_);
            if (int load = 0; entry != metadata.end() && std::istringstream{entry->second} >> load)
                found.push_back({member.unique_address(), load});
        }
        return found;
    }

    std::vector<Candidate> untried(const Job& job, const std::vector<muster::Member>& members) const {
        if (job.tried.size() == attempts_max) return {};
        std::vector<Candidate> left = providers(members);
        std::erase_if(left, [&job](const Candidate& one) { return job.tried.contains(one.member); });
        return left;
    }

    /// The better of two random providers that the job has not tried. Suspected ones come last.
    muster::UniqueAddress choose(const Job& job) {
        const muster::DaemonSnapshot now = node_.snapshot();
        std::vector<Candidate> left = untried(job, now.responsive_members());
        if (left.empty()) left = untried(job, now.available_members());
        if (left.empty()) throw std::runtime_error{"no provider is left"};
        std::ranges::shuffle(left, random_);
        return std::ranges::min(left.front(), left.back(), {}, &Candidate::load).member;
    }

    /// Throws when no provider is left, so that `||` waits for the other attempt.
    asio::awaitable<Reply> try_providers(Job& job, milliseconds delay) {
        const auto executor = co_await asio::this_coro::executor;
        asio::steady_timer start{executor, std::min(Clock::now() + delay, job.deadline)};
        co_await start.async_wait(asio::use_awaitable);
        while (Clock::now() < job.deadline) {
            const muster::UniqueAddress provider = choose(job);
            job.tried.insert(provider);
            const auto time_left = std::chrono::ceil<milliseconds>(job.deadline - Clock::now());
            const bool may_go_elsewhere = !untried(job, node_.snapshot().responsive_members()).empty();
            Reply reply = co_await ask(provider, job.text, time_left, may_go_elsewhere, asio::use_awaitable);
            if (reply || reply.error() == muster::Errc::application) co_return reply;
            job.last_error = reply.error();
        }
        co_return muster::Error{muster::Errc::timed_out, "job", "no provider has replied in time"};
    }

    muster::Node& node_;
    const std::string key_;
    const std::string path_;
    const milliseconds hedge_after_;
    std::minstd_rand random_{std::random_device{}()};
};

} // namespace routing
