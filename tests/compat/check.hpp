// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reporting for the programs of tests/compat/run, which counts their "ok" and "FAILED" lines.
#include <fstream>
#include <iostream>
#include <sstream>
#include <string>

inline void check(const std::string& name, bool holds) {
    std::cout << (holds ? "ok " : "FAILED ") << name << std::endl;
}

inline std::string read_file(const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
}
