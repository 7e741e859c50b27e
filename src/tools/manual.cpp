// SPDX-License-Identifier: Apache-2.0
#include "manual.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace muster::tools {
namespace {

/// Text for troff: no line of it is a request, and no letter an escape.
std::string plain(std::string_view text) {
    std::string result;
    for (const char c : text) {
        if ((c == '.' || c == '\'') && (result.empty() || result.back() == '\n')) result += "\\&";
        if (c == '\\')
            result += "\\e";
        else if (c == '-')
            result += "\\-";
        else
            result += c;
    }
    return result;
}

/// Those that are shown; --help of a command goes without saying.
std::vector<const CLI::Option*> shown_flags(const CLI::App& app) {
    return app.get_options([&app](const CLI::Option* option) {
        return !option->get_group().empty() && (app.get_parent() == nullptr || option != app.get_help_ptr());
    });
}

std::string flags_of(const CLI::App& app) {
    std::string text;
    for (const CLI::Option* option : shown_flags(app)) {
        const bool takes_value = option->get_items_expected_max() != 0;
        const std::string value = takes_value && option->nonpositional() ? " " + option->get_type_name() : "";
        const std::string standard = option->get_default_str();
        text += fmt::format(".TP\n\\fB{}\\fR{}\n{}{}\n", plain(option->get_name(false, true)), plain(value),
                            plain(option->get_description()),
                            standard.empty() ? "" : plain(" (default " + standard + ")"));
    }
    return text;
}

std::string flag_words(const CLI::App& app) {
    std::string words;
    for (const CLI::Option* option : shown_flags(app))
        for (const std::string& name : option->get_lnames()) words += " --" + name;
    return words;
}

std::vector<const CLI::App*> commands_of(const CLI::App& app) {
    return app.get_subcommands([](const CLI::App*) { return true; });
}

std::string manual_page(const CLI::App& app) {
    std::string text = fmt::format(".TH {0} 1\n.SH NAME\n{0} \\- {1}\n", plain(app.get_name()),
                                   plain(app.get_description()));
    text += fmt::format(".SH SYNOPSIS\n\\fB{}\\fR [flags]{}\n.SH FLAGS\n{}", plain(app.get_name()),
                        commands_of(app).empty() ? "" : " command", flags_of(app));
    if (!commands_of(app).empty()) text += ".SH COMMANDS\n";
    for (const CLI::App* command : commands_of(app))
        text += fmt::format(".SS {}\n{}\n{}", plain(command->get_name()), plain(command->get_description()),
                            flags_of(*command));
    return text + ".SH NOTES\n.nf\n" + plain(app.get_footer()) + "\n.fi\n";
}

std::string bash_completion(const CLI::App& app) {
    std::string words = flag_words(app);
    for (const CLI::App* command : commands_of(app))
        words += ' ' + command->get_name() + flag_words(*command);
    std::string function = "_" + app.get_name();
    std::ranges::replace(function, '-', '_');
    return fmt::format("{0}() {{\n    COMPREPLY=($(compgen -W \"{1}\" -- \"${{COMP_WORDS[COMP_CWORD]}}\"))\n"
                       "    [ ${{#COMPREPLY[@]}} -gt 0 ] || COMPREPLY=($(compgen -f -- "
                       "\"${{COMP_WORDS[COMP_CWORD]}}\"))\n}}\n"
                       "complete -F {0} {2}\n",
                       function, words.substr(1), app.get_name());
}

} // namespace

void add_manual_flags(CLI::App& app) {
    const auto print = [&app](const char* flag, std::string (*text)(const CLI::App&)) {
        // An empty group hides them. They act at once, before CLI11 checks for a required subcommand.
        app.add_flag_callback(flag, [&app, text] { throw CLI::Success(text(app), 0); })
            ->group("")
            ->trigger_on_parse();
    };
    print("--manual", manual_page);
    print("--completion", bash_completion);
}

} // namespace muster::tools
