// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The verdict of a failed ask: the words in its advice that say whether it may have run.
#include <algorithm>
#include <array>
#include <muster/error.hpp>
#include <string>
#include <string_view>
#include <utility>

namespace muster {

/// Each way in which muster says that an ask has not run.
inline constexpr std::array<std::string_view, 3> not_run_verdicts{
    "the ask has not run", "the ask was not sent", "in time, and has not run"};
/// What replaces them, in the same order.
inline constexpr std::array<std::string_view, 3> weakened_verdicts{
    "the ask may have run", "the ask may have run", "in time; the ask may have run"};
inline constexpr std::string_view default_verdict = "; the ask may have run";

inline bool says_not_run(std::string_view text) {
    return std::ranges::any_of(not_run_verdicts, [text](std::string_view verdict) {
        return text.find(verdict) != std::string_view::npos;
    });
}

/// For the failure of an ask that a handler has seen. "Has not run" is then true only of a later step.
inline std::string weaken_verdict(std::string text) {
    for (std::size_t i = 0; i < not_run_verdicts.size(); ++i) {
        const std::string_view verdict = not_run_verdicts.at(i);
        for (auto at = text.find(verdict); at != std::string::npos; at = text.find(verdict, at))
            text.replace(at, verdict.size(), weakened_verdicts.at(i));
    }
    return text;
}

/// The code `overloaded` is a verdict too.
inline Error weaken_verdict(Error why) {
    if (why == Errc::overloaded && says_not_run(why.advice)) why.code = Errc::limit_reached;
    why.advice = weaken_verdict(std::move(why.advice));
    return why;
}

/// The text of an application's error stays as the application wrote it.
inline Error with_verdict(Error why) {
    const auto says = [&why](std::string_view words) { return why.advice.find(words) != std::string::npos; };
    if (why == Errc::application || says_not_run(why.advice) || says("ask may have run") ||
        says("ask has run"))
        return why;
    why.advice += why.advice.empty() ? default_verdict.substr(2) : default_verdict;
    return why;
}

/// For a reader who did not make the ask, such as an operator.
inline Error without_default_verdict(Error why) {
    if (why.advice.ends_with(default_verdict)) why.advice.resize(why.advice.size() - default_verdict.size());
    if (why.advice == default_verdict.substr(2)) why.advice.clear();
    return why;
}

} // namespace muster
