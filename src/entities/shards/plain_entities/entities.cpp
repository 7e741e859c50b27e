// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/entities.hpp>

#include "../group/group_impl.hpp"
#include "../group/message_subject.hpp"
#include "base/fork.hpp"
#include "base/setting_limits.hpp"
#include "ending_shards.hpp"
#include "hosted_entities.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <mutex>
#include <shared_mutex>
#include <utility>

namespace muster {
namespace {

result<void> check_entity_host(const std::string& name, const EntityHost& host) {
    const auto bad = [&](const char* advice) {
        return Error{Errc::invalid_argument, "entities " + name, advice};
    };
    constexpr std::chrono::milliseconds idle_timeout_min{sharding::HostedEntities::sweeps_per_timeout};
    if (!host.create) return bad("set EntityHost::create, or use start_proxy");
    if (host.entities_max == 0) return bad("set entities_max to 1 or more");
    if (host.idle_timeout &&
        (*host.idle_timeout < idle_timeout_min || *host.idle_timeout > setting_duration_max))
        return bad("use an idle_timeout of 4 ms to a year");
    return {};
}

} // namespace

/// Connects HostedEntities to a ShardGroup. The group's functions own this object, and stop() ends the group.
class Entities::Impl : public std::enable_shared_from_this<Impl> {
public:
    Impl(ClusterDaemonHandle& node, EntityHost host) : services(node), node_(node), host_(std::move(host)) {}

    result<void> start(ShardGroupOptions options) {
        // No shard begins before the group is known.
        const std::scoped_lock lock{shards_mutex_};
        name = options.name;
        if (host_.create) hosted_.emplace(services, view_, options, host_);
        const bool has_hook = host_.before_end != nullptr;
        ShardGroup::Impl::Extras extras{.watches_keys = host_.idle_timeout.has_value(),
                                        .orders_by_key = true,
                                        .traits = sharding::HostTraits{sharding::HostKind::Entities},
                                        .stop_rank = {.reaches_hook = has_hook, .has_hook = has_hook}};
        extras.entities_of = [this](sharding::Shard shard) { return hosted_->table(shard); };
        extras.unload_some = [this](sharding::Shard shard, net::TimeBudget& budget) {
            const std::shared_lock unloading{shards_mutex_};
            return hosted_->unload_some(shard, budget);
        };
        auto started =
            hosted_ ? ShardGroup::Impl::start_with(std::move(extras), node_, std::move(options), shard_host())
                    : ShardGroup::Impl::start_with({.orders_by_key = true}, node_, std::move(options),
                                                   std::nullopt);
        if (!started) return std::move(started).error();
        group_address = &group_.emplace(*std::move(started));
        is_running = true;
        if (!host_.idle_timeout || !group_address->asks().impl->is_host()) return {};
        timers_.resize(hosted_->parts());
        for (std::size_t part = 0; part < hosted_->parts(); ++part) sweep_after(part, sweep_period());
        return {};
    }

    void stop() noexcept {
        {
            const std::scoped_lock lock{timer_mutex_};
            is_running = false;
            timers_.clear();
        }
        group_.reset();
        const std::scoped_lock lock{shards_mutex_};
        has_stopped_ = true;
        if (hosted_) hosted_->discard_all();
    }

    const NodeInternals services;
    std::string name;
    /// Entities may send while stop() waits for them, and from their destructors after it. So they check
    /// `is_running`, and do not read the optional that stop() resets.
    std::atomic<bool> is_running{false};
    const ShardGroup* group_address = nullptr;
    sharding::EndingShards ending;

