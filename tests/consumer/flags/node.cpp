// SPDX-License-Identifier: Apache-2.0
/// Starts and stops a node. With certain flags, `run` expects that it does not link, or that it warns.
#include <muster/config/service.hpp>

int main(int argc, char** argv) {
    namespace config = muster::config;
    return config::run_service(config::load_or_exit(argc, argv), [](config::Service& service) {
        service.stop();
        return service.run();
    });
}
