// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CallLetter: the copy of a tell that a call of a coroutine handler reads. It keeps its memory for the next
/// call, and writes the tell's view directly, which a Block of one letter would do at twice the cost.
#include "mailbox/letters.hpp"
#include <memory>
#include <vector>

namespace muster {

/// While it has a tell, that counts in Origin::runs.
class CallLetter {
public:
    CallLetter() = default;
    ~CallLetter() { clear(); }
    CallLetter(const CallLetter&) = delete;
    CallLetter& operator=(const CallLetter&) = delete;

    /// It must be empty. A payload that has an owner is shared.
    void assign(const ReceivedTell& tell, const mail::Origin& origin);
    void clear() noexcept;
    /// Its address never changes.
    const ReceivedTell& tell() const noexcept { return tell_; }

private:
    /// More memory is freed after its call.
    static constexpr std::size_t kept_bytes_max = 2048;

    ReceivedTell tell_;
    std::shared_ptr<const mail::Origin> origin_; ///< null while it is empty
    Slice shared_payload_;
    std::vector<std::byte> bytes_;
};

} // namespace muster
