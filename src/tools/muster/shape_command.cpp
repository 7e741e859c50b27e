// SPDX-License-Identifier: Apache-2.0
#include "shape_command.hpp"

#include "base/byte_encoding.hpp"
#include "table.hpp"
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <map>

namespace muster::tools {
namespace {

std::int64_t counted_rows(const boost::json::value& shape) {
    // A page has at most some thousands, and what a node answers is not trusted.
    constexpr std::int64_t rows_max = 1'000'000'000;
    const boost::json::value& rows = at(shape, "rows");
    return rows.is_int64() ? std::clamp<std::int64_t>(rows.get_int64(), 0, rows_max) : 0;
}

/// The rows of the pages so far.
class ShapeTotals {
public:
    void add(const boost::json::value& page) {
        for (const auto& shape : list_at(page, "shapes"))
            rows_by_tag_[text_at(shape, "tag")] += counted_rows(shape);
        untagged_rows_ += counted_rows(at(page, "untagged"));
    }

    /// `last` has been added. It lacks the unrecorded tags of earlier pages.
    boost::json::object write_into(boost::json::object last) && {
        boost::json::array& shapes =
            last["shapes"].is_array() ? last["shapes"].get_array() : last["shapes"].emplace_array();
        for (boost::json::value& shape : shapes) {
            const auto total = rows_by_tag_.extract(text_at(shape, "tag"));
            if (total && at(shape, "rows").is_number()) shape.get_object()["rows"] = total.mapped();
        }
        for (const auto& [tag, rows] : rows_by_tag_)
            if (rows > 0) shapes.push_back({{"tag", tag}, {"recorded", false}, {"rows", rows}});
        if (boost::json::value& untagged = last["untagged"]; at(untagged, "rows").is_number())
            untagged.get_object()["rows"] = untagged_rows_;
        return last;
    }

private:
    std::map<std::string, std::int64_t> rows_by_tag_;
    std::int64_t untagged_rows_ = 0;
};

std::string rows_cell(const boost::json::value& shape) {
    return at(shape, "rows").is_number() ? text_at(shape, "rows") : "?";
}

std::string standing_of_shape(const boost::json::value& shape) {
    if (flag_at(shape, "own"))
        return flag_at(shape, "recorded") ? "this host's" : "this host's, not recorded";
    if (!flag_at(shape, "recorded")) return "not recorded";
    return at(shape, "misfit").is_null() ? "fits" : "does not fit";
}

std::string standing_of_untagged(const boost::json::value& untagged) {
    if (at(untagged, "tag").is_null()) return "not checked";
    return (flag_at(untagged, "assumed") ? "assumed to be " : "named as ") + text_at(untagged, "tag");
}

} // namespace

bool is_shape_action(std::string_view action) noexcept {
    return action == "shapes" || action == "forget-shape" || action == "assume-shape";
}

result<Answer> join_shape_pages(const std::function<result<Answer>(const std::string& from)>& get_page) {
    constexpr std::size_t pages_max = 1'000'000; // each covers 10 000 rows
    ShapeTotals totals;
    std::string from;
    for (std::size_t pages = 0; pages < pages_max; ++pages) {
        auto answer = get_page(from);
        if (!answer || answer->status != 200) return answer;
        const boost::json::value page = parsed(answer->body);
        const std::string before = std::exchange(from, text_at(page, "next"));
        if (!page.is_object() || (!from.empty() && from == before)) break;
        totals.add(page);
        if (!from.empty()) continue;
        answer->body = boost::json::serialize(std::move(totals).write_into(page.get_object()));
        return answer;
    }
    return Error{Errc::malformed, "/cluster/entity-shapes", "its pages do not come to an end"};
}

result<Answer> ask_about_shapes(Client& client, const MusterOptions& options) {
    const std::string type = "type=" + percent_encoded(options.argument);
    if (options.entity.action != "shapes")
        return client.put(
            "/cluster/entity-shapes",
            fmt::format("{}&operation={}&tag={}", type, options.entity.action, percent_encoded(options.key)));
    return join_shape_pages([&client, &type](const std::string& from) {
        return client.get(fmt::format("/cluster/entity-shapes?{}&from={}", type, percent_encoded(from)));
    });
}

std::string shapes_view(std::string_view response, bool coloured) {
    const boost::json::value answer = parsed(response);
    if (const std::string tag = text_at(answer, "forgotten"); !tag.empty())
        return "shape " + for_terminal(tag) + " is forgotten\n";
    if (const std::string tag = text_at(answer, "assumed"); !tag.empty())
        return "untagged states count as shape " + for_terminal(tag) + '\n';

    Table table{{"TAG", "ROWS", "STATUS", "SHAPE"}};
    std::string misfits;
    for (const auto& shape : list_at(answer, "shapes")) {
        table.add(
            {text_at(shape, "tag"), rows_cell(shape), standing_of_shape(shape), text_at(shape, "shape")});
        if (const std::string why = text_at(shape, "misfit"); !why.empty())
            misfits += for_terminal(text_at(shape, "tag") + ": " + why) + '\n';
    }
    const boost::json::value& untagged = at(answer, "untagged");
    table.add({"none", rows_cell(untagged), standing_of_untagged(untagged), ""});
    return table.text(coloured) + misfits + "answered by " + for_terminal(text_at(answer, "answeredBy")) +
           '\n';
}

} // namespace muster::tools
