// SPDX-License-Identifier: Apache-2.0
#include "cell.hpp"

#include "system.hpp"
#include <boost/asio/post.hpp>

namespace actors {
namespace {

/// Then the other actors get the thread.
constexpr int steps_per_run = 64;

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
    if (mailbox_bytes_ >= mailbox_bytes_max) {
        if (!delivery.is_question()) return system_.count("actors.dropped.full");
        return delivery.fail(muster::Error{muster::Errc::overloaded, path_, "its mailbox is full"});
    }
    if (delivery.is_question()) {
        mailbox_bytes_ += message_overhead_bytes;
        return enqueue(delivery.responder());
    }
    Message message{std::string{delivery.manifest()}, std::string{delivery.text()}, delivery.sender()};
    mailbox_bytes_ += bytes_of(message);
    enqueue(std::move(message));
}

void Cell::stop() { enqueue(Stop{}); }

void Cell::enqueue(Event event) {
    post(strand_, [self = shared_from_this(), event = std::move(event)]() mutable {
        if (!self->actor_) return self->discard(event);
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
    outbox_->add(to, {std::move(type), std::move(body), address_}, /*needs_credit=*/true);
}

void Cell::respond(const Message& request, std::string type, std::string body) {
    // Not on the reply lane, where the notice of this actor's exit could overtake it.
    outbox_->add(request.sender, {std::move(type), std::move(body), address_}, /*needs_credit=*/false);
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
        if (!outbox_->flush()) return;     // until there is room
        if (exit_reason_) return finish(); // only now, so that the notice follows the last message
        if (!outbox_->has_credit() || !has_work) return;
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
    if (auto* const message = std::get_if<Message>(&event)) {
        mailbox_bytes_ -= bytes_of(*message);
        actor_->on_message(*this, std::move(*message));
    } else if (auto* const credit = std::get_if<muster::Responder>(&event)) {
        mailbox_bytes_ -= message_overhead_bytes;
        credit->reply({});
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
    if (auto* const credit = std::get_if<muster::Responder>(&event)) credit->reply({});
    if (std::holds_alternative<Message>(event)) system_.count("actors.dropped.no_actor");
}

void Cell::finish() {
    actor_.reset();
    watches_.clear();
    life_->end(*exit_reason_).value();
    for (Event& event : mailbox_) discard(event);
    mailbox_.clear();
    system_.remove(path_);
}

} // namespace actors
