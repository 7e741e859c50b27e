// SPDX-License-Identifier: Apache-2.0
/// The disks of simulated machines.
#include "sim/world/machine_disk.hpp"

#include <gtest/gtest.h>
#include <set>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

ElectorNote disk_note(std::uint64_t version) { return {{1, 2}, version, {{Uid{1}, Uid{2}}}, {Uid{1}}}; }

struct MachineWithDisk {
    explicit MachineWithDisk(std::uint64_t seed = 1)
        : disk(std::make_shared<MachineDisk>(network, "node-0", seed)) {
        restart();
    }
    void restart() {
        file.reset();
        process = network.make_runtime(host);
        disk->interrupt();
        file = disk->open(*process);
    }
    void begin_write(std::uint64_t version) {
        outcome.reset();
        file->write(disk_note(version), [this](const result<void>& ok) { outcome = ok.has_value(); });
    }
    /// Nothing if the operation does not end within a second.
    std::optional<bool> write(std::uint64_t version) {
        begin_write(version);
        network.run_for(1s);
        return outcome;
    }
    std::optional<bool> erase() {
        outcome.reset();
        file->erase([this](const result<void>& ok) { outcome = ok.has_value(); });
        network.run_for(1s);
        return outcome;
    }
    std::optional<ElectorNote> read() {
        std::optional<result<std::optional<ElectorNote>>> found;
        file->read([&found](result<std::optional<ElectorNote>> note) { found = std::move(note); });
        network.run_for(1s);
        return found.value().value();
    }

    Network network;
    HostId host = network.add_host("node-0");
    std::shared_ptr<MachineDisk> disk;
    std::unique_ptr<Runtime> process;
    std::unique_ptr<NoteFile> file;
    std::optional<bool> outcome;
};

TEST(SimulatedDisk, KeepsItsNoteOverARestartUntilItIsWiped) {
    MachineWithDisk machine;
    EXPECT_EQ(machine.write(1), true);
    machine.restart();
    EXPECT_EQ(machine.read(), disk_note(1));
    machine.disk->wipe();
    EXPECT_EQ(machine.read(), std::nullopt);
}

TEST(SimulatedDisk, HasTheOldOrTheNewNoteAfterAnInterruptedWriteByTheSeed) {
    std::set<std::uint64_t> versions;
    for (std::uint64_t seed = 1; seed <= 16; ++seed) {
        MachineWithDisk machine{seed};
        ASSERT_EQ(machine.write(1), true);
        machine.begin_write(2);
        machine.restart();
        versions.insert(machine.read().value().version);
        EXPECT_EQ(machine.outcome, std::nullopt);
    }
    EXPECT_EQ(versions, (std::set<std::uint64_t>{1, 2}));
}

TEST(SimulatedDisk, RefusesWritesWhenFullAndAlsoTheErasureOfANoteWhenReadOnly) {
    MachineWithDisk machine;
    ASSERT_EQ(machine.write(1), true);
    machine.disk->set_state(DiskState::ReadOnly);
    EXPECT_EQ(machine.write(2), false);
    EXPECT_EQ(machine.erase(), false);
    EXPECT_EQ(machine.read(), disk_note(1));

    machine.disk->set_state(DiskState::Full);
    EXPECT_EQ(machine.write(2), false);
    EXPECT_EQ(machine.erase(), true);
    machine.disk->set_state(DiskState::ReadOnly);
    EXPECT_EQ(machine.erase(), true);
}

TEST(SimulatedDisk, EndsAnOperationOnlyAfterItsDelayAndWhileItIsNotHung) {
    MachineWithDisk machine;
    machine.disk->set_delay(1500ms);
    EXPECT_EQ(machine.write(1), std::nullopt);
    machine.disk->set_state(DiskState::Hung);
    machine.network.run_for(1h);
    EXPECT_EQ(machine.outcome, std::nullopt);
    EXPECT_FALSE(machine.disk->has_note());

    machine.disk->set_state(DiskState::Healthy);
    machine.network.run_for(1ms);
    EXPECT_EQ(machine.outcome, true);
    EXPECT_TRUE(machine.disk->has_note());
}

TEST(SimulatedDisk, InAWorldServesOnlyNodesWithAFolderAndOutlastsAPowerCut) {
    WorldOptions options{.nodes = 3, .seed_nodes = 3};
    options.config.daemon.cluster.bootstrap_expect = 3;
    options.configure = [](std::size_t node, RemoteAdapterConfig& config) {
        if (node != 2) config.daemon.state_directory = "/var/lib/muster";
    };
    World world{options};
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(60s));
    world.run_for(5s);

    for (std::size_t node = 0; node < 3; ++node) world.power_off(node);
    world.wipe_disk(1);
    EXPECT_TRUE(world.has_note(0));
    EXPECT_FALSE(world.has_note(1));
    EXPECT_FALSE(world.has_note(2));
}

} // namespace
} // namespace muster::sim
