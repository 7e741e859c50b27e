// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Feeds the streams from the TCP connections of producers, which send two kinds of line:
///
///     STREAM NUMBER TEXT    an event; it gets no reply
///     STREAM                asks for the committed progress; the reply is the line "LAST BYTES"
///
/// After any failure the node sends "error: CAUSE" and closes the connection. Producers are not
/// authenticated.
#include "stream.hpp"
#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <cctype>
#include <charconv>
#include <stdexcept>

namespace streaming {

namespace asio = boost::asio;
using asio::ip::tcp;
using namespace std::chrono_literals;

inline constexpr std::size_t line_bytes_max = 65'536;

/// The line that asks for the progress gives the number 0. Throws std::invalid_argument.
inline Event parse_line(std::string_view line) {
    const std::string_view name = line.substr(0, line.find(' '));
    const auto is_allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; };
    if (name.empty() || name.size() > 64 || !std::ranges::all_of(name, is_allowed))
        throw std::invalid_argument{"STREAM needs 1 to 64 letters, digits, - or _"};
    if (name.size() == line.size()) return {std::string{name}, 0, {}};

    std::uint64_t number = 0;
    const char* const end = line.data() + line.size();
    const auto [after, error] = std::from_chars(line.data() + name.size() + 1, end, number);
    if (error != std::errc{} || number == 0 || after == end || *after != ' ')
        throw std::invalid_argument{"NUMBER must be 1 or more, and a space must follow it"};
    return {std::string{name}, number, std::string{after + 1, end}};
}

inline asio::awaitable<void> send_progress(const muster::ActorsRef<Stream>& streams, std::string name,
                                           tcp::socket& producer) {
    const muster::result<Progress> progress = co_await streams.ask(name, GetProgress{});
    const std::string reply =
        std::to_string(progress.value().last) + ' ' + std::to_string(progress.value().bytes) + '\n';
    co_await asio::async_write(producer, asio::buffer(reply), asio::use_awaitable);
}

/// Ends only with an exception, which is also how it reports the end of the connection.
inline asio::awaitable<void> feed(const muster::ActorsRef<Stream>& streams, tcp::socket& producer) {
    std::string buffer;
    buffer.reserve(line_bytes_max); // so that one read brings many lines
    while (true) {
        co_await asio::async_read_until(producer, asio::dynamic_buffer(buffer, line_bytes_max), '\n',
                                        asio::use_awaitable);
        std::size_t begin = 0;
        for (std::size_t end = 0; (end = buffer.find('\n', begin)) != std::string::npos; begin = end + 1) {
            const Event event = parse_line(std::string_view{buffer}.substr(begin, end - begin));
            if (event.number == 0) {
                co_await send_progress(streams, event.stream, producer);
                continue;
            }
            const auto queued = co_await streams.async_tell(event.stream, event, 30s, asio::use_awaitable);
            queued.value(); // throws if the event was not sent
        }
        buffer.erase(0, begin);
    }
}

/// Serves one producer at a time, so the number of these coroutines limits the connections.
inline asio::awaitable<void> serve_producers(std::shared_ptr<tcp::acceptor> acceptor,
                                             muster::ActorsRef<Stream> streams) {
    while (true) {
        boost::system::error_code error;
        tcp::socket producer{acceptor->get_executor()};
        co_await acceptor->async_accept(producer, asio::redirect_error(asio::use_awaitable, error));
        if (error) { // one such as "too many open files" lasts
            asio::steady_timer pause{acceptor->get_executor(), 100ms};
            co_await pause.async_wait(asio::use_awaitable);
            continue;
        }
        // Frees the place of a vanished producer.
        producer.set_option(tcp::socket::keep_alive{true}, error); // NOLINT(bugprone-unused-return-value)

        std::string cause;
        try {
            co_await feed(streams, producer);
        } catch (const boost::system::system_error& thrown) {
            if (thrown.code() != asio::error::not_found) continue; // the producer is gone
            cause = "a line has at most " + std::to_string(line_bytes_max) + " bytes";
        } catch (const std::exception& thrown) {
            cause = thrown.what();
        }
        const std::string reply = "error: " + cause + '\n';
        co_await asio::async_write(producer, asio::buffer(reply),
                                   asio::redirect_error(asio::use_awaitable, error));
    }
}

} // namespace streaming
