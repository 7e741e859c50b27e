// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The sessions that a receiver has had and has no longer (sessions.md, Early data).
///
/// A sender whose opening got no reply sends the same tells again. If the receiver does not have the session,
/// the opening may have been lost, or the session may have delivered them and ended. Only in the first case
/// may it be opened.
///
/// Forgotten sessions are numbered from 1, and a *ticket* is the next number. The sender had its ticket
/// before it opened the session, so only the entries from that number on can concern it.
#include "fifo.hpp"
#include "wire/session_frames.hpp"

namespace muster::transport {

class ForgottenSessions {
public:
    /// Beyond this the oldest entry goes, and the tickets that need it open no session.
    static constexpr std::size_t entries_max = 4096;

    std::uint64_t ticket() const noexcept { return next_; }

    void add(const wire::Token& token, std::uint64_t session) {
        if (entries_.size() == entries_max) entries_.pop_front();
        entries_.push_back({token, session});
        ++next_;
    }

    /// Whether the session that `opening` names, or a successor, may have been here.
    bool may_contain(const wire::Resume& opening) const noexcept {
        const std::uint64_t oldest = next_ - entries_.size();
        if (opening.ticket != 0 && (opening.ticket < oldest || opening.ticket > next_)) return true;
        for (std::size_t at = 0; at < entries_.size(); ++at)
            if (entries_[at].token == opening.token && entries_[at].session >= opening.session) return true;
        return false;
    }

private:
    struct Entry {
        wire::Token token{};
        std::uint64_t session = 0;
    };

    Fifo<Entry> entries_;
    std::uint64_t next_ = 1;
};

} // namespace muster::transport
