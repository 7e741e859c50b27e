// SPDX-License-Identifier: Apache-2.0
/// Credit (wire.md, Credit), on both sides.
#include "link_driver.hpp"

namespace muster::transport::test {
namespace {

constexpr std::uint64_t window = test_limits.tell_window_bytes;

std::optional<wire::Credit> credit_in(const LinkDriver::Made& made) {
    std::optional<wire::Credit> said;
    for (const auto& grant : made.every<action::Grant>())
        said = std::get<wire::Credit>(*wire::decode_frame(grant.credit.sub(4, grant.credit.size() - 4)));
    return said;
}

class GrantingCredit : public Accepting {};

TEST_F(GrantingCredit, BeginsWithAWindowAndSaysHowLargeATellMayBe) {
    const auto credit = credit_in(open());
    ASSERT_TRUE(credit.has_value());
    EXPECT_EQ(*credit, (wire::Credit{window, test_limits.tell_bytes_max}));
}

TEST_F(GrantingCredit, OfThePeerSaysHowLargeATellItAccepts) {
    open();
    EXPECT_EQ(link.link.about().tell_bytes_max, std::nullopt);
    EXPECT_TRUE(link.frame(wire::Credit{1000, 2000}).has<action::Credited>());
    EXPECT_EQ(link.link.about().tell_bytes_max, 2000U);
}

} // namespace
} // namespace muster::transport::test
