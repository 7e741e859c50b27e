// SPDX-License-Identifier: Apache-2.0
/// A node that is configured like muster-node and has one setting of its own:
///
///     greeter --listen 127.0.0.1:2551 --greeting hi
#include <muster/config/service.hpp>

int main(int argc, char** argv) {
    namespace config = muster::config;
    std::string greeting = "hello";
    config::Program program{.defaults = {{"cluster", "greeters"}}};
    program.settings.add("greeting", config::text(greeting), "Reply to every ask.").reloadable();

    return config::run_service(config::load_or_exit(argc, argv, program), [&](config::Service& service) {
        const auto greeter = service.node().receive(
            "/user/greeter", [&greeting](const muster::Delivery& ask) { ask.reply(muster::text(greeting)); });
        return service.run();
    });
}
