// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which of the two connections that a pair of nodes may open stays, and who has proven where it lives
/// (protocol.md §16; wire.md, Both ways).
#include "wire/extensions.hpp"
#include <cstddef>
#include <cstdint>
#include <muster/address.hpp>
#include <optional>
#include <vector>

namespace muster::transport {

/// What this node knows of its connections with whoever lives at one address. The peer has the same value
/// about this node, and both come to the same answer.
class Pair {
public:
    enum class Stays : std::uint8_t {
        Theirs, ///< the connection that the peer opens now
        Ours,   ///< the one that this node opened, or is opening
    };
    /// Challenges that wait until the own connection is open. Of more the oldest is forgotten: whoever said
    /// it dials again.
    static constexpr std::size_t owed_max = 8;

    // --- the connection that this node opens
    /// For its Hello: `name` and `challenge` are random. `held`: the name of one of the peer's that is open.
    wire::Pairing dials(const wire::Token& name, const wire::Token& challenge,
                        const std::optional<wire::Token>& held);
    /// It is open, and this one is at its other end.
    void leads_to(const UniqueAddress& peer);
    /// It has ended, or came to nothing. The challenge stays good: it may come on the peer's.
    void is_over() noexcept;
    /// Its handshake has failed. The peer may wait for the proofs that are owed, so the next one says them.
    void has_failed() noexcept;
    bool is_named(const wire::Token& name) const noexcept {
        return dialled_ != wire::Token{} && wire::is_same_token(dialled_, name);
    }
    /// Whoever it leads to has dialled this node, and said so before any handshake (wire.md, Both ways):
    /// `challenge` is to be said on the connection `name`. False when it is not this one. Good once: `name`
    /// could be read on the way.
    bool is_asked(const wire::Token& name, const wire::Token& challenge);
    /// Likewise, by a peer that has no name for it: both dial at once, and this one is to stay.
    bool is_asked_at_once(const wire::Token& challenge);
    /// What is to be said on it as a Proof next, once it is open.
    std::optional<wire::Token> owed();

    // --- the connection that the peer opens
    /// This node has dialled its address with `challenge`, to be said on that connection.
    void asks(const wire::Token& challenge) noexcept { challenge_ = challenge; }
    /// For its Hello. `ours_wins`: this node's address is the lower one.
    Stays judge(const UniqueAddress& peer, const wire::Pairing& theirs, bool ours_wins);
    /// Whether this Proof, said on it, shows that `peer` lives at the address.
    bool is_proven(const UniqueAddress& peer, const wire::Token& proof);

private:
    struct Said {
        UniqueAddress peer;
        wire::Token token{};
    };
    void owe(Said proof);

    // A token of zeros is none.
    wire::Token dialled_{}; ///< the name of the connection that there is
    wire::Token heard_{};   ///< that of the peer's last one that was to stay
    wire::Token challenge_{};
    bool was_asked_ = false; ///< on the connection that there is
    UniqueAddress leads_to_; ///< unknown before it is open
    std::vector<Said> owed_; ///< proofs, and to whom; the unknown node: whoever it is at its other end
    Said shown_;             ///< the last proof that this node has said: its first word next time
    Said seen_;              ///< the last proof of the peer's
};

} // namespace muster::transport
