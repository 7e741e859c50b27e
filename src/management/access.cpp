// SPDX-License-Identifier: Apache-2.0
#include "access.hpp"

#include "target.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/log.hpp>
#include <muster/net/endpoint.hpp>

namespace muster::management {
namespace {

/// "[::1]:8558" to "::1", "name:8558" to "name".
std::string_view without_port(std::string_view host) noexcept {
    if (host.starts_with('[')) return host.substr(1, host.find(']') - 1);
    return host.substr(0, host.find(':'));
}

/// What follows "Bearer ", or empty.
std::string_view bearer(std::string_view authorization) noexcept {
    constexpr std::string_view scheme = "bearer ";
    if (!equal_ignoring_case(authorization.substr(0, scheme.size()), scheme)) return {};
    authorization.remove_prefix(scheme.size());
    return authorization;
}

Response unauthorized(std::string_view why) {
    Response response = message(401, why);
    response.fields.push_back({"WWW-Authenticate", "Bearer realm=\"muster\""});
    return response;
}

} // namespace

bool is_token(const std::vector<std::string>& tokens, std::string_view given) noexcept {
    bool found = false;
    for (const std::string& token : tokens) {
        // Every byte of `given` is compared with some byte, so that the time tells its length alone.
        unsigned differences = token.size() == given.size() && !token.empty() ? 0 : 1;
        for (std::size_t i = 0; i < given.size(); ++i) {
            const char expected = token.empty() ? '\0' : token[i % token.size()];
            const volatile unsigned difference = static_cast<unsigned char>(expected ^ given[i]);
            differences |= difference;
        }
        found |= differences == 0;
    }
    return found;
}

bool is_own_host(std::string_view host, const std::vector<std::string>& names) {
    const std::string_view name = without_port(host);
    if (net::Endpoint::parse(name, 0)) return true;
    return equal_ignoring_case(name, "localhost") ||
           std::ranges::any_of(names,
                               [name](const std::string& own) { return equal_ignoring_case(own, name); });
}

Access::Access(AccessOptions options, std::vector<std::string> own_names)
    : options_(std::move(options)), own_names_(std::move(own_names)) {
    own_names_.insert(own_names_.end(), options_.host_names.begin(), options_.host_names.end());
}

bool Access::may_see_names(const Request& request, Instant now) {
    const Tokens& tokens = options_.tokens;
    const auto given = bearer(request.authorization);
    if (given.empty() || (tokens.read.empty() && tokens.write.empty())) return false;
    const std::string network = log_key_of(request.remote);
    if (is_guessing(network, now)) return false;
    if (is_token(tokens.read, given) || is_token(tokens.write, given)) return true;
    count_guess(network, now);
    return false;
}

bool Access::may_read(std::string_view authorization) const noexcept {
    const Tokens& tokens = options_.tokens;
    const auto given = bearer(authorization);
    return tokens.read.empty() || is_token(tokens.read, given) || is_token(tokens.write, given);
}

bool Access::is_guessing(const std::string& network, Instant now) const {
    const auto found = guesses_.find(network);
    return found != guesses_.end() && found->second.wrong >= options_.wrong_tokens_max &&
           now - found->second.since < options_.wrong_tokens_window;
}

void Access::count_guess(const std::string& network, Instant now) {
    ++wrong_tokens_;
    if (!guesses_.contains(network) && guesses_.size() >= networks_max)
        guesses_.erase(
            std::ranges::min_element(guesses_, {}, [](const auto& entry) { return entry.second.since; }));
    auto [entry, is_new] = guesses_.try_emplace(network, Guesses{now});
    Guesses& guesses = entry->second;
    if (!is_new && now - guesses.since >= options_.wrong_tokens_window) guesses = {now};
    ++guesses.wrong;
}

Access::Decision Access::judge(const Request& request, Permission wanted, Instant now) {
    if (wanted == Permission::Open) return {{}, "anybody"};
    // A page whose name was made to point to this address (DNS rebinding) names its own host.
    if (!request.host.empty() && !is_own_host(request.host, own_names_))
        return {
            message(421, "the Host header does not name this node; add the name to management.host-names"),
            {}};
    if (request.origin) {
        const auto scheme = request.origin->find("://");
        const bool same = scheme != std::string::npos && request.origin->substr(scheme + 3) == request.host;
        if (!same) return {message(403, "cross-origin requests are refused"), {}};
    }
    if (wanted == Permission::Write && !options_.writes) {
        Response refusal = message(405, "writes are off; start the node with --management-writes and "
                                        "--management-write-token-file");
        refusal.fields.push_back({"Allow", "GET, HEAD"});
        return {std::move(refusal), {}};
    }
    const Tokens& tokens = options_.tokens;
    if (wanted == Permission::PartlyUserData)
        wanted = request.authorization.empty() ? Permission::Read : Permission::UserData;
    if (wanted == Permission::UserData && needs_no_token(request)) return {{}, "the node's user"};
    if (wanted == Permission::UserData && !has_tokens())
        return {
            unauthorized("a node without tokens shows keys, states and errors only to clients that it can "
                         "identify as its own user or root; run the client as one of those, or start the "
                         "node with --management-read-token-file and send that token"),
            {}};
    if (wanted == Permission::Read && tokens.read.empty()) return {{}, "anybody"};
    const auto given = bearer(request.authorization);
    const std::string network = log_key_of(request.remote);
    if (given.empty() && wanted == Permission::Write)
        return {unauthorized(
                    "send a token of the node's --management-write-token-file: Authorization: Bearer TOKEN"),
                {}};
    if (given.empty()) return {unauthorized("send a token: Authorization: Bearer TOKEN"), {}};
    if (is_guessing(network, now)) {
        Response refusal = message(429, "too many wrong tokens from this address; try again later");
        const auto wait = std::chrono::ceil<std::chrono::seconds>(options_.wrong_tokens_window);
        refusal.fields.push_back({"Retry-After", fmt::to_string(wait.count())});
        return {std::move(refusal), {}};
    }
    for (std::size_t i = 0; i < tokens.write.size(); ++i)
        if (is_token({tokens.write[i]}, given)) return {{}, fmt::format("write token {}", i + 1)};
    if (is_token(tokens.read, given)) {
        if (wanted != Permission::Write) return {{}, "read token"};
        return {message(403, "this token is read-only; send one of the node's --management-write-token-file"),
                {}};
    }
    count_guess(network, now);
    return {unauthorized("this token is not valid"), {}};
}

} // namespace muster::management
