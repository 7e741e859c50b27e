#include <boost/asio.hpp>
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/node/typed.hpp>

namespace asio = boost::asio;
using namespace std::chrono_literals;

struct Greeting {
    std::string text;
};
// With this line, a later version of the program may append fields to the struct.
template <> inline constexpr bool muster::wire::use_serializer<Greeting> = true;

// The caller awaits each change of the membership, and then the reply of a new member.
asio::awaitable<void> greet_members(muster::Node& node, muster::TypedNode& typed) {
    const auto events = node.events().read(muster::EventCategory::Member);
    while (const auto event = co_await events.next()) {
        const muster::Address address = muster::member_of(*event)->address();
        std::cout << name_of(*event) << ' ' << address.host_port() << std::endl;
        if (!std::holds_alternative<muster::MemberUp>(*event)) continue;

        const auto to = muster::ActorAddress::of(address, "/user/hello").value();
        const Greeting greeting{node.address().host_port()}; // named: g++ 12 miscompiles a temporary in a co_await
        const auto reply = co_await typed.async_ask<Greeting>(to, greeting, 2s, asio::use_awaitable);
        std::cout << (reply ? reply->text : reply.error().message()) << std::endl;
    }
}

int hello(muster::config::Service& service) {
    muster::Node& node = service.node();
    const auto types = std::make_shared<muster::wire::Codec>();
    types->add<Greeting>("greeting").value(); // value() throws on an error
    muster::TypedNode typed{node, types};

    // The handler stays registered while `handler` lives. The value that it returns is the reply.
    const auto handler = typed.receive<Greeting>("/user/hello", [&](const Greeting& from) -> asio::awaitable<Greeting> {
        asio::steady_timer work{service.runtime().executor(), 10ms}; // stands for a database or another service
        co_await work.async_wait(asio::use_awaitable);
        co_return Greeting{node.address().host_port() + " welcomes " + from.text};
    }).value();

    co_spawn(service.runtime().executor(), greet_members(node, typed), muster::log_uncaught); // logs an exception
    return service.run(); // until SIGTERM or SIGINT
}

int main(int argc, char** argv) {
    // Reads the node's settings from the command line. "0.14" chooses the defaults that this release recommends.
    const auto settings = muster::config::load_or_exit(argc, argv, {.release_defaults = "0.14"});
    return muster::config::run_service(settings, hello);
}
