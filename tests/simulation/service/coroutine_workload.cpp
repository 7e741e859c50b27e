// SPDX-License-Identifier: Apache-2.0
#include "coroutine_workload.hpp"

#include "sim/world/checker/sessions.hpp"
#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <deque>
#include <fmt/format.h>
#include <map>
#include <muster/sim/random.hpp>
#include <muster/sim/world/checker.hpp>
#include <stdexcept>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// It keeps a record of every process and message, because a loss can only be judged after the faults.
class CoroutineWorkload final : public Workload {
public:
    CoroutineWorkload(World& world, const Scenario& scenario)
        : world_(world), s_(scenario), random_(scenario.seed ^ 0x63616c6c73ULL) {
        world_.after(interval, [this] { tick(); });
    }

    std::shared_ptr<void> start(std::size_t node) override {
        Process& process = processes_.emplace_back(Process{.node = node});
        if (Process* const previous = std::exchange(latest_[node], &process)) previous->successor = &process;

        const MailboxOptions options = draw_options(process);
        const auto handler = [this, &process](const Delivery& tell) { return call(process, tell); };
        process.registration = world_[node].daemon().receive(path, handler, options).value();
        if (random_.chance(1, 2)) process.registration.detach(); // so only the node can end the calls
        return {nullptr, [this, &process](void* /*null*/) { note_end(process); }};
    }

    /// The leaver gets a backlog, which in a third of the cases takes too long for it.
    void leaves(std::size_t node) override {
        Process& leaver = *latest_.at(node);
        Process* const sender = draw_process();
        if (sender != nullptr && is_active(node)) {
            if (random_.chance(1, 3)) send(*sender, leaver, Kind::Tell, 2 * long_call_max);
            send_burst(*sender, leaver);
        }

        world_[node].daemon().async_leave([this, &leaver](const result<void>& left) {
            leaver.has_flushed = left.has_value();
            if (left && leaver.open_calls_of_peers != 0)
                report("leave-abandons-calls", leaver, "has left without an error, but with an open call");
        });
    }

    void finish() override {
        for (const std::size_t node : world_.running()) latest_.at(node)->has_answered = false;
        for (const Instant end = world_.now() + recovery_max;; world_.run_for(1s)) {
            const std::string missing = what_is_missing();
            if (missing.empty()) return;
            if (world_.now() >= end) throw Violation("call-missing", missing, world_.now());
            for (const std::size_t node : world_.running())
                if (Process& to = *latest_.at(node); !to.has_answered) send(to, to, Kind::Ask, {});
        }
    }

private:
    static constexpr const char* path = "/user/coroutine";
    static constexpr Duration interval = 500ms;
    static constexpr Duration long_call_max = 5s;
    static constexpr std::size_t burst_max = 24;
    static constexpr int late_ticks_max = 8;
    /// Longer than the timeout of a session and a reconnect.
    static constexpr Duration recovery_max = 90s;

    enum class Kind : std::uint8_t { Tell, Ask };

    struct Process {
        std::size_t node = 0;
        const Process* successor = nullptr; ///< on the same machine
        net::Runtime* loop = nullptr;
        std::size_t calls_max = 1;
        Duration call_max{};
        Registration registration{};

        Instant busy_until{}; ///< an estimate, which keeps the backlog short
        std::size_t open_calls = 0;
        std::size_t open_calls_of_peers = 0;
        /// By the receiver's machine: the number of this process's latest message whose call has begun.
        std::map<std::size_t, std::size_t> last_begun{};
        bool has_answered = false;

        std::optional<End> end{};
        bool has_flushed = false;        ///< its leave has succeeded
        std::uint64_t dropped_tells = 0; ///< by its transport, at its end
    };
    /// Its manifest is its number.
    struct Message {
        Process* from;
        const Process* to; ///< a successor may get it instead
        Duration takes;
        std::size_t bytes;
        bool throws;
        bool is_awaited = false; ///< it is a queued tell to another node, and its call has not ended
    };

    // --- the handler

    MailboxOptions draw_options(Process& process) {
        MailboxOptions options;
        process.calls_max = options.calls_max = random_.chance(1, 2) ? 1 : 2 + random_.below(7);
        process.call_max = 1ms * random_.between(1, 200);
        if (random_.chance(2, 3)) options.tells_max = 1 + random_.below(8);

        World::Node& node = world_[process.node];
        const auto workers = node.daemon().workers();
        if (!workers.empty() && random_.chance(2, 3)) options.worker = random_.below(workers.size());
        process.loop = options.worker ? workers[*options.worker] : node.runtime.get();
        return options;
    }

