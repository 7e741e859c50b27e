// SPDX-License-Identifier: Apache-2.0
#include "outbox.hpp"

#include <muster/node/services.hpp>

namespace actors {
namespace {

constexpr std::chrono::seconds credit_timeout{30};
constexpr std::chrono::milliseconds retry_delay{50};

/// After any other error the recipient or the messages are gone.
bool is_still_behind(const muster::Error& error) {
    return error == muster::Errc::timed_out || error == muster::Errc::overloaded ||
           error == muster::Errc::limit_reached;
}

} // namespace

void Outbox::add(const ActorAddress& to, Message message, bool needs_credit) {
    entries_.push_back({to, std::move(message), needs_credit});
}

bool Outbox::flush() {
    while (!entries_.empty() && !waits_for_room_ && try_send(entries_.front())) entries_.pop_front();
    return entries_.empty();
}

bool Outbox::try_send(const Entry& entry) {
    const muster::Tell tell{.target_path = entry.to.path(),
                            .manifest = entry.message.type,
                            .payload = muster::payload_of(entry.message.body),
                            .sender_path = entry.message.sender.text()};
    const muster::TellResult told = node_.tell(entry.to, tell);
    if (told == muster::TellResult::Full) {
        waits_for_room_ = true;
        const auto resume = [this] { waits_for_room_ = false; };
        const muster::TellRoute route = node_.route(entry.to.node());
        if (!route.when_room(tell, [post = post_, resume] { post(resume); })) later(resume);
        return false;
    }
    if (told != muster::TellResult::Queued)
        muster::NodeServices{node_}.count("actors.dropped.unsent");
    else if (entry.needs_credit)
        charge(entry.to, bytes_of(entry.message));
    return true;
}

void Outbox::charge(const ActorAddress& to, std::size_t bytes) {
    std::size_t& unasked = unasked_[to];
    unasked += bytes;
    if (unasked >= credit_step_bytes) await_credit(to, unasked_.extract(to).mapped());
    if (unasked_.size() < recipients_max) return;
    for (const auto& [recipient, sent] : unasked_) await_credit(recipient, sent);
    unasked_.clear();
}

void Outbox::await_credit(const ActorAddress& to, std::size_t bytes) {
    std::size_t& awaited = awaited_[to];
    if (awaited < credit_bytes && awaited + bytes >= credit_bytes) ++exhausted_recipients_;
    awaited += bytes;
    ask_for_credit(to, bytes);
}

void Outbox::ask_for_credit(const ActorAddress& to, std::size_t bytes) {
    const auto on_reply = [=, this, post = post_](const muster::result<muster::Answer>& reply) {
        if (!reply && is_still_behind(reply.error()))
            post([=, this] { later([=, this] { ask_for_credit(to, bytes); }); });
        else
            post([=, this] { on_credit(to, bytes); });
    };
    node_.async_ask(to, {.manifest = credit_manifest}, credit_timeout, on_reply);
}

void Outbox::on_credit(const ActorAddress& from, std::size_t bytes) {
    std::size_t& awaited = awaited_.at(from);
    if (awaited >= credit_bytes && awaited - bytes < credit_bytes) --exhausted_recipients_;
    awaited -= bytes;
    if (awaited == 0) awaited_.erase(from);
}

void Outbox::later(std::function<void()> action) {
    node_.call_after(retry_delay, [post = post_, action = std::move(action)] { post(action); }).detach();
}

} // namespace actors
