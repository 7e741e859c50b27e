// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Requests and answers as values, free of Beast.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster::management {

class EventStream;

enum class Method : std::uint8_t { Get, Head, Post, Put, Delete, Other };
std::string_view to_string(Method method) noexcept;

struct Field {
    std::string name;
    std::string value;
};

/// One request, its target and form already taken apart.
struct Request {
    Method method = Method::Get;
    std::string path;         ///< as it was sent, without the query: percent signs and dots are untouched
    std::vector<Field> query; ///< decoded
    std::vector<Field> form;  ///< of a body of type application/x-www-form-urlencoded or multipart/form-data
    std::string host;         ///< of the header field; empty: HTTP/1.0 may leave it out
    std::optional<std::string> origin;
    std::string authorization;
    std::string accept;
    std::string remote;            ///< the peer's address and port
    bool is_from_own_user = false; ///< the peer is a process of this machine, of the node's user or of root
    bool keep_alive = false;       ///< the connection stays open after the answer
    bool chunked = true;           ///< the peer understands chunks (HTTP/1.1)
};

/// The first field of that name, or nullptr.
const std::string* find(const std::vector<Field>& fields, std::string_view name) noexcept;

struct Response {
    int status = 200;
    std::string type = "application/json";
    std::string body;
    std::vector<Field> fields; ///< further header fields
    /// Further pieces of the body, called one at a time until it answers nullopt: a long answer neither takes
    /// its whole length in memory nor holds up the loop.
    std::function<std::optional<std::string>()> more;
    /// Server-sent events until one side ends them; `body` goes first.
    std::shared_ptr<EventStream> events;
};

/// {"message": text}, the form of Pekko Management for everything that is no data.
Response message(int status, std::string_view text);

} // namespace muster::management
