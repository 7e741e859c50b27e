// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the parts of the reader share: the report, the wall clock, and a cluster of one node.
#include <algorithm>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <ctime>
#include <fstream>
#include <functional>
#include <iostream>
#include <memory>
#include <muster/muster.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/store/open.hpp>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

namespace reader {

using namespace muster;
using namespace std::chrono_literals;
using Notes = std::vector<std::string>;

inline constexpr std::string_view odd_key{"\0\xff'", 3};

/// tests/compat/run counts these lines.
inline void check(const std::string& name, bool holds) {
    std::cout << (holds ? "ok " : "FAILED ") << name << '\n' << std::flush;
}

inline std::string read_file(const std::string& path) {
    std::ifstream file{path};
    if (!file) throw std::runtime_error{"cannot open " + path};
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
}

/// In seconds. The clock_gettime() of reader.cpp adds it.
inline std::atomic<std::time_t> wall_clock_shift{0};

/// Replies expire and reminders fall due, so a store is read shortly after the time at which it was written.
inline void set_wall_clock(std::chrono::seconds since_epoch) {
    wall_clock_shift = since_epoch.count() - std::time(nullptr);
}

/// Runs nodes on the calling thread.
struct Loop {
    Node start(const std::string& cluster) const {
        RemoteAdapterConfig config;
        config.transport.cluster_name = cluster;
        return Node::start(*runtime, config).value();
    }
    void until(const std::function<bool()>& holds) {
        const auto deadline = std::chrono::steady_clock::now() + 180s;
        while (!holds()) {
            if (std::chrono::steady_clock::now() > deadline) throw std::runtime_error{"not within 180 s"};
            context.run_one_for(10ms);
        }
    }
    /// Passes `begin` a callback, which any thread may call, and waits for its result.
    template <class T, class Begin>
    result<T> await(const Begin& begin) {
        struct Outcome {
            std::optional<result<T>> value;
            std::atomic<bool> is_set{false};
        };
        const auto outcome = std::make_shared<Outcome>();
        begin([outcome](result<T> value) {
            outcome->value = std::move(value);
            outcome->is_set = true;
        });
        until([&] { return outcome->is_set.load(); });
        return std::move(outcome->value).value();
    }
    void leave(Node& leaver) {
        await<void>([&](auto done) { leaver.async_leave(std::move(done)); }).value();
    }

    boost::asio::io_context context;
    std::unique_ptr<net::Runtime> runtime = make_runtime(context);
};

/// One life of a cluster of one node on a saved store. Start the entity types, and then call join().
struct Host : Loop {
    Host(std::string name, const std::string& location)
        : cluster(std::move(name)), store(open_entity_store(location).value()) {}

    void join() { node.join(node.address()); }
    void stop() { leave(node); }

    template <class Self, class Message>
    result<ReplyOf<Message>> ask(const ActorsRef<Self>& type, std::string_view key, const Message& message) {
        return await<ReplyOf<Message>>(
            [&](auto done) { type.async_ask(key, message, 60s, std::move(done)); });
    }
    template <class Self, class Message>
    result<ReplyOf<Message>> ask(const ActorsRef<Self>& type, std::string_view key, const Message& message,
                                 std::string_view idempotency_key) {
        return ask(type.with_idempotency_key(idempotency_key), key, message);
    }
    template <class Self, class Message>
    ReplyOf<Message> ask(const SingletonRef<Self>& singleton, const Message& message) {
        return await<ReplyOf<Message>>([&](auto done) { singleton.async_ask(message, 60s, std::move(done)); })
            .value();
    }

    StoreScope scope_of(const std::string& type) const { return {cluster, "default", type}; }
    KeyClaim claim_of(const std::string& type, const std::string& key) const {
        return {std::make_shared<StoreScope>(scope_of(type)), key, {}};
    }
    std::size_t reminders_of(const std::string& type, const std::string& key) {
        const auto count = [&](auto done) {
            store->count_waiting_rows(claim_of(type, key), std::move(done));
        };
        return await<WaitingRowCounts>(count).value().reminders;
    }

    std::string cluster;
    std::shared_ptr<EntityStore> store;
    Node node = start(cluster);
};

/// The order of sends holds only per sender, so this moves the notes of alice to the front.
inline Notes by_sender(Notes notes) {
    std::ranges::stable_partition(notes, [](const std::string& note) { return note.starts_with("alice"); });
    return notes;
}

} // namespace reader
