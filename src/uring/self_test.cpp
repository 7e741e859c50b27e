// SPDX-License-Identifier: Apache-2.0
#include "self_test.hpp"

#include "context.hpp"
#include "stream.hpp"
#include <algorithm>
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <cerrno>
#include <exception>
#include <fmt/format.h>
#include <muster/metrics.hpp>
#include <string>
#include <sys/socket.h>
#include <unistd.h>
#include <utility>
#include <vector>

namespace muster::uring {
namespace {

constexpr std::size_t test_buffer_bytes = 16 * 1024;
constexpr std::size_t test_buffers = 8;
/// More than all buffers hold, in writes that end within a buffer, at its end and behind it; some are
/// received together. The last one fits into one receive, with the stream's end behind it.
constexpr std::array<std::size_t, 15> writes{1,
                                             3,
                                             4096,
                                             test_buffer_bytes - 4100,
                                             1,
                                             2 * test_buffer_bytes,
                                             5,
                                             20'000,
                                             20'000,
                                             7,
                                             test_buffer_bytes,
                                             33'333,
                                             12'345,
                                             60'000,
                                             9};
constexpr Duration time_max = std::chrono::seconds{1};
/// An end that is there already comes within so many turns of the loop, or never.
constexpr int turns_until_end_max = 100;

struct Trial {
    int writer = -1;
    Sent sent;
    Pattern received;
    bool differs = false;
    std::string failure;
};

bool write_pattern(const Trial& trial, std::size_t from, std::size_t count) {
    std::vector<std::byte> bytes(count);
    for (std::size_t i = 0; i < count; ++i) bytes[i] = trial.sent.at(from + i);
    return ::send(trial.writer, bytes.data(), count, MSG_DONTWAIT | MSG_NOSIGNAL) ==
           static_cast<ssize_t>(count);
}

/// One turn of the loop, with a look at the kernel.
net::Task<void> next_turn(Context& context) {
    net::Waiter<void> turn;
    context.schedule(context.now(), [&turn] { turn.complete({}); });
    auto wait = turn.async_wait(context.parking_lot(), context.get_executor(), net::Cancellable::No,
                                "next turn", boost::asio::deferred);
    co_await std::move(wait);
}

/// Whether the end comes to a stream whose last bytes have come.
net::Task<bool> comes_to_its_end(Context& context, Stream& stream) {
    for (int turn = 0; turn < turns_until_end_max; ++turn) {
        if (const auto next = stream.take()) co_return !*next && next->error() == Errc::end_of_stream;
        co_await next_turn(context);
    }
    co_return false;
}

/// Every second write waits until what was written before has come: the kernel then waits for bytes, in the
/// other case it finds several writes at once.
net::Task<void> exchange(Context& context, Stream::Ptr stream, Trial& trial) {
    Connection connection(stream, context.get_executor());
    std::size_t written = 0;
    for (std::size_t i = 0; i < writes.size(); ++i) {
        if (!write_pattern(trial, written, writes[i])) {
            trial.failure = "the pattern could not be written";
            co_return;
        }
        written += writes[i];
        const bool is_last = i + 1 == writes.size();
        if (is_last && trial.sent.ends) ::shutdown(trial.writer, SHUT_WR);
        if (i % 2 == 0 && !is_last) continue;
        while (trial.received.position() < written) {
            auto received = co_await connection.receive();
            if (!received) {
                trial.failure = received.error().message();
                co_return;
            }
            if (!trial.received.takes({received->data(), received->size()})) {
                trial.differs = true;
                co_return;
            }
        }
    }
    if (trial.received.position() != written) trial.differs = true;
    const bool has_ended = co_await comes_to_its_end(context, *stream);
    if (!has_ended) trial.failure = "the end of the stream was not received";
}

Options small(Options options) {
    options.receive_buffer_bytes = test_buffer_bytes;
    options.receive_buffer_count = test_buffers;
    options.submission_entries = 32;
    options.completion_entries = 256;
    options.idle.spin_max = Duration::zero();
    return options;
}

} // namespace

result<void> self_test(const Options& options, const Sent& sent) {
    Metrics metrics;
    Capabilities found;
    auto context = Context::create(small(options), metrics, found);
    if (!context) return context.error();
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return from_errno(errno, "socketpair of the self-test");
    Trial trial{.writer = ends[1], .sent = sent};
    bool over = false;
    auto done = [&](std::exception_ptr error) {
        if (error) trial.failure = "it threw an exception";
        over = true;
        (*context)->stop();
    };
    Stream::Ptr stream = Stream::open(**context, ends[0], {}, {});
    boost::asio::co_spawn((*context)->get_executor(), exchange(**context, std::move(stream), trial),
                          std::move(done));
    const Instant limit = (*context)->now() + time_max;
    while (!over && (*context)->now() < limit) (*context)->run_until(limit);
    context->reset();
    ::close(ends[1]);
    if (over && !trial.differs && trial.failure.empty()) return {};
    std::string what = trial.differs
                           ? fmt::format("the data received after {} bytes differs from the data sent",
                                         trial.received.position())
                       : over ? trial.failure
                              : fmt::format("nothing was received after {} bytes", trial.received.position());
    return Error{
        Errc::malformed, "io_uring's self-test: " + what, "use backend epoll, or another kernel", {}};
}

result<Options> trusted_options(const Options& options,
                                const std::function<result<void>(const Options&)>& test, Logger& log) {
    Error cause; // with every feature, which is tried first
    for (const bool multishot : {true, false}) {
        for (const bool incremental : {true, false}) {
            const bool tried =
                (!multishot && !options.multishot_receive) || (!incremental && !options.incremental_buffers);
            if (tried) continue;
            Options reduced = options;
            reduced.multishot_receive = multishot && options.multishot_receive;
            reduced.incremental_buffers = incremental && options.incremental_buffers;
            const auto outcome = test(reduced);
            if (!outcome) {
                if (outcome.error() != Errc::malformed) return outcome.error();
                if (multishot && incremental) cause = outcome.error();
                continue;
            }
            const auto distrust = [&](const char* feature) {
                log.warning("runtime.uring.distrusted", "", {{"without", feature}, {"cause", cause.subject}});
            };
            if (!incremental) distrust("incremental receive buffers");
            if (!multishot) distrust("multishot receive");
            return reduced;
        }
    }
    cause.code = Errc::not_supported;
    return cause;
}

} // namespace muster::uring
