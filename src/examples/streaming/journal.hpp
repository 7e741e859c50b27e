// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A subscriber that blocks: it appends the events of some streams to a file, and notes those it has missed.
#include "stream.hpp"
#include <fstream>
#include <memory>
#include <stdexcept>
#include <vector>

namespace streaming {

/// The journal is written on `executor` while the result lives. Throws if the file cannot be opened.
inline std::vector<muster::Registration> start_journal(muster::Topics& topics,
                                                       const boost::asio::any_io_executor& executor,
                                                       const std::string& path,
                                                       const std::vector<std::string>& streams) {
    const auto file = std::make_shared<std::ofstream>(path, std::ios::app);
    if (!*file) throw std::runtime_error{"cannot open the journal " + path};
    file->exceptions(std::ios::badbit); // muster logs what a subscriber throws

    const auto mailbox = topics.make_mailbox("journal", {.executor = executor}).value();
    std::vector<muster::Registration> subscriptions;
    for (const std::string& stream : streams) {
        const auto next = std::make_shared<std::uint64_t>(1);
        const auto write = [file, next](const Event& event) {
            if (event.number < *next) return; // from the entity's previous host, and already noted as missed
            if (event.number > *next)
                *file << event.stream << " missed " << *next << ' ' << event.number - 1 << '\n';
            *file << event.stream << ' ' << event.number << ' ' << event.text << std::endl;
            *next = event.number + 1;
        };
        subscriptions.push_back(mailbox.subscribe<Event>("events/" + stream, write).value());
    }
    return subscriptions;
}

} // namespace streaming
