// SPDX-License-Identifier: Apache-2.0
/// Starts and stops a node. With certain flags, `run` expects that it does not link, or that it warns.
/// With the variable HOSTED, it also has a Runtime on an io_context.
#include <boost/asio/io_context.hpp>
#include <cstdlib>
#include <muster/config/service.hpp>
#include <muster/runtime.hpp>

int main(int argc, char** argv) {
    namespace config = muster::config;
    boost::asio::io_context context;
    const auto hosted = std::getenv("HOSTED") != nullptr ? muster::make_runtime(context) : nullptr;
    return config::run_service(config::load_or_exit(argc, argv), [](config::Service& service) {
        service.stop();
        return service.run();
    });
}
