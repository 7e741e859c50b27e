// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Frames of tells that one thread writes into memory of its own, and hands to an Outbox together.
#include "interned_head.hpp"
#include "outbox.hpp"
#include <bitset>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <muster/transport/transport.hpp>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::transport {

/// Takes tells whose texts have numbers, and remembers these. By the time of hand_over() a number may mean
/// something else, or no peer may take numbers: then the frames are written anew with their texts, so what
/// was accepted is never lost by that. Not thread-safe.
class Gathering {
public:
    /// Handed over together. So many tells, each with at most three texts, have a limit when they are spelled
    /// out, too.
    static constexpr std::size_t bytes_max = 32 * 1024;
    static constexpr std::uint32_t tells_max = 512;
    /// A larger payload goes by itself.
    static constexpr std::size_t payload_bytes_max = Outbox::whole_bytes_max - InternedHead::written_min;

    /// `outbox` outlives it.
    explicit Gathering(Outbox& outbox) noexcept : outbox_(outbox) {}
    ~Gathering() { release(); }
    Gathering(const Gathering&) = delete;
    Gathering& operator=(const Gathering&) = delete;

    /// Whether add() may be called. False before the first tell, and when enough is there: then it is for
    /// hand_over() and begin().
    bool has_room(std::size_t payload_bytes) const noexcept {
        return tells_ != 0 && tells_ != tells_max && payload_bytes <= payload_bytes_max &&
               end_ - begin_ < bytes_max && has_place(payload_bytes);
    }
    /// Makes room for a first tell with a payload of at most payload_bytes_max. Nothing is gathered.
    void begin(std::size_t payload_bytes);

    /// False when the tell has a text without number, so that it has to go by itself.
    bool add(const Tell& tell) {
        if (!is_like_last(tell) && !prepare(tell, tell.payload.size())) [[unlikely]]
            return false;
        copy_small(head_.write(chunk_->data() + end_), tell.payload);
        added();
        return true;
    }

    struct HandedOver {
        std::uint32_t tells = 0;
        Outbox::Put put = Outbox::Put::Queued; ///< Closed: they are lost. Never Full
    };
    HandedOver hand_over();
    /// Returns the memory. Nothing is gathered.
    void release() noexcept;

private:
    struct Known {
        std::string text;
        std::uint32_t number = 0;
        bool used = false; // in what is gathered
    };

    bool has_place(std::size_t payload_bytes) const noexcept {
        return chunk_ && chunk_->size() - end_ >= payload_bytes + InternedHead::written_min;
    }
    bool prepare(const Tell& tell, std::size_t payload_bytes);
    /// Whether what is prepared is good for `tell`.
    [[gnu::always_inline]] bool is_like_last(const Tell& tell) const noexcept {
        return last_.target && tell.payload.size() == last_.payload_bytes &&
               tell.sender_path.has_value() == (last_.sender != nullptr) &&
               same_text(tell.target_path, last_.target->text) &&
               same_text(tell.manifest, last_.manifest->text) &&
               (!last_.sender || same_text(*tell.sender_path, last_.sender->text));
    }
    void added() noexcept {
        end_ += head_.frame_bytes();
        ++tells_;
    }
    const Known* find(const Known* last, InternTable::Role role, std::string_view text) {
        return last && last->text == text ? last : look_up(role, text);
    }
    const Known* look_up(InternTable::Role role, std::string_view text);
    Slice spelled_out(std::span<const std::byte> frames) const;
    void forget_texts() noexcept;

    Outbox& outbox_;
    Buffer* chunk_ = nullptr;
    std::size_t begin_ = 0; // of what is gathered in it
    std::size_t end_ = 0;
    std::uint32_t tells_ = 0;
    InternedHead head_; // of the frame that is being written

    std::deque<Known> known_;
    boost::unordered_flat_map<std::string_view, Known*> by_text_;
    struct Last {
        const Known* target = nullptr; ///< null since the last hand_over()
        const Known* manifest = nullptr;
        const Known* sender = nullptr;
        std::size_t payload_bytes = 0;
    } last_;
    std::vector<Outbox::NumberedText> used_;
    std::bitset<wire::interned_texts_max> numbers_; // of these
};

} // namespace muster::transport
