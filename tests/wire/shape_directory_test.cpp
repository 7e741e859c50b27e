// SPDX-License-Identifier: Apache-2.0
/// ShapeDirectory: verdicts, relays, the limits of a log, and logs that a peer has damaged.
#include "wire/shape_directory.hpp"

#include "base/split_mix64.hpp"
#include <gtest/gtest.h>
#include <muster/wire/detail/shape_of.ipp>
#include <string>
#include <vector>

namespace muster::wire::directory_test {
namespace {

using namespace std::chrono_literals;
using detail::MessageFormat;
using detail::MessageSource;

struct Order {
    long account = 0;
    long cents = 0;
};
struct SwappedOrder {
    long cents = 0;
    long account = 0;
};
struct LongerOrder {
    long account = 0;
    long cents = 0;
    long fee = 0;
};
template <class Inner>
struct Basket {
    std::vector<Inner> orders;
};

template <class T>
detail::MessageUse use(std::string_view key = "order", MessageFormat format = MessageFormat::Serializer) {
    return {&detail::message_type<T>, detail::new_naming(), key, key, format, false};
}

struct Party {
    explicit Party(std::uint16_t port) : self(Address::remote("akka", "test", "host", port), Uid{port}) {}

    /// Returns the hold of a session.
    ShapeDirectory::Hold learn(const Party& peer) {
        return shapes.receive(peer.self, 0, peer.shapes.log_from(0), true).value();
    }
    std::string refusal(const detail::MessageUse& reader, const Party& peer, std::uint8_t relay = 0) {
        const auto fit = shapes.check(reader, {&peer.self, relay});
        return fit ? "" : fit.error().advice;
    }

