// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The pieces of a manual page and of a bash completion, shared by all programs.
#include <string>
#include <string_view>

namespace muster::config {

/// Escapes text so that troff sees no request and no escape sequence in it.
std::string troff_text(std::string_view text);
/// The page up to the heading of the flags. `arguments` follow "[flags]" in the synopsis.
std::string manual_head(std::string_view program, std::string_view description, std::string_view arguments);
/// `type` and `standard`, the default value, may be empty.
std::string manual_flag(std::string_view flag, std::string_view type, std::string_view help,
                        std::string_view standard);
std::string manual_notes(std::string_view notes);
/// Completes `words`, which are separated by blanks, and otherwise file names.
std::string bash_completion(std::string_view program, std::string_view words);

} // namespace muster::config
