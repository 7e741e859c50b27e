// SPDX-License-Identifier: Apache-2.0
/// Prints the scenarios that many seeds draw, one per line. Given a saved scenario, it prints what that loads
/// as.
#include "../scenario.hpp"
#include <fstream>
#include <iostream>
#include <iterator>

int main(int argc, char** argv) {
    using muster::sim::Scenario;
    if (argc > 1) {
        std::ifstream file{argv[1]};
        const std::string saved{std::istreambuf_iterator<char>{file}, {}};
        std::cout << Scenario::from_json(saved).value().to_json() << '\n';
        return 0;
    }
    for (std::uint64_t seed = 0; seed < 10'000; ++seed) std::cout << Scenario::draw(seed).to_json() << '\n';
    for (const std::string_view name : Scenario::names())
        for (std::uint64_t seed = 0; seed < 500; ++seed)
            std::cout << Scenario::named(name, 7, seed).value().to_json() << '\n';
}
