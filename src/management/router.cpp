// SPDX-License-Identifier: Apache-2.0
#include "router.hpp"

#include "target.hpp"
#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <muster/version.hpp>

namespace muster::management {
namespace json = boost::json;
namespace {

/// "/cluster/members/" of "/cluster/members/{address}"; the whole path of a route without braces.
std::string_view fixed_part(std::string_view path) noexcept { return path.substr(0, path.find('{')); }
bool takes_argument(std::string_view path) noexcept { return path.ends_with('}'); }

bool is_at(const Route& route, std::string_view path) noexcept {
    const std::string_view fixed = fixed_part(route.path);
    if (takes_argument(route.path)) return path.starts_with(fixed) && path.size() > fixed.size();
    return path == fixed || (path.ends_with('/') && path.substr(0, path.size() - 1) == fixed);
}

json::object text_schema(const Parameter& parameter) {
    json::object schema{{"type", "string"}};
    if (parameter.values.empty()) return schema;
    json::array values;
    for (const std::string_view value : parameter.values) values.emplace_back(value);
    schema["enum"] = std::move(values);
    return schema;
}

json::object answer_of(const Route& route) {
    const bool is_media_type = route.answer.find('/') != std::string_view::npos;
    const std::string_view type = is_media_type ? route.answer : "application/json";
    json::object schema{{"type", "string"}};
    if (!is_media_type) schema = {{"$ref", fmt::format("#/components/schemas/{}", route.answer)}};
    return {{"description", route.about}, {"content", {{type, {{"schema", std::move(schema)}}}}}};
}

json::object operation_of(const Route& route) {
    json::array parameters;
    json::object form;
    json::array required;
    if (takes_argument(route.path)) {
        const auto name = route.path.substr(fixed_part(route.path).size() + 1);
        parameters.push_back({{"name", name.substr(0, name.size() - 1)},
                              {"in", "path"},
                              {"required", true},
                              {"schema", {{"type", "string"}}}});
    }
    for (const Parameter& parameter : route.parameters) {
        if (parameter.in == Parameter::In::Query) {
            parameters.push_back({{"name", parameter.name},
                                  {"in", "query"},
                                  {"required", parameter.required},
                                  {"description", parameter.about},
                                  {"schema", text_schema(parameter)}});
            continue;
        }
        auto schema = text_schema(parameter);
        schema["description"] = parameter.about;
        form[parameter.name] = std::move(schema);
        if (parameter.required) required.emplace_back(parameter.name);
    }
    json::object operation{{"summary", route.about},
                           {"parameters", std::move(parameters)},
                           {"responses", {{"200", answer_of(route)}}}};
    if (route.permission != Permission::Open) operation["security"] = json::array{{{"token", json::array{}}}};
    if (!form.empty()) {
        json::object schema{{"type", "object"}, {"properties", std::move(form)}};
        if (!required.empty()) schema["required"] = std::move(required);
        operation["requestBody"] = {
            {"content", {{"application/x-www-form-urlencoded", {{"schema", std::move(schema)}}}}}};
    }
    return operation;
}

std::string lower_letters(std::string_view text) {
    std::string result{text};
    std::ranges::transform(result, result.begin(), [](char c) { return static_cast<char>(c | 0x20); });
    return result;
}

} // namespace

Router::Match Router::find(const Request& request) const {
    std::string_view path = request.path;
    if (!path.starts_with(base_path_)) return {nullptr, {}, message(404, "no such path")};
    path.remove_prefix(base_path_.size());
    if (path.empty()) path = "/";
    const Method method = request.method == Method::Head ? Method::Get : request.method;
    std::string allowed;
    // A path without an argument comes first: /cluster/members/ is no member.
    for (const bool with_argument : {false, true}) {
        for (const Route& route : routes_) {
            if (takes_argument(route.path) != with_argument || !is_at(route, path)) continue;
            if (route.method != method) {
                allowed += (allowed.empty() ? "" : ", ") + std::string{to_string(route.method)};
                continue;
            }
            if (!with_argument) return {&route, {}, {}};
            auto argument = percent_decoded(path.substr(fixed_part(route.path).size()));
            if (!argument) return {nullptr, {}, message(400, "the path has invalid percent-encoding")};
            return {&route, std::move(*argument), {}};
        }
        if (!allowed.empty()) break;
    }
    if (allowed.empty()) return {nullptr, {}, message(404, "no such path; /openapi.json lists all routes")};
    Response refusal = message(405, fmt::format("this path accepts only {}", allowed));
    refusal.fields.push_back({"Allow", allowed});
    return {nullptr, {}, std::move(refusal)};
}

std::string Router::openapi() const {
    json::object paths;
    for (const Route& route : routes_) {
        json::value& path = paths[route.path];
        if (!path.is_object()) path = json::object{};
        path.as_object()[lower_letters(to_string(route.method))] = operation_of(route);
    }
    json::value all_schemas = json::parse(schemas());
    for (const auto& [name, text] : schemas_) all_schemas.as_object()[name] = json::parse(text);
    const json::object document{
        {"openapi", "3.1.0"},
        {"info",
         {{"title", "muster management"},
          {"version", version()},
          {"description", "Errors are {\"message\": text}. A path parameter may contain slashes."}}},
        {"servers", json::array{{{"url", base_path_.empty() ? "/" : base_path_}}}},
        {"paths", std::move(paths)},
        {"components",
         {{"schemas", std::move(all_schemas)},
          {"securitySchemes", {{"token", {{"type", "http"}, {"scheme", "bearer"}}}}}}}};
    return json::serialize(document);
}

} // namespace muster::management
