// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Error texts for people who have mistyped something.
#include <muster/error.hpp>
#include <string>

namespace muster {

/// The sentence of a parser's error, followed by its advice.
inline std::string problem_text(const Error& error) {
    if (error != Errc::invalid_argument || error.cause) return error.message();
    return error.advice.empty() ? error.subject : error.subject + "; " + error.advice;
}

} // namespace muster
