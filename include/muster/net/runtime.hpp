// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The interface to the operating system (architecture.md, The seam): Runtime, Connection, Listener. Three
/// implementations: uring, Asio on epoll, simulated. Everything here is to be used on the Runtime's thread
/// unless its comment says otherwise.
///
/// No coroutine throws for what a peer or the network does: they return result<T>. Every operation honours
/// terminal cancellation through Asio's cancellation slot and then completes with Errc::cancelled, never
/// before the kernel is done with the operation's memory.
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <memory>
#include <muster/buffer.hpp>
#include <muster/error.hpp>
#include <muster/log.hpp>
#include <muster/metrics.hpp>
#include <muster/net/build_flags.hpp>
#include <muster/net/endpoint.hpp>
#include <muster/net/idle_policy.hpp>
#include <muster/net/log_uncaught.hpp>
#include <muster/time.hpp>
#include <muster/unique_function.hpp>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::net {

/// A coroutine of the library. Lives on the Runtime's executor; belongs to a TaskGroup when spawned.
template <class T = void>
using Task = boost::asio::awaitable<T>;

enum class Close : std::uint8_t {
    Graceful, ///< FIN after what was sent: the peer reads everything, then end_of_stream
    Abort,    ///< RST: the peer reads reset
};

/// The process at the other end of a Unix socket, as the system knows it: no number that somebody sent, which
/// another process may have by now.
class PeerProcess {
public:
    virtual ~PeerProcess() = default;
    /// Whether it is gone for good. Does not block.
    virtual bool has_ended() const noexcept = 0;
};

/// An open byte stream. One receive and one send may be in flight at a time.
/// The destructor aborts what is open; operations in flight complete with Errc::cancelled or Errc::closed.
class Connection {
public:
    virtual ~Connection() = default;
    /// The next bytes (at least one) as a view into a receive buffer, which the Slice keeps alive.
    /// Errors: end_of_stream, reset, timed_out (the kernel's own), cancelled, closed.
    virtual Task<result<Slice>> receive() = 0;
    /// The same without suspension if bytes are there already. False when receive() has to be awaited (also
    /// at the stream's end).
    virtual bool try_receive(Slice& out) = 0;
    /// Sends all of `parts`, gathered, in order. The caller keeps the parts alive until completion. After an
    /// error or a cancellation some of the bytes may have been sent, so the stream can send nothing further.
    virtual Task<result<void>> send(std::span<const Slice> parts) = 0;
    /// Idempotent. Graceful after Graceful is a no-op; Abort is always allowed.
    virtual void close(Close how) = 0;
    virtual const Endpoint& local() const noexcept = 0;
    virtual const Endpoint& remote() const noexcept = 0;
    /// Whether the system vouches that the process at the other end is of this one's user. Of Unix sockets
    /// only.
    virtual bool same_user() const noexcept { return false; }
    /// To be asked before close(). Null: the system cannot tell (Linux before 6.5), or it is no Unix socket.
    virtual std::unique_ptr<PeerProcess> peer_process() const { return nullptr; }
};

/// Which end of a connection this process is.
enum class ConnectionRole : std::uint8_t {
    Dialled,  ///< it connected to a peer
    Accepted, ///< a peer connected to it
};

/// A listening socket. The destructor closes it.
class Listener {
public:
    virtual ~Listener() = default;
    /// The next connection. Errors: cancelled, closed, and no_descriptors / no_memory, after which the caller
    /// waits a little and accepts again: the listener stays usable and a pending peer stays in the backlog.
    /// The same holds for permission_denied, if a seccomp filter or a security module keeps refusing.
    virtual Task<result<std::unique_ptr<Connection>>> accept() = 0;
    virtual void close() = 0;
    virtual const Endpoint&
    local() const noexcept = 0; ///< with the port the system chose when 0 was asked for
};

