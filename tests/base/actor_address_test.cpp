// SPDX-License-Identifier: Apache-2.0
#include "base/actor_access.hpp"
#include "base/actor_registry.hpp"
#include "base/incarnation_path.hpp"
#include "base/sender_cache.hpp"
#include <gtest/gtest.h>
#include <map>
#include <muster/actor_address.hpp>
#include <random>
#include <thread>
#include <tuple>
#include <unordered_set>
#include <vector>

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

TEST(ActorAddress, KeepsApartNodesThatShareAHostAndAPort) {
    const UniqueAddress one{node, Uid{1}};
    const Address other = Address::remote("akka.tcp", "b", "h", 1);
    for (int round = 0; round < 2; ++round) {
        EXPECT_EQ(ActorAddress::of_incarnation(one, "/x").value().text(),
                  "akka.tcp://a@h:1/temp/ask/uid/1/x");
        EXPECT_EQ(ActorAddress::of(other, "/x").value().node(), other);
    }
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

TEST(ActorAddress, ChecksEveryByteOfAPath) {
    for (const std::size_t size : {7, 8, 9, 17})
        for (std::size_t at = 1; at < size; ++at)
            for (int byte = 0; byte < 256; ++byte) {
                std::string path = '/' + std::string(size - 1, at % 2 == 0 ? ' ' : '~');
                path[at] = static_cast<char>(byte);
                ASSERT_EQ(ActorAddress::of(node, path).has_value(), byte >= ' ' && byte <= '~')
                    << size << ' ' << at << ' ' << byte;
            }
}

TEST(IncarnationPrefix, BeginsNoPathThatDiffersInAnyByte) {
    for (const std::int64_t uid : {std::int64_t{0}, std::int64_t{-123'456'789}, INT64_MIN, INT64_MAX}) {
        const IncarnationPrefix prefix{Uid{uid}};
        const std::string own = "/temp/ask/uid/" + std::to_string(uid) + '/';
        EXPECT_TRUE(prefix.begins(own + "user/a"));
        for (std::size_t at = 0; at < own.size(); ++at) {
            std::string other = own + "user/a";
            ++other[at];
            EXPECT_FALSE(prefix.begins(other)) << other;
            EXPECT_FALSE(prefix.begins(std::string_view{own}.substr(0, at))) << at;
        }
    }
}

TEST(ActorAddress, RefusesATextWithoutNodeOrPath) {
    for (const char* text :
         {"", "/user/x", "akka.tcp://a@h:1", "akka.tcp://a@h:port/x", "akka.tcp:///x", "://"})
        EXPECT_FALSE(ActorAddress::parse(text)) << text;
}

ActorAddress numbered_actor(std::size_t number) {
    return ActorAddress::of(node, "/user/" + std::to_string(number)).value();
}

TEST(ActorAddress, KeepsItsViewsWhileACopyLives) {
    for (const std::string& path :
         {std::string{"/a"}, std::string{"/temp/ask/7"}, "/" + std::string(1023, 'x')}) {
        ActorAddress first = ActorAddress::of(node, path).value();
        const std::string_view text = first.text();
        ActorAddress second = first;
        first = numbered_actor(1);
        const ActorAddress third = std::move(second);
        EXPECT_TRUE(second.is_nobody()); // NOLINT(bugprone-use-after-move)
        for (std::size_t i = 0; i < 1000; ++i) numbered_actor(i);
        EXPECT_EQ(text, node.to_string() + path);
        EXPECT_EQ(text.data(), third.text().data());
        EXPECT_EQ(third.node(), node);
    }
    EXPECT_EQ(ActorAddress{}.node(), Address{});
}

TEST(ActorAddress, SharesItsTextWithEqualOnes) {
    const ActorAddress one = numbered_actor(1);
    EXPECT_EQ(ActorAddress::parse(one.to_string()).value().text().data(), one.text().data());
}

TEST(ActorPlace, IsKnownForTheTextAndThePathOfAnAddressOnly) {
    using detail::ActorPlace;
    for (std::size_t length = 1; length < 500; ++length) {
        std::vector<ActorAddress> actors;
        for (char last = 'a'; last <= 'z'; ++last)
            actors.push_back(ActorAddress::of(node, std::string(length, '/') + last).value());
        for (const ActorAddress& actor : actors) {
            const ActorPlace text = ActorPlace::of(actor.text());
            const ActorPlace path = ActorPlace::of(actor.path());
            ASSERT_TRUE(text && path && !text.is_path && path.is_path && text.cell == path.cell) << length;
            ASSERT_FALSE(ActorPlace::of(actor.text().substr(1)));
            ASSERT_FALSE(ActorPlace::of(actor.to_string()));
            ASSERT_EQ(detail::ActorAccess::owner_of(actor.text()), actor);
            ASSERT_EQ(detail::ActorAccess::owner_of(actor.path()).path(), actor.path());
        }
    }
    EXPECT_FALSE(ActorPlace::of(ActorAddress{}.text()));
    EXPECT_TRUE(detail::ActorAccess::owner_of("/user/literal").is_nobody());
    EXPECT_FALSE(ActorPlace::of(ActorAddress::of(node, "/temp/ask/via/1/x/temp/ask/5").value().path()));
    EXPECT_TRUE(ActorPlace::of(ActorAddress::of(node, "/temp/ask/watch").value().path()));
}

TEST(ActorPlace, NeverHasTwoTextsUnderOneStamp) {
    std::mt19937 random{1};
    std::vector<ActorAddress> live(2000);
    std::map<std::tuple<const void*, std::uint32_t, std::uint64_t>, std::string> seen;
    std::unordered_set<const char*> memory;
    constexpr std::size_t made = 30'000;
    for (std::size_t i = 0; i < made; ++i) {
        if (i % 10'000 == 0) live.assign(live.size(), {}); // whole slabs change hands
        const ActorAddress& actor = live[random() % live.size()] =
            ActorAddress::of(node, std::string(1 + i % 3 * 30, '/') + std::to_string(i)).value();
        const auto place = detail::ActorPlace::of(actor.text());
        ASSERT_TRUE(seen.try_emplace({place.slab, place.cell, place.slab->stamp}, actor.text()).second) << i;
        memory.insert(actor.text().data());
    }
    EXPECT_LT(memory.size(), made / 3) << "cells were reused";
}

TEST(ActorAddress, TakesMemoryInProportionToTheLiveOnes) {
    const std::size_t before = detail::actor_arena_bytes_in_use();
    std::vector<ActorAddress> survivors;
    for (std::size_t i = 0; i < 100'000; ++i)
        if (const ActorAddress actor = numbered_actor(i); i % 50 == 0) survivors.push_back(actor);
    EXPECT_LE(detail::actor_arena_bytes_in_use(), before + 2 * survivors.size() * 64);
    survivors.clear();
    EXPECT_LE(detail::actor_arena_bytes_in_use(), before + detail::ActorSlab::bytes);
    for (std::uint16_t port = 1; port < 20'000; ++port)
        ASSERT_TRUE(ActorAddress::of(Address::remote("akka.tcp", "a", "gone", port), "/user/x"));
    EXPECT_LE(detail::actor_arena_bytes_in_use(), before + 1024 * detail::ActorSlab::bytes);
}

TEST(ActorAddress, OfManyNodesTakeFewSlabsAndLeaveFewNodesBehind) {
    const std::size_t bytes_before = detail::actor_arena_bytes_in_use();
    const std::size_t nodes_before = detail::registered_actor_nodes();
    std::vector<ActorAddress> many;
    for (std::uint16_t port = 1; port <= 10'000; ++port)
        many.push_back(ActorAddress::of(Address::remote("akka.tcp", "a", "many", port), "/user/x").value());
    EXPECT_LE(detail::actor_arena_bytes_in_use(),
              bytes_before + detail::ActorCells::sparse_slabs_max * detail::ActorSlab::bytes);
    EXPECT_FALSE(detail::ActorPlace::of(many.back().text()));
    EXPECT_EQ(many.back(), ActorAddress::parse("akka.tcp://a@many:10000/user/x").value());

    many.clear();
    EXPECT_LE(detail::registered_actor_nodes(), nodes_before + 512);
    const ActorAddress later = ActorAddress::parse("akka.tcp://a@later:1/user/x").value();
    EXPECT_TRUE(detail::ActorPlace::of(later.text()));
}

TEST(ActorAddress, MayBeMadeOnOneThreadWhileAnEqualOneEndsOnAnother) {
    std::vector<std::jthread> threads;
    for (int t = 0; t < 4; ++t)
        threads.emplace_back([] {
            for (std::size_t i = 0; i < 20'000; ++i) {
                const ActorAddress actor = numbered_actor(i % 3);
                const ActorAddress other = numbered_actor(100 + i);
                ASSERT_EQ(actor.path(), "/user/" + std::to_string(i % 3));
            }
        });
}

TEST(SenderCache, ComparesPeerAndTextWhenHashesAreEqual) {
    const auto cache = std::make_unique<SenderCache>();
    const UniqueAddress peer{node, Uid{1}};
    const UniqueAddress other{Address::remote("akka.tcp", "a", "h", 2), Uid{1}};
    cache->offer({peer, "/user/1", 7}, numbered_actor(1));
    ASSERT_NE(cache->find({peer, "/user/1", 7}), nullptr);
    EXPECT_EQ(*cache->find({peer, "/user/1", 7}), numbered_actor(1));
    EXPECT_EQ(cache->find({peer, "/user/2", 7}), nullptr);
    EXPECT_EQ(cache->find({other, "/user/1", 7}), nullptr);
}

TEST(SenderCache, LearnsFrequentSendersWhenItIsFullOfTemporaryOnes) {
    const auto cache = std::make_unique<SenderCache>();
    const UniqueAddress peer{node, Uid{1}};
    const auto hits = [&](std::size_t first, std::size_t count) {
        std::size_t found = 0;
        for (std::size_t i = first; i < first + count; ++i) {
            const ActorAddress sender = numbered_actor(i);
            if (cache->find({peer, sender.text()}))
                ++found;
            else
                cache->offer({peer, sender.text()}, sender);
        }
        return found;
    };
    ASSERT_EQ(hits(1000, 20'000), 0U);
    for (int round = 0; round < 150; ++round) hits(0, 200);
    hits(100'000, 2000);
    EXPECT_GT(hits(0, 200), 180U);
}

TEST(SenderCache, EndsWithItsThreadAndIsNotMadeAgainByALaterDestructor) {
    struct Later {
        ~Later() { EXPECT_EQ(SenderCache::of_this_thread(), nullptr); }
    };
    const ActorAddress sender = numbered_actor(1);
    const auto& references = detail::ActorCell::of(sender.text().data()).references;
    std::thread{[&] {
        thread_local const Later later;
        SenderCache::of_this_thread()->offer({{node, Uid{1}}, sender.text()}, sender);
        EXPECT_EQ(references, 2U);
    }}.join();
    EXPECT_EQ(references, 1U);
}

} // namespace
} // namespace muster
