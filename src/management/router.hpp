// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One table of routes: it answers requests, and /openapi.json is made of it.
#include "access.hpp"
#include "http.hpp"
#include <muster/unique_function.hpp>
#include <span>

namespace muster::management {

/// Answers one request, once, on the Runtime's thread; may be kept until the answer is known. Destroyed
/// without an answer (the node has stopped meanwhile) it answers 503.
class Responder {
public:
    explicit Responder(UniqueFunction<void(Response)> answer) noexcept : answer_(std::move(answer)) {}
    Responder(Responder&& other) noexcept : answer_(std::exchange(other.answer_, {})) {}
    Responder& operator=(Responder&&) = delete;
    ~Responder() {
        if (answer_) answer_(message(503, "the node has stopped"));
    }
    void operator()(Response response) { std::exchange(answer_, {})(std::move(response)); }

private:
    UniqueFunction<void(Response)> answer_;
};

/// A value that a request may or must have.
struct Parameter {
    enum class In : std::uint8_t { Query, Form };
    std::string_view name;
    In in{};
    bool required = false;
    std::string_view about;
    std::vector<std::string_view> values; ///< empty: any text
};

struct Route {
    /// `argument` is what stands in place of {..} in the path, decoded.
    using Handler =
        std::function<void(const Request& request, const std::string& argument, Responder answer)>;

    Method method = Method::Get;
    /// "/cluster/members/{address}": a last part in braces takes the rest of the path, slashes included.
    std::string_view path;
    Permission permission = Permission::Read;
    std::string_view about;
    std::string_view answer; ///< the schema's name (schemas.cpp), or a media type
    std::vector<Parameter> parameters;
    Handler handler;
};

class Router {
public:
    /// `base_path` stands before every route.
    explicit Router(std::string base_path) : base_path_(std::move(base_path)) {}
    void add(Route route) { routes_.push_back(std::move(route)); }
    /// For a route's answer that schemas() lacks. Both texts are literals.
    void add_schema(std::string_view name, std::string_view json) { schemas_.emplace_back(name, json); }

    struct Match {
        const Route* route = nullptr; ///< null: `refusal` says why
        std::string argument;
        Response refusal;
    };
    /// 404 for an unknown path, 405 for a known one without this method. One slash at the end does not
    /// matter. Nothing is resolved: ".." is a name like any other, and no route has it.
    Match find(const Request& request) const;
    std::span<const Route> routes() const noexcept { return routes_; }
    /// The OpenAPI 3.1 document of all routes.
    std::string openapi() const;

private:
    std::string base_path_;
    std::vector<Route> routes_;
    std::vector<std::pair<std::string_view, std::string_view>> schemas_;
};

/// The JSON text of components/schemas of the OpenAPI document.
std::string_view schemas() noexcept;

} // namespace muster::management
