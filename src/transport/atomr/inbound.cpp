// SPDX-License-Identifier: Apache-2.0
#include "inbound.hpp"

#include "base/utf8.hpp"
#include "base/what_of.hpp"
#include "net/waiter.hpp"
#include "path_rules.hpp"
#include "transport/link/frame_reader.hpp"
#include "transport/link/turn_budget.hpp"
#include "wakeup.hpp"
#include <atomic>
#include <fmt/format.h>
#include <muster/wire/frame.hpp>
#include <new>

namespace muster::transport::atomr {
namespace {

constexpr std::chrono::milliseconds accept_retry_interval{100};
constexpr std::chrono::milliseconds memory_retry_interval{10};
constexpr std::size_t logged_text_bytes_max = 256;
constexpr std::uint32_t gossip_variant = 0;
constexpr auto tell_variant = static_cast<std::uint32_t>(wire::FrameKind::RemoteTell);

/// Lets a full mailbox pause one connection. The reader checks it before each tell, so it keeps the default
/// of has_session(), which promises a mailbox that hold() takes effect at once.
class Gate final : public DeliveryGate, public std::enable_shared_from_this<Gate> {
public:
    explicit Gate(std::shared_ptr<Wakeup> released) noexcept : released_(std::move(released)) {}
    std::shared_ptr<void> hold() override {
        ++holds_;
        return {this, [self = shared_from_this()](void*) {
                    if (--self->holds_ == 0) self->released_->wake();
                }};
    }
    bool is_held() const noexcept { return holds_ != 0; }

private:
    const std::shared_ptr<Wakeup> released_;
    std::atomic<std::size_t> holds_{0};
};

/// Why a frame is neither gossip nor a well-formed tell.
std::string defect_of(std::span<const std::byte> body) {
    const auto variant = wire::frame_variant(body);
    if (!variant) return "the frame has no variant index";
    if (*variant == static_cast<std::uint32_t>(wire::FrameKind::Hello))
        return "a muster node sent Hello; it must connect to the cluster port";
    if (*variant != tell_variant)
        return fmt::format("variant {} is neither 0 (gossip) nor 1 (tell)", *variant);
    const auto decoded = wire::decode_frame(Slice{body});
    return decoded ? "the tell is malformed" : decoded.error().message();
}

std::string logged_text(std::string_view text) {
    return std::string{utf8_front(text, logged_text_bytes_max)};
}

} // namespace

/// One accepted connection.
class Inbound::Reader {
public:
    Reader(Inbound& owner, net::Connection& connection)
        : owner_(owner), context_(owner.context_), connection_(connection),
          frames_(context_.options.frame_bytes_max, &owner.assembly_budget_),
          senders_(context_.self, context_.options.peers), released_(context_.runtime),
          wakeup_(std::make_shared<Wakeup>(context_.runtime, released_)),
          gate_(std::make_shared<Gate>(wakeup_)), delivery_gate_(gate_),
          deadline_(context_.now() + context_.options.frame_timeout) {
        frames_.set_acquainted(true); // no part of this budget is reserved for members
        context_.counters.inbound.add(1);
    }
    ~Reader() {
        wakeup_->close();
        context_.counters.inbound.add(-1);
    }
    Reader(const Reader&) = delete;
    Reader& operator=(const Reader&) = delete;

    net::Task<void> run() {
        turn_.begin(context_.now(), owner_.yielding_);
        while (is_open_ && !owner_.tasks_.stopping()) {
            if (gate_->is_held()) {
                co_await released_.wait();
                continue;
            }
            if (turn_.spent()) {
                co_await yield();
                continue;
            }
            FrameReader::Frame frame;
            const FrameReader::Next next = frames_.next(frame);
            if (next == FrameReader::Next::Frame)
                handle(frame);
            else if (next == FrameReader::Next::NeedMore)
                co_await receive();
            else if (next == FrameReader::Next::NoRoom)
                co_await wait_for_memory();
            else
                reject(context_.counters.frames_too_large,
                       fmt::format("a frame of {} bytes exceeds frame_bytes_max ({})", frames_.claimed(),
                                   context_.options.frame_bytes_max));
        }
    }

private:
    net::Task<void> yield() {
        ++owner_.yielding_;
        co_await context_.runtime.sleep_until(context_.now());
        turn_.begin(context_.now(), --owner_.yielding_);
    }