    const ForkStamp fork_stamp{};

private:
    /// Its ends only run before_end. The state comes from Extras::unload_some.
    ShardHost shard_host() {
        const auto self = shared_from_this();
        ShardHost host{
            .receive = [self](std::size_t shard, std::string_view key,
                              const Delivery& message) { self->hosted_->receive(shard, key, message); },
            .entities = [self] { return self->hosted_->size(); },
            .executor = std::exchange(host_.executor, {}),
            .on_workers = host_.on_workers};
        if (host_.before_begin)
            host.async_begin = [self](ShardStart start) { return async_begin(self, std::move(start)); };
        else
            host.begin = [self](ShardStart start) { self->begin(std::move(start)); };
        if (host_.before_end) {
            host.async_end = [self](std::size_t shard) { return async_end(self, shard); };
            host.end_at_timeout = [self](std::size_t shard) { return self->end_at_timeout(shard); };
        } else {
            host.end = [](std::size_t) { return std::string{}; };
        }
        return host;
    }

    void begin(ShardStart start) {
        const std::shared_lock lock{shards_mutex_};
        if (!has_stopped_) hosted_->begin(std::move(start));
    }

    static boost::asio::awaitable<void> async_begin(std::shared_ptr<Impl> self, ShardStart start) {
        co_await self->host_.before_begin(start.shard, start.token);
        // A hook that ignores its cancellation may return after the next attempt has begun the shard.
        const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
        if (cancellation.cancelled() != boost::asio::cancellation_type::none)
            throw ErrorException{Error{Errc::cancelled, "before_begin"}};
        self->begin(std::move(start));
    }

    static boost::asio::awaitable<void> before_end(std::shared_ptr<Impl> self, std::size_t shard) {
        auto call = self->host_.before_end(shard);
        co_await std::move(call);
    }

    static boost::asio::awaitable<std::string> async_end(std::shared_ptr<Impl> self, std::size_t shard) {
        const auto hook = self->ending.start(shard);
        const auto executor = co_await boost::asio::this_coro::executor;
        std::exception_ptr failure;
        try {
            auto call = boost::asio::co_spawn(sharding::EndingShards::marked(executor, hook),
                                              before_end(self, shard), boost::asio::use_awaitable);
            co_await std::move(call);
        } catch (...) {
            failure = std::current_exception();
        }
        // After a cancellation the entities belong to end_at_timeout() or stop(), or even to a later begin.
        const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
        if (cancellation.cancelled() != boost::asio::cancellation_type::none)
            throw ErrorException{Error{Errc::cancelled, "before_end"}};
        co_return self->finish_end(shard, failure);
    }

    std::string finish_end(std::size_t shard, const std::exception_ptr& failure) {
        ending.finish(shard);
        const std::shared_lock lock{shards_mutex_};
        if (has_stopped_ || !hosted_->has_begun(shard))
            throw ErrorException{Error{Errc::cancelled, "before_end"}};
        if (!failure) return {};
        hosted_->discard(shard);
        std::rethrow_exception(failure);
    }

    std::string end_at_timeout(std::size_t shard) {
        hosted_->note_end_timed_out(shard);
        return finish_end(shard, nullptr);
    }

    std::chrono::milliseconds sweep_period() const {
        constexpr auto sweeps = sharding::HostedEntities::sweeps_per_timeout;
        return (*host_.idle_timeout + std::chrono::milliseconds{sweeps - 1}) / sweeps;
    }
    void sweep_after(std::size_t part, std::chrono::milliseconds delay) {
        const std::scoped_lock lock{timer_mutex_};
        if (!is_running) return;
        timers_[part] = services.call_after(delay, [weak = weak_from_this(), part] {
            if (const auto self = weak.lock()) self->post_sweep(part);
        });
    }
    void post_sweep(std::size_t part) {
        const std::scoped_lock lock{timer_mutex_};
        if (!is_running) return;
        sharding::HostQueue& queue = ShardGroup::Impl::queue_of(*group_address, part);
        queue.post_own([self = shared_from_this(), &queue, part] { self->sweep_some(queue, part); });
    }
    void sweep_some(sharding::HostQueue& queue, std::size_t part) {
        if (hosted_->sweep_some(*group_address, part, queue.time_budget()))
            return sweep_after(part, sweep_period());
        queue.post_next_batch([this, &queue, part] { sweep_some(queue, part); }); // none runs after stop()
    }

