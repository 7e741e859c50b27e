#include "bank.h"
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/store/open.hpp>

int run_teller(muster::config::Service& service, const std::string& order) {
    const auto store = muster::open_entity_store(service.config().entity_store);
    if (!store) {
        std::cerr << store.error().message() << '\n';
        return 2;
    }
    const auto accounts =
        muster::Actors<Account>::start(service.node(), {.name = "accounts", .store = *store}).value();

    accounts.with_idempotency_key(order).async_ask(
        "alice", Pay{"bob", 5}, std::chrono::seconds{10}, [&](muster::result<long> left) {
            std::cout << (left ? std::to_string(*left) : left.error().message()) << '\n';
            service.stop();
        });
    return service.run();
}

int main(int argc, char** argv) {
    std::string order;
    muster::config::Program program;
    program.settings.add("order", muster::config::text(order), "Names the payment.");
    return muster::config::run_service(
        muster::config::load_or_exit(argc, argv, program),
        [&](muster::config::Service& service) { return run_teller(service, order); });
}
