// SPDX-License-Identifier: Apache-2.0
/// A Router on its own, with a handler in place of the host.
#include "sharding/group/router.hpp"

#include "group_fixture.hpp"

namespace muster::test {
namespace {

using RouterAlone = GroupedNodes;

/// A host fails an ask in this way when its inbox is full.
TEST_F(RouterAlone, InRoundsAConfirmationThatTheHostFailsDoesNotCountAndIsRepeated) {
    form(2, 0);
    int failures_left = 3;
    const auto host = world[0].daemon().receive("/user/host", [&](const Delivery& message) {
        if (!message.is_question()) return;
        if (failures_left-- > 0) return message.fail("the inbox is full");
        static_cast<void>(message.reply({}));
    });
    sharding::Router router{world[1].daemon(), options, "/user/host", 1, false, [] {}};
    router.add_host(world[0].unique_address());
    router.route(0, sharding::id_of(world[0].unique_address()));
    ASSERT_EQ(router.tell(0, "", text("m")), TellResult::Queued);
    ASSERT_TRUE(world.run_until([&] { return router.confirm_all(false); }));
    EXPECT_EQ(failures_left, -1);
}

} // namespace
} // namespace muster::test
