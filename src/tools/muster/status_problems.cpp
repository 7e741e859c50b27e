// SPDX-License-Identifier: Apache-2.0
#include "status_problems.hpp"

#include "answers.hpp"
#include "table.hpp"
#include <fmt/format.h>
#include <set>

namespace muster::tools {

boost::json::array fetch_problems(Client& client, replies::StatusReplies status, std::string& trouble) {
    status.shards = look(client, "/cluster/shards", trouble);
    status.workers = look(client, "/cluster/workers", trouble);
    return replies::problems_in(status);
}

std::string status_problems_view(const boost::json::array& problems, bool coloured) {
    std::string text;
    for (const boost::json::value& problem : problems) {
        const std::string title = text_at(problem, "cause") + ": " + text_at(problem, "name");
        text +=
            fmt::format("{:<12} {}  {}\n", "problem", in_colour(for_terminal(title), Colour::Red, coloured),
                        for_terminal(text_at(problem, "text")));
    }
    return text.empty() ? fmt::format("{:<12} {}\n", "problems", in_colour("none", Colour::Green, coloured))
                        : text;
}

std::string brief_problems_view(const boost::json::array& problems, bool coloured) {
    std::string text;
    std::set<std::string> headings;
    for (const boost::json::value& problem : problems)
        if (const auto heading = text_at(problem, "cause") + ": " + text_at(problem, "name");
            headings.insert(heading).second)
            text += in_colour(for_terminal(heading), Colour::Red, coloured) + "  " +
                    for_terminal(text_at(problem, "text")) + '\n';
    return text.empty() ? text : text + '\n';
}

} // namespace muster::tools
