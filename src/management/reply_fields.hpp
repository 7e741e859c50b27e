// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reads the JSON replies of the management port, which may come from any release. A field that is missing,
/// or has another type than expected, is null, false or empty.
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <string>
#include <string_view>

namespace muster::replies {

inline const boost::json::value& at(const boost::json::value& object, std::string_view name) {
    static const boost::json::value nothing;
    const boost::json::object* const fields = object.if_object();
    const boost::json::value* const found = fields ? fields->if_contains(name) : nullptr;
    return found ? *found : nothing;
}

inline const boost::json::array& list_at(const boost::json::value& object, std::string_view name) {
    static const boost::json::array empty;
    const boost::json::array* const list = at(object, name).if_array();
    return list ? *list : empty;
}

inline bool flag_at(const boost::json::value& object, std::string_view name) {
    const bool* const flag = at(object, name).if_bool();
    return flag != nullptr && *flag;
}

/// A string's own text, and the JSON of any other value.
inline std::string text_of(const boost::json::value& value) {
    if (value.is_null()) return {};
    if (const boost::json::string* text = value.if_string()) return std::string{text->data(), text->size()};
    return boost::json::serialize(value);
}

inline std::string text_at(const boost::json::value& object, std::string_view name) {
    return text_of(at(object, name));
}

/// "host:port" of a whole address.
inline std::string_view short_address(std::string_view address) noexcept {
    const auto sign = address.find('@');
    return sign == std::string_view::npos ? address : address.substr(sign + 1);
}

} // namespace muster::replies
