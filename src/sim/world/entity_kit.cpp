// SPDX-License-Identifier: Apache-2.0
#include <muster/sim/world/entity_kit.hpp>

#include "entities/runtime/common/actor_context.hpp"
#include "entities/runtime/common/callback_asker.hpp"
#include "entities/runtime/turns/foreign_resumes.hpp"
#include <boost/asio/detail/scheduler.hpp>
#include <boost/core/demangle.hpp>
#include <filesystem>
#include <fmt/format.h>

namespace muster::sim {

using namespace std::chrono_literals;

namespace {

constexpr auto kit_settle_time_max = 120s;
constexpr const char* real_io_advice =
    "a turn uses real I/O, an Asio timer or another thread, which virtual time cannot wait for: use sleep(), "
    "or pass the call to the entity's constructor and give the test a substitute";

bool has_other_threads() {
    std::error_code ignored;
    return std::distance(std::filesystem::directory_iterator{"/proc/self/task", ignored}, {}) > 1;
}

} // namespace

struct EntityKit::Program {
    ~Program() {
        while (!objects.empty()) objects.pop_back();
    }
    void watch(net::Runtime& runtime) {
        loops.push_back(&boost::asio::query(runtime.executor(), boost::asio::execution::context));
        sharding::ForeignResumes::watch(*loops.back());
    }

