// SPDX-License-Identifier: Apache-2.0
#include "context.hpp"

#include "loop_interner.hpp"
#include "transport/link/handshake.hpp"
#include "wire/tell_limits.hpp"
#include <algorithm>
#include <span>
#include <utility>

namespace muster::transport {
namespace {

constexpr std::chrono::milliseconds sweep_interval_min{5};
constexpr std::chrono::milliseconds sweep_interval_max{1000};

/// Fills in the limits that follow from others.
TcpTransportOptions completed(TcpTransportOptions options) {
    const auto limits = wire::TellLimits{options.tell_bytes_max, options.assembly_bytes_max}.completed(
        options.frame_bytes_max);
    options.tell_bytes_max = limits.tell_bytes_max;
    options.assembly_bytes_max = limits.assembly_bytes_max;
    return options;
}

wire::SinkBounds::Clock clock_of(std::shared_ptr<Lifeline> lifeline) {
    return [lifeline = std::move(lifeline)] {
        std::optional<Instant> now;
        lifeline->use([&now](const net::Runtime& loop, const Counters&) { now = loop.monotonic_now(); });
        return now;
    };
}

SplitMix64 seeded(net::Runtime& runtime) {
    std::uint64_t seed = 0;
    runtime.fill_entropy(std::as_writable_bytes(std::span{&seed, 1}));
    return SplitMix64{seed};
}

} // namespace

AbortAt::AbortAt(net::Runtime& runtime, Instant deadline, std::shared_ptr<net::Connection> connection)
    : runtime_(runtime) {
    auto abort = [this, connection = std::move(connection)] {
        timer_ = net::TimerId::None;
        expired_ = true;
        connection->close(net::Close::Abort);
    };
    timer_ = runtime_.schedule(deadline, std::move(abort));
}

AbortAt::~AbortAt() {
    if (timer_ != net::TimerId::None) runtime_.cancel(timer_);
}

void DeadlineTimer::set(const std::optional<Instant>& when) {
    if (when == when_) return;
    if (timer_ != net::TimerId::None) runtime_.cancel(std::exchange(timer_, net::TimerId::None));
    when_ = when;
    if (!when) return;
    auto due = [this] {
        timer_ = net::TimerId::None;
        when_.reset();
        fire_();
    };
    timer_ = runtime_.schedule(*when, std::move(due));
}

Turns::PartialHold::PartialHold(Turns& turns, FrameReader& reader)
    : turns_(turns), held_(reader.holds_receive_buffer() && turns.partial_holds_ < partial_holds_max) {
    if (held_)
        ++turns_.partial_holds_;
    else
        reader.detach();
}

/// Uses a timer that is due at once, since a posted task would still run in this turn.
net::Task<void> Turns::next() {
    struct Waiting {
        explicit Waiting(std::size_t& n) noexcept : count(n) { ++count; }
        Waiting(const Waiting&) = delete;
        Waiting& operator=(const Waiting&) = delete;
        ~Waiting() { --count; }
        std::size_t& count;
    };
    const Waiting waiting{waiting_};
    counters_.turns_over.add();
    co_await runtime_.sleep_until(runtime_.monotonic_now());
}

Context::Context(net::Runtime& r, TcpTransportOptions o, std::unique_ptr<Guard> g, UniqueAddress self)
    : Context(r, std::move(o), std::move(g), std::move(self), nullptr) {}

Context::Context(net::Runtime& io_loop, const Context& node)
    : Context(io_loop, node.options, node.guard ? node.guard->for_io_loop(io_loop) : nullptr,
              node.identity.self(), &node) {}

Context::Context(net::Runtime& r, TcpTransportOptions o, std::unique_ptr<Guard> g, UniqueAddress self,
                 const Context* node)
    : runtime(r), options(completed(std::move(o))),
      link_limits{options.handshake_timeout,   options.association_idle_timeout,
                  options.gossip_idle_timeout, options.half_open_timeout,
                  options.frame_timeout,       options.tell_bytes_max,
                  options.tell_window_bytes},
      counters(r.metrics()), identity(options.cluster_name, std::move(self)), guard(std::move(g)),
      handshake_turns(net::TurnQueue::of(r)),
      lifeline(std::make_shared<Lifeline>(r, node ? node->runtime : r, counters)),
      budgets(node ? node->budgets : std::make_shared<NodeBudgets>(options, clock_of(lifeline))),
      links_begun(node ? node->links_begun : std::make_shared<std::atomic<std::uint64_t>>(0)), tasks(r),
      turns(r, counters), interner(LoopInterner::of(r.executor())), random(seeded(r)) {}

bool Context::can_be_peer(const Address& address) const noexcept {
    if (pipes) return true;
    return can_be_dialled(address) && address.protocol == options.protocol &&
           address.system == options.cluster_name;
}

std::unique_ptr<net::Connection> Context::decorated(std::unique_ptr<net::Connection> connection,
                                                    net::ConnectionRole role) {
    const std::string remote = connection->remote().to_string();
    if (options.decorate_connection) connection = options.decorate_connection(std::move(connection), role);
    if (connection) return guard ? guard->around(std::move(connection), role) : std::move(connection);
    counters.handshakes_failed.add();
    log().warning("transport.handshake.failed", remote,
                  {{"error", "decorate_connection refused the connection"},
                   {"side", role == net::ConnectionRole::Dialled ? "dialler" : "acceptor"}});
    return nullptr;
}

void Context::refused_by_tls(const Error& error, LogPeer peer, LogLevel level) {
    if (error == Errc::cancelled) return;
    (error == Errc::timed_out ? counters.handshakes_timed_out : counters.handshakes_failed).add();
    if (error == Errc::mismatch) counters.peers_unproven.add();
    log().write(level, "transport.handshake.failed", std::move(peer),
                {{"error", error.message()}, {"side", "dialler"}});
}

LogLevel Context::level_of(const action::Log& record) {
    const bool is_repeated = (record.is_quarantine_notice && !budgets->quarantine_warning.is_due(now())) ||
                             (!record.alias.empty() && !budgets->aliases.add(record.alias));
    return is_repeated ? LogLevel::Info : record.level;
}

void Context::arm_sweep() {
    if (sweep_timer.is_set() || stopping) return;
    const auto shortest = std::min({options.association_idle_timeout, options.half_open_timeout,
                                    options.frame_timeout, options.session_timeout});
    sweep_timer.set(now() + std::clamp(shortest / 8, sweep_interval_min, sweep_interval_max));
}

void Context::report(SessionEnd end) {
    reporter.note(std::move(end));
    runtime.post([weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->reporter.report_sessions();
    });
}

std::shared_ptr<SessionAccount> Context::account_of(const Address& peer) const {
    const auto found = accounts.find(peer);
    return found == accounts.end() ? nullptr : found->second.lock();
}

void sink_failed(Context& context, std::span<const ReceivedTell> tells, LogPeer peer) {
    std::size_t failed = tells.size();
    LogFields fields{{"target", std::string{tells.front().target_path}}};
    try {
        throw;
    } catch (const TellsFailed& e) {
        failed = std::min(e.failed(), tells.size());
        fields = {{"target", e.first_target()}, {"error", e.what()}};
    } catch (const std::exception& e) {
        fields.push_back({"error", e.what()});
    } catch (...) { // an exception that says nothing about itself
    }
    context.counters.tells_sink_failed.add(failed);
    context.count_delivered(tells.size() - failed);
    context.log().error("transport.sink.failed", std::move(peer), std::move(fields));
}

} // namespace muster::transport
