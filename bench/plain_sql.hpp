// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The baseline of the durable benchmarks: prepared statements through libpq, each of which commits by
/// itself.
#include "processes.hpp"
#include <atomic>
#include <libpq-fe.h>
#include <span>
#include <thread>

namespace muster::bench {

class PlainConnection {
public:
    PlainConnection(std::string_view program, const char* url)
        : program_(program), connection_(PQconnectdb(url), PQfinish) {}

    void execute(const std::string& sql) { checked(PQexec(connection_.get(), sql.c_str())); }
    void prepare(const char* name, const char* sql) {
        checked(PQprepare(connection_.get(), name, sql, 0, nullptr));
    }
    template <class... Texts>
    void run(const char* name, const Texts&... parameters) {
        const std::array<const char*, sizeof...(Texts)> values{parameters.c_str()...};
        checked(PQexecPrepared(connection_.get(), name, values.size(), values.data(), nullptr, nullptr, 0));
    }

private:
    using Reply = std::unique_ptr<PGresult, decltype(&PQclear)>;

    Reply checked(PGresult* reply) const {
        if (PQresultStatus(reply) != PGRES_COMMAND_OK && PQresultStatus(reply) != PGRES_TUPLES_OK)
            fail(program_, PQerrorMessage(connection_.get()));
        return {reply, PQclear};
    }

    std::string_view program_;
    std::unique_ptr<PGconn, decltype(&PQfinish)> connection_;
};

/// Calls `operate(connection, key)` on a thread for each connection, and returns the calls per second. Each
/// thread has keys of its own.
template <class Operate>
double plain_rate(std::span<PlainConnection> connections, long keys, std::chrono::duration<double> window,
                  Operate operate) {
    std::atomic<long> calls = 0;
    const double start = seconds_now();
    std::vector<std::thread> threads;
    const auto stride = static_cast<long>(connections.size());
    for (long first = 0; first < stride; ++first)
        threads.emplace_back([&, first] {
            for (long key = first; seconds_now() < start + window.count();
                 key = key + stride < keys ? key + stride : first) {
                operate(connections[static_cast<std::size_t>(first)], key);
                ++calls;
            }
        });
    for (std::thread& thread : threads) thread.join();
    return static_cast<double>(calls) / (seconds_now() - start);
}

} // namespace muster::bench
