// SPDX-License-Identifier: Apache-2.0
#include "bootstrap_command.hpp"

#include "answers.hpp"
#include "base/byte_encoding.hpp"
#include "table.hpp"
#include "views.hpp"
#include <array>
#include <cstdio>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

namespace muster::tools {
namespace {

/// Adds their addresses to `off`, and returns the text that names them.
std::string add_silent_nodes(const boost::json::array& silent, std::vector<std::string>& off) {
    std::string text = "These nodes do not reply:\n";
    for (const boost::json::value& hold : silent) {
        off.emplace_back(short_address(text_at(hold, "node")));
        text += fmt::format("  {}  {}\n", for_terminal(off.back()), for_terminal(text_at(hold, "reason")));
    }
    return text + "If one of them is only cut off, a new cluster would run the same entities beside it.\n";
}

} // namespace

Confirmation terminal_confirmation() {
    if (::isatty(STDIN_FILENO) != 1) return {};
    return [](const std::string& question) {
        std::fputs(question.c_str(), stderr);
        std::array<char, 64> line{};
        return std::fgets(line.data(), static_cast<int>(line.size()), stdin) != nullptr &&
               std::string_view{line.data()} == "yes\n";
    };
}

result<Answer> request_bootstrap(Client& client, const MusterOptions& options, const Confirmation& confirm) {
    std::vector<std::string> off = options.confirmed_off;
    const char* const closed_is_off = options.closed_is_off ? "&closedIsOff=true" : "";
    for (;;) {
        const std::string nodes = fmt::format("{}", fmt::join(off, ","));
        auto answer = client.put("/cluster/bootstrap", "off=" + percent_encoded(nodes) + closed_is_off);
        if (!answer || !confirm) return answer;
        const boost::json::value reply = parsed(answer->body);
        const boost::json::array& silent = list_at(reply, "silent");
        if (silent.empty()) return answer;
        if (!confirm(add_silent_nodes(silent, off) + "Are they all off? Type yes to form a cluster: "))
            return answer;
    }
}

std::string bootstrap_advice(const Answer& refusal, std::vector<std::string> off) {
    if (refusal.status == 404) return "Check the URL.\n";
    if (refusal.status == 401)
        return "Repeat the command with --token-file and the node's management-write-token-file.\n";
    if (refusal.status == 405)
        return "Restart one waiting node with management-writes and management-write-token-file, and ask "
               "that node.\n";
    const boost::json::value reply = parsed(refusal.body);
    const boost::json::array& silent = list_at(reply, "silent");
    if (silent.empty()) return {};
    const std::string nodes = add_silent_nodes(silent, off);
    return fmt::format("{}Make sure that they are off. Then repeat the command with --confirm-off {}\n",
                       nodes, for_terminal(fmt::format("{}", fmt::join(off, ","))));
}

} // namespace muster::tools
