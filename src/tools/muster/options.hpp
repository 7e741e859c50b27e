// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The command line of muster.
#include "client.hpp"
#include <optional>
#include <variant>

namespace muster::tools {

/// Listed in `muster --help`.
enum class MusterExit : int {
    Done = 0,
    Refused = 1,      ///< the node answered with an error: no such member, ..
    Usage = 2,        ///< a flag's bad value
    Unreachable = 3,  ///< no node answered
    NotPermitted = 4, ///< writes are off, or the token is missing or wrong
    TimedOut = 5,     ///< what --wait or --wait-for waits for did not happen in time
};

/// What a member list must be like for --wait-for.
struct Condition {
    enum class Kind : std::uint8_t { Converged, Members, Up, Gone } kind{};
    std::string address;     ///< of Up and Gone: as NodeName reads it
    std::size_t members = 0; ///< of Members: so many, all Up
    /// "converged", "members=5", "up=10.0.0.1:2551", "gone=10.0.0.1:2551".
    static result<Condition> parse(const std::string& text);
};

struct MusterOptions {
    Client::Options client;
    std::string command;
    std::string argument;    ///< an address, a level, a filter or a type
    std::string key;         ///< owner, entity
    std::string prefix;      ///< log-level
    std::string data_center; ///< down, in place of an address
    struct {
        std::string action;
        std::string from; ///< percent-encoded
        std::size_t limit = 100;
        bool is_encoded = false; ///< `key`
        std::string id;          ///< of a send or reminder
        bool is_forced = false;
        bool takes_all = false; ///< of the failing messages
    } entity;
    std::vector<std::string> types;
    std::vector<std::string> confirmed_off; ///< bootstrap
    bool closed_is_off = false;             ///< bootstrap
    bool json = false;
    bool coloured = false;
    bool wait = false; ///< down, leave: until the member is gone
    std::optional<std::chrono::milliseconds> watch;
    std::vector<Condition> conditions;
    std::chrono::milliseconds wait_timeout{60'000};
};

struct MusterEarlyExit {
    std::string output;
    bool is_error = false;
};
std::variant<MusterOptions, MusterEarlyExit> parse_muster_options(int argc, const char* const* argv);

} // namespace muster::tools
