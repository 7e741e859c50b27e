// SPDX-License-Identifier: Apache-2.0
/// The rows of the `muster` command in this build. Each has the CPU time of the command and of the node.
#include "large_view.hpp"
#include "rows.hpp"
#include <muster/management/server.hpp>
#include <muster/testing/process.hpp>

namespace muster::bench {
namespace {

double run_of_command(const std::string& word, std::size_t members) {
    LargeView view{members};
    const auto server = management::ManagementServer::start(*view.runtime, view.node, {.port = 0}).value();
    const std::vector<std::string> command{testing::beside_this_program("../src/tools/muster"), "--url",
                                           "http://" + server.local().to_string(), word};
    return cpu_per(5, [&] {
        for (int n = 0; n < 5; ++n) {
            auto process = testing::Process::start(command).value();
            view.run_until([&] { return process.ends({}).has_value(); });
            require(process.ends() == 0);
        }
    });
}

} // namespace

void add_command_rows() {
    add_rows("command/start_up/by_members", {2}, std::bind_front(run_of_command, "--version"));
    for (const std::string word : {"members", "status"})
        add_rows("command/" + word + "/by_members", {10, 1000}, std::bind_front(run_of_command, word));
}

} // namespace muster::bench
