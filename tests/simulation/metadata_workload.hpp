// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Makes the updates of Scenario::metadata_updates, and checks what the nodes report. It knows only what
/// applications observe.
#include "scenario.hpp"
#include "workload.hpp"
#include <deque>
#include <map>
#include <muster/sim/random.hpp>
#include <muster/sim/world.hpp>

namespace muster::sim {

class MetadataWorkload final : public Workload {
public:
    MetadataWorkload(World& world, const Scenario& scenario);

    std::shared_ptr<void> start(std::size_t node) override;
    /// Runs the World until every node has the latest metadata of all. Throws Violation.
    void finish() override;

private:
    struct Heard {
        std::uint64_t update = 0;
        bool is_removed = false;
    };
    struct Process {
        std::size_t node = 0;
        std::uint64_t updates = 0;
        std::map<UniqueAddress, Heard> heard{};
    };

    void update(std::size_t process);
    void check(std::size_t process, const MetadataChanged& change);
    /// What a running node lacks, in a sentence. Empty: nothing.
    std::string missing() const;

    World& world_;
    const Scenario::MetadataUpdates updates_;
    const Duration updates_end_;
    Random random_;
    std::deque<Process> processes_;
    std::map<std::size_t, std::size_t> latest_process_; ///< by node
};
result<void> validate_metadata_updates(const Scenario& s);

} // namespace muster::sim
