// SPDX-License-Identifier: Apache-2.0
/// Starts a node. `run` expects that it does not link with certain flags.
#include <muster/config/service.hpp>

int main(int argc, char** argv) {
    namespace config = muster::config;
    return config::run_service(config::load_or_exit(argc, argv),
                               [](config::Service& service) { return service.run(); });
}
