// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Makes the traffic of Scenario::topics, and checks what the healthy subscribers receive. It knows only what
/// applications observe.
#include "topic_scenario.hpp"
#include "workload.hpp"
#include <array>
#include <deque>
#include <muster/sim/world.hpp>

namespace muster::sim {

inline constexpr Duration topic_stable_after = std::chrono::seconds(20);

inline constexpr Duration topic_pause_max = std::chrono::seconds(8);

class TopicWorkload final : public Workload {
public:
    TopicWorkload(World& world, const Scenario& scenario);

    std::shared_ptr<void> start(std::size_t node) override;
    /// Call it when the publications have had time to arrive. Throws Violation.
    void finish() override;

private:
    struct Program;
    struct Process {
        std::size_t node = 0;
        std::weak_ptr<Program> program{};
        /// It started after the subscriptions were confirmed, or has learned of them.
        bool may_publish = false;
        std::uint64_t published = 0;
        std::array<std::uint64_t, topic_subscribing_nodes> heard{}; ///< by each subscribing node
    };

    std::string healthy_topic(std::size_t process) const;
    /// Of the flood's message with this number.
    std::string hung_topic(std::size_t sent) const;
    void subscribe(std::size_t node, Program& program);
    void publish(std::size_t process);
    void flood(const std::weak_ptr<Program>& flooder, std::size_t sent);
    void check(std::size_t node, const Delivery& message);
    void fail(std::string detail);

    World& world_;
    const Scenario::TopicTraffic traffic_;
    const Duration traffic_end_;
    std::size_t confirmed_ = 0; ///< subscribing nodes
    std::deque<Process> processes_;
};
result<void> validate_topic_traffic(const Scenario& s);

} // namespace muster::sim