struct ConnectOptions {
    Instant deadline = Instant::max(); ///< timed_out when it passes
    std::uint32_t notsent_lowat = 0;   ///< TCP_NOTSENT_LOWAT in bytes; 0 leaves the system's
    /// The connection ends with timed_out when its peer acknowledges nothing, or keeps its window closed, for
    /// this long; when nothing was sent and the peer is gone, up to a quarter of it and a second later. 0
    /// leaves the system's limit (hours). Not simulated.
    Duration silence_max{};
    /// TCP_CONGESTION: "system" or empty leaves the system's; "auto" does, too, but takes cubic (or reno)
    /// where both ends are on one host; else a name that the system knows ("cubic"). One that it refuses is
    /// an error of listen(); connect() goes on with the system's.
    std::string congestion_control;
    /// When the process has no descriptor left, takes one of the few that are kept for the cluster's own
    /// connections. Not simulated.
    bool uses_descriptor_reserve = false;
};

struct ListenOptions {
    int backlog = 1024;
    bool reuse_address = true;       ///< SO_REUSEADDR: restart at the same port
    std::uint32_t notsent_lowat = 0; ///< for accepted connections
    Duration silence_max{};          ///< of accepted connections: as ConnectOptions
    std::string congestion_control;  ///< of accepted connections: as ConnectOptions
    /// As ConnectOptions. The process keeps that reserve while it has such a Listener.
    bool uses_descriptor_reserve = false;
};

/// Who gave a host name that is looked up.
enum class NamedBy : std::uint8_t {
    Stranger, ///< anybody: such names are looked up one after the other, and hold up no others
    Member,   ///< the application, or a node that belongs to it
};

/// Identifies one pending timer; never reused within a Runtime. 0 is no timer.
enum class TimerId : std::uint64_t { None = 0 };

/// Clock, timers, sockets, entropy and the thread that runs them.
///
/// Create it after daemon() or fork(). A child takes over an earlier Runtime only if muster had no thread and
/// no running loop at the fork, and the parent ends within 1 s without using it again. Otherwise listen() and
/// worker() fail with not_supported, tells answer NoRoute, and running the loop aborts with a message. A
/// child may destroy its copies of muster's objects, which releases nothing and does not harm the parent. End
/// a child with exec or _exit, because the thread pool behind Asio's use_future does not survive a fork.
///
/// The threads that muster starts block all signals except those of faults, SIGABRT, SIGPROF and SIGVTALRM,
/// and have no alternate signal stack. A child of fork() gets the program's own mask back. A child of
/// system(), popen() or posix_spawn() keeps muster's, and so ignores SIGTERM. On those threads, use
/// posix_spawn() with POSIX_SPAWN_SETSIGMASK and an empty set. muster repeats each wait that a signal
/// interrupts.
///
/// The destructor waits for the running calls of its workers, and ends its nodes without a leave.
class Runtime {
public:
    virtual ~Runtime() = default;
    Runtime() = default;
    Runtime(const Runtime&) = delete;
    Runtime& operator=(const Runtime&) = delete;

    /// "uring", "epoll" or "sim": also the value of metric label "runtime.backend.<name>" = 1.
    virtual std::string_view backend() const noexcept = 0;
    /// Runs handlers on the Runtime's thread. Copyable and usable from any thread (any Asio completion token
    /// works on it).
    virtual boost::asio::any_io_executor executor() noexcept = 0;

    virtual Instant monotonic_now() const noexcept = 0; ///< any thread
    virtual WallTime wall_now() const noexcept = 0;     ///< any thread
    Now now() const noexcept { return {monotonic_now(), wall_now()}; }

    /// Calls `action` once at or after `when`, on the Runtime's thread, never from inside schedule(). Equal
    /// times fire in the order they were scheduled. A timer that the action of another one sets fires in a
    /// later loop iteration, so a periodic timer that has fallen behind holds up no other.
    virtual TimerId schedule(Instant when, UniqueFunction<void()> action) = 0;
    /// Cancels a timer. True when it was still pending; its action is then destroyed without being called.
    virtual bool cancel(TimerId id) noexcept = 0;
    /// Errors: cancelled.
    Task<result<void>> sleep_until(Instant when);
    Task<result<void>> sleep_for(Duration duration);

