// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>
#include <muster/actor_address.hpp>
#include <unordered_set>

namespace muster {
namespace {

const Address node = Address::remote("akka.tcp", "a", "h", 1);

TEST(ActorAddress, ParsesWhatItPrints) {
    for (const char* text :
         {"akka.tcp://a@h:1/user/x", "akka.tcp://a@[::1]:2551/user/a/b", "akka://local/temp/$a"}) {
        const ActorAddress parsed = ActorAddress::parse(text).value();
        EXPECT_EQ(parsed.to_string(), text);
        EXPECT_EQ(parsed, ActorAddress::of(parsed.node(), parsed.path()).value());
    }
    const ActorAddress x = ActorAddress::parse("akka.tcp://a@h:1/user/x").value();
    EXPECT_EQ(x.node(), node);
    EXPECT_EQ(x.path(), "/user/x");
}

TEST(ActorAddress, SharesItsNodeWithOthersOfThatNode) {
    const auto x = ActorAddress::of(node, "/user/x").value();
    const auto y = ActorAddress::parse("akka.tcp://a@h:1/user/y").value();
    EXPECT_EQ(&x.node(), &y.node());
}

TEST(ActorAddress, IsAKeyOfHashesAndMaps) {
    const auto x = ActorAddress::of(node, "/user/x").value();
    const auto y = ActorAddress::of(node, "/user/y").value();
    const std::unordered_set<ActorAddress> some{x, y, ActorAddress::parse(x.text()).value()};
    EXPECT_EQ(some.size(), 2U);
    EXPECT_LT(x, y);
    EXPECT_TRUE(ActorAddress{}.is_nobody());
    EXPECT_NE(ActorAddress{}, x);
}

TEST(ActorAddress, RefusesWhatIsNoPathAndShowsLittleOfIt) {
    const std::string huge = "/" + std::string(100'000, 'x');
    for (const std::string& path :
         {std::string{}, std::string{"/"}, std::string{"user/x"}, std::string{"/user\nx"},
          std::string{"/user/\x01"}, std::string{"/user/\xff\xfe"}, std::string{"/\0x", 3}, huge}) {
        const auto refused = ActorAddress::of(node, path);
        ASSERT_FALSE(refused) << path.substr(0, 20);
        EXPECT_LT(refused.error().message().size(), 400U);
        EXPECT_EQ(refused.error().message().find('\n'), std::string::npos);
    }
    EXPECT_EQ(ActorAddress::of(node, huge).error(), Errc::too_large);
}

TEST(ActorAddress, RefusesATextWithoutNodeOrPath) {
    for (const char* text :
         {"", "/user/x", "akka.tcp://a@h:1", "akka.tcp://a@h:port/x", "akka.tcp:///x", "://"})
        EXPECT_FALSE(ActorAddress::parse(text)) << text;
}

} // namespace
} // namespace muster