    /// The end of the time for the frame that has begun.
    Instant frame_deadline() {
        if (!deadline_) deadline_ = context_.now() + context_.options.frame_timeout;
        return *deadline_;
    }

    net::Task<void> receive() {
        Slice bytes;
        if (!connection_.try_receive(bytes)) {
            frames_.detach();
            frames_.trim();
            // An idle connection stays open: the crate loses the tells that it writes to a closed one.
            const bool is_due = deadline_ || frames_.mid_frame();
            const net::TimerGuard timer{
                context_.runtime, is_due ? context_.runtime.schedule(frame_deadline(), [this] { time_out(); })
                                         : net::TimerId::None};
            auto received = co_await connection_.receive();
            if (!received) co_return end(received.error());
            bytes = std::move(*received);
            turn_.begin(context_.now(), owner_.yielding_);
        }
        turn_.received(bytes.size());
        frames_.feed(std::move(bytes));
    }

    net::Task<void> wait_for_memory() {
        if (!std::exchange(has_waited_, true)) context_.counters.frames_waited.add();
        if (context_.now() >= frame_deadline()) co_return time_out();
        co_await context_.runtime.sleep_for(memory_retry_interval);
    }

    void handle(const FrameReader::Frame& frame) {
        deadline_.reset();
        has_waited_ = false;
        const auto variant = wire::frame_variant(frame.body);
        Tell tell;
        if (variant == gossip_variant)
            context_.counters.frames_skipped.add();
        else if (variant == tell_variant && wire::parse_tell(frame.body, tell))
            deliver(tell, frame.in_place ? nullptr : frame.owner); // no handler can pin a receive buffer
        else
            reject(context_.counters.frames_malformed, defect_of(frame.body));
        turn_.frame(TurnBudget::Cost::Light, [this] { return context_.now(); });
    }

    void deliver(Tell& tell, Buffer* payload_owner) {
        const auto path = permitted_target(tell, context_.options.path_prefix);
        if (!path) {
            context_.counters.dropped_forbidden.add();
            return warn("transport.atomr.tell.forbidden", {{"target", logged_text(tell.target_path)},
                                                           {"manifest", logged_text(tell.manifest)},
                                                           {"path_prefix", context_.options.path_prefix}});
        }
        if (tell.sender_path && !senders_.permits(*tell.sender_path)) {
            context_.counters.senders_removed.add();
            if (!std::exchange(has_logged_sender_, true))
                warn("transport.atomr.sender.removed", {{"sender", logged_text(*tell.sender_path)}});
            tell.sender_path.reset();
        }
        const ReceivedTell received{.target_path = *path,
                                    .manifest = tell.manifest,
                                    .sender_path = tell.sender_path,
                                    .payload = tell.payload,
                                    .payload_owner = payload_owner,
                                    .gate = &delivery_gate_};
        const std::shared_ptr<RemoteMessageSink> sink = owner_.sink_; // a handler may stop the transport
        if (!sink) return context_.counters.dropped_sink_failed.add();
        try {
            sink->deliver_batch({&received, 1});
            context_.counters.delivered.add();
        } catch (...) {
            context_.counters.dropped_sink_failed.add();
            context_.runtime.log().error(
                "transport.sink.failed", connection_.remote().to_string(),
                {{"target", logged_text(*path)}, {"error", what_of(std::current_exception())}});
        }
    }

