// SPDX-License-Identifier: Apache-2.0
#include "direct_delivery.hpp"

#include "base/ensure.hpp"
#include "handler_lookup.hpp"
#include "mailbox/direct_recipient.hpp"
#include "wire/watch_path.hpp"
#include <algorithm>
#include <array>
#include <optional>
#include <vector>

namespace muster {
namespace {

std::vector<mail::Inbox*> inboxes_of(const Loops& loops) {
    std::vector<mail::Inbox*> inboxes;
    inboxes.reserve(loops.size());
    for (const auto& loop : loops) inboxes.push_back(loop->inbox().get());
    return inboxes;
}

/// What the lanes of one I/O loop share.
struct DirectLoop {
    net::Runtime& runtime;
    const std::shared_ptr<Delivery::Port> port;
    const DispatcherParts parts;
    const mail::InboxBatches batches{inboxes_of(port->loops)};
    std::vector<ReceivedTell> for_sink{}; ///< of the present batch
    AskAdmission admission{};
};

class DirectLane final : public transport::LaneReceiver {
public:
    explicit DirectLane(DirectLoop& loop) noexcept : loop_(loop) {}

    void receive(std::span<const ReceivedTell> tells, transport::Detour& detour) override {
        MUSTER_ENSURE(loop_.runtime.in_runtime_thread(), "a lane is received on its I/O loop");
        BatchFailures failures;
        const bool runs =
            loop_.port->node.gate->pass([&](net::Runtime&) { deliver(tells, detour, failures); });
        if (!runs) add_all(tells, detour); // which counts them as lost in the shutdown
        failures.report();
    }

private:
    using Way = mail::DirectRecipient::Way;
    using Found = HandlerTable::Found;

    static void add_all(std::span<const ReceivedTell> tells, transport::Detour& detour) {
        for (const ReceivedTell& tell : tells) detour.add(tell);
    }

    void deliver(std::span<const ReceivedTell> tells, transport::Detour& detour, BatchFailures& failures) {
        const DispatcherParts& parts = loop_.parts;
        if (!origin_ || !origin_->is_of(tells.front()))
            origin_ = Delivery::Port::make_origin(tells.front(), loop_.port.get());
        if ((detoured_since_ || has_detoured_watch_) && detour.is_empty()) {
            detoured_since_.reset();
            has_detoured_watch_ = false;
        }
        std::optional<GateGuard> sink_call;
        if (parts.sink_calls != nullptr) sink_call.emplace(*parts.sink_calls);

        const HandlerLookup lookup{*parts.table, loop_.port.get(), parts.sink == nullptr};
        loop_.for_sink.clear();
        if (const auto fenced = sort(tells, lookup, detour); !fenced.empty()) {
            add_all(fenced, detour);
            detour.fence();
        }
        if (loop_.for_sink.empty()) return;

        // Outside the LookupGuard, because the sink may end handlers.
        const Delivering::Lane lane{origin_.get(), &loop_.batches};
        const Delivering delivering{loop_.port.get(), &lane};
        const mail::ExecutorRunner::Batch jobs;
        lookup.give_to_sink(*parts.sink, loop_.for_sink, loop_.admission, failures);
    }

