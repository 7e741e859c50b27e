#include <boost/asio.hpp>
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/node/typed.hpp>

namespace asio = boost::asio;
using namespace std::chrono_literals;

struct Greeting {
    static constexpr auto manifest = "greeting"; // its name on the wire
    std::string text;
};

asio::awaitable<void> greet_members(muster::Node& node, muster::TypedNode& typed) {
    const Greeting greeting{node.address().host_port()};
    const auto events = node.events().read(muster::EventCategory::Member);
    while (const auto event = co_await events.next()) {
        const muster::Address address = muster::member_of(*event)->address();
        std::cout << name_of(*event) << ' ' << address.host_port() << std::endl;
        if (!std::holds_alternative<muster::MemberUp>(*event)) continue;

        const auto to = muster::ActorAddress::of(address, "/user/hello").value();
        const auto reply = co_await typed.async_ask<Greeting>(to, greeting, 2s, asio::use_awaitable);
        std::cout << (reply ? reply->text : reply.error().message()) << std::endl;
    }
}

int hello(muster::config::Service& service) {
    muster::Node& node = service.node();
    muster::TypedNode typed{node};
    const auto welcome = [&](const Greeting& from) -> asio::awaitable<Greeting> {
        asio::steady_timer work{service.runtime().executor(), 10ms}; // stands for a database
        co_await work.async_wait(asio::use_awaitable);
        co_return Greeting{node.address().host_port() + " welcomes " + from.text}; // the reply
    };
    const auto handler = typed.receive<Greeting>("/user/hello", welcome).value();
    co_spawn(service.runtime().executor(), greet_members(node, typed), muster::log_uncaught);
    return service.run(); // until SIGTERM or SIGINT
}

int main(int argc, char** argv) {
    return muster::config::run_service(muster::config::load_or_exit(argc, argv), hello);
}
