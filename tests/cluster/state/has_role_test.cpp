// SPDX-License-Identifier: Apache-2.0
#include "cluster/state/has_role.hpp"

#include "../core_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

TEST(HasRole, AnswersForEachMemberWhetherOrNotItSharesItsRoles) {
    const Member worker{a, MemberStatus::Up, {"worker"}, 1};
    const Member plain = up(b, 2);
    const std::vector members{worker, worker.with_same_identity(c, MemberStatus::Up, 3), plain,
                              plain.with_same_identity(d, MemberStatus::Up, 4), worker};
    HasRole is_worker{"worker"};
    for (const Member& member : members) EXPECT_EQ(is_worker(member), member.has_role("worker"));
}

} // namespace
} // namespace muster::testing
