// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CallLetter: the tell of a call of a coroutine handler. It keeps its memory for the next call, and writes
/// the tell's view directly, which a Block of one letter would do at twice the cost.
#include "mailbox/letters.hpp"
#include <memory>
#include <vector>

namespace muster {

class CallLetter {
public:
    CallLetter() = default;
    ~CallLetter() { clear(); }
    CallLetter(const CallLetter&) = delete;
    CallLetter& operator=(const CallLetter&) = delete;

    // It must be empty for these two, which return what the handler may read.
    /// A large payload is shared.
    const ReceivedTell& copy(const ReceivedTell& tell, const mail::Origin& origin);
    /// `tell` must be valid until keep() or clear().
    const ReceivedTell& borrow(const ReceivedTell& tell, const mail::Origin& origin) {
        reserve(mail::Letter::text_bytes_of(tell), origin);
        return *(borrowed_ = &tell);
    }
    /// For a call that goes on. It copies a borrowed tell without its payload, and counts in Origin::runs.
    void keep() noexcept;
    void clear() noexcept {
        borrowed_ = nullptr;
        if (needs_release_) [[unlikely]]
            release();
    }
    /// After copy() or keep().
    const ReceivedTell& tell() const noexcept { return tell_; }

private:
    /// More memory is freed after its call.
    static constexpr std::size_t kept_bytes_max = 2048;

    void reserve(std::size_t bytes, const mail::Origin& origin) {
        if (bytes_.size() < bytes || origin_.get() != &origin) [[unlikely]]
            grow(bytes, origin);
    }
    void grow(std::size_t bytes, const mail::Origin& origin);
    /// Writes all but the payload to `out`.
    void copy_texts(const ReceivedTell& tell, std::byte* out) noexcept;
    void release() noexcept;

    const ReceivedTell* borrowed_ = nullptr;
    bool needs_release_ = false;
    bool is_counted_ = false;
    std::shared_ptr<const mail::Origin> origin_; ///< kept for the next tell, which usually has the same
    std::vector<std::byte> bytes_;
    ReceivedTell tell_;
    Slice shared_payload_;
};

} // namespace muster
