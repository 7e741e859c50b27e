// SPDX-License-Identifier: Apache-2.0
#include "pipe.hpp"

#include "runtime_gate.hpp"
#include <algorithm>
#include <atomic>
#include <deque>
#include <muster/net/task_group.hpp>
#include <utility>

namespace muster::net {
namespace {

/// A reader that keeps one byte keeps its whole piece.
constexpr std::size_t pipe_piece_bytes_max = 64 * 1024;

/// Where an end of a pipe lives. The Runtime may be gone, and is then behind a closed gate.
struct PipeHome {
    Runtime& runtime;
    std::shared_ptr<RuntimeGate> gate;
    Endpoint endpoint;
};

/// A Notifier that any thread may notify, also after its Runtime has ended.
class PipeSignal : public std::enable_shared_from_this<PipeSignal> {
public:
    explicit PipeSignal(const PipeHome& home) : gate_(home.gate), notifier_(home.runtime) {}

    Task<result<void>> wait() { return notifier_.wait(); }
    void notify() {
        gate_->pass([this](Runtime& runtime) {
            if (runtime.in_runtime_thread()) return notifier_.notify();
            if (is_posted_.exchange(true)) return;
            runtime.post([self = shared_from_this()] {
                self->is_posted_ = false;
                self->notifier_.notify();
            });
        });
    }

private:
    const std::shared_ptr<RuntimeGate> gate_;
    Notifier notifier_;
    std::atomic<bool> is_posted_{false};
};

/// The state of both ends. No signal is notified under the lock, because a post may block.
class Pipe {
public:
    struct Side {
        explicit Side(const PipeHome& home)
            : endpoint(home.endpoint), reader(std::make_shared<PipeSignal>(home)),
              writer(std::make_shared<PipeSignal>(home)) {}

        const Endpoint endpoint;
        const std::shared_ptr<PipeSignal> reader;
        const std::shared_ptr<PipeSignal> writer;
        // Under the lock.
        std::deque<Slice> unread;
        std::size_t unread_bytes = 0;
        bool has_finished = false; ///< by Close::Graceful
        bool has_aborted = false;
    };

    Pipe(const PipeHome& from, const PipeHome& to) : dialler(from), acceptor(to) {}

    Side& peer_of(const Side& own) noexcept { return &own == &dialler ? acceptor : dialler; }

    /// Empty if `own` has to wait.
    result<Slice> take(Side& own) {
        Side& peer = peer_of(own);
        std::unique_lock lock{mutex_};
        if (own.has_aborted) return error(Errc::closed, peer);
        if (own.unread.empty()) {
            if (peer.has_finished) return error(Errc::end_of_stream, peer);
            if (peer.has_aborted) return error(Errc::reset, peer);
            return Slice{};
        }
        Slice piece = std::move(own.unread.front());
        own.unread.pop_front();
        const bool was_full = own.unread_bytes >= Pipes::unread_bytes_max;
        own.unread_bytes -= piece.size();
        lock.unlock();

        if (was_full) peer.writer->notify();
        return piece;
    }

    /// False if `own` has to wait.
    result<bool> offer(const Side& own, const Slice& piece) {
        Side& peer = peer_of(own);
        std::unique_lock lock{mutex_};
        if (own.has_aborted || own.has_finished) return error(Errc::closed, peer);
        if (peer.has_aborted) return error(Errc::reset, peer);
        if (peer.unread_bytes >= Pipes::unread_bytes_max) return false;
        const bool was_empty = peer.unread.empty();
        peer.unread.push_back(piece);
        peer.unread_bytes += piece.size();
        lock.unlock();

        if (was_empty) peer.reader->notify();
        return true;
    }

    void close(Side& own, Close how) {
        {
            const std::scoped_lock lock{mutex_};
            if (own.has_aborted) return;
            (how == Close::Abort ? own.has_aborted : own.has_finished) = true;
        }
        for (const Side* const side : {&dialler, &acceptor}) {
            side->reader->notify();
            side->writer->notify();
        }
    }