    /// Sends each tell its way, up to the first that needs a fence. Returns that one and the rest.
    std::span<const ReceivedTell> sort(std::span<const ReceivedTell> tells, const HandlerLookup& lookup,
                                       transport::Detour& detour) {
        HandlerTable& table = *loop_.parts.table;
        const HandlerTable::LookupGuard guard{table};
        // Its jobs are posted inside the LookupGuard, while their mailboxes cannot end.
        const mail::ExecutorRunner::Batch jobs;

        for (std::size_t first = 0; first < tells.size(); first += HandlerTable::queries_max) {
            const auto some = tells.subspan(first, std::min(tells.size() - first, HandlerTable::queries_max));
            std::array<Found, HandlerTable::queries_max> found;
            const std::uint64_t changes_before = table.changes();
            lookup.find(some, std::span{found}.first(some.size()));
            const std::uint64_t changes_after = table.changes();

            for (std::size_t i = 0; i < some.size(); ++i) {
                const ReceivedTell& tell = some[i];
                if (!found[i].slot && give_to_node(lookup, tell, detour)) continue;
                const bool may_overtake =
                    has_detoured_watch_ || (detoured_since_ && *detoured_since_ != changes_after);
                const Way way = found[i].slot ? give_to_handler(found[i].slot->handler, tell, may_overtake)
                                              : keep_for_sink(lookup, tell, may_overtake);
                if (way == Way::Direct) [[likely]]
                    continue;
                if (way == Way::Fence) return tells.subspan(first + i);
                detour.add(tell);
                if (!detoured_since_) detoured_since_ = changes_before;
            }
        }
        return {};
    }

    /// For replies, forwards and watches, whose way no handler can change. False for any other tell.
    bool give_to_node(const HandlerLookup& lookup, const ReceivedTell& tell, transport::Detour& detour) {
        const std::string_view path = lookup.own_path(tell.target_path);
        if (HandlerLookup::may_have_handler(path) || !lookup.is_for_node(tell)) return false;
        if (path == watch_path && read_watch_kind(tell.payload) == WatchMessageKind::Watch)
            has_detoured_watch_ = true;

        const Loops& loops = loop_.port->loops;
        const std::size_t waits_on = LoopMessaging::loop_of_ask(wire::ask_number(path, tell.ask).value_or(0));
        if (waits_on != 0 && waits_on < loops.size())
            loops[waits_on]->answers()->put(tell, *origin_, loop_.batches.of(waits_on));
        else
            detour.add(tell);
        return true;
    }

    Way give_to_handler(const Dispatcher::Handler& handler, const ReceivedTell& tell,
                        bool may_overtake) const {
        if (const auto* const queued = handler.target<MailboxEnqueue>()) {
            if (may_overtake) return Way::Fence;
            queued->mailbox->put_from_io_loop(tell, *origin_, loop_.batches);
            return Way::Direct;
        }
        const auto* const direct = handler.target<mail::DirectHandler>();
        if (direct == nullptr) return Way::Detour;
        return may_overtake ? Way::Fence : direct->recipient->take(tell, *origin_, loop_.batches);
    }

    Way keep_for_sink(const HandlerLookup& lookup, const ReceivedTell& tell, bool may_overtake) const {
        if (loop_.parts.sink_calls == nullptr || lookup.is_for_node(tell)) return Way::Detour;
        if (may_overtake) return Way::Fence;
        loop_.for_sink.push_back(tell);
        return Way::Direct;
    }

    DirectLoop& loop_;
    std::shared_ptr<const mail::Origin> origin_;
    /// HandlerTable::changes() before the look-up of the oldest tell that may still be on the detour.
    std::optional<std::uint64_t> detoured_since_;
    /// A watch may still be on the detour. A later tell could stop its actor before it is watched.
    bool has_detoured_watch_ = false;
};

class DirectReceiver final : public transport::LoopReceiver {
public:
    DirectReceiver(net::Runtime& io_loop, std::shared_ptr<Delivery::Port> port, const DispatcherParts& parts)
        : loop_{io_loop, std::move(port), parts} {}

    std::unique_ptr<transport::LaneReceiver> open_lane() override {
        return std::make_unique<DirectLane>(loop_);
    }
    void flush() noexcept override { loop_.batches.flush(); }

private:
    DirectLoop loop_;
};

} // namespace

std::unique_ptr<transport::LoopReceiver> make_direct_receiver(net::Runtime& io_loop,
                                                              std::shared_ptr<Delivery::Port> port,
                                                              const DispatcherParts& parts) {
    return std::make_unique<DirectReceiver>(io_loop, std::move(port), parts);
}

} // namespace muster
