// SPDX-License-Identifier: Apache-2.0
// Tells whose texts travel as numbers (wire.md, Interned tells).
#include "outbox.hpp"

#include "wire/ask_path.hpp"
#include <algorithm>
#include <array>
#include <muster/wire/frame.hpp>
#include <optional>

namespace muster::transport {

using Role = InternTable::Role;

/// What the tells of a run have in common.
struct Outbox::Alike {
    void look_up(const Tell& tell, InternTable& table) noexcept {
        target = table.find_path(Role::Target, tell.target_path, answered);
        manifest = table.find(Role::Manifest, tell.manifest);
        sender = tell.sender_path ? table.find_path(Role::Sender, *tell.sender_path, asked) : nullptr;
    }

    InternTable::Entry* target;
    InternTable::Entry* manifest;
    InternTable::Entry* sender;
    std::optional<InternTable::Question> answered; ///< the target, if it is a question's path
    std::optional<InternTable::Question> asked;    ///< the sender, likewise
    std::size_t payload_bytes;
    std::size_t bytes; ///< of a frame

    [[gnu::always_inline]] bool has(const Tell& tell) const noexcept {
        return tell.payload.size() == payload_bytes && tell.trace_context.empty() &&
               tell.sender_path.has_value() == (sender != nullptr) &&
               same_text(tell.target_path, target->text) && same_text(tell.manifest, manifest->text) &&
               (!sender || same_text(*tell.sender_path, sender->text));
    }
};

/// A tell's texts as they travel: numbers, and those of questions behind them.
struct Outbox::Numbered {
    InternTable::Entry* target;
    InternTable::Entry* manifest;
    InternTable::Entry* sender;            ///< null: the tell has none
    std::optional<std::uint64_t> answered; ///< the question whose path the target is
    std::optional<std::uint64_t> asked;    ///< the same of the sender
};

/// The texts of one tell that need numbers, with their entries once these are known.
struct Outbox::TextsOf {
    struct Text {
        Role role;
        std::string_view text; ///< of a question's path what stands before its number
        InternTable::Entry* entry;
    };

    TextsOf(const Tell& tell, const Alike& known) noexcept
        : texts{{{Role::Target, tell.target_path, known.target},
                 {Role::Manifest, tell.manifest, known.manifest},
                 {Role::Sender, tell.sender_path.value_or(std::string_view{}), known.sender}}},
          count(tell.sender_path ? 3 : 2) {
        if (known.answered) take_front(texts[0], *known.answered, answered);
        if (known.asked) take_front(texts[2], *known.asked, asked);
    }
    static void take_front(Text& text, const InternTable::Question& of,
                           std::optional<std::uint64_t>& number) noexcept {
        text.text = of.path.front;
        text.entry = of.front;
        number = of.path.number;
    }
    std::span<Text> all() noexcept { return std::span{texts}.first(count); }
    /// Once all have an entry.
    Numbered numbered() const noexcept {
        return {texts[0].entry, texts[1].entry, count == 3 ? texts[2].entry : nullptr, answered, asked};
    }