    ClusterDaemonHandle& node_;
    EntityHost host_; ///< its executor goes to the group
    const Entities view_{this, nullptr};
    std::optional<sharding::HostedEntities> hosted_; ///< absent on a proxy
    std::optional<ShardGroup> group_;
    /// start() and stop() exclude the begins and ends of shards, whose coroutines may resume meanwhile.
    std::shared_mutex shards_mutex_;
    bool has_stopped_ = false;
    std::mutex timer_mutex_;
    std::vector<Registration> timers_; ///< by part
};

Entities::Entities(Impl* impl, std::shared_ptr<Impl> owned) noexcept
    : impl_(impl), owned_(std::move(owned)) {}

result<Entities> Entities::start(ClusterDaemonHandle& node, ShardGroupOptions options, EntityHost host) {
    if (auto ok = check_entity_host(options.name, host); !ok) return std::move(ok).error();
    const auto impl = std::make_shared<Impl>(node, std::move(host));
    if (auto ok = impl->start(std::move(options)); !ok) return std::move(ok).error();
    return Entities{impl.get(), impl};
}

result<Entities> Entities::start_proxy(ClusterDaemonHandle& node, ShardGroupOptions options) {
    const auto impl = std::make_shared<Impl>(node, EntityHost{});
    if (auto ok = impl->start(std::move(options)); !ok) return std::move(ok).error();
    return Entities{impl.get(), impl};
}

Entities& Entities::operator=(Entities&& other) noexcept {
    if (this != &other) {
        stop_unless_foreign(owned_);
        impl_ = other.impl_;
        owned_ = std::move(other.owned_);
    }
    return *this;
}

Entities::~Entities() { stop_unless_foreign(owned_); }

TellResult Entities::tell(std::string_view key, const Tell& message) const {
    if (!impl_->is_running) return TellResult::NoRoute;
    return group().tell(group().shard_of(key), key, message);
}

const ShardGroup& Entities::group() const noexcept { return *impl_->group_address; }

Entities::StartAsk Entities::asks() const {
    return {impl_->services.current_executor(), impl_->shared_from_this()};
}

Entities::StartTell Entities::tells() const {
    return {impl_->services.current_executor(), impl_->shared_from_this()};
}

std::shared_ptr<detail::PreparedSend> Entities::prepare_tell(std::string_view key, const Tell& message,
                                                             std::chrono::milliseconds timeout) const {
    auto start = [tells = StartTell{{}, impl_->shared_from_this()},
                  timeout](std::string_view kept_key, const Tell& tell, detail::SendCaller caller) {
        tells.start(kept_key, tell, timeout, std::move(caller));
    };
    return std::make_shared<detail::PreparedTell<decltype(start)>>(key, message, std::move(start));
}

void Entities::StartTell::start(std::string_view key, const Tell& message, std::chrono::milliseconds timeout,
                                std::shared_ptr<detail::Completable<result<void>>> caller) const {
    if (!impl->is_running)
        return caller->complete(Error{Errc::closed, "entities " + impl->name, "they have been destroyed"});
    const ShardGroup& group = *impl->group_address;
    group.tells().start(group.shard_of(key), key, message, timeout, std::move(caller));
}

void Entities::StartAsk::start(std::string_view key, const Tell& question, std::chrono::milliseconds timeout,
                               std::shared_ptr<detail::Completable<result<Answer>>> asker) const {
    if (!impl->is_running)
        return asker->complete(Error{Errc::closed, "entities", "they have been destroyed"});
    const ShardGroup& group = *impl->group_address;
    const std::size_t shard = group.shard_of(key);
    if (impl->ending.would_deadlock(shard, asker)) [[unlikely]] {
        impl->services.count("sharding.asks.refused.own_move");
        impl->services.count("sharding.asks.failed");
        return asker->complete(Error{Errc::invalid_argument,
                                     sharding::message_subject(impl->name, shard, key),
                                     "it handles no message until this before_end has returned, so the ask "
                                     "would wait for its own move; send a tell instead"});
    }
    group.asks().start(shard, key, question, timeout, std::move(asker));
}

} // namespace muster
