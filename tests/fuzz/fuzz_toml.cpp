// SPDX-License-Identifier: Apache-2.0
/// Any text as muster-node's configuration: settings, or an error on one line.
#include "config/config_file.hpp"

#include "base/ensure.hpp"
#include <cstdint>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    static const auto known = [] {
        muster::config::Settings settings;
        for (const char* const name : {"listen", "seed", "stable-after", "management-writes"})
            settings.add(name, {}, {});
        return settings;
    }();
    const auto parsed =
        muster::config::parse_config({reinterpret_cast<const char*>(data), size}, "fuzz.toml", known);
    if (!parsed) {
        MUSTER_ENSURE(!parsed.error().subject.empty(), "an error names its place");
        return 0;
    }
    for (const auto& [name, setting] : *parsed)
        MUSTER_ENSURE(known.find(name) != nullptr, "only known settings are taken");
    return 0;
}
