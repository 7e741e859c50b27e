// SPDX-License-Identifier: Apache-2.0
#include "lane_waits.hpp"

#include <algorithm>

namespace muster::transport {

template <class Edit>
bool LaneWaits::change(ReportsRoom reports_room, const Edit& edit) {
    WaitingRoom::Calls ended; // destroyed without the lock
    const std::scoped_lock lock{mutex_};
    lane_.set_waiting(true);
    has_admitted_ = has_refilled_outbox_ = wakes_writer_ = false;
    edit();
    room_.admit();
    if (reports_room == ReportsRoom::Yes)
        room_.report_room([this](const Call& call) { return has_room_for(call) || is_sparse_again(call); });
    // Under the lock, so that the calls of one flow complete in their order.
    ended = room_.take_ended();
    for (Call& call : ended) lane_.lifeline_.post_callback(call.take_completion());
    lane_.set_waiting(room_.waits_for_room());
    return has_admitted_ || wakes_writer_;
}

// --- any thread

WaitTicket LaneWaits::add(const Tell& tell, WaitKind kind, WaitTicket::Done done, PauseTable* pauses) {
    const auto pause = [&] { return pauses != nullptr ? pauses->pause_of(tell.target_path) : std::nullopt; };
    const auto refuse = [&](WaitTicket::Done call) {
        const bool is_paused = pauses != nullptr && pauses->refuses(tell.target_path);
        lane_.complete(std::move(call), is_paused ? TellResult::Full : lane_.answer(lane_.refusal()));
        return WaitTicket{};
    };
    std::unique_lock lock{mutex_};
    const bool is_worth_a_copy = room_.may_wait(tell, kind, pause());
    lock.unlock();
    if (!is_worth_a_copy) return refuse(std::move(done));

    WaitingRoom::Calls one = WaitingRoom::call_to_send(tell, kind, std::move(done));
    WaitingRoom::Number number = 0;
    const bool wakes = change(ReportsRoom::No, [&] {
        if (lane_.refusal() == Outbox::Put::Full) number = room_.add(one, pause());
    });
    if (wakes) lane_.wake_runner();
    if (number == 0) return refuse(one.front().take_done());
    return WaitTicket{[this, owner = lane_.owner_.weak_from_this(), number] {
        const std::shared_ptr<QueueOwner> keeps_this = owner.lock();
        return keeps_this ? withdraw(number) : WaitTicket::Done{};
    }};
}

WaitTicket::Done LaneWaits::withdraw(WaitingRoom::Number number) {
    WaitingRoom::Calls withdrawn;
    bool has_passed = false;
    const bool wakes = change(ReportsRoom::No, [&] {
        const WaitingRoom::Turn oldest = room_.oldest_turn();
        withdrawn = room_.withdraw(number);
        has_passed = room_.oldest_turn() != oldest;
    });
    // A notice or the flush of a leave may have waited only for that tell.
    if (wakes || has_passed) lane_.wake_runner();
    return withdrawn.empty() ? WaitTicket::Done{} : withdrawn.front().take_done();
}

result<void> LaneWaits::when_room(const Tell& refused, UniqueFunction<void()> callback,
                                  const PauseTable* pauses) {
    bool is_running = false;
    lane_.lifeline_.use([&](net::Runtime&, Counters&) { is_running = true; });
    if (!is_running) return Error{Errc::closed, "when_room", "this node has stopped"};

    WaitingRoom::Calls one = WaitingRoom::call_for_room(refused, std::move(callback));
    bool has_room = false;
    const bool wakes = change(ReportsRoom::No, [&] {
        const auto pause = pauses != nullptr ? pauses->pause_of(refused.target_path) : std::nullopt;
        has_room = !pause && has_room_for(one.front());
        if (!has_room) room_.add(one, pause);
    });
    if (wakes) lane_.wake_runner();
    if (has_room) lane_.lifeline_.post_callback(one.front().take_completion());
    if (has_room || one.empty()) return {};
    return WaitingRoom::too_many_calls_for_room();
}

LaneQueue::Ahead LaneWaits::ahead_of(Flow flow) const {
    const std::scoped_lock lock{mutex_};
    return ahead(flow);
}

bool LaneWaits::has_lines() const {
    const std::scoped_lock lock{mutex_};
    return room_.has_lines();
}

std::optional<std::string> LaneWaits::longest_pause(const PauseTable& pauses) const {
    const std::scoped_lock lock{mutex_};
    const Tell* const oldest = room_.longest_paused();
    return oldest != nullptr ? pauses.pause_of(oldest->target_path) : std::nullopt;
}

LaneMark LaneWaits::mark_tells() const {
    const std::scoped_lock lock{mutex_};
    return room_.has_lines() ? LaneMark{.turn = room_.next_turn()} : lane_.mark_accepted();
}

bool LaneWaits::place(LaneMark& mark) const {
    const std::scoped_lock lock{mutex_};
    if (room_.oldest_turn() < mark.turn) return false;
    const auto next = std::ranges::lower_bound(admitted_, mark.turn, {}, &LaneMark::turn);
    mark = next != admitted_.end() ? *next : lane_.mark_accepted();
    return true;
}

void LaneWaits::send_ahead() {
    if (change(ReportsRoom::No,
               [this] { room_.send_ahead([this](const Call& call) { return enter(call); }); }))
        lane_.wake_runner();
}

// --- the Runtime's thread

bool LaneWaits::admit() {
    return change(ReportsRoom::Yes, [] {});
}

bool LaneWaits::update_pauses(PauseTable& pauses, const wire::PauseRules& rules,
                              const wire::ChangedPatterns& changed) {
    bool has_rules = false;
    const bool wakes = change(ReportsRoom::No, [&] {
        has_rules = pauses.update(rules, changed);
        room_.resume(
            changed, [&](std::string_view path) { return pauses.contains(path); },
            [this](const Call& call) { return enter(call); });
    });
    if (wakes) lane_.wake_runner();
    return has_rules;
}

std::size_t LaneWaits::drop(TellResult result) {
    std::size_t dropped = 0;
    change(ReportsRoom::Yes, [&] { dropped = room_.drop(result); });
    return dropped;
}

void LaneWaits::trim() {
    const std::scoped_lock lock{mutex_};
    std::vector<LaneMark>{}.swap(admitted_);
}

// --- under the lock

WaitingRoom::Queue LaneWaits::queue_of(const Call& call) noexcept {
    if (!lane_.large_.takes(call.tell().target_path, call.bytes())) return InOutbox;
    return lane_.large_.is_large(call.bytes()) ? Large : BehindLarge;
}

/// The outbox takes waiting tells only from a quarter of free room on, so a sender wakes once for many tells.
std::optional<TellResult> LaneWaits::offer(const Call& call) {
    LaneMark before = lane_.mark_accepted();
    before.turn = room_.oldest_turn();
    if (admitted_.size() == admitted_.capacity()) admitted_.reserve(2 * admitted_.size() + 1);

    if (queue_of(call) == InOutbox) {
        if (!lane_.outbox_.put_waited(call.tell(), call.bytes(), !has_refilled_outbox_)) return std::nullopt;
        has_refilled_outbox_ = true;
    } else if (lane_.large_.put(call.tell(), call.bytes(), LargeTells::Turn::Waited) == Outbox::Put::Full) {
        return std::nullopt;
    }
    if (!std::exchange(has_admitted_, true)) admitted_.clear();
    admitted_.push_back(before);
    return TellResult::Queued;
}

/// A tell whose pause is over is treated as one that has just been told.
std::optional<TellResult> LaneWaits::enter(const Call& call) {
    if (const std::optional<TellResult> refused = lane_.refuse_unsendable(call.tell(), call.bytes()))
        return refused;
    const Outbox::Put put = lane_.put_plain(call.tell(), call.bytes(), ahead(call.flow()));
    if (put == Outbox::Put::Full) return std::nullopt;
    if (put == Outbox::Put::Closed) return lane_.answer(put);
    wakes_writer_ = wakes_writer_ || put == Outbox::Put::Wake;
    return TellResult::Queued;
}

LaneQueue::Ahead LaneWaits::ahead(Flow flow) const noexcept {
    return {.of_flow = room_.has_line(flow),
            .for_outbox = room_.is_awaited(InOutbox),
            .for_large = room_.is_awaited(Large)};
}

bool LaneWaits::has_room_for(const Call& call) {
    if (lane_.refusal() == Outbox::Put::Closed) return true;
    const LaneQueue::Ahead waiting = ahead(call.flow());
    if (waiting.of_flow) return false;
    if (queue_of(call) == InOutbox)
        return !waiting.for_outbox && lane_.outbox_.is_worth_retrying(call.bytes());
    return lane_.large_.probe(call.tell().target_path, call.bytes(), waiting.large_turn()) !=
           Outbox::Put::Full;
}

/// The express queue may still refuse, so only progress of the lane is a reason to try that again.
bool LaneWaits::is_sparse_again(const Call& call) {
    return !room_.has_line(call.flow()) && queue_of(call) == InOutbox &&
           lane_.outbox_.is_sparse_again(call.flow());
}

} // namespace muster::transport
