// SPDX-License-Identifier: Apache-2.0
// The batches of one monitor's records (protocol.md §12.4); with whole cores: churn_test.cpp.
#include "cluster/core/record_batch.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

struct RecordBatchTest : ::testing::Test {
    static Gossip cluster_of_200() {
        std::vector members{a};
        while (members.size() < 200) members.push_back(node("n" + std::to_string(members.size())));
        return all_up(members);
    }
    bool defers(int ms) { return batch.defers(at(milliseconds{ms}).monotonic, out); }
    /// The window that a change opens after so many events of local health.
    Duration window_after(int events) {
        for (int i = events; i > 0; --i) health.on_refuted(at(seconds{-i}).monotonic, out);
        batch.on_written(at().monotonic);
        batch.on_timer();
        EXPECT_TRUE(defers(0));
        return of_type<effect::SetTimer>(out).back().delay;
    }

    CoreState core = core_of(a, cluster_of_200());
    LocalHealth health{core.settings().failure_detector};
    RecordBatch batch{core, health};
    Effects out;
};

TEST_F(RecordBatchTest, TheFirstChangeIsWrittenAtOnceAndTheNextOnesShareOneTimer) {
    EXPECT_FALSE(defers(0));
    batch.on_written(at().monotonic);
    EXPECT_TRUE(defers(50));
    EXPECT_TRUE(defers(199));
    ASSERT_EQ(of_type<effect::SetTimer>(out).size(), 1U);
    EXPECT_EQ(of_type<effect::SetTimer>(out).at(0).delay, milliseconds{150});
    EXPECT_FALSE(defers(200));
}

TEST_F(RecordBatchTest, PoorHealthStretchesTheWindow) { EXPECT_EQ(window_after(3), milliseconds{600}); }

TEST_F(RecordBatchTest, TheWindowIsNeverLongerThanTheReapersInterval) {
    EXPECT_EQ(window_after(8), seconds{1});
}

} // namespace
} // namespace muster::testing
