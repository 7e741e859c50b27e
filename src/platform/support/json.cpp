// SPDX-License-Identifier: Apache-2.0
#include "json.hpp"

#include "text.hpp"
#include <boost/json/parse.hpp>

namespace muster::platform {

result<boost::json::value> parse_object(std::string_view text, const std::string& subject) {
    boost::system::error_code error;
    boost::json::parse_options options;
    options.max_depth = 64; // the managedFields of a pod come close to the default, 32
    boost::json::value value = boost::json::parse(text, error, {}, options);
    if (error || !value.is_object())
        return Error{Errc::malformed, subject, "the reply is not a JSON object: " + printable(text, 60), {}};
    return value;
}

const boost::json::value& value_at(const boost::json::value& root, std::string_view pointer) {
    static const boost::json::value missing;
    boost::system::error_code error;
    const boost::json::value* const found = root.find_pointer(pointer, error);
    return found != nullptr ? *found : missing;
}

std::string string_at(const boost::json::value& root, std::string_view pointer) {
    const boost::json::string* const text = value_at(root, pointer).if_string();
    return text != nullptr ? std::string{text->data(), text->size()} : std::string{};
}

std::string error_text_of(std::string_view body) {
    const auto object = parse_object(body, {});
    const std::string message = object ? string_at(*object, "/message") : std::string{};
    return printable(message.empty() ? body : std::string_view{message});
}

} // namespace muster::platform
