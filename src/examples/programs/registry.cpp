// SPDX-License-Identifier: Apache-2.0
// A registry: each name is kept by one member, and every node knows by which.
//
//   registry 127.0.0.1:2551
//   registry 127.0.0.1:2552 127.0.0.1:2551
//
// Then type "set NAME VALUE" and "get NAME" at either.
#include <boost/asio/use_future.hpp>
#include <iostream>
#include <map>
#include <muster/muster.hpp>
#include <sstream>

using namespace std::chrono_literals;

int main(int argc, char** argv) {
    const auto runtime = muster::make_runtime().value();
    auto node = muster::start_node(*runtime, "registry", argv[1], {argv + 2, argv + argc}).value();
    std::map<std::string, std::string> kept; // here; only handlers touch it, so it needs no lock
    const auto inbox = node.receive("/user/registry",
                                    [&](const muster::Delivery& asked) {
                                        std::istringstream words{std::string{asked.text()}};
                                        std::string command, name, value;
                                        words >> command >> name;
                                        if (command == "set") std::getline(words >> std::ws, kept[name]);
                                        if (!kept.contains(name)) return asked.fail("the name is not set");
                                        asked.reply(muster::text(kept[name]));
                                    })
                           .value();
    runtime->start_thread();
    node.async_up(boost::asio::use_future).wait();
    for (std::string line; std::getline(std::cin, line);) {
        std::istringstream words{line};
        std::string command, name;
        words >> command >> name;
        muster::Tell question = muster::text(line);
        question.target_path = "/user/registry";
        const auto answer =
            node.async_ask(node.snapshot().owner_of(name)->address(), question, 2s, boost::asio::use_future)
                .get();
        std::cout << name << ": " << (answer ? answer->payload.text() : answer.error().message())
                  << std::endl;
    }
    node.async_leave(boost::asio::use_future).wait();
}
