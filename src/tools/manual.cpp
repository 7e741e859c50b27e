// SPDX-License-Identifier: Apache-2.0
#include "manual.hpp"

#include "config/manual.hpp"
#include <fmt/format.h>

namespace muster::tools {
namespace {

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
        text += config::manual_flag(option->get_name(false, true),
                                    takes_value && option->nonpositional() ? option->get_type_name() : "",
                                    option->get_description(), option->get_default_str());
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
    std::string text = config::manual_head(app.get_name(), app.get_description(),
                                           commands_of(app).empty() ? "" : " command") +
                       flags_of(app);
    if (!commands_of(app).empty()) text += ".SH COMMANDS\n";
    for (const CLI::App* command : commands_of(app))
        text += fmt::format(".SS {}\n{}\n{}", config::troff_text(command->get_name()),
                            config::troff_text(command->get_description()), flags_of(*command));
    return text + config::manual_notes(app.get_footer());
}

std::string bash_completion(const CLI::App& app) {
    std::string words = flag_words(app);
    for (const CLI::App* command : commands_of(app))
        words += ' ' + command->get_name() + flag_words(*command);
    return config::bash_completion(app.get_name(), words.substr(1));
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