    boost::asio::awaitable<void> call(Process& process, const Delivery& tell) {
        const std::size_t number = std::stoul(std::string{tell.manifest()});
        Message& message = messages_.at(number);
        begin_call(process, number);
        check_arguments(process, number, tell);

        if (message.takes != Duration{}) {
            const result<void> slept = co_await process.loop->sleep_for(message.takes);
            check_arguments(process, number, tell);
            if (!slept) {
                if (!process.end && !world_[process.node].snapshot().shutdown_reason)
                    report("call-cancelled", process, "cancels a call, although nothing has ended");
                co_return;
            }
        }

        --process.open_calls;
        if (message.from != &process) --process.open_calls_of_peers;
        message.is_awaited = false;
        if (message.throws) throw std::runtime_error{"a drawn failure"};
        if (tell.is_question()) tell.reply(tell.manifest(), tell.payload());
    }

    void begin_call(Process& process, std::size_t number) {
        if (process.end || world_[process.node].reason)
            report("call-after-end", process, "begins a call after its end");
        if (++process.open_calls > process.calls_max)
            report("calls-max", process, fmt::format("has more than {} open calls", process.calls_max));

        Process& sender = *messages_[number].from;
        if (&sender != &process) ++process.open_calls_of_peers;
        const auto [last, is_first] = sender.last_begun.try_emplace(process.node, number);
        if (!is_first && number <= last->second)
            report("call-order", process,
                   fmt::format("begins message {} of node {} after message {}", number, sender.node,
                               last->second));
        last->second = number;
    }

    void check_arguments(const Process& process, std::size_t number, const Delivery& tell) {
        if (!process.loop->in_runtime_thread()) report("call-place", process, "runs a call on another loop");
        if (tell.path() != path || tell.manifest() != std::to_string(number) ||
            tell.text() != payload_for(number) ||
            tell.from()->address() != world_[messages_[number].from->node].address)
            report("call-arguments", process, fmt::format("has changed message {}", number));
    }

    // --- the senders

    bool is_active(std::size_t node) const {
        return world_[node].running() && !world_[node].is_frozen() && world_[node].snapshot().joined;
    }

    /// Null if the drawn machine takes no part now.
    Process* draw_process() {
        const std::vector<std::size_t> running = world_.running();
        if (running.empty()) return nullptr;
        const std::size_t node = running[random_.below(running.size())];
        return is_active(node) ? latest_.at(node) : nullptr;
    }

    void tick() {
        if (world_.elapsed() >= s_.fault_time) return;
        world_.after(interval, [this] { tick(); });
        Process* const from = draw_process();
        Process* const to = draw_process();
        if (from == nullptr || to == nullptr || to->busy_until > world_.now() || random_.chance(1, 2)) return;
        send_burst(*from, *to);
        if (random_.chance(1, 8)) to->loop->post([this, to] { fall_behind(*to); });
        world_.after(1ms * random_.between(1, 50), [this, to] { ask_beside_backlog(*to); });
    }

    void send_burst(Process& from, Process& to) {
        for (auto count = 1 + random_.below(burst_max); count > 0; --count) {
            const Kind kind = random_.chance(1, 4) ? Kind::Ask : Kind::Tell;
            send(from, to, kind, draw_duration(to));
        }
    }

    /// Such an ask passes the burst in a full mailbox, but no tell of its own sender.
    void ask_beside_backlog(Process& to) {
        Process* const from = draw_process();
        if (from == nullptr || to.end) return;
        for (auto count = random_.between(1, 3); count > 0; --count) {
            const Kind kind = random_.chance(2, 3) ? Kind::Ask : Kind::Tell;
            send(*from, to, kind, draw_duration(to));
        }
    }

    /// A call of zero duration does not suspend.
    Duration draw_duration(const Process& to) {
        if (random_.chance(1, 4)) return {};
        const Duration longest = random_.chance(1, 100) ? long_call_max : to.call_max;
        return 1ms * random_.between(1, longest / 1ms);
    }

    std::string payload_for(std::size_t number) const {
        std::string payload = std::to_string(number);
        payload.resize(messages_[number].bytes, static_cast<char>('a' + number % 26));
        return payload;
    }

