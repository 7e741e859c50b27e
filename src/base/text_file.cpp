// SPDX-License-Identifier: Apache-2.0
#include "text_file.hpp"

#include "utf8.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <span>

namespace muster {

result<std::string> read_text_file(std::string_view what, const std::string& path, std::size_t bytes_max,
                                   FileKind kind) {
    const auto file = InputFile::open(what, path, kind);
    if (!file) return file.error();
    std::string room(file->room_for(bytes_max), '\0');
    const auto size = file->read(std::as_writable_bytes(std::span{room}), bytes_max);
    if (!size) return size.error();
    const std::string_view text = without_byte_order_mark({room.data(), *size});
    if (auto ok = check_utf8(file->subject(), text); !ok) return ok.error();
    return std::string{text};
}

std::string_view without_byte_order_mark(std::string_view text) noexcept {
    constexpr std::string_view mark = "\xef\xbb\xbf";
    while (text.starts_with(mark)) text.remove_prefix(mark.size());
    return text;
}

result<void> check_utf8(std::string_view subject, std::string_view text) {
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::string_view line = text.substr(0, text.find('\n'));
        if (!is_utf8(line.substr(0, line.find('#'))))
            return Error{Errc::malformed,
                         fmt::format("{}, line {}", subject, number),
                         "the text is not UTF-8: save the file as UTF-8",
                         {}};
        text.remove_prefix(std::min(line.size() + 1, text.size()));
    }
    return {};
}

} // namespace muster
