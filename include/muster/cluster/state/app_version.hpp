// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The version of the application a member runs (protocol.md §1.7). Membership only transports it.
#include <array>
#include <compare>
#include <cstdint>
#include <muster/error.hpp>
#include <string>
#include <string_view>

namespace muster {

class AppVersion {
public:
    /// 0.0.0
    AppVersion();
    /// Reads SemVer, up to four numbers with an optional "v" and qualifier, one word, or a wire_text().
    /// Errors: Errc::invalid_argument for any other text.
    static result<AppVersion> parse(std::string_view text);
    const std::string& text() const noexcept { return text_; }
    /// What nodes exchange and hash. It differs from text() only where the wire format cannot express that.
    const std::string& wire_text() const noexcept { return wrapped_.empty() ? text_ : wrapped_; }

    friend std::strong_ordering operator<=>(const AppVersion& a, const AppVersion& b) noexcept;
    /// Compares by meaning: "1.2" == "1.2.0".
    friend bool operator==(const AppVersion& a, const AppVersion& b) noexcept { return (a <=> b) == 0; }

private:
    static result<AppVersion> parse_unwrapped(std::string_view text);

    std::string text_;
    std::string wrapped_;                   ///< empty if text_ can be sent as it is
    std::array<std::int64_t, 5> numbers_{}; ///< major, minor, patch, revision, commit distance
    std::string rest_;                      ///< what follows; no rest is greater than any
};

} // namespace muster