    std::vector<boost::asio::execution_context*> loops;
    std::shared_ptr<sharding::EagerPassivation> eager_passivation;
    std::vector<std::shared_ptr<void>> objects; ///< by part
};

EntityKit::EntityKit(WorldOptions options) : EntityKit(std::move(options), {}) {}

EntityKit::EntityKit(WorldOptions options, KitOptions kit)
    : options_(kit), world_(with_program(std::move(options))) {
    world_.start_all();
    settle();
}

void EntityKit::fail(Errc code, std::string advice) {
    throw ErrorException{{code, "EntityKit", std::move(advice)}};
}

WorldOptions EntityKit::with_program(WorldOptions options) {
    if (options.application) fail(Errc::invalid_argument, "use on_each_node() in place of `application`");
    if (options.nodes == 0) options.nodes = 3;
    options.application = [this](std::size_t index, Node& node) {
        auto program = std::make_shared<Program>();
        world_[index].application = program; // a part may refer to earlier ones
        program->watch(*world_[index].runtime);
        for (const auto& worker : node.workers()) program->watch(*worker);
        if (options_.passivates_after_every_turn)
            program->eager_passivation =
                NodeInternals{node}.shared<sharding::EagerPassivation>(sharding::EagerPassivation::name, [] {
                    return std::make_shared<sharding::EagerPassivation>();
                });
        for (const Part& part : parts_) program->objects.push_back(part.make(index));
        return program;
    };
    return options;
}

std::size_t EntityKit::add(Part part) {
    const auto nodes = world_.running();
    std::vector<std::shared_ptr<void>> made(nodes.size()); // all or none
    std::ranges::transform(nodes, made.begin(), part.make);
    for (std::size_t i = 0; i < nodes.size(); ++i)
        world_[nodes[i]].program<Program>().objects.push_back(std::move(made[i]));
    parts_.push_back(std::move(part));
    has_new_parts_ = true;
    return parts_.size() - 1;
}

/// Types that call each other must start together, so the first use waits for their shards.
std::size_t EntityKit::find(const std::type_info& type, const std::type_info& or_type) {
    if (has_new_parts_) settle();
    for (std::size_t part = 0; part < parts_.size(); ++part)
        if (parts_[part].group && (*parts_[part].type == type || *parts_[part].type == or_type)) return part;
    fail(Errc::not_found, boost::core::demangle(type.name()) + " is not started");
}

void* EntityKit::part_on(std::size_t node, std::size_t part) {
    if (!world_[node].running()) fail(Errc::closed, fmt::format("node {} does not run", node));
    return world_[node].program<Program>().objects.at(part).get();
}

std::size_t EntityKit::first_running() const {
    for (const std::size_t node : world_.running())
        if (!world_[node].runtime->paused()) return node;
    fail(Errc::closed, "no node runs");
}

std::size_t EntityKit::host_of(std::size_t part, std::string_view key) {
    std::optional<std::size_t> host;
    const auto is_found = [&] {
        for (const std::size_t node : world_.running()) {
            const ShardGroup& group = parts_[part].group(part_on(node, part));
            if (group.runs(group.shard_of(key))) host = node;
        }
        return host.has_value();
    };
    if (!is_found() && !run_until(is_found, kit_settle_time_max))
        fail(Errc::timed_out, "the key has no host: " + obstacle());
    return *host;
}

/// It is an operator's stop, which the host asks of itself.
bool EntityKit::passivate(std::size_t part, std::string_view key) {
    const std::size_t host = host_of(part, key);
    const NodeInternals node{*world_[host].node};
    const std::string path = sharding::control_path_of(parts_[part].group(part_on(host, part)).status().name);
    const auto outcome = std::make_shared<std::optional<result<Answer>>>();
    node.ask(ActorAddress::of(node.snapshot().state->self.address(), path).value(),
             {.manifest = sharding::stop_manifest, .payload = payload_of(key)}, kit_settle_time_max,
             sharding::callback_asker([outcome](result<Answer> answer) { *outcome = std::move(answer); }));
    if (!run_until([&] { return outcome->has_value(); }, kit_settle_time_max))
        fail(Errc::timed_out, "the entity has not stopped");
    return outcome->value().value().payload.text().find(R"("stopped":true)") != std::string_view::npos;
}

std::string EntityKit::obstacle() {
    if (!world_.agreed()) return world_.disagreement();
    for (std::size_t part = 0; part < parts_.size(); ++part) {
        if (!parts_[part].group) continue;
        ShardGroupStatus status;
        std::size_t running = 0;
        for (const std::size_t node : world_.running()) {
            status = parts_[part].group(part_on(node, part)).status();
            if (const auto& why = status.refusal ? status.refusal : status.obstacle) return why->message();
            if (!status.is_suspended) running += status.running.size();
        }
        if (running < status.count)
            return fmt::format("{} of the {} shards of {} run", running, status.count, status.name);
    }
    return {};
}

void EntityKit::settle() {
    has_new_parts_ = false;
    const Instant deadline = world_.now() + kit_settle_time_max;
    do {
        advance(250ms);
        if (obstacle().empty()) return;
    } while (world_.now() < deadline);
    fail(Errc::timed_out, "the cluster is not ready: " + obstacle());
}

void EntityKit::advance(Duration time) {
    world_.run_for(time);
    if (uses_real_io()) fail(Errc::not_supported, real_io_advice);
}

void EntityKit::skip(std::chrono::milliseconds time) {
    for (std::size_t node = 0; node < world_.size(); ++node) {
        Clock clock = world_[node].clock;
        clock.wall_offset += time;
        world_.set_clock(node, clock);
    }
    advance(1s);
}

bool EntityKit::run_until(const std::function<bool()>& done, Duration limit) {
    const bool is_done = world_.run_until(done, limit);
    if (uses_real_io()) fail(Errc::not_supported, real_io_advice);
    return is_done;
}

/// Asio gives a loop a scheduler with its first timer, socket or resolver.
bool EntityKit::uses_real_io() const {
    for (const std::size_t node : world_.running())
        for (auto* const loop : world_[node].program<Program>().loops) {
            if (boost::asio::has_service<boost::asio::detail::scheduler>(*loop)) return true;
            const auto resumes = sharding::ForeignResumes::of(*loop);
            if (resumes != nullptr && resumes->has_any()) return true;
        }
    return false;
}

/// Another thread shows only when it is done, and virtual time outruns it. So it gets a real second.
Error EntityKit::explain(Error error) {
    if (error != Errc::timed_out || !world_.agreed() || !has_other_threads()) return error;
    for (int waits = 0; waits < 100; ++waits) {
        std::this_thread::sleep_for(10ms);
        if (uses_real_io()) fail(Errc::not_supported, real_io_advice);
    }
    error.advice += fmt::format("; perhaps {}", real_io_advice);
    return error;
}

} // namespace muster::sim
