// SPDX-License-Identifier: Apache-2.0
/// muster-node: the ready-made node. `muster-node --help` and operations.md describe it.
#include "base/journal.hpp"
#include "base/line_writer.hpp"
#include "node_app.hpp"
#include <exception>
#include <string>

int main(int argc, char** argv) try {
    using muster::tools::Console;
    if (!Console::fill_standard_descriptors()) return static_cast<int>(muster::config::ExitCode::CannotStart);
    Console::block_signals();
    return muster::tools::NodeApp{}.run(argc, argv);
} catch (const std::exception& error) {
    // Out of descriptors, threads or memory in a function that reports no Error.
    muster::stderr_lines().write(muster::journal_prefix(muster::LogLevel::Error) +
                                 std::string("muster-node: ") + error.what());
    return static_cast<int>(muster::config::ExitCode::CannotStart);
}