    /// All addresses of `host`. Literals need no thread and no suspension; names go to a few threads
    /// `muster-resolve`. Where no fresh addresses come within 0.2 s, the last known ones do (not simulated).
    /// Errors: not_found, timed_out at `deadline`, limit_reached when too many names wait, cancelled.
    virtual Task<result<std::vector<Endpoint>>> resolve(std::string host, std::uint16_t port,
                                                        Instant deadline, NamedBy /*by*/) {
        return resolve(std::move(host), port, deadline);
    }
    /// The same with NamedBy::Member. Each overload calls the other, so a Runtime must override one of them.
    virtual Task<result<std::vector<Endpoint>>> resolve(std::string host, std::uint16_t port,
                                                        Instant deadline) {
        return resolve(std::move(host), port, deadline, NamedBy::Member);
    }
    /// TCP_NODELAY is on. Errors: refused, unreachable, timed_out, reset, no_descriptors, cancelled.
    virtual Task<result<std::unique_ptr<Connection>>> connect(Endpoint to, ConnectOptions options) = 0;
    /// If the address is in use, it blocks for up to 0.8 s (0.1 s inside a handler), because the kernel may
    /// free the port of a killed process late.
    /// Errors: address_in_use, address_not_available, permission_denied, no_descriptors, not_supported (a
    /// Unix socket in a simulated world); the subject names the endpoint.
    virtual result<std::unique_ptr<Listener>> listen(Endpoint at, ListenOptions options) = 0;

    /// Random bytes, from the system or, in simulation, from the world's seed. Any thread.
    virtual void fill_entropy(std::span<std::byte> out) = 0;

    /// Runs `action` on the Runtime's thread, in order of posting per thread. Any thread; never runs it
    /// inside post(). After the Runtime stopped for good the action is destroyed unrun.
    virtual void post(UniqueFunction<void()> action) = 0;
    virtual bool in_runtime_thread() const noexcept = 0;

    /// Runs handlers, timers and I/O on the calling thread until stop(). Returns at once when the Runtime
    /// lives on the user's own io_context (which the user runs).
    /// An exception of a completion callback leaves this call, which may be repeated.
    virtual void run() = 0;
    /// Like run(), until `when` at the latest. For tests, tools and simulation.
    virtual void run_until(Instant when) = 0;
    /// Makes run() return soon. Any thread. run() may be called again afterwards.
    virtual void stop() noexcept = 0;
    /// run() on a thread of its own, named "muster-loop"; joined by the destructor after stop(). An
    /// exception that leaves a handler there is logged (runtime.loop.threw), except std::bad_alloc.
    virtual void start_thread() = 0;

    virtual Logger& log() noexcept = 0;                              ///< any thread
    virtual Metrics& metrics() noexcept = 0;                         ///< any thread
    virtual const std::shared_ptr<ChunkPool>& chunks() noexcept = 0; ///< any thread

    static constexpr std::size_t workers_max = 256;
    /// A further loop on a thread of its own, which starts with the first call for its index. Any thread.
    /// It shares this Runtime's clock, log and metrics, and runs until this Runtime is destroyed: its own
    /// run(), run_until(), stop() and start_thread() do nothing. An exception that leaves one of its handlers
    /// is logged. The nodes of a Runtime share its workers (DaemonConfig::workers).
    ///
    /// Errors: invalid_argument from workers_max on, no_descriptors, no_memory, a lack of threads, closed
    /// (this Runtime is being destroyed), not_supported (an application's own Runtime).
    virtual result<Runtime*> worker(std::size_t index);
};

/// Options of every implementation.
struct RuntimeOptions {
    std::shared_ptr<LogSink> log_sink; ///< null: stderr_log_sink()
    Logger::Options log;
    /// Names waiting for muster-resolve: so many new ones, as many that were looked up before, and as many
    /// that strangers gave.
    std::size_t resolve_queue_max = 256;
    IdlePolicy idle;
};

} // namespace muster::net
