// SPDX-License-Identifier: Apache-2.0
#include "secret_file.hpp"

#include "base/text_file.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::tls {
namespace {

constexpr std::size_t token_file_bytes_max = 1024 * 1024;

std::string_view without_blanks(std::string_view line) noexcept {
    constexpr std::string_view blanks = " \t\r";
    line.remove_prefix(std::min(line.find_first_not_of(blanks), line.size()));
    return line.substr(0, line.find_last_not_of(blanks) + 1);
}

bool is_control(char c) noexcept { return (static_cast<unsigned char>(c) < ' ' && c != '\t') || c == 0x7f; }

std::string at_line(const std::string& subject, std::size_t number) {
    return fmt::format("{}, line {}", subject, number);
}

} // namespace

result<std::vector<SecretLine>> secret_lines(const std::string& subject, std::string_view text) {
    if (auto ok = check_utf8(subject, text); !ok) return ok.error();
    // Beside LFs, a CR ends no line, because that would turn the rest of a comment into a secret.
    const char line_end = text.find('\n') == std::string_view::npos ? '\r' : '\n';
    std::vector<SecretLine> lines;
    for (std::size_t number = 1; !text.empty(); ++number) {
        // On any line, because files are concatenated to rotate a secret.
        text = without_byte_order_mark(text);
        const std::size_t end = std::min(text.find(line_end), text.size());
        const std::string_view line = without_blanks(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
        if (line.empty() || line.front() == '#') continue;
        if (std::ranges::any_of(line, is_control))
            return Error{
                Errc::malformed, at_line(subject, number), "the file contains a control character", {}};
        lines.push_back({number, line});
    }
    return lines;
}

result<std::vector<std::string>> tokens_of(const std::string& subject, std::string_view text) {
    const auto lines = secret_lines(subject, text);
    if (!lines) return Error{Errc::invalid_argument, lines.error().subject, lines.error().advice, {}};
    std::vector<std::string> tokens;
    for (const SecretLine& line : *lines) {
        if (!std::ranges::all_of(line.text, [](char c) { return c > ' ' && c < 0x7f; }))
            return Error{Errc::invalid_argument,
                         at_line(subject, line.number),
                         "a token must consist of visible ASCII characters without spaces",
                         {}};
        tokens.emplace_back(line.text);
    }
    if (tokens.empty())
        return Error{Errc::invalid_argument, subject, "the file contains no token: write one per line", {}};
    return tokens;
}

result<std::vector<std::string>> read_tokens(const std::string& path) {
    const auto text = read_text_file({}, path, token_file_bytes_max, FileKind::Any);
    if (!text) return text.error();
    return tokens_of(path, *text);
}

} // namespace muster::tls