    std::array<Text, 3> texts;
    std::size_t count;
    std::optional<std::uint64_t> answered;
    std::optional<std::uint64_t> asked;
};

namespace {

/// Held at once: the loop and other threads wait for the lock.
constexpr std::size_t tells_per_lock_max = 64;
constexpr std::size_t bytes_per_lock_max = 32 * 1024;
/// What an interned tell can have more than a plain one, whose texts may be empty.
constexpr std::size_t numbers_bytes_max = 3 * 3;
/// Of an interned tell with two numbers of questions in front of the payload.
constexpr std::size_t question_head_bytes_max = 64;

} // namespace

Outbox::Puts Outbox::put_interned(std::span<const Tell> tells) {
    Puts done;
    if (!interning_.load(std::memory_order_relaxed)) return done;
    while (done.tells < tells.size()) {
        const std::scoped_lock lock{mutex_};
        if (!interning_.load(std::memory_order_relaxed)) return done;
        const std::size_t before = done.tells;
        const std::size_t lot = std::min(tells.size() - before, tells_per_lock_max);
        const std::uint64_t bytes_max = accepted_bytes() + bytes_per_lock_max;
        std::size_t run = 0;
        do {
            run = put_run(tells.subspan(done.tells, before + lot - done.tells), bytes_max, done.refused);
            done.tells += run;
        } while (run != 0 && done.tells - before != lot && accepted_bytes() < bytes_max);
        if (done.tells != before && accepted() == Put::Wake) done.wake = true;
        if (run == 0) break;
    }
    return done;
}

std::optional<Outbox::Put> Outbox::put_interned(const Tell& tell) {
    if (!interning_.load(std::memory_order_relaxed)) return std::nullopt;
    const std::scoped_lock lock{mutex_};
    if (!interning_.load(std::memory_order_relaxed)) return std::nullopt;
    Alike alike;
    Put refused = Put::Queued;
    std::byte* const end = begin_run(tell, alike, refused);
    if (!end) [[unlikely]]
        return refused == Put::Queued ? put_question(tell, alike) : refused;
    end_run(alike, end, 1);
    return accepted();
}

/// A question or an answer: one path of it has a number behind a text that was defined before. Nothing when
/// it has to be put another way.
std::optional<Outbox::Put> Outbox::put_question(const Tell& tell, const Alike& known) {
    if (!takes_questions_ || !tell.trace_context.empty() || (!known.answered && !known.asked))
        return std::nullopt;
    Numbered texts{known.target, known.manifest, known.sender, std::nullopt, std::nullopt};
    if (known.answered) {
        texts.target = known.answered->front;
        texts.answered = known.answered->path.number;
    }
    if (known.asked) {
        texts.sender = known.asked->front;
        texts.asked = known.asked->path.number;
    }
    const std::size_t bytes = tell.payload.size() + question_head_bytes_max;
    if (!texts.target || !texts.manifest || (tell.sender_path && !texts.sender) || bytes > whole_bytes_max ||
        limits_.body_bytes_max < 2 * whole_bytes_max)
        return std::nullopt;
    if (!takes(bytes)) return refusal(bytes);
    put_numbered(tell, texts);
    return accepted();
}

/// Puts the first tell, and those behind it that differ from it in nothing but the payload's bytes: up to
/// where accepted_bytes() is about `bytes_max`. How many: none when the first one has to go another way.
std::size_t Outbox::put_run(std::span<const Tell> tells, std::uint64_t bytes_max, Put& refused) {
    Alike alike;
    std::byte* out = begin_run(tells.front(), alike, refused);
    if (!out) return 0;
    const std::size_t queued = queued_bytes();
    const std::size_t quota = limits_.bytes_max > queued ? limits_.bytes_max - queued : 0;
    const std::size_t room =
        std::min({tail_->size() - tail_end_, quota, static_cast<std::size_t>(bytes_max - accepted_bytes())});
    const std::byte* const end = tail_->data() + tail_end_ + room;
    const auto needed = static_cast<std::ptrdiff_t>(std::max(alike.bytes, InternedHead::written_min));
    std::uint32_t count = 1;
    while (count < tells.size() && end - out >= needed && alike.has(tells[count]))
        out = copy_small(head_.write(out), tells[count++].payload);
    end_run(alike, out, count);
    return count;
}

/// Writes a tell behind the tail, and says what it has in common with others. Null when it has a text without
/// number or a trace context, is large, or is refused.
[[gnu::always_inline]] inline std::byte* Outbox::begin_run(const Tell& tell, Alike& alike, Put& refused) {
    alike.look_up(tell, texts_);
    if (!alike.target || !alike.manifest || (tell.sender_path && !alike.sender) ||
        !tell.trace_context.empty()) [[unlikely]]
        return nullptr;
    alike.payload_bytes = tell.payload.size();
    alike.bytes =
        head_.prepare(alike.target->number, alike.manifest->number,
                      alike.sender ? alike.sender->number : InternedHead::nobody, alike.payload_bytes);
    const bool may_be_too_large = limits_.body_bytes_max < whole_bytes_max;
    if (alike.bytes > whole_bytes_max ||
        (may_be_too_large &&
         wire::tell_frame_bytes(tell) - wire::frame_header_bytes > limits_.body_bytes_max)) [[unlikely]]
        return nullptr;
    if (!takes(alike.bytes)) [[unlikely]] {
        refused = refusal(alike.bytes);
        return nullptr;
    }
    return copy_small(head_.write(room_for(std::max(alike.bytes, InternedHead::written_min))), tell.payload);
}

/// What lies between the tail's end and `end` are `tells` tells.
[[gnu::always_inline]] inline void Outbox::end_run(const Alike& alike, const std::byte* end,
                                                   std::uint32_t tells) {
    wrote(static_cast<std::size_t>(end - (tail_->data() + tail_end_)), tells);
    const std::uint64_t until = accepted_bytes();
    InternTable::use(*alike.target, until);
    InternTable::use(*alike.manifest, until);
    if (alike.sender) InternTable::use(*alike.sender, until);
}

Outbox::Puts Outbox::put_to_all(const Tell& tell, std::span<const std::string_view> targets) {
    Puts done;
    if (!interning_.load(std::memory_order_relaxed) || !tell.trace_context.empty()) return done;
    const std::scoped_lock lock{mutex_};
    if (!interning_.load(std::memory_order_relaxed) || !takes_all_) return done;
    InternTable::Entry* const manifest = texts_.find(Role::Manifest, tell.manifest);
    InternTable::Entry* const sender =
        tell.sender_path ? texts_.find(Role::Sender, *tell.sender_path) : nullptr;
    if (!manifest || (tell.sender_path && !sender)) return done;
    std::array<InternTable::Entry*, wire::tell_all_targets_max> entries;
    std::array<std::byte, wire::tell_all_targets_max * wire::varint_bytes(wire::interned_texts_max)> numbers;
    std::byte* end = numbers.data();
    std::size_t count = 0;
    for (; count < std::min(targets.size(), entries.size()); ++count) {
        entries[count] = texts_.find(Role::Target, targets[count]);
        if (!entries[count]) break;
        end = wire::put_varint(end, entries[count]->number);
    }
    wire::TellAllView frame{count, {numbers.data(), end}, manifest->number, std::nullopt, tell.payload};
    if (sender) frame.sender = sender->number;
    const std::size_t bytes = wire::tell_frame_bytes(frame);
    // One of them alone may be larger than this, and is refused if it is too large.
    constexpr std::size_t texts_max = 3 * wire::interned_text_bytes_max;
    if (count == 0 || bytes > chunked_bytes_max || bytes + texts_max > limits_.body_bytes_max) return done;
    if (!takes(bytes)) {
        done.refused = refusal(bytes);
        return done;
    }
    std::array<std::byte, numbers.size() + 64> head;
    const std::span<const std::byte> written{head.data(), wire::write_tell_head(head.data(), frame, bytes)};
    const auto tells = static_cast<std::uint32_t>(count);
    if (bytes <= whole_bytes_max) {
        wire::put_bytes(wire::put_bytes(room_for(bytes), written), tell.payload);
        wrote(bytes, tells);
    } else {
        push(written, Slice{tell.payload, tell.payload_owner}, {}, tells);
    }
    for (InternTable::Entry* target : std::span{entries}.first(count))
        InternTable::use(*target, accepted_bytes());
    InternTable::use(*manifest, accepted_bytes());
    if (sender) InternTable::use(*sender, accepted_bytes());
    told_all_until_ = accepted_bytes();
    done.tells = count;
    done.wake = accepted() == Put::Wake;
    return done;
}

std::shared_ptr<const InternTable::Entry> Outbox::interned(Role role, std::string_view text) {
    const std::scoped_lock lock{mutex_};
    // Whether a plain frame is too large is then no question for who gathers small ones.
    const bool any_small_fits = limits_.body_bytes_max >= 2 * whole_bytes_max;
    if (!any_small_fits || !interning_.load(std::memory_order_relaxed)) return nullptr;
    return texts_.share(role, text);
}

std::optional<Outbox::Put> Outbox::put_gathered(const Slice& frames, std::uint32_t tells,
                                                std::span<const InternTable::Entry* const> texts) {
    const std::scoped_lock lock{mutex_};
    if (closed_) return Put::Closed;
    if (!texts.empty()) {
        if (!interning_.load(std::memory_order_relaxed)) return std::nullopt;
        for (const InternTable::Entry* text : texts)
            if (!texts_.still(*text)) return std::nullopt;
    }
    if (frames.size() <= gathered_copied_max) {
        wire::put_bytes(room_for(frames.size()), frames.bytes());
        wrote(frames.size(), tells);
    } else {
        push(frames, tells);
    }
    for (const InternTable::Entry* text : texts) InternTable::use(*texts_.still(*text), accepted_bytes());
    return accepted();
}

/// The numbers of questions stand before the payload.
void Outbox::put_numbered(const Tell& tell, const Numbered& texts) {
    const std::size_t questions =
        std::size_t{texts.answered.has_value()} + std::size_t{texts.asked.has_value()};
    const auto number = [](const InternTable::Entry& text, bool has_question) {
        return has_question ? text.number + wire::interned_texts_max : text.number;
    };
    const std::size_t bytes =
        head_.prepare(number(*texts.target, texts.answered.has_value()), texts.manifest->number,
                      texts.sender ? number(*texts.sender, texts.asked.has_value()) : InternedHead::nobody,
                      questions * sizeof(std::uint64_t) + tell.payload.size());
    std::byte* out = head_.write(room_for(std::max(bytes, InternedHead::written_min)));
    if (texts.answered) out = wire::put_question(out, *texts.answered);
    if (texts.asked) out = wire::put_question(out, *texts.asked);
    copy_small(out, tell.payload);
    wrote(bytes, 1);
    for (InternTable::Entry* text : {texts.target, texts.manifest, texts.sender})
        if (text) InternTable::use(*text, accepted_bytes());
    if (questions != 0) asked_until_ = accepted_bytes();
}

Outbox::Put Outbox::put(const Tell& tell, std::size_t plain_bytes) {
    const std::scoped_lock lock{mutex_};
    if (!takes(plain_bytes)) return refusal(plain_bytes);
    if (interning_.load(std::memory_order_relaxed)) {
        Alike known;
        known.look_up(tell, texts_);
        TextsOf texts{tell, known};
        if (define(texts)) {
            put_numbered(tell, texts.numbered());
            return accepted();
        }
    }
    wire::write_tell(room_for(plain_bytes), tell, plain_bytes);
    wrote(plain_bytes, 1);
    return accepted();
}

/// Gives numbers to the texts that have none, and writes what they mean. False when the tell has to go
/// without.
bool Outbox::define(TextsOf& texts) {
    if ((texts.answered || texts.asked) && !takes_questions_) return false;
    std::size_t bytes = numbers_bytes_max;
    for (const auto& text : texts.all())
        if (!text.entry) bytes += wire::define_frame_bytes(wire::interned_texts_max, text.text);
    // What a tell costs more than its plain frame has to find room as well.
    if (bytes > whole_bytes_max || !has_room(bytes + whole_bytes_max)) return false;
    room_for(bytes); // a number whose definition finds no memory would mean nothing to the peer
    // No number of this tell's goes to another of its texts.
    for (const auto& text : texts.all())
        if (text.entry) InternTable::use(*text.entry, accepted_bytes() + 1);
    for (auto& text : texts.all()) {
        // Two texts of one tell may be the same.
        if (!text.entry) text.entry = texts_.find(text.role, text.text);
        if (text.entry) continue;
        text.entry = texts_.add(text.role, text.text, taken_bytes_);
        if (!text.entry) return false;
        const std::size_t size = wire::define_frame_bytes(text.entry->number, text.text);
        wire::write_define(room_for(size), text.entry->number, text.text);
        wrote(size, 0);
        InternTable::use(*text.entry, accepted_bytes());
    }
    return true;
}

Outbox::Beginning Outbox::begin(bool interns, bool takes_all, bool takes_questions) {
    const std::scoped_lock lock{mutex_};
    Beginning beginning;
    texts_.forget_before(taken_bytes_);
    takes_all_ = takes_all;
    takes_questions_ = takes_questions;
    const bool takes_what_is_queued = interns && (takes_all || told_all_until_ <= taken_bytes_) &&
                                      (takes_questions || asked_until_ <= taken_bytes_);
    if (!takes_what_is_queued && texts_.size() > 0) { // what uses numbers lies before the mark
        beginning.lost = drop_pieces(marked_);
        texts_.clear();
        admit_waiting();
    }
    if (!interns) return beginning;
    std::size_t bytes = 0;
    texts_.for_each([&](const InternTable::Entry& entry) {
        bytes += wire::define_frame_bytes(entry.number, entry.text);
    });
    if (bytes) {
        Buffer* const buffer = Buffer::allocate(bytes);
        beginning.definitions = Slice::adopt(buffer, {buffer->data(), bytes});
        std::byte* out = buffer->data();
        texts_.for_each([&](const InternTable::Entry& entry) {
            const std::uint32_t number = MUSTER_MUTANT(texts_renumbered) ? entry.number ^ 1U : entry.number;
            out = wire::write_define(out, number, entry.text);
        });
    }
    interning_.store(true, std::memory_order_relaxed);
    return beginning;
}

std::size_t Outbox::interned() const {
    const std::scoped_lock lock{mutex_};
    return texts_.size();
}

} // namespace muster::transport
