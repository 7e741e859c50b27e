// SPDX-License-Identifier: Apache-2.0
#include "pending_work.hpp"

#include "entities/runtime/sending/actor_sender.hpp"
#include "entities/runtime/turns/call_chain.hpp"
#include "moved_messages.hpp"

namespace muster::sharding {
namespace {

/// An entity that is to end waits this long for its turns before it lets more letters in. The time doubles.
constexpr std::chrono::milliseconds admission_pause_min{10};
/// It outlasts the failover of an entity that on_start asks. Without a limit, every key that can never start
/// would stay in memory, and start again for ever.
constexpr std::chrono::minutes failing_start_wait_max{1};

/// For a letter that would go to another host. One of 0.15.0 would run a lookup as a retry, possibly after a
/// later ask that has committed. Its asker knows the hosts, and sends it again if that is safe.
bool interrupt_if_lookup(const ActorContext& context, std::string_view key, const EntityLetter& letter) {
    std::string_view chain = letter.chain;
    if (take_idempotency_key(chain).empty() || !is_lookup_chain(chain)) return false;
    context.drop(key, letter, {Errc::reset, {}, "a failover has interrupted it, and its key is moving"});
    return true;
}

} // namespace

PendingWork::PendingWork(CellHost& host, EntityPort& key)
    : backlog(host.memory(), host.meter().activity.letters), alarm([&key] { key.drive(); }), host_(host),
      key_(key) {}

void PendingWork::back_off(BackOff pauses) { not_before = host_.loop().now() + pauses.after(attempts++); }

void PendingWork::reset_back_off() noexcept {
    not_before = {};
    attempts = 0;
    failing_since_.reset();
}

// --- arrival

void PendingWork::enqueue(EntityLetter letter) {
    // The holder of a borrowed key decides what interleaves.
    const detail::ActorHandler* const handler = borrow ? nullptr : host_.context().find(letter.manifest);
    letter.handler =
        handler && !handler->interleaves ? std::optional{host_.context().index_of(*handler)} : std::nullopt;
    letter.is_read = handler && is_read(*handler, !letter.asker.empty());
    if (!letter.time) letter.queued_at = host_.loop().now();
    std::string_view chain = letter.chain;
    if (const auto timeout = letter.time ? std::nullopt : take_timeout(chain)) {
        letter.time = {host_.loop().now() + *timeout, *timeout};
        letter.chain.resize(chain.size());
    }
    if (borrow && interrupt_if_lookup(host_.context(), key_.key(), letter)) return;
    backlog.push(std::move(letter), handler && handler->interleaves);
}

void PendingWork::enqueue_timer(EntityLetter letter, std::string_view manifest) {
    letter.queued_at = host_.loop().now();
    const detail::ActorHandler* const handler = host_.context().find(manifest);
    if (handler && !handler->interleaves) letter.handler = host_.context().index_of(*handler);
    backlog.push(std::move(letter), handler && handler->interleaves);
}

void PendingWork::notify_if_busy(const UniqueAddress& sender, const detail::ActorHandler& handler) {
    // An interleaving message may be what a turn of this key awaits, so only its own kind holds it back.
    const std::size_t others = handler.interleaves && !borrow ? backlog.exclusive().size() : 0;
    const std::size_t elsewhere = borrow && !handler.interleaves ? borrow->held : 0;
    if (!backlog.is_busy(elsewhere) || others * 2 > backlog.size() || !backlog.needs_notice(id_of(sender)))
        return;
    const ActorContext& context = host_.context();
    const BusyKey busy{std::string{key_.key()}, handler.interleaves};
    // Local senders go on while the node's loop is held up, so their notice must not wait there.
    if (sender == context.node.snapshot().state->self) return context.sender->paused_keys().pause(busy);
    const std::string notice = encode_record(busy);
    context.node.tell(sender.address(), {.target_path = context.control_path,
                                         .manifest = busy_manifest,
                                         .payload = payload_of(notice),
                                         .priority = true});
}

void PendingWork::visit_idempotency_keys(const std::function<bool(std::string_view)>& visit) const {
    for (const EntityLetter& letter : backlog.exclusive()) {
        std::string_view chain = letter.chain;
        if (const std::string_view key = take_idempotency_key(chain); !key.empty() && !visit(key)) return;
    }
}

// --- the end of an entity

/// Only interleaving coroutines can keep that moment away, so only those are held back, and not for ever.
const EntityLetter* PendingWork::next_before_end(LifeCycle life, bool has_exclusive_turn) {
    if (const EntityLetter* const letter = backlog.first_interleaving()) {
        const bool is_plain = letter->source == EntityLetter::Source::Sender &&
                              !host_.context().find(letter->manifest)->is_coroutine;
        if (is_plain || (has_exclusive_turn && !is_prolonged) || admits_interleaver()) return letter;
    }
    // After passivate() the ordinary letters are for the next entity.
    if (has_exclusive_turn || !life.is_active() || life.ending == LifeCycle::Ending::Passivate ||
        backlog.exclusive().empty())
        return nullptr;
    is_prolonged = true;
    return &backlog.exclusive().front();
}

bool PendingWork::admits_interleaver() {
    // The longest pause outlasts a turn that times out, and its second to unwind.
    if (admitted_ == 0 && not_before == Instant{})
        back_off({admission_pause_min, 2 * host_.context().options.turn_timeout + std::chrono::seconds{2}});
    if (admitted_ == 0 && host_.loop().now() >= not_before) {
        admitted_ = backlog.size() - backlog.exclusive().size();
        not_before = {};
    }
    if (admitted_ == 0) {
        key_.drive_at(not_before);
        return false;
    }
    --admitted_;
    return true;
}

void PendingWork::forget_entity() {
    backlog.remove_if(
        [](const EntityLetter& letter) { return letter.source == EntityLetter::Source::Timer; });
    admitted_ = 0;
    is_prolonged = false;
    not_before = {};
}

void PendingWork::on_shard_closing(LifeCycle life) {
    not_before = {};
    if (!life.is_inactive() || !inheritance) return;
    inheritance->starts_at_once = inheritance->is_unsaved;
    if (backlog.empty() && !inheritance->is_unsaved) inheritance.reset();
}

// --- letters that will not be handled

void PendingWork::drop_all(const Error& why) {
    refused_.reset();
    for (const EntityLetter& letter : backlog.take_all()) host_.context().drop(key_.key(), letter, why);
}

void PendingWork::drop_idempotent_asks(const Error& why) {
    backlog.remove_if([&](const EntityLetter& letter) {
        std::string_view chain = letter.chain;
        if (take_idempotency_key(chain).empty()) return false;
        host_.context().drop(key_.key(), letter, why);
        return true;
    });
}

void PendingWork::drop_awaited_interleavers() {
    if (!backlog.first_interleaving()) return;
    const ActorContext& context = host_.context();
    backlog.remove_if([&](const EntityLetter& letter) {
        const detail::ActorHandler* const handler =
            letter.chain.empty() ? nullptr : context.find(letter.manifest);
        if (!handler || !handler->interleaves) return false;
        context.drop(key_.key(), letter, {Errc::closed, {}, "the entity is being discarded after a failure"});
        return true;
    });
}

void PendingWork::drop_after_failed_start(const Error& why, TellsWait wait) {
    refused_.reset();
    const Instant now = host_.loop().now();
    const Instant since = std::exchange(failing_since_, std::nullopt).value_or(now);
    // A full loop takes no message for its other keys.
    const bool may_wait =
        wait == TellsWait::ForAWhile && now - since < failing_start_wait_max && !host_.memory().is_full();
    backlog.remove_if([&](const EntityLetter& letter) {
        const bool is_tell = letter.asker.empty();
        if (letter.manifest == room_manifest || (is_tell && wait == TellsWait::UntilStoreReturns))
            return false;
        // The store offers the messages of a Wake again, with a pause of their own.
        if (is_tell && may_wait && letter.manifest != wake_manifest) {
            failing_since_ = since;
            return false;
        }
        if (!is_tell && wait == TellsWait::ForAWhile) // the entity itself has failed
            host_.context().responder(letter.asker).fail(for_asker(why));
        else
            host_.context().drop(key_.key(), letter, why);
        return true;
    });
}

// --- a tell that an older build has refused

/// A full loop takes no message for its other keys, and a shard that ends for good waits for its letters.
bool PendingWork::may_tell_wait(Instant until) const {
    return host_.loop().now() < until && !host_.memory().is_full() &&
           key_.life().shard != LifeCycle::ShardState::Closes;
}

void PendingWork::keep_refused_tell(EntityLetter tell, const Error& why, bool is_cause) {
    const Instant until = tell.queued_at + failing_start_wait_max;
    if (!may_tell_wait(until)) return host_.context().drop(key_.key(), tell, why);
    refused_ = std::make_unique<RefusedTell>(RefusedTell{why, until, is_cause});
    backlog.put_back(std::move(tell), is_cause);
}

bool PendingWork::give_up_refused_tell() {
    if (!refused_ || may_tell_wait(refused_->waits_until)) return false;
    const std::unique_ptr<RefusedTell> refused = std::move(refused_);
    if (refused->is_cause && backlog.first() && backlog.first()->position == 0)
        host_.context().drop(key_.key(), backlog.take(*backlog.first()), refused->why);
    return true;
}

bool PendingWork::hold_behind_refused_tell() {
    if (!refused_) return false;
    // Nothing else tells the key that its loop has become full.
    key_.drive_at(std::min(refused_->waits_until, host_.loop().now() + start_back_off.longest));
    if (!backlog.has_ask()) return true;

    const Error why{refused_->why.code,
                    {},
                    "the ask has not run, because an earlier tell waits: " + refused_->why.advice};
    backlog.remove_if([&](const EntityLetter& letter) {
        if (letter.is_ask_of_application()) host_.context().drop(key_.key(), letter, why);
        return letter.is_ask_of_application();
    });
    return true;
}

// --- moves

void PendingWork::pack(EntityLetter& letter) const {
    mark_as_moved(host_.context(), letter);
    if (const AskTime time = std::exchange(letter.time, {}))
        append_timeout(letter.chain,
                       std::chrono::floor<std::chrono::milliseconds>(time.deadline - host_.loop().now()));
}

KeyRecord PendingWork::take_record() {
    refused_.reset();
    backlog.remove_if(
        [this](const EntityLetter& one) { return interrupt_if_lookup(host_.context(), key_.key(), one); });
    KeyRecord record{std::exchange(inheritance, std::nullopt), std::exchange(borrow, std::nullopt),
                     backlog.take_all()};
    for (EntityLetter& letter : record.letters) pack(letter);
    if (record.inheritance)
        for (TimerRecord& timer : record.inheritance->timers) mark_as_moved(host_.context(), timer);
    return record;
}

void PendingWork::restore(KeyRecord record) {
    inheritance = std::move(record.inheritance);
    borrow = std::move(record.borrow);
    // A full loop may hold back the Return that these letters wait for. Busy bounds them.
    backlog.charge_to(borrow ? nullptr : &host_.memory());
    is_relaying = false;
    reset_back_off();
    for (EntityLetter& letter : record.letters) enqueue(std::move(letter));
}

} // namespace muster::sharding
