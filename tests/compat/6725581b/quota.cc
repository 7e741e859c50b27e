#include <boost/asio.hpp>
#include <iostream>
#include <map>
#include <muster/config/service.hpp>
#include <muster/node/typed.hpp>

namespace asio = boost::asio;
using asio::use_awaitable;
using asio::ip::tcp;
using namespace std::chrono_literals;

struct Take {
    static constexpr auto manifest = "take";
    std::string user;
};
struct Quota {
    static constexpr auto manifest = "quota";
    long left = 100;
};

// Asks the user's owner. If that fails, the ring may have changed, so it looks again.
asio::awaitable<std::string> ask_owner(muster::Node& node, muster::TypedNode& typed, const Take& take) {
    std::string failure = "no member is available";
    for (int attempt = 0; attempt < 10; ++attempt) {
        const std::vector<muster::Member> members = node.snapshot().available_members();
        if (const muster::Member* owner = muster::owner_of(take.user, members)) {
            const auto to = muster::ActorAddress::of(owner->address(), "/user/quota").value();
            const auto quota =
                co_await typed.async_ask<Quota>(to, take, 2s, {.fail_fast = true}, use_awaitable);
            if (quota) co_return std::to_string(quota->left) + " left, says " + owner->address().host_port();
            failure = quota.error().message();
        }
        co_await node.runtime().sleep_for(100ms);
    }
    co_return failure;
}

// A client sends a user's name as one line, and gets one line back.
asio::awaitable<void> serve(muster::Node& node, muster::TypedNode& typed, tcp::socket client) {
    Take take;
    boost::system::error_code error; // a client that goes away is no reason to throw
    auto no_throw = asio::redirect_error(use_awaitable, error);
    const auto length =
        co_await async_read_until(client, asio::dynamic_buffer(take.user, 256), '\n', no_throw);
    if (error) co_return;
    take.user.resize(length - 1);
    std::string answer = co_await ask_owner(node, typed, take);
    answer += '\n';
    co_await async_write(client, asio::buffer(answer), no_throw);
}

asio::awaitable<void> accept_clients(muster::config::Service& service, muster::TypedNode& typed,
                                     tcp::acceptor& acceptor) {
    while (acceptor.is_open()) {
        boost::system::error_code error;
        tcp::socket client = co_await acceptor.async_accept(asio::redirect_error(use_awaitable, error));
        if (!error) {
            co_spawn(acceptor.get_executor(), serve(service.node(), typed, std::move(client)),
                     muster::log_uncaught);
        } else { // such as "too many open files", which passes when clients leave
            service.runtime().log().warning("quota.accept.failed", {}, {{"error", error.message()}});
            co_await service.runtime().sleep_for(100ms);
        }
    }
}

int run_quota(muster::config::Service& service, std::uint16_t client_port) {
    muster::Node& node = service.node();
    muster::TypedNode typed{node};

    std::map<std::string, Quota> quotas; // of the users that this node owns
    const auto take_one = [&](const Take& take) {
        Quota& quota = quotas[take.user];
        if (quota.left > 0) --quota.left;
        return quota; // the reply
    };
    const muster::Registration handler = typed.receive<Take>("/user/quota", take_one).value();

    const auto executor = service.runtime().executor();
    tcp::acceptor acceptor{executor, {asio::ip::make_address(node.address().host.value()), client_port}};
    co_spawn(executor, accept_clients(service, typed, acceptor), muster::log_uncaught);
    return service.run(); // until the node stops
}

int main(int argc, char** argv) {
    std::uint16_t client_port = 7000;
    muster::config::Program program{.defaults = {{"cluster", "quota"}}};
    program.settings.add("client-port", muster::config::integer(client_port, 1, 65535), "Port for clients.");
    return muster::config::run_service(
        muster::config::load_or_exit(argc, argv, program),
        [&](muster::config::Service& service) { return run_quota(service, client_port); });
}
