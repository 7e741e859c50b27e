// SPDX-License-Identifier: Apache-2.0
// A bank of a million accounts. Branches host the accounts and share one SQLite file; tellers send deposits.
//
//   bank branch bank.db 127.0.0.1:2551
//   bank branch bank.db 127.0.0.1:2552 127.0.0.1:2551
//   bank teller 127.0.0.1:2553 127.0.0.1:2551
//
// A branch answers any input line with its number of shards. A teller reads "deposit ACCOUNT CENTS",
// "load PER_SECOND" and "stop". At the end of its input a process leaves the cluster.
#include "branch.hpp"
#include "teller.hpp"
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <iostream>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <sstream>

namespace {

std::string answer(bank::Teller& teller, const std::string& line) {
    std::istringstream words{line};
    std::string command;
    words >> command;
    if (std::string account, cents; command == "deposit" && words >> account >> cents)
        return teller.deposit(account, cents);
    if (int rate = 0; command == "load" && words >> rate && rate >= 1 && rate <= 1'000'000)
        return teller.load(static_cast<std::uint32_t>(rate));
    if (command == "stop") return teller.stop();
    return R"({"event":"error","error":"use: deposit ACCOUNT CENTS, load 1..1000000, stop"})";
}

/// `addresses` are this node's and those of its seeds. A teller has no ledger.
void serve(const std::optional<std::string>& ledger, const std::vector<std::string>& addresses) {
    const auto runtime = muster::make_runtime().value();
    auto node =
        muster::start_node(*runtime, "bank", addresses[0], {addresses.begin() + 1, addresses.end()}).value();
    std::optional<bank::Branch> branch;
    std::optional<bank::Teller> teller;
    if (ledger)
        branch.emplace(node, runtime->executor(), *ledger);
    else
        teller.emplace(node);
    runtime->start_thread();
    node.async_up(boost::asio::use_future).get().value();
    std::cout << R"({"event":"up"})" << std::endl;
    for (std::string line; std::getline(std::cin, line);) {
        if (branch)
            std::cout << R"({"event":"status","shards":)" << branch->shards() << '}' << std::endl;
        else
            std::cout << answer(*teller, line) << std::endl;
    }
    teller.reset();
    const auto left = node.async_leave(boost::asio::use_future).get();
    if (left) return;
    // Reads of the ledger may still be under way, and they refer to the branch.
    std::cerr << "bank: " << left.error().message() << '\n';
    std::_Exit(1);
}

} // namespace

int main(int argc, char** argv) {
    const std::vector<std::string> words{argv + 1, argv + argc};
    try {
        if (words.size() >= 3 && words[0] == "branch")
            serve(words[1], {words.begin() + 2, words.end()});
        else if (words.size() >= 3 && words[0] == "teller")
            serve(std::nullopt, {words.begin() + 1, words.end()});
        else
            throw std::invalid_argument(
                "usage: bank branch FILE LISTEN [SEED..], or bank teller LISTEN SEED..");
    } catch (const std::exception& error) {
        std::cerr << "bank: " << error.what() << '\n';
        return 1;
    }
}
