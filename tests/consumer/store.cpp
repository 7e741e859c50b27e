// SPDX-License-Identifier: Apache-2.0
// A user's program that links libmuster-store. Its argument is a file to create. Prints "N passed, N failed".
#include <future>
#include <iostream>
#include <muster/store/open.hpp>

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    std::promise<muster::result<std::uint64_t>> promise;
    const auto store = muster::open_entity_store(std::string{"sqlite:"} + argv[1]).value();
    store->generation("consumer", "life", [&promise](muster::result<std::uint64_t> generation) {
        promise.set_value(std::move(generation));
    });
    const bool good = promise.get_future().get().value() == 1;
    std::cout << (good ? "1 passed, 0 failed\n" : "0 passed, 1 failed\n");
    return good ? 0 : 1;
}