    void end(const Error& error) {
        if (!std::exchange(is_open_, false) || error == Errc::cancelled) return;
        if (error == Errc::end_of_stream && !frames_.mid_frame())
            return connection_.close(net::Close::Graceful);
        context_.counters.links_broken.add();
        warn("transport.atomr.link.broken",
             {{"error", error.message()}, {"lost_bytes", fmt::to_string(frames_.progress().bytes)}});
    }
    void time_out() {
        const FrameReader::Progress progress = frames_.progress();
        reject(context_.counters.links_timed_out,
               fmt::format("only {} of a frame's {} bytes were read within frame_timeout{}", progress.bytes,
                           progress.of, has_waited_ ? "; it waited for assembly_bytes_max" : ""));
    }
    void reject(Counter& counter, std::string cause) {
        is_open_ = false;
        counter.add();
        warn("transport.atomr.link.closed", {{"cause", std::move(cause)}});
        connection_.close(net::Close::Abort);
    }
    void warn(std::string_view code, LogFields fields) {
        context_.runtime.log().warning(code, connection_.remote().to_string(), std::move(fields));
    }

    Inbound& owner_;
    Context& context_;
    net::Connection& connection_;
    FrameReader frames_;
    SenderCheck senders_;
    TurnBudget turn_;
    net::Notifier released_;
    const std::shared_ptr<Wakeup> wakeup_;
    const std::shared_ptr<Gate> gate_;
    const std::shared_ptr<DeliveryGate> delivery_gate_; ///< gate_, as ReceivedTell needs it
    std::optional<Instant> deadline_;                   ///< absent between frames, except before the first
    bool is_open_ = true;
    bool has_waited_ = false; ///< the current frame, for memory
    bool has_logged_sender_ = false;
};

Inbound::Inbound(Context& context, std::unique_ptr<net::Listener> listener)
    : context_(context), listener_(std::move(listener)), assembly_budget_(context.options.assembly_bytes_max),
      connection_ended_(context.runtime), tasks_(context.runtime) {}

void Inbound::start(std::shared_ptr<RemoteMessageSink> sink) {
    if (!listener_) return;
    sink_ = std::move(sink);
    tasks_.spawn(accept_loop(context_.shared_from_this()));
}

void Inbound::stop() {
    tasks_.cancel();
    if (listener_) listener_->close();
    sink_.reset();
}

net::Task<void> Inbound::accept_loop(std::shared_ptr<Context> keep) {
    Logger& log = context_.runtime.log();
    const std::string at = listener_->local().to_string();
    while (!tasks_.stopping()) {
        // The crate opens one connection for each tell that it sends while it has none. Refusing those above
        // the limit would lose part of a burst, so they wait in the backlog.
        if (connections_ >= context_.options.connections_max) {
            context_.counters.accepts_paused.add();
            log.warning("transport.atomr.accept.paused", at,
                        {{"connections_max", fmt::to_string(connections_)}});
            co_await connection_ended_.wait();
            continue;
        }
        auto accepted = co_await listener_->accept();
        if (accepted) {
            tasks_.spawn(serve(keep, std::move(*accepted)));
            ++connections_;
            continue;
        }
        if (accepted.error() == Errc::cancelled || accepted.error() == Errc::closed) break;
        context_.counters.accepts_failed.add();
        log.error("transport.accept.failed", at, {{"error", accepted.error().message()}});
        co_await context_.runtime.sleep_for(accept_retry_interval);
    }
}

net::Task<void> Inbound::serve(std::shared_ptr<Context> /*keep*/,
                               std::unique_ptr<net::Connection> connection) {
    try {
        Reader reader{*this, *connection};
        co_await reader.run();
    } catch (const std::bad_alloc&) {
        context_.counters.links_broken.add();
        context_.runtime.log().error("transport.link.no_memory", connection->remote().to_string());
    }
    if (connections_-- == context_.options.connections_max) connection_ended_.notify();
}

} // namespace muster::transport::atomr