    bool is_reset_by_dialler() const {
        const std::scoped_lock lock{mutex_};
        return dialler.has_aborted && !dialler.has_finished;
    }

    Side dialler;
    Side acceptor;

private:
    static Error error(Errc code, const Side& peer) { return {code, peer.endpoint.to_string(), {}, {}}; }

    mutable std::mutex mutex_;
};

/// Copies the parts of one send into pieces.
class PipePieces {
public:
    explicit PipePieces(std::span<const Slice> parts) noexcept : parts_(parts) {
        for (const Slice& part : parts) left_ += part.size();
    }

    /// Empty after the last one.
    Slice next() {
        const std::size_t size = std::min(left_, pipe_piece_bytes_max);
        if (size == 0) return {};
        Buffer* const buffer = Buffer::allocate(size);
        for (std::size_t filled = 0; filled < size;) {
            for (; rest_.empty(); parts_ = parts_.subspan(1)) rest_ = parts_.front().bytes();
            const std::size_t count = std::min(rest_.size(), size - filled);
            std::memcpy(buffer->data() + filled, rest_.data(), count);
            rest_ = rest_.subspan(count);
            filled += count;
        }
        left_ -= size;
        return Slice::adopt(buffer, {buffer->data(), size});
    }

private:
    std::span<const Slice> parts_;
    std::span<const std::byte> rest_; ///< of the part before parts_
    std::size_t left_ = 0;
};

/// Its coroutines own the Pipe, because they may outlive the end.
class PipeEnd final : public Connection {
public:
    PipeEnd(std::shared_ptr<Pipe> pipe, Pipe::Side& own) noexcept : pipe_(std::move(pipe)), own_(own) {}
    ~PipeEnd() override { pipe_->close(own_, Close::Abort); }
    PipeEnd(const PipeEnd&) = delete;
    PipeEnd& operator=(const PipeEnd&) = delete;

    Task<result<Slice>> receive() override { return receive_at(pipe_, own_); }
    bool try_receive(Slice& out) override {
        result<Slice> piece = pipe_->take(own_);
        if (!piece || piece->empty()) return false;
        out = *std::move(piece);
        return true;
    }
    Task<result<void>> send(std::span<const Slice> parts) override { return send_from(pipe_, own_, parts); }
    void close(Close how) override { pipe_->close(own_, how); }
    const Endpoint& local() const noexcept override { return own_.endpoint; }
    const Endpoint& remote() const noexcept override { return pipe_->peer_of(own_).endpoint; }

private:
    static Task<result<Slice>> receive_at(std::shared_ptr<Pipe> pipe, Pipe::Side& own) {
        for (;;) {
            result<Slice> piece = pipe->take(own);
            if (!piece || !piece->empty()) co_return piece;
            const auto woken = co_await own.reader->wait();
            if (!woken) co_return woken.error();
        }
    }

    static Task<result<void>> send_from(std::shared_ptr<Pipe> pipe, Pipe::Side& own,
                                        std::span<const Slice> parts) {
        PipePieces pieces{parts};
        for (Slice piece = pieces.next(); !piece.empty();) {
            const result<bool> is_taken = pipe->offer(own, piece);
            if (!is_taken) co_return is_taken.error();
            if (*is_taken) {
                piece = pieces.next();
                continue;
            }
            const auto woken = co_await own.writer->wait();
            if (woken) continue;
            pipe->close(own, Close::Abort); // the stream lacks the rest of this send
            co_return woken.error();
        }
        co_return result<void>{};
    }