    void send(Process& from, Process& to, Kind kind, Duration takes) {
        const std::size_t number = messages_.size();
        const std::size_t bytes = 16 + random_.below(random_.chance(1, 50) ? 8192 : 128);
        Message& message = messages_.emplace_back(Message{&from, &to, takes, bytes, random_.chance(1, 30)});
        to.busy_until =
            std::max(to.busy_until, world_.now()) + takes / static_cast<std::int64_t>(to.calls_max);

        const std::string manifest = std::to_string(number);
        const std::string payload = payload_for(number);
        const Tell tell{.manifest = manifest, .payload = payload_of(payload)};
        const ActorAddress target = world_[to.node].node->actor(path);
        ClusterDaemonHandle& sender = world_[from.node].daemon();
        if (kind == Kind::Tell) {
            message.is_awaited = sender.tell(target, tell) == TellResult::Queued && &from != &to;
            return;
        }
        // The short timeout often ends while the call is open.
        const std::chrono::milliseconds timeout = random_.chance(1, 4) ? 100ms : 5s;
        sender.async_ask(target, tell, timeout, [this, &to, manifest, payload](const result<Answer>& reply) {
            if (!reply) return;
            to.has_answered = true;
            if (reply->manifest != manifest || reply->payload.text() != payload)
                report("call-reply", to, fmt::format("gives ask {} a wrong reply", manifest));
        });
    }

    // --- a periodic timer that has fallen behind, on the loop where the calls sleep

    void fall_behind(const Process& process) {
        const Instant now = process.loop->monotonic_now();
        const auto has_other_fired = std::make_shared<bool>(false);
        process.loop->schedule(now, [has_other_fired] { *has_other_fired = true; });
        catch_up(process, now - 1s, 0, has_other_fired);
    }

    void catch_up(const Process& process, Instant due, int ticks,
                  const std::shared_ptr<bool>& has_other_fired) {
        if (ticks == 2 && !*has_other_fired)
            report("timer-starved", process, "fires one timer twice while another one is due");
        if (ticks == late_ticks_max) return;
        process.loop->schedule(due, [this, &process, due, ticks, has_other_fired] {
            catch_up(process, due + 16ms, ticks + 1, has_other_fired);
        });
    }

    // --- the ends

    void note_end(Process& process) {
        process.dropped_tells = dropped_by(process);
        process.end = world_[process.node].end;
        process.registration = {};
    }

    std::uint64_t dropped_by(const Process& process) const {
        return process.end ? process.dropped_tells
                           : tells_dropped_by_sender(world_[process.node].runtime->metrics());
    }

    /// A tell that is confirmed by then may be lost with its receiver, unless that has flushed.
    static bool may_be_lost(const Message& message) {
        if (message.from->end == End::Crashed) return true;
        for (const Process* receiver = message.to; receiver != nullptr; receiver = receiver->successor)
            if (receiver->end && !receiver->has_flushed) return true;
        return false;
    }

    /// A tell that its sender does not count as dropped was confirmed, and so must have had its whole call.
    std::string what_is_missing() const {
        for (const Process& process : processes_) {
            if (!process.end && !process.has_answered)
                return fmt::format("the coroutine handler of node {} does not answer", process.node);
            const auto is_missing = [&process](const Message& message) {
                return message.is_awaited && message.from == &process && !may_be_lost(message);
            };
            const auto missing = static_cast<std::uint64_t>(std::ranges::count_if(messages_, is_missing));
            if (missing != 0 && missing > dropped_by(process))
                return fmt::format(
                    "{} tells of node {} are unhandled, the first by node {}; it has dropped {}", missing,
                    process.node, std::ranges::find_if(messages_, is_missing)->to->node, dropped_by(process));
        }
        return {};
    }

    void report(const char* invariant, const Process& process, std::string_view what) {
        world_.checker().report(invariant, fmt::format("node {} {}", process.node, what));
    }

    World& world_;
    const Scenario& s_;
    Random random_;
    std::deque<Process> processes_;
    std::map<std::size_t, Process*> latest_; ///< by machine
    std::deque<Message> messages_;           ///< by number
};

} // namespace

std::unique_ptr<Workload> make_coroutine_workload(World& world, const Scenario& scenario) {
    return std::make_unique<CoroutineWorkload>(world, scenario);
}

} // namespace muster::sim
