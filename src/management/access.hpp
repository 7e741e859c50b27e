// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Who may do what: tokens, foreign pages, and clients that guess.
#include "http.hpp"
#include <map>
#include <muster/management/options.hpp>
#include <muster/time.hpp>

namespace muster::management {

/// What a route asks of its caller.
enum class Permission : std::uint8_t {
    Open,           ///< nothing: probes
    Read,           ///< a read or write token, if there are any
    UserData,       ///< a read or write token; if there are none, a client of the node's own user
    PartlyUserData, ///< as UserData for a request with a token, and else as Read
    Write,          ///< writes must be on, and it takes a write token
};

/// Whether `given` is one of `tokens`. Takes the same time whatever byte differs.
bool is_token(const std::vector<std::string>& tokens, std::string_view given) noexcept;

/// Whether a Host or Origin cannot be a name that somebody else's DNS made point here: a literal address,
/// localhost, or one of `names`.
bool is_own_host(std::string_view host, const std::vector<std::string>& names);

/// Judges requests. Counts wrong tokens for each network that they come from (log_key_of), of which it
/// remembers at most `networks_max`.
class Access {
public:
    static constexpr std::size_t networks_max = 1024;

    struct Decision {
        std::optional<Response> refusal; ///< absent: it may
        std::string principal;           ///< for the audit: "write token 1", or "anybody"
    };

    Access(AccessOptions options, std::vector<std::string> own_names);

    Decision judge(const Request& request, Permission wanted, Instant now);
    /// Whether the request has a valid token. Wrong ones count and lock out as in judge().
    bool may_see_names(const Request& request, Instant now);
    /// Whether a request with this Authorization field may still read. Counts nothing.
    bool may_read(std::string_view authorization) const noexcept;
    void set_tokens(Tokens tokens) { options_.tokens = std::move(tokens); }
    std::uint64_t wrong_tokens() const noexcept { return wrong_tokens_; }
    /// Whether the request gets users' data although it has no token.
    bool needs_no_token(const Request& request) const noexcept {
        return !has_tokens() && request.is_from_own_user;
    }

private:
    bool has_tokens() const noexcept {
        return !options_.tokens.read.empty() || !options_.tokens.write.empty();
    }

    struct Guesses {
        Instant since;
        std::uint32_t wrong = 0;
    };
    bool is_guessing(const std::string& network, Instant now) const;
    void count_guess(const std::string& network, Instant now);

    AccessOptions options_;
    std::vector<std::string> own_names_;
    std::map<std::string, Guesses> guesses_;
    std::uint64_t wrong_tokens_ = 0;
};

} // namespace muster::management
