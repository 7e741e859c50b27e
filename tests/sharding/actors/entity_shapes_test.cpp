// SPDX-License-Identifier: Apache-2.0
/// The checks of a build against a database or a file, without a node of that build.
#include <muster/sharding/entity_shapes.hpp>

#include "shape_nodes.hpp"
#include <filesystem>
#include <fstream>
#include <muster/sim/world/entity_kit.hpp>
#include <random>
#include <unistd.h>

namespace muster::test::state_shapes {
namespace {

template <class Amount, class Total>
struct Booking {
    static constexpr auto manifest = "booking";
    using Reply = Total;
    Amount cents{};
};
template <class Amount, class Total>
struct Journal : DurableActor<Journal<Amount, Total>, Booking<Amount, Total>> {
    Total on(const Booking<Amount, Total>& /*booking*/) { return {}; }
    long state = 0;
};

class BuildCheck : public ShapeNodes {
protected:
    void TearDown() override { std::filesystem::remove(path); }
    void save(const std::string& text) const { std::ofstream{path} << text; }

    const StoreScope scope{"test", "default", "probes"};
    const std::string path = testing::TempDir() + "muster-shapes-" + to_string(getpid()) + ".json";
};

const auto names_the_field = FailsWith(Errc::mismatch, HasSubstr("state.limit"));

TEST_F(BuildCheck, AgainstTheDatabaseItAgreesWithAHostAndChangesNothing) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    EXPECT_THAT(check_entity_shapes<Account<Swapped>>(*store, scope), names_the_field);
    EXPECT_TRUE(check_entity_shapes<Account<Appended>>(*store, scope));
    EXPECT_TRUE(check_entity_shapes<Converting>(*store, scope));
    EXPECT_THAT(recorded(), ElementsAre(shape_of<First>()));

    ASSERT_TRUE(operate(sharding::erase_manifest, "a"));
    EXPECT_TRUE(check_entity_shapes<Account<Swapped>>(*store, scope));
}

TEST_F(BuildCheck, AMisspeltNameDoesNotPass) {
    record({shape_of<First>()});
    EXPECT_THAT(check_entity_shapes<Account<First>>(*store, {"tset", "default", "probes"}),
                FailsWith(Errc::not_found, HasSubstr("tset")));
}

TEST_F(BuildCheck, AListOfShapesCountsThoseWithRowsAndThatOfItsHost) {
    record({shape_of<Swapped>()});
    const auto first = deploy<Account<First>>();
    save(operate(sharding::list_shapes_manifest, "").value());
    EXPECT_TRUE(check_entity_shapes<Account<Appended>>(path));
    EXPECT_THAT((check_entity_shapes<Journal<long, long>>(path)),
                FailsWith(Errc::mismatch, HasSubstr("struct")));

    store_untagged("a", Swapped{});
    save(operate(sharding::list_shapes_manifest, "").value());
    EXPECT_THAT(check_entity_shapes<Account<Appended>>(path),
                FailsWith(Errc::mismatch, HasSubstr("only assumed")));
}

TEST_F(BuildCheck, TheListOfARefusedHostDoesNotAdmitItsRelease) {
    record({shape_of<First>()});
    store_untagged("a", First{});
    const auto swapped = deploy<Account<Swapped>>();
    save(operate(sharding::list_shapes_manifest, "").value());
    EXPECT_THAT(check_entity_shapes<Account<Swapped>>(path), names_the_field);
    EXPECT_TRUE(check_entity_shapes<Account<Appended>>(path));
}

TEST_F(BuildCheck, TheFileOfAnEarlierBuildAlsoChecksMessagesAndReplies) {
    save(entity_shapes_json<Account<First>>());
    EXPECT_THAT(check_entity_shapes<Account<Swapped>>(path), names_the_field);
    EXPECT_TRUE(check_entity_shapes<Account<Appended>>(path));

    save(entity_shapes_json<Journal<long, long>>());
    EXPECT_TRUE((check_entity_shapes<Journal<int, int>>(path)));
    EXPECT_THAT((check_entity_shapes<Journal<double, long>>(path)),
                FailsWith(Errc::mismatch, HasSubstr("booking.cents")));
    EXPECT_THAT((check_entity_shapes<Journal<long, double>>(path)),
                FailsWith(Errc::mismatch, HasSubstr("the reply to booking")));
}

TEST_F(BuildCheck, ABadFileDoesNotPass) {
    EXPECT_THAT(check_entity_shapes<Account<First>>(path), FailsWith(Errc::io, HasSubstr(path)));
    for (const char* text :
         {"", "{}", "[]", R"({"shapes":[{"shape":"list<","own":true}],"untagged":{},"messages":[]})",
          R"({"shapes":[],"untagged":{},"messages":[],"next":"61"})"}) {
        save(text);
        EXPECT_THAT(check_entity_shapes<Account<First>>(path), FailsWith(Errc::malformed, HasSubstr(path)))
            << text;
    }
}

TEST_F(BuildCheck, AMutatedFileIsReadOrRefused) {
    const std::string text = entity_shapes_json<Account<First>>();
    std::mt19937 random{1};
    std::map<Errc, int> failures;
    for (int round = 0; round < 300; ++round) {
        std::string mutated = text;
        const std::size_t at = random() % text.size();
        mutated[at] = text[random() % text.size()];
        save(mutated);
        if (const auto fits = check_entity_shapes<Account<Swapped>>(path); !fits)
            ++failures[fits.error().code];
    }
    EXPECT_THAT(failures,
                testing::UnorderedElementsAre(testing::Key(Errc::malformed), testing::Key(Errc::mismatch)));
}

TEST_F(BuildCheck, TheKitChecksAStartedTypeUnderItsName) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    save(entity_shapes_json<Account<First>>());
    sim::EntityKit kit{{.nodes = 1}};
    kit.start<Account<Swapped>>({.name = "probes"});
    EXPECT_THAT(kit.check_shapes<Account<Swapped>>(*store, "test"), names_the_field);
    EXPECT_THAT(sim::EntityKit::check_shapes<Account<Swapped>>(path), names_the_field);
}

} // namespace
} // namespace muster::test::state_shapes
