// SPDX-License-Identifier: Apache-2.0
#include "slow_recipient_workload.hpp"

#include "../worker_sink.hpp"
#include "base/ask_verdict.hpp"
#include "sim/world/checker/sessions.hpp"
#include <array>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <cstring>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>
#include <set>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* slow_prefix = "/user/slow/";
constexpr std::size_t slow_tell_bytes = 1024;
constexpr std::size_t slow_mailbox_tells = 4;
constexpr Duration slow_tick_interval = 100ms;
/// A mailbox hangs for all but the last second of each period. Then it runs one job per tick, so its senders
/// resume while it is still full.
constexpr Duration slow_period = 12s;
/// Longer than the timeout of a session and a reconnect.
constexpr Duration slow_recovery_max = 90s;

/// Floods mailboxes that hang periodically, so that simulated faults meet paused recipients. The workload
/// checks that each stream stays in order, has no unexplained gap, and resumes in the end. Beside a stream
/// that waits, *impatient* tells are cancelled and asks time out. None that is reported as unsent may be
/// handled.
class SlowRecipientWorkload final : public Workload {
public:
    SlowRecipientWorkload(World& world, const Scenario& scenario) : world_(world), s_(scenario) {
        world_.after(slow_tick_interval, [this] { tick(); });
    }

    std::shared_ptr<void> start(std::size_t node) override {
        if (node >= nodes_) return nullptr;
        auto program = std::make_shared<Program>();
        program->number = ++processes_;
        const MailboxOptions options{.executor = program->executor.get_executor(),
                                     .tells_max = slow_mailbox_tells};
        const auto handler = [this, node, &self = *program](const Delivery& tell) {
            handle(node, self, tell);
        };
        Dispatcher& handlers = world_[node].daemon().dispatcher();
        program->registration = (node == 0 ? handlers.receive_prefix(slow_prefix, handler, options)
                                           : handlers.receive(path_, handler, options))
                                    .value();
        programs_.at(node) = program;
        return program;
    }

    /// No pause may be left: each stream has to deliver a further tell.
    void finish() override {
        for (std::size_t from = 0; from < nodes_; ++from)
            for (std::size_t to = 0; to < nodes_; ++to)
                if (!flows_again(from, to))
                    throw Violation("slow-recipient",
                                    fmt::format("the tells from node {} to node {} do not resume", from, to),
                                    world_.now());
        is_finished_ = true;
    }

private:
    struct Head {
        std::size_t node;
        std::uint64_t process;
        std::uint64_t number;
        std::uint64_t impatient = 0; ///< numbers the messages that are no part of a stream
    };
    using Payload = std::array<std::byte, slow_tell_bytes>;
    struct Stream {
        std::uint64_t sent = 0;
        bool is_waiting = false; ///< in async_tell
        bool has_failed = false; ///< an async_tell, which leaves a gap
        std::shared_ptr<boost::asio::cancellation_signal> impatient_tell; ///< the next send() cancels it
    };
    struct Program {
        std::uint64_t number = 0;
        std::array<Stream, slow_recipient_nodes> streams;
        std::map<std::uint64_t, std::uint64_t> handled; ///< the last number, by the sender's process
        boost::asio::io_context executor;
        Registration registration;
    };

    bool is_active(std::size_t node) const {
        return world_[node].running() && !world_[node].runtime->paused();
    }

    void tick() {
        const bool has_load = world_.elapsed() < s_.fault_time;
        for (std::size_t node = 0; node < nodes_; ++node) {
            const std::shared_ptr<Program> program = programs_.at(node).lock();
            if (!program || !is_active(node)) continue;
            const DaemonSnapshot snapshot = world_[node].snapshot();
            const bool goes_on = has_load && !snapshot.shutdown_reason;
            if (!goes_on || world_.elapsed() % slow_period >= slow_period - 1s) {
                program->executor.restart();
                goes_on ? program->executor.poll_one() : program->executor.poll();
            }
            for (std::size_t to = 0; goes_on && snapshot.joined && to < nodes_; ++to) send(node, to);
        }
        if (!is_finished_) world_.after(slow_tick_interval, [this] { tick(); });
    }

