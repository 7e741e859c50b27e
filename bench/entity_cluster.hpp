// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Processes that host entities, and a client process, all controlled and observed through shared memory.
#include <boost/asio/use_future.hpp>
#include <muster/muster.hpp>
#include <muster/sharding/entities.hpp>
#include <sys/prctl.h>

#include "actor_meter.hpp"

namespace muster::bench {

/// One process's part of the shared memory.
struct alignas(64) Slot {
    std::atomic<pid_t> pid;
    std::atomic<std::uint16_t> port; ///< set when the node is Up
    std::atomic<bool> must_host, must_leave, has_left;
    std::atomic<std::int64_t> shards;
    std::atomic<std::uint64_t> handled;
    std::atomic<double> delay_max; ///< seconds from the due time of a message to its entity
};

/// Its state is the number of its messages.
class TimedEntity final : public Entity {
public:
    TimedEntity(Slot& slot, std::string_view state) : slot_(slot) {
        if (state.size() == sizeof handled_) std::memcpy(&handled_, state.data(), sizeof handled_);
    }
    void receive(const Delivery& message) override {
        if (message.is_question()) {
            message.reply(text("ok"));
            return;
        }
        const double delay = seconds_now() - due_time_of(message.payload());
        if (delay > slot_.delay_max) slot_.delay_max = delay;
        ++slot_.handled;
        ++handled_;
    }
    std::optional<std::string> save() override {
        return std::string{reinterpret_cast<const char*>(&handled_), sizeof handled_};
    }

private:
    Slot& slot_;
    std::uint64_t handled_ = 0;
};

class EntityCluster {
public:
    EntityCluster(std::string_view program, Backend backend, RemoteAdapterConfig config, std::size_t shards,
                  ShardPlacement placement)
        : program_(program), backend_(backend), config_(std::move(config)), shards_(shards),
          placement_(placement), slots_(&shared_by_all<Slot>(program, slots_max), slots_max),
          processes_(program) {}

    /// Returns when the member is Up. It hosts no shard before host().
    Slot& start_member() {
        return start([this](ClusterRemoteAdapter& node, Slot& slot) { serve(node, slot); });
    }
    /// `body` gets a proxy, and runs until its process is killed.
    template <class Body>
    void start_client(Body body) {
        start(
            [&](ClusterRemoteAdapter& node, Slot&) { body(Entities::start_proxy(node, options()).value()); });
    }
    /// Returns when the member has shards, and all shards run.
    void host(Slot& slot) {
        slot.must_host = true;
        wait_for([&] { return slot.shards > 0 && is_complete(); });
    }
    /// The process stays, so that its CPU time can be read.
    void leave(Slot& slot) {
        slot.must_leave = true;
        wait_for([&] { return slot.has_left && is_complete(); });
    }

    template <class Ready>
    void wait_for(Ready ready) {
        processes_.wait_for(ready);
    }
    std::span<Slot> slots() const { return slots_.first(used_); }
    double cpu_seconds() const {
        double sum = 0;
        for (const Slot& slot : slots()) sum += Reading::cpu_seconds_of(program_, slot.pid);
        return sum;
    }

private:
    static constexpr std::size_t slots_max = 64;

    ShardGroupOptions options() const { return {.name = "timed", .count = shards_, .placement = placement_}; }

    bool is_complete() const {
        std::int64_t running = 0;
        for (const Slot& slot : slots()) running += slot.shards;
        return running == static_cast<std::int64_t>(shards_);
    }

    template <class Body>
    Slot& start(Body body) {
        if (used_ == slots_max) fail(program_, "too many processes");
        RemoteAdapterConfig config = config_;
        auto& seeds = config.daemon.cluster.seed_nodes;
        for (const Slot& other : slots())
            if (!other.must_leave)
                seeds.push_back(
                    Address::remote("akka.tcp", config.transport.cluster_name, "127.0.0.1", other.port));
        config.daemon.cluster.bootstrap = seeds.empty();
        Slot& slot = slots_[used_++];
        processes_.fork_one([&] {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            slot.pid = getpid();
            const auto runtime = make_runtime(backend_).value();
            auto node = ClusterRemoteAdapter::start(*runtime, config).value();
            if (seeds.empty()) node.join(node.address()); // bootstraps the cluster
            runtime->start_thread();
            node.async_up(boost::asio::use_future).get().value();
            slot.port = *node.address().port;
            body(node, slot);
        });
        wait_for([&] { return slot.port != 0; });
        return slot;
    }

    static boost::asio::awaitable<void> add_shards(Slot& slot, std::int64_t change) {
        slot.shards += change;
        co_return;
    }

    [[noreturn]] void serve(ClusterRemoteAdapter& node, Slot& slot) const {
        while (!slot.must_host) usleep(5000);
        EntityHost host;
        host.create = [&](const EntityStart& start) {
            return std::make_unique<TimedEntity>(slot, start.state);
        };
        host.before_begin = [&](std::size_t, FencingToken) { return add_shards(slot, 1); };
        host.before_end = [&](std::size_t) { return add_shards(slot, -1); };
        const auto entities = Entities::start(node, options(), std::move(host)).value();
        while (!slot.must_leave) usleep(5000);
        const auto left = node.async_leave(boost::asio::use_future).get();
        if (!left) fail(program_, left.error().message());
        slot.has_left = true;
        for (;;) pause();
    }

    const std::string_view program_;
    const Backend backend_;
    const RemoteAdapterConfig config_;
    const std::size_t shards_;
    const ShardPlacement placement_;
    const std::span<Slot> slots_;
    std::size_t used_ = 0;
    Processes processes_;
};

} // namespace muster::bench
