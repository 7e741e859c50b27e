// SPDX-License-Identifier: Apache-2.0
#include "flag_names.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <optional>
#include <string_view>

namespace muster::config {
namespace {

std::optional<std::string> flag_for(const Settings& settings, const Settings& own, std::string name) {
    for (const Setting& setting : settings.all())
        if (setting.library_name == name) return "--" + setting.name;
    std::ranges::replace(name, '_', '-');
    std::ranges::replace(name, '.', '-');
    if (settings.find(name) == nullptr || own.find(name) != nullptr) return std::nullopt;
    return "--" + name;
}

/// `subject` is the name of a setting, and may go on with its value.
std::optional<std::string> subject_with_flag(const Settings& settings, const Settings& own,
                                             const std::string& subject) {
    for (const Setting& setting : settings.all()) {
        const std::string& prefix = setting.library_name;
        if (prefix.ends_with('.') && subject.starts_with(prefix))
            return fmt::format("--{} {}", setting.name,
                               subject.substr(prefix.size(), subject.rfind('.') - prefix.size()));
    }
    const std::string name = subject.substr(0, subject.find(' '));
    const auto flag = flag_for(settings, own, name);
    if (!flag) return std::nullopt;
    return *flag + subject.substr(name.size());
}

std::string advice_with_flags(const Settings& settings, const Settings& own, std::string_view advice) {
    std::string text;
    while (!advice.empty()) {
        const std::string word{advice.substr(0, advice.find_first_of(" ,:;()"))};
        // A plain word such as "roles" is prose, and Type::field is advice for a programmer.
        const bool is_library_name = word.find_first_of("-_.") != std::string::npos &&
                                     !text.ends_with("::") && settings.find(word) == nullptr;
        text += is_library_name ? flag_for(settings, own, word).value_or(word) : word;

        const std::string_view separator = advice.substr(word.size(), 1);
        text += separator;
        advice.remove_prefix(word.size() + separator.size());
    }
    return text;
}

} // namespace

std::string in_terms_of_flags(const Settings& settings, const Settings& own, const Error& error) {
    constexpr std::string_view front = "setting ";
    if (!error.subject.starts_with(front)) return error.message();
    const std::string subject =
        subject_with_flag(settings, own, error.subject.substr(front.size())).value_or(error.subject);
    const std::string advice = advice_with_flags(settings, own, error.advice);
    if (error == Errc::invalid_argument) return subject + ": " + advice;
    return Error{error.code, subject, advice, error.cause}.message();
}

} // namespace muster::config
