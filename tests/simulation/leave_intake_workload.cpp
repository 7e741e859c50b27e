// SPDX-License-Identifier: Apache-2.0
#include "leave_intake_workload.hpp"

#include "sim/world/checker/sessions.hpp"
#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <deque>
#include <fmt/format.h>
#include <map>
#include <muster/sim/world/checker.hpp>
#include <string>

namespace muster::sim {
namespace {

/// After a leave that has succeeded, every accepted tell is handled. If another fault has begun by then, a
/// sender may have been cut off, so a tell may also be missing if its sender has counted it as dropped.
class LeaveIntakeWorkload final : public Workload {
public:
    explicit LeaveIntakeWorkload(World& world) : world_(world) {}

    std::shared_ptr<void> start(std::size_t node) override {
        Process& process = processes_.emplace_back(Process{.node = node, .number = processes_.size()});
        latest_[node] = &process;
        const auto handler = [this, node](const Delivery& tell) { return call(node, tell); };
        world_[node].daemon().receive(path, handler).value().detach();
        return {nullptr, [this, &process](void* /*null*/) {
                    process.dropped = tells_dropped_by_sender(world_[process.node].runtime->metrics());
                    process.end = world_[process.node].end;
                }};
    }

    void meet(const Fault& fault) override {
        using enum Fault::Kind;
        is_disturbed_ =
            is_disturbed_ || (fault.kind != Start && fault.kind != Leave && fault.kind != RollingRestart);
    }

    void leaves(std::size_t node) override {
        if (!is_active(node)) return;
        const std::size_t first = streams_.size();
        for (std::size_t step = 1; step < world_.size() && streams_.size() < first + senders_max; ++step) {
            const std::size_t from = (node + step) % world_.size();
            if (!is_active(from) || world_[from].snapshot().shutdown_reason) continue;
            streams_.push_back({.from = latest_.at(from), .to = latest_.at(node)});
            send(streams_.size() - 1, first_burst);
        }
        world_[node].daemon().async_leave([this, first, end = streams_.size()](const result<void>& left) {
            for (std::size_t number = first; number < end; ++number)
                on_left(streams_[number], left.has_value());
        });
    }

    void finish() override {
        for (const Instant end = world_.now() + recovery_max;; world_.run_for(std::chrono::seconds{1})) {
            const auto lost =
                std::ranges::find_if(streams_, [this](const Stream& one) { return has_lost(one); });
            if (lost == streams_.end()) return;
            if (world_.now() >= end) throw Violation(invariant, describe(*lost), world_.now());
        }
    }

private:
    static constexpr const char* path = "/user/last-tells";
    static constexpr const char* invariant = "leave-loses-accepted-tells";
    static constexpr std::size_t senders_max = 2;
    static constexpr std::size_t first_burst = 8;
    static constexpr std::size_t tells_max = 200;
    static constexpr std::chrono::milliseconds interval{10};
    static constexpr std::chrono::milliseconds call_time{4};
    /// Longer than the timeout of a session.
    static constexpr std::chrono::seconds recovery_max{90};

    struct Process {
        std::size_t node = 0;
        std::size_t number = 0; ///< in the order of their starts
        std::optional<End> end{};
        std::uint64_t dropped = 0; ///< by its transport, at its end
    };
    /// The manifest of its tells is its number.
    struct Stream {
        const Process* from;
        const Process* to;
        std::size_t accepted = 0;
        std::size_t handled = 0;
        /// A tell has arrived before the rounds. The leaver knows of no other sender, and waits for none.
        bool is_known = false;
        bool has_left = false;
    };

    bool is_active(std::size_t node) const {
        return world_[node].running() && !world_[node].is_frozen() && world_[node].snapshot().joined;
    }

    void send(std::size_t number, std::size_t tells) {
        Stream& stream = streams_[number];
        if (stream.from->end || stream.to->end || stream.accepted >= tells_max) return;
        const std::string manifest = std::to_string(number);
        const ActorAddress to = ActorAddress::of(world_[stream.to->node].address, path).value();
        for (; tells != 0 && is_active(stream.from->node); --tells) {
            const TellResult told = world_[stream.from->node].daemon().tell(to, {.manifest = manifest});
            if (told == TellResult::NoRoute) return;
            if (told == TellResult::Queued) ++stream.accepted;
        }
        world_.after(interval, [this, number] { send(number, 1); });
    }

    boost::asio::awaitable<void> call(std::size_t node, const Delivery& tell) {
        Stream& stream = streams_.at(std::stoul(std::string{tell.manifest()}));
        const MemberStatus status = world_[node].snapshot().self_status();
        stream.is_known = stream.is_known || status == MemberStatus::Up || status == MemberStatus::Leaving;
        const result<void> slept = co_await world_[node].runtime->sleep_for(call_time);
        if (slept) ++stream.handled;
    }

    void on_left(Stream& stream, bool has_succeeded) {
        stream.has_left = has_succeeded;
        const bool is_exact = has_succeeded && stream.is_known && !is_disturbed_ && !stream.from->end;
        if (is_exact && stream.handled != stream.accepted)
            world_.checker().report(invariant, describe(stream));
    }

    bool has_lost(const Stream& stream) const {
        const Process& sender = *stream.from;
        if (!stream.has_left || stream.handled == stream.accepted || sender.end == End::Crashed) return false;
        const auto may_have_lost_rest = [&stream](const Process& other) {
            return other.node == stream.to->node && other.number > stream.to->number && other.end;
        };
        if (std::ranges::any_of(processes_, may_have_lost_rest)) return false;
        const std::uint64_t dropped =
            sender.end ? sender.dropped : tells_dropped_by_sender(world_[sender.node].runtime->metrics());
        return stream.handled + dropped < stream.accepted;
    }

    static std::string describe(const Stream& stream) {
        return fmt::format("node {} has left without an error, but has handled {} of the {} tells of node {}",
                           stream.to->node, stream.handled, stream.accepted, stream.from->node);
    }

    World& world_;
    std::deque<Process> processes_;
    std::map<std::size_t, const Process*> latest_; ///< by machine
    std::deque<Stream> streams_;                   ///< by number
    bool is_disturbed_ = false;
};

} // namespace

std::unique_ptr<Workload> make_leave_intake_workload(World& world) {
    return std::make_unique<LeaveIntakeWorkload>(world);
}

} // namespace muster::sim
