// SPDX-License-Identifier: Apache-2.0
#include "manual.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace muster::config {

std::string troff_text(std::string_view text) {
    std::string escaped;
    for (const char c : text) {
        if ((c == '.' || c == '\'') && (escaped.empty() || escaped.back() == '\n')) escaped += "\\&";
        if (c == '\\')
            escaped += "\\e";
        else if (c == '-')
            escaped += "\\-";
        else
            escaped += c;
    }
    return escaped;
}

std::string manual_head(std::string_view program, std::string_view description, std::string_view arguments) {
    return fmt::format(".TH {0} 1\n.SH NAME\n{0} \\- {1}\n.SH SYNOPSIS\n\\fB{0}\\fR [flags]{2}\n.SH FLAGS\n",
                       troff_text(program), troff_text(description), arguments);
}

std::string manual_flag(std::string_view flag, std::string_view type, std::string_view help,
                        std::string_view standard) {
    return fmt::format(".TP\n\\fB{}\\fR{}{}\n{}{}\n", troff_text(flag), type.empty() ? "" : " ",
                       troff_text(type), troff_text(help),
                       standard.empty() ? "" : troff_text(fmt::format(" (default {})", standard)));
}

std::string manual_notes(std::string_view notes) {
    return ".SH NOTES\n.nf\n" + troff_text(notes) + "\n.fi\n";
}

std::string bash_completion(std::string_view program, std::string_view words) {
    std::string function = fmt::format("_{}", program);
    std::ranges::replace(function, '-', '_');
    return fmt::format("{0}() {{\n    COMPREPLY=($(compgen -W \"{1}\" -- \"${{COMP_WORDS[COMP_CWORD]}}\"))\n"
                       "    [ ${{#COMPREPLY[@]}} -gt 0 ] || COMPREPLY=($(compgen -f -- "
                       "\"${{COMP_WORDS[COMP_CWORD]}}\"))\n}}\n"
                       "complete -F {0} {2}\n",
                       function, words, program);
}

} // namespace muster::config