    const std::shared_ptr<Pipe> pipe_;
    Pipe::Side& own_;
};

} // namespace

struct Pipes::Backlog {
    const PipeHome home;
    const std::shared_ptr<PipeSignal> arrival = std::make_shared<PipeSignal>(home);
    std::deque<std::shared_ptr<Pipe>> pipes{};
    bool is_closed = false;
};

class Pipes::PipeListener final : public Listener {
public:
    PipeListener(std::shared_ptr<Pipes> owner, Address address, std::shared_ptr<Backlog> backlog)
        : owner_(std::move(owner)), address_(std::move(address)), backlog_(std::move(backlog)) {}
    ~PipeListener() override { PipeListener::close(); }
    PipeListener(const PipeListener&) = delete;
    PipeListener& operator=(const PipeListener&) = delete;

    Task<result<std::unique_ptr<Connection>>> accept() override { return accept_from(owner_, backlog_); }
    void close() override {
        std::unique_lock lock{owner_->mutex_};
        if (std::exchange(backlog_->is_closed, true)) return;
        owner_->backlogs_.erase(address_);
        lock.unlock();

        // Nobody else uses the pipes of a closed backlog.
        for (const auto& pipe : backlog_->pipes) pipe->close(pipe->acceptor, Close::Abort);
        backlog_->pipes.clear();
        backlog_->arrival->notify();
    }
    const Endpoint& local() const noexcept override { return backlog_->home.endpoint; }

private:
    static Task<result<std::unique_ptr<Connection>>> accept_from(std::shared_ptr<Pipes> owner,
                                                                 std::shared_ptr<Backlog> backlog) {
        for (;;) {
            {
                const std::scoped_lock lock{owner->mutex_};
                if (backlog->is_closed) co_return Error{Errc::closed, "accept", {}, {}};
                if (!backlog->pipes.empty()) {
                    const std::shared_ptr<Pipe>& pipe = backlog->pipes.front();
                    std::unique_ptr<Connection> end = std::make_unique<PipeEnd>(pipe, pipe->acceptor);
                    backlog->pipes.pop_front();
                    co_return end;
                }
            }
            const auto woken = co_await backlog->arrival->wait();
            if (!woken) co_return woken.error();
        }
    }

    const std::shared_ptr<Pipes> owner_;
    const Address address_;
    const std::shared_ptr<Backlog> backlog_;
};

result<std::unique_ptr<Listener>> Pipes::listen(Runtime& runtime, const Address& at) {
    const auto literal = Endpoint::parse(at.host.value_or(""), at.port.value_or(0));
    const auto backlog =
        std::make_shared<Backlog>(Backlog{{runtime, context_gate(runtime), literal ? *literal : Endpoint{}}});

    const std::scoped_lock lock{mutex_};
    if (!backlogs_.emplace(at, backlog).second)
        return Error{Errc::address_in_use, at.to_string(), "another node in this process uses this address"};
    return std::unique_ptr<Listener>{std::make_unique<PipeListener>(shared_from_this(), at, backlog)};
}

result<std::unique_ptr<Connection>> Pipes::connect(Runtime& runtime, const Address& to) {
    PipeHome home{runtime, context_gate(runtime), {}};

    std::unique_lock lock{mutex_};
    const auto found = backlogs_.find(to);
    if (found == backlogs_.end()) return Error{Errc::refused, to.to_string(), {}, {}};
    const std::shared_ptr<Backlog> backlog = found->second;
    std::erase_if(backlog->pipes, [](const auto& pipe) { return pipe->is_reset_by_dialler(); });
    if (backlog->pipes.size() == backlog_max)
        return Error{Errc::limit_reached, to.to_string(), "that node accepts no connections", {}};
    home.endpoint = backlog->home.endpoint;
    home.endpoint.port = ++last_port_;
    const auto pipe = backlog->pipes.emplace_back(std::make_shared<Pipe>(home, backlog->home));
    lock.unlock();

    backlog->arrival->notify();
    return std::unique_ptr<Connection>{std::make_unique<PipeEnd>(pipe, pipe->dialler)};
}

std::size_t Pipes::size() const {
    const std::scoped_lock lock{mutex_};
    return backlogs_.size();
}

bool Pipes::contains(const Address& address) const {
    const std::scoped_lock lock{mutex_};
    return backlogs_.contains(address);
}

} // namespace muster::net