    UniqueAddress self;
    std::vector<bool> reports;
    ShapeDirectory shapes{self.address(), [this](const UniqueAddress&, const Error&, bool is_first) {
                              reports.push_back(is_first);
                          }};
};

class ShapeDirectories : public testing::Test {
protected:
    Party writer{1};
    Party reader{2};
    Party third{3};
};

TEST_F(ShapeDirectories, AMisfitNamesTheFieldTheTypeAndBothNodesAndIsFirstOnce) {
    writer.shapes.declare(use<Order>()).value();
    reader.learn(writer);
    const std::string why = reader.refusal(use<SwappedOrder>(), writer);
    EXPECT_TRUE(why.starts_with("order.account (muster::wire::directory_test::")) << why;
    EXPECT_NE(why.find("Order from host:1, read on host:2): it was written as field 1 and is now field 2"),
              std::string::npos)
        << why;
    EXPECT_EQ(reader.refusal(use<SwappedOrder>(), writer), why);
    EXPECT_EQ(reader.reports, (std::vector{true, false}));
}

TEST_F(ShapeDirectories, ANewDeclarationEndsTheFastPathOnlyWhileItDoesNotFit) {
    const detail::MessageUse own = use<Order>();
    const auto is_fast = [&] { return reader.shapes.fits_all(*own.type, own.naming); };
    EXPECT_FALSE(is_fast());
    writer.shapes.declare(use<LongerOrder>()).value();
    reader.learn(writer);
    EXPECT_EQ(reader.refusal(own, writer), "");
    EXPECT_TRUE(is_fast());

    third.shapes.declare(use<SwappedOrder>()).value();
    reader.learn(third);
    EXPECT_FALSE(is_fast());
    EXPECT_EQ(reader.refusal(own, writer), "");
    EXPECT_FALSE(is_fast());
    EXPECT_NE(reader.refusal(own, third), "");

    for (const Instant now : {Instant{}, Instant{} + 1min})
        reader.shapes.sweep(now, [&](const UniqueAddress& peer) { return peer == writer.self; });
    EXPECT_EQ(reader.refusal(own, writer), "");
    EXPECT_TRUE(is_fast());
}

TEST_F(ShapeDirectories, BincodeGainsNoFieldAndAFormatDoesNotChange) {
    writer.shapes.declare(use<Basket<Order>>("basket", MessageFormat::Bincode)).value();
    reader.learn(writer);
    EXPECT_EQ(reader.refusal(use<Basket<Order>>("basket", MessageFormat::Bincode), writer), "");
    EXPECT_TRUE(reader.refusal(use<Basket<LongerOrder>>("basket", MessageFormat::Bincode), writer)
                    .starts_with("basket.orders[].fee "));
    EXPECT_NE(reader.refusal(use<Basket<Order>>("basket"), writer).find("written in bincode"),
              std::string::npos);
}

TEST_F(ShapeDirectories, OfSeveralTypesUnderOneKeyTheReadersOwnCountsAndOtherwiseAll) {
    writer.shapes.declare(use<Order>()).value();
    writer.shapes.declare(use<SwappedOrder>()).value();
    reader.learn(writer);
    EXPECT_EQ(reader.refusal(use<Order>(), writer), "");
    EXPECT_EQ(reader.refusal(use<SwappedOrder>(), writer), "");
    EXPECT_NE(reader.refusal(use<LongerOrder>(), writer), "");
}

TEST_F(ShapeDirectories, ARelayHasTheWritersShapeAndNotTheForwarders) {
    writer.shapes.declare(use<Order>()).value();
    third.shapes.declare(use<SwappedOrder>()).value();
    third.learn(writer);
    EXPECT_EQ(third.shapes.relay("order", {&writer.self, 0}).value(), 1);
    EXPECT_EQ(third.shapes.relay("order", {&third.self, 0}).value(), 2);
    EXPECT_EQ(third.shapes.relay("order", {&writer.self, 0}).value(), 1);
    EXPECT_EQ(third.shapes.relay("other", {&writer.self, 0}).value(), MessageSource::unknown_relay);
    reader.learn(third);
    EXPECT_EQ(reader.refusal(use<Order>(), third, 1), "");
    EXPECT_NE(reader.refusal(use<Order>(), third, 2), "");
    EXPECT_EQ(reader.refusal(use<Order>(), third, MessageSource::unknown_relay), "");
}

TEST_F(ShapeDirectories, RelaysAreLimitedAndLeaveRoomForTheNodesOwnTypes) {
    for (int build = 0; build <= ShapeDirectory::relays_max; ++build) {
        const UniqueAddress peer{writer.self.address(), Uid{build + 1}};
        const std::string log = encode_declaration({.key = "order", .type_name = std::to_string(build)}, 0);
        third.shapes.receive(peer, 0, log, true).value();
        const auto relay = third.shapes.relay("order", {&peer, 0});
        if (build < ShapeDirectory::relays_max)
            EXPECT_EQ(relay.value(), build + 1);
        else
            EXPECT_EQ(relay.error().code, Errc::limit_reached);
    }
    EXPECT_TRUE(third.shapes.declare(use<Order>()));
}

TEST_F(ShapeDirectories, AFullLogRefusesAFurtherTypeAndIsAcceptedByAPeer) {
    result<void> declared;
    for (int key = 0; declared; ++key) declared = writer.shapes.declare(use<Order>(std::to_string(key)));
    EXPECT_EQ(declared.error().code, Errc::limit_reached);
    EXPECT_LE(writer.shapes.log_bytes(), ShapeDirectory::share_bytes_max);
    reader.learn(writer);

    const auto more = reader.shapes.receive(writer.self, writer.shapes.log_bytes(),
                                            encode_declaration({.key = std::string(1000, 'k')}, 0), true);
    EXPECT_EQ(more.error().code, Errc::malformed);
}

TEST_F(ShapeDirectories, ALogHoldsAsManyWideTypesAsNarrowOnes) {
    static const detail::MessageType wide{[] { return std::string{"Wide"}; },
                                          [] {
                                              std::string shape = "struct<first:i64";
                                              for (int field = 0; field < 80; ++field)
                                                  shape +=
                                                      ",customer_name" + std::to_string(field) + ":string";
                                              return shape + ">";
                                          }};
    for (std::size_t type = 0; type < ShapeDirectory::share_records_max; ++type) {
        const std::string key = std::to_string(type);
        ASSERT_TRUE(writer.shapes.declare({&wide, detail::new_naming(), key, key})) << type;
    }
    constexpr std::size_t part = 1024;
    for (std::size_t at = 0; at < writer.shapes.log_bytes(); at += part)
        reader.shapes.receive(writer.self, at, writer.shapes.log_from(at, part), true).value();
    EXPECT_NE(reader.refusal(use<Order>("4095"), writer), "");

    const std::size_t accepted = writer.shapes.log_bytes_for_0_15();
    EXPECT_LE(accepted, 256U * 1024U);
    EXPECT_GT(accepted, 254U * 1024U);
}

TEST_F(ShapeDirectories, ALogThatIsCutAnywhereIsCompletedByItsRepetition) {
    writer.shapes.declare(use<Order>("first")).value();
    writer.shapes.declare(use<Order>()).value();
    const std::string log = writer.shapes.log_from(0);
    for (std::size_t cut = 0; cut < log.size(); ++cut) {
        Party fresh{4};
        fresh.shapes.receive(writer.self, 0, log.substr(0, cut), true).value();
        EXPECT_EQ(fresh.shapes.receive(writer.self, cut + 1, "x", true).error().code, Errc::malformed);
        fresh.learn(writer);
        EXPECT_EQ(fresh.shapes.received_bytes(writer.self), log.size());
        EXPECT_NE(fresh.refusal(use<SwappedOrder>(), writer), "");
    }
}

TEST_F(ShapeDirectories, ALogStaysWhileItIsHeldOrNeededAndItsMemoryIsReturned) {
    writer.shapes.declare(use<Order>()).value();
    ShapeDirectory::Hold session = reader.learn(writer);
    Instant now{};
    const auto sweep = [&](int times, bool is_needed) {
        for (; times > 0; --times)
            reader.shapes.sweep(now += 1min, [&](const UniqueAddress&) { return is_needed; });
        return reader.shapes.received_bytes(writer.self) != 0;
    };
    EXPECT_TRUE(sweep(3, false));
    session.reset();
    EXPECT_TRUE(sweep(3, true));
    EXPECT_TRUE(sweep(1, false));
    EXPECT_FALSE(sweep(1, false));
    EXPECT_EQ(reader.shapes.bytes(), 0U);
}

TEST_F(ShapeDirectories, NonMembersCannotTakeTheMemoryOfMembers) {
    result<ShapeDirectory::Hold> taken;
    for (std::int64_t uid = 10; taken; ++uid) {
        const Declaration large{.key = std::to_string(uid), .shape = std::string(200'000, 'x')};
        taken =
            reader.shapes.receive({third.self.address(), Uid{uid}}, 0, encode_declaration(large, 0), false);
    }
    EXPECT_EQ(taken.error().code, Errc::limit_reached);
    EXPECT_LT(reader.shapes.bytes(), ShapeDirectory::bytes_max / 2 + ShapeDirectory::share_bytes_max);
    writer.shapes.declare(use<Order>()).value();
    EXPECT_TRUE(reader.learn(writer));
}

TEST_F(ShapeDirectories, ADamagedLogIsRefusedOrJudgedAndLeavesNoMemory) {
    writer.shapes.declare(use<Basket<Order>>()).value();
    writer.shapes.declare(use<Order>()).value();
    SplitMix64 random{1};
    int refused = 0;
    for (int round = 0; round < 2000; ++round) {
        std::string log = writer.shapes.log_from(0);
        for (int damage = 0; damage < 3; ++damage) {
            const std::size_t at = random() % log.size();
            log[at] = static_cast<char>(random());
        }
        Party fresh{4};
        if (!fresh.shapes.receive(writer.self, 0, log, false)) ++refused;
        EXPECT_LT(fresh.refusal(use<SwappedOrder>(), writer).size(), 4096U);
        for (const Instant now : {Instant{}, Instant{} + 1min})
            fresh.shapes.sweep(now, [](const UniqueAddress&) { return false; });
        ASSERT_EQ(fresh.shapes.bytes(), 0U);
    }
    EXPECT_GT(refused, 0);
}

TEST_F(ShapeDirectories, ATypeThatStartsAgainGetsTheSameAliasForEachKey) {
    const detail::MessageType& order = detail::message_type<Order>;
    const detail::MessageType* const first = &writer.shapes.alias(order, "a");
    EXPECT_EQ(&writer.shapes.alias(order, "a"), first);
    EXPECT_NE(&writer.shapes.alias(order, "b"), first);
    EXPECT_NE(&writer.shapes.alias(detail::message_type<LongerOrder>, "a"), first);
    EXPECT_EQ(first->shape(), order.shape());
}

} // namespace
} // namespace muster::wire::directory_test
