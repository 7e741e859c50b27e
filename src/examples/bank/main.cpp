// SPDX-License-Identifier: Apache-2.0
// One node of the bank: its settings, its entities and its HTTP front. `bank --help` lists the settings.
#include "front.hpp"
#include "provider.hpp"
#include <iostream>
#include <muster/config/values.hpp>
#include <muster/store/open.hpp>

namespace config = muster::config;

namespace {

/// Returns the exit code of an invalid setting. After that code, deploy/bank.service starts no new process.
int refuse_setting(std::string_view name, std::string_view why) {
    std::cerr << "bank: --" << name << ": " << why << '\n';
    return static_cast<int>(config::ExitCode::Usage);
}

/// Builds the bank on a new node. It is called again if the cluster downs that node.
int run_bank(config::Service& service, const boost::asio::ip::tcp::endpoint& http,
             const bank::ProviderAddress& provider) {
    const auto opened = muster::open_entity_store(service.config().entity_store);
    if (!opened && opened.error() == muster::Errc::invalid_argument)
        return refuse_setting("entity-store", opened.error().message());

    const auto& store = opened.value();
    boost::asio::thread_pool calls{1}; // must outlive `payouts`
    const auto accounts =
        muster::Actors<bank::Account>::start(service.node(), {.name = "accounts", .store = store}).value();
    const auto payouts =
        muster::Actors<bank::Payout>::start(service.node(), {.name = "payouts", .store = store},
                                            bank::http_provider(calls.get_executor(), provider))
            .value();

    bank::Front front{service, accounts.ref(), http};
    const int exit_code = service.run(); // until SIGTERM or SIGINT, or until the cluster downs this node
    calls.stop();
    calls.join();
    return exit_code;
}

} // namespace

int main(int argc, char** argv) try {
    std::string http_host = "127.0.0.1";
    std::uint16_t http_port = 8480;
    bank::ProviderAddress provider;
    config::Program program;
    program.defaults = {
        {"cluster", "bank"},
        {"phase-timeout", "service-unbind=" + config::format_duration(bank::Front::stop_timeout)}};
    program.settings.add("http", config::host_port(http_host, http_port),
                         "IP address and port of the front.");
    program.settings.add("provider", config::host_port(provider.host, provider.port),
                         "Address of the payment provider.");
    config::Config settings = config::load_or_exit(argc, argv, program);

    boost::system::error_code bad_address;
    const auto http_address = boost::asio::ip::make_address(http_host, bad_address);
    if (bad_address) return refuse_setting("http", http_host + " is not an IP address");
    return config::run_service(std::move(settings), [&](config::Service& service) {
        return run_bank(service, {http_address, http_port}, provider);
    });
} catch (const std::exception& error) {
    std::cerr << "bank: " << error.what() << '\n';
    return static_cast<int>(config::ExitCode::CannotStart);
}
