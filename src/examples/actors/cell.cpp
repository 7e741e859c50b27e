// SPDX-License-Identifier: Apache-2.0
#include "cell.hpp"

#include "system.hpp"
#include <boost/asio/post.hpp>

namespace actors {
namespace {

/// Then the other actors get the thread.
constexpr int steps_per_run = 64;
/// About what a waiting message takes beside its type and body.
constexpr std::size_t message_overhead_bytes = 200;

std::size_t bytes_of(const Message& message) {
    return message_overhead_bytes + message.type.size() + message.body.size();
}

std::string exit_reason_of(muster::ActorFate fate, std::string_view reason) {
    switch (fate) {
    case muster::ActorFate::Ended: return std::string{reason};
    case muster::ActorFate::NoHandler: return "no such actor";
    case muster::ActorFate::NodeRemoved: return "node removed";
    default: return "watch refused";
    }
}

} // namespace

Cell::Cell(System& system, std::string path, std::unique_ptr<Actor> actor)
    : system_(system), path_(std::move(path)), strand_(system.executor()), actor_(std::move(actor)) {}

// --- any thread

void Cell::start() {
    poster()([this] {
        address_ = system_.address_of(path_);
        outbox_.emplace(system_.node(), poster());
        mailbox_.emplace_front(Start{});
    });
}

void Cell::deliver(const muster::Delivery& delivery) {
    Message message{std::string{delivery.manifest()}, std::string{delivery.text()}, delivery.sender()};
    const std::shared_ptr<muster::DeliveryGate> none;
    const auto& gate = delivery.raw().gate ? *delivery.raw().gate : none;
    if (!admit(message, gate)) return system_.count("actors.dropped.full");
    enqueue(Received{std::move(message), gate.get()});
}

bool Cell::admit(const Message& message, const std::shared_ptr<muster::DeliveryGate>& gate) {
    const bool can_hold = gate != nullptr && !gate->is_reply_lane();
    const std::scoped_lock lock{mutex_};
    if (!can_hold && mailbox_bytes_ >= mailbox_bytes_max) return false;
    mailbox_bytes_ += bytes_of(message);
    const std::uint64_t waiting = ++arrived_ - taken_;
    if (can_hold && (waiting >= mailbox_messages_full || mailbox_bytes_ >= mailbox_bytes_full)) {
        Hold& hold = holds_[gate.get()];
        if (!hold.gate) hold = {gate, gate->hold_full_mailbox_at(path_, mailbox_messages_full)};
        hold.last_message = arrived_;
    }
    return true;
}

void Cell::note_taken(const Received& taken) {
    const std::scoped_lock lock{mutex_};
    mailbox_bytes_ -= bytes_of(taken.message);
    ++taken_;
    if (const auto held = holds_.find(taken.gate); held != holds_.end())
        held->second.gate->report_progress_at(path_, 1, taken.message.body.size());
    std::erase_if(holds_, [this](const auto& held) { return held.second.last_message <= taken_; });
}

void Cell::stop() { enqueue(Stop{}); }

void Cell::enqueue(Event event) {
    post(strand_, [self = shared_from_this(), event = std::move(event)]() mutable {
        if (self->exit_reason_) return self->discard(event);
        self->mailbox_.push_back(std::move(event));
        self->schedule();
    });
}

Outbox::Post Cell::poster() {
    return [weak = weak_from_this()](std::function<void()> action) {
        if (const auto self = weak.lock())
            post(self->strand_, [self, action = std::move(action)] {
                action();
                self->schedule();
            });
    };
}

// --- the actor's own calls

void Cell::send(const ActorAddress& to, std::string type, std::string body) {
    outbox_->send(to, {std::move(type), std::move(body), address_}, /*is_response=*/false);
}

void Cell::respond(const Message& request, std::string type, std::string body) {
    // Not on the reply lane, where the notice of this actor's exit could overtake it.
    outbox_->send(request.sender, {std::move(type), std::move(body), address_}, /*is_response=*/true);
}

void Cell::watch(const ActorAddress& other) {
    if (watches_.contains(other)) return;
    const auto on_end = [weak = weak_from_this(), other](muster::ActorFate fate, std::string_view reason) {
        if (const auto self = weak.lock()) self->enqueue(Exited{other, exit_reason_of(fate, reason)});
    };
    watches_.emplace(other, system_.node().watch(other, on_end));
}

ActorAddress Cell::spawn(std::unique_ptr<Actor> actor) {
    return system_.address_of(system_.spawn(std::move(actor)).value());
}

void Cell::exit(std::string reason) {
    if (!exit_reason_) exit_reason_ = reason.substr(0, muster::ActorLife::reason_bytes_max);
    // At once, because its last messages may wait for an actor that this mailbox holds.
    for (Event& event : mailbox_) discard(event);
    mailbox_.clear();
}

// --- running

void Cell::schedule() {
    if (!outbox_ || !actor_ || std::exchange(is_scheduled_, true)) return;
    post(strand_, [self = shared_from_this()] { self->run(); });
}

void Cell::run() {
    is_scheduled_ = false;
    bool has_work = true;
    for (int steps = 0; steps < steps_per_run; ++steps) {
        if (exit_reason_ && outbox_->empty()) return finish(); // the notice has to follow the last message
        if (exit_reason_ || outbox_->suspends_actor() || !has_work) return;
        has_work = step();
    }
    schedule();
}

bool Cell::step() {
    try {
        if (mailbox_.empty()) return actor_->on_idle(*this);
        Event event = std::move(mailbox_.front());
        mailbox_.pop_front();
        handle(std::move(event));
    } catch (const std::exception& error) {
        exit(error.what());
    }
    return true;
}

void Cell::handle(Event event) {
    if (auto* const received = std::get_if<Received>(&event)) {
        note_taken(*received);
        actor_->on_message(*this, std::move(received->message));
    } else if (const auto* const exited = std::get_if<Exited>(&event)) {
        watches_.erase(exited->actor);
        actor_->on_exit(*this, exited->actor, exited->reason);
    } else if (std::holds_alternative<Start>(event)) {
        actor_->on_start(*this);
    } else {
        exit("node left");
    }
}

void Cell::discard(Event& event) {
    const auto* const received = std::get_if<Received>(&event);
    if (!received) return;
    note_taken(*received);
    system_.count("actors.dropped.no_actor");
}

void Cell::finish() {
    actor_.reset();
    watches_.clear();
    life_->end(*exit_reason_).value();
    system_.remove(path_);
}

} // namespace actors
