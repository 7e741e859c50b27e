// SPDX-License-Identifier: Apache-2.0
/// The setting state-directory, which is a path, off, or left to $STATE_DIRECTORY.
#include <muster/config/config.hpp>

#include "scratch_file.hpp"
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <variant>

namespace muster::config {
namespace {

std::optional<std::string> state_directory_from(const Items& arguments, const Items& environment = {}) {
    return std::get<Config>(load({}, arguments, environment)).node.daemon.state_directory;
}

TEST(StateDirectorySetting, IsAPathOrOffAndOtherwiseLeftToTheNode) {
    EXPECT_EQ(state_directory_from({}), std::nullopt);
    EXPECT_EQ(state_directory_from({"--state-directory", "/var/lib/a"}), "/var/lib/a");
    EXPECT_EQ(state_directory_from({}, {"MUSTER_STATE_DIRECTORY=/var/lib/b"}), "/var/lib/b");
    EXPECT_EQ(state_directory_from({"--state-directory", "off"}), "");
}

TEST(StateDirectorySetting, MeansTheSameInASavedConfiguration) {
    for (Items arguments : {Items{}, {"--state-directory=off"}, {"--state-directory=/var/lib/a"}}) {
        const auto given = state_directory_from(arguments);
        arguments.emplace_back("--print-config");
        const Items environment{"STATE_DIRECTORY=/var/lib/unit"};
        const ScratchFile saved{std::get<EarlyExit>(load({}, arguments, environment)).output};
        EXPECT_EQ(state_directory_from({"--config", saved.path()}), given);
    }
}

} // namespace
} // namespace muster::config
