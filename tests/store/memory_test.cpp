// SPDX-License-Identifier: Apache-2.0
/// The faults and delays of MemoryEntityStore.
#include <muster/sharding/memory_entity_store.hpp>

#include "queue_calls.hpp"
#include <deque>

namespace muster::store::test {
namespace {

class MemoryStore : public testing::Test {
protected:
    using Memory = MemoryEntityStore;

    void delay_steps(Memory& client) {
        client.set_hooks({.schedule = [this](const Memory::Call&, Memory::Step, UniqueFunction<void()> step) {
            steps.push_back(std::move(step));
        }});
    }
    void run_step() {
        auto step = std::move(steps.front());
        steps.pop_front();
        step();
    }
    std::uint64_t stored_version() const { return memory.row(*accounts(), "alice").value().stored.version; }

    Memory memory;
    std::deque<UniqueFunction<void()>> steps;
};

TEST_F(MemoryStore, FailsTheCallsThatTheHookChooses) {
    Memory::Fault fault = Memory::Fault::Unreachable;
    memory.set_hooks({.fault = [&fault](const Memory::Call& call) {
        return call.kind == Memory::CallKind::Save && call.claim.key == "alice" ? fault : Memory::Fault::None;
    }});
    EXPECT_FALSE(memory.row(*accounts(), "alice"));
    ASSERT_EQ(state_of(memory, owner(1)), "0");
    EXPECT_THAT(save_now(memory, owner(1), 1, "x"), FailsWith(Errc::unreachable, ""));
    fault = Memory::Fault::DiskFull;
    EXPECT_THAT(save_now(memory, owner(1), 2, "x"), FailsWith(Errc::io, "disk is full"));
    EXPECT_EQ(stored_version(), 0U);
    fault = Memory::Fault::TimedOut;
    EXPECT_THAT(save_now(memory, owner(1), 3, "x"), FailsWith(Errc::timed_out, ""));
    EXPECT_EQ(stored_version(), 3U);
}

TEST_F(MemoryStore, DelaysEffectAndCompletionSeparately) {
    ASSERT_EQ(state_of(memory, owner(1)), "0");
    delay_steps(memory);
    const auto save = start_save(memory, owner(1), 1, "x");
    EXPECT_EQ(stored_version(), 0U);
    run_step();
    EXPECT_EQ(stored_version(), 1U);
    EXPECT_FALSE(save.is_ready());
    run_step();
    EXPECT_THAT(save.get(), Succeeds());
}

TEST_F(MemoryStore, AllClientsLoseWhatTheyCommittedAfterARestoredBackup) {
    const auto client = memory.another_client();
    ASSERT_EQ(state_of(*client, owner(1)), "0");
    const auto backup = memory.back_up_database();
    ASSERT_EQ(commit_checked(*client, owner(1), 1, {{"x", false, {send_to("bob", send_name('a', 1))}}}),
              "applied");
    memory.restore_database(*backup);
    EXPECT_EQ(commit_checked(*client, owner(1), 2, {.base_version = 1}), "row behind");
    EXPECT_EQ(waiting_names(*client, all_waiting, "bob"), "");
}

TEST_F(MemoryStore, FencesAndCountsTheLateWriteOfADestroyedClient) {
    auto frozen = memory.another_client();
    ASSERT_EQ(state_of(*frozen, owner(1)), "0");
    delay_steps(*frozen);
    const auto save = start_save(*frozen, owner(1), 1, "late");
    frozen.reset();
    EXPECT_THAT(save.get(), FailsWith(Errc::closed, ""));
    ASSERT_EQ(state_of(memory, owner(2)), "0");
    while (!steps.empty()) run_step();
    EXPECT_EQ(memory.fenced_calls(), 1U);
    EXPECT_EQ(stored_version(), 0U);
}

} // namespace
} // namespace muster::store::test
