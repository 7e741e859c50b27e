// SPDX-License-Identifier: Apache-2.0
// An ActorAddress as a field of a message or a state.
#include "hex.hpp"
#include "wire/shape_fit.hpp"

#include <gmock/gmock.h>
#include <muster/actor_address.hpp>
#include <muster/wire/detail/shape_of.ipp>
#include <random>

namespace muster::wire::address_fields {
namespace {

struct Request {
    int number = 0;
    ActorAddress reply_to;
    std::map<ActorAddress, std::optional<ActorAddress>> watchers;
    bool operator==(const Request&) const = default;
};

template <class T>
std::string stored(const T& value) {
    PayloadSink sink;
    Serializer<T>::encode(value, sink).value();
    return hex(sink.finish().bytes());
}
template <class T>
result<T> loaded(const std::string& bytes, T value = {}) {
    if (auto ok = Serializer<T>::decode(value, unhex(bytes)); !ok) return ok.error();
    return value;
}
ActorAddress at(std::string_view text) { return ActorAddress::parse(text).value(); }

TEST(ActorAddressField, IsAClassWhoseFieldIsItsText) {
    const ActorAddress address = at("p://s@h:1/a");
    EXPECT_EQ(hex(encode(address)->bytes()), "0b703a2f2f7340683a312f61");
    EXPECT_EQ(stored(address), "ff180b703a2f2f7340683a312f61");
    EXPECT_EQ(stored(ActorAddress{}), "ff0200");
    EXPECT_EQ(loaded<ActorAddress>("ff0200", address).value(), ActorAddress{});
}

TEST(ActorAddressField, KeepsItsNodeAndItsIncarnationInBothFormats) {
    const UniqueAddress node{Address::remote("akka.tcp", "shop", "::1", 2551), Uid{-7}};
    const ActorAddress incarnation = ActorAddress::of_incarnation(node, "/user/http://a/b").value();
    for (const ActorAddress& address : {ActorAddress{}, incarnation, at("akka.tcp://shop@a.example:1/user/ü"),
                                        ActorAddress::of(Address::local("akka", "shop"), "/a").value()}) {
        const Request request{7, address, {{incarnation, address}}};
        EXPECT_TRUE(loaded<Request>(stored(request)).value() == request) << address.text();
        EXPECT_TRUE(decode<Request>(encode(request)->bytes()).value() == request) << address.text();
    }
    const ActorAddress read = loaded<ActorAddress>(stored(incarnation)).value();
    EXPECT_EQ(read.uid(), node.uid());
    EXPECT_EQ(read.node(), node.address());
    EXPECT_EQ(read.plain_path(), "/user/http://a/b");
}

TEST(ActorAddressField, IsCheckedWhenItIsRead) {
    for (const std::string& text :
         std::vector<std::string>{"/user/a", "p://s@h:1", "p://s@h:70000/a", "p://s@h:1/a\n",
                                  "p://s@h:1/" + std::string(1024, 'a')}) {
        const auto read = decode<ActorAddress>(encode(text)->bytes());
        ASSERT_FALSE(read) << text;
        EXPECT_EQ(read.error(), Errc::malformed);
        EXPECT_THAT(read.error().message(), testing::HasSubstr("not the address of an actor"));
    }
}

TEST(ActorAddressField, CountsAgainstTheLimitOfMemory) {
    const ArchiveLimits limits{.memory_base = 0};
    const auto read = [&](std::string_view text) {
        return decode<std::vector<ActorAddress>>(encode(std::vector(100, at(text)))->bytes(), limits);
    };
    EXPECT_TRUE(read("akka.tcp://a@h:1/user/x"));
    EXPECT_THAT(read("p://s@h:1/a").error().message(), testing::HasSubstr("more memory than ArchiveLimits"));
}

TEST(ActorAddressField, WithAChangedByteIsRefusedOrCanBeWrittenAgain) {
    std::mt19937 random{1}; // NOLINT(bugprone-random-generator-seed,cert-msc32-c,cert-msc51-cpp): repeatable
    const auto intact = unhex(stored(at("akka.tcp://shop@[::1]:2551/user/a")));
    for (int round = 0; round < 2000; ++round) {
        auto bytes = intact;
        const std::size_t place = random() % bytes.size();
        bytes[place] = static_cast<std::byte>(random());
        const auto read = loaded<ActorAddress>(hex(bytes));
        if (!read) continue;
        EXPECT_EQ(loaded<ActorAddress>(stored(*read)).value(), *read);
    }
}

TEST(ActorAddressField, HasAShapeThatFitsOnlyItselfAndAClass) {
    EXPECT_EQ(detail::shape_of<Request>(),
              "struct<number:i32,reply_to:actor_address,watchers:map<actor_address,option<actor_address>>>");
    const auto fits = [](std::string_view other) {
        return bool{check_fit(Shape::parse(other).value(), Shape::parse("actor_address").value())};
    };
    EXPECT_TRUE(fits("actor_address"));
    EXPECT_TRUE(fits("class"));
    for (const char* other : {"string", "struct<>", "year"}) EXPECT_FALSE(fits(other)) << other;
}

} // namespace
} // namespace muster::wire::address_fields
