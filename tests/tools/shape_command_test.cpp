// SPDX-License-Identifier: Apache-2.0
#include "tools/muster/shape_command.hpp"

#include <gmock/gmock.h>
#include <map>

namespace muster::tools {
namespace {

/// A page that is not given is refused.
result<Answer> joined_shapes(const std::map<std::string, std::string>& pages) {
    return join_shape_pages([&pages](const std::string& from) -> result<Answer> {
        return pages.contains(from) ? Answer{200, pages.at(from), {}} : Answer{503, {}, {}};
    });
}

TEST(ShapePages, AddUpTheRowsOfEachTag) {
    const std::map<std::string, std::string> pages{
        {"", R"({"shapes":[{"tag":"1","rows":2},{"tag":"9","rows":4}],"untagged":{"rows":1},"next":"aa"})"},
        {"aa", R"({"shapes":[{"tag":"1","rows":3}],"untagged":{"rows":7}})"}};
    EXPECT_EQ(
        joined_shapes(pages).value().body,
        R"({"shapes":[{"tag":"1","rows":5},{"tag":"9","recorded":false,"rows":4}],"untagged":{"rows":8}})");
}

TEST(ShapePages, AreNoListIfOneIsRefusedOrTheyDoNotEnd) {
    EXPECT_EQ(joined_shapes({{"", R"({"next":"aa"})"}}).value().status, 503);
    EXPECT_EQ(joined_shapes({{"", R"({"next":"aa"})"}, {"aa", R"({"next":"aa"})"}}).error(), Errc::malformed);
}

TEST(ShapesView, SaysWhichShapesFitAndWhatUntaggedRowsCountAs) {
    const auto* const list = R"({"answeredBy": "a", "untagged": {"rows": 20, "tag": "1", "assumed": true},
        "shapes": [{"tag": "1", "recorded": true, "rows": 0, "shape": "f64", "misfit": "state: why"},
                   {"tag": "2", "recorded": false, "own": true, "shape": "i64"}]})";
    EXPECT_EQ(shapes_view(list, false), "TAG   ROWS  STATUS                     SHAPE\n"
                                        "1     0     does not fit               f64\n"
                                        "2     ?     this host's, not recorded  i64\n"
                                        "none  20    assumed to be 1            \n"
                                        "1: state: why\n"
                                        "answered by a\n");
}

TEST(ShapeArguments, AreATagForTheChangesOnly) {
    const auto is_accepted = [](std::vector<const char*> words) {
        words.insert(words.begin(), {"muster", "entity"});
        return std::holds_alternative<MusterOptions>(
            parse_muster_options(static_cast<int>(words.size()), words.data()));
    };
    EXPECT_TRUE(is_accepted({"shapes", "accounts"}));
    EXPECT_TRUE(is_accepted({"assume-shape", "accounts", "17"}));
    EXPECT_FALSE(is_accepted({"shapes", "accounts", "17"}));
    EXPECT_FALSE(is_accepted({"forget-shape", "accounts"}));
    EXPECT_FALSE(is_accepted({"forget-shape", "accounts", "alice"}));
}

} // namespace
} // namespace muster::tools