    /// After a refusal one tell waits, and plain tells keep trying to pass it.
    void send(std::size_t from, std::size_t to) {
        run_on_worker(world_[from], to, [this, from, to, weak = programs_.at(from)] {
            const std::shared_ptr<Program> program = weak.lock();
            if (!program) return;
            Stream& stream = program->streams.at(to);
            if (const auto signal = std::exchange(stream.impatient_tell, nullptr))
                signal->emit(boost::asio::cancellation_type::terminal);
            const Payload payload = payload_with({from, program->number, stream.sent + 1});
            const ActorAddress target = ActorAddress::of(world_[to].address, path_).value();

            const TellResult told = world_[from].daemon().tell(target, {.payload = payload});
            if (told == TellResult::Queued) ++stream.sent;
            if (told != TellResult::Full) return;
            if (std::exchange(stream.is_waiting, true)) return send_impatient(from, target, stream);
            ++stream.sent;
            world_[from].daemon().async_tell(target, {.payload = payload},
                                             [weak, &stream](const result<void>& queued) {
                                                 if (weak.expired()) return;
                                                 stream.is_waiting = false;
                                                 stream.has_failed = stream.has_failed || !queued;
                                             });
        });
    }

    static Payload payload_with(const Head& head) {
        Payload payload{};
        std::memcpy(payload.data(), &head, sizeof head);
        return payload;
    }

    /// Every fifth is an ask.
    void send_impatient(std::size_t from, const ActorAddress& target, Stream& stream) {
        const std::uint64_t number = ++impatient_;
        const Payload payload = payload_with({from, 0, 0, number});
        const std::weak_ptr<Program> weak = programs_.at(from);
        if (number % 5 == 0) {
            const auto note = [this, weak, number](const result<Answer>& answer) {
                if (!weak.expired() && !answer && says_not_run(answer.error().advice)) settle(number);
            };
            return world_[from].daemon().async_ask(target, {.payload = payload}, 250ms, note);
        }
        const auto signal = std::make_shared<boost::asio::cancellation_signal>();
        stream.impatient_tell = signal;
        const auto note = [this, weak, number, signal](const result<void>& told) {
            if (!weak.expired() && !told && told.error() == Errc::cancelled) settle(number);
        };
        world_[from].daemon().async_tell(target, {.payload = payload},
                                         boost::asio::bind_cancellation_slot(signal->slot(), note));
    }

    /// The impatient message was handled, or reported as unsent.
    void settle(std::uint64_t impatient) {
        if (settled_.insert(impatient).second) return;
        world_.checker().report(
            "slow-recipient",
            fmt::format("message {} was handled twice, or although its sender heard that it was not sent",
                        impatient));
    }

    void handle(std::size_t node, Program& program, const Delivery& tell) {
        Head head{};
        std::memcpy(&head, tell.payload().data(), sizeof head);
        if (head.impatient != 0) return settle(head.impatient);
        const std::uint64_t last = std::exchange(program.handled[head.process], head.number);
        if (last == 0 || head.number == last + 1 || (head.number > last && may_have_lost(head, node))) return;
        world_.checker().report("slow-recipient", fmt::format("node {} got tell {} of node {} after tell {}",
                                                              node, head.number, head.node, last));
    }

    bool may_have_lost(const Head& head, std::size_t to) const {
        const std::shared_ptr<Program> sender = programs_.at(head.node).lock();
        return !sender || sender->number != head.process || sender->streams.at(to).has_failed ||
               tells_dropped_by_sender(world_[head.node].runtime->metrics()) != 0 ||
               world_[to].runtime->metrics().value("node.mailbox.dropped.executor_stopped") != 0;
    }

    bool flows_again(std::size_t from, std::size_t to) {
        // A program must not be kept while the World runs, because it has to end with its process.
        const auto is_delivered = [&] {
            const std::shared_ptr<Program> sender = programs_.at(from).lock();
            const std::shared_ptr<Program> receiver = programs_.at(to).lock();
            if (!sender || !receiver) return true;
            const Stream& stream = sender->streams.at(to);
            return !stream.is_waiting && receiver->handled[sender->number] == stream.sent;
        };
        for (const Instant end = world_.now() + slow_recovery_max; world_.now() < end;) {
            if (is_active(from)) send(from, to);
            world_.run_for(slow_tick_interval);
            if (world_.run_until(is_delivered, 5s)) return true;
        }
        return false;
    }

    World& world_;
    const Scenario& s_;
    const std::size_t nodes_ = std::min(s_.nodes, slow_recipient_nodes);
    const std::string path_ = std::string{slow_prefix} + "one";
    std::array<std::weak_ptr<Program>, slow_recipient_nodes> programs_;
    std::uint64_t processes_ = 0;
    std::uint64_t impatient_ = 0;
    std::set<std::uint64_t> settled_;
    bool is_finished_ = false;
};

} // namespace

std::unique_ptr<Workload> make_slow_recipient_workload(World& world, const Scenario& scenario) {
    return std::make_unique<SlowRecipientWorkload>(world, scenario);
}

} // namespace muster::sim
