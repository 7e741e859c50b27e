// SPDX-License-Identifier: Apache-2.0
/// muster: shows and changes a cluster from the command line. operations.md describes it.
#include "answers.hpp"
#include "base/byte_encoding.hpp"
#include "base/problem_text.hpp"
#include "bootstrap_command.hpp"
#include "entity_command.hpp"
#include "entity_view.hpp"
#include "options.hpp"
#include "shape_command.hpp"
#include "shards_view.hpp"
#include "status_problems.hpp"
#include "table.hpp"
#include "top.hpp"
#include "views.hpp"
#include "waiting.hpp"
#include <boost/json/serialize.hpp>
#include <csignal>
#include <cstdio>
#include <exception>
#include <fmt/format.h>
#include <thread>

#ifndef MUSTER_WITHOUT_ADDITIONS
#include "entities/sql/postgres_setup.hpp"
#endif

namespace muster::tools {
namespace {

using View = std::string (*)(const boost::json::value&, bool);
struct Shown {
    std::string_view command;
    std::string_view path;
    View view;
};
constexpr Shown shown[] = {
    {"why", "/cluster/why", why_view},
    {"reachability", "/cluster/reachability", reachability_view},
    {"peers", "/cluster/peers", peers_view},
    {"shards", "/cluster/shards", shards_view},
    {"decisions", "/cluster/decisions", decisions_view},
    {"config", "/config", config_view},
};

MusterExit fail(const Error& error) {
    if (error == Errc::invalid_argument) {
        std::fprintf(stderr, "muster: %s\n", for_terminal(problem_text(error)).c_str());
        return MusterExit::Usage;
    }
    const bool is_denied = error == Errc::permission_denied;
    const bool has_said_why = (is_denied || error == Errc::unreachable) && error.advice.empty();
    std::fprintf(stderr, "muster: %s\n",
                 for_terminal(has_said_why ? error.subject : error.message()).c_str());
    if (is_denied) return MusterExit::NotPermitted;
    return error == Errc::timed_out ? MusterExit::TimedOut : MusterExit::Unreachable;
}

/// False after an end of stdout (`muster events | head -1`).
bool print(std::string_view text) {
    return std::fwrite(text.data(), 1, text.size(), stdout) == text.size() && std::fflush(stdout) == 0;
}

/// Says why a node refused, and with which status to exit.
MusterExit refused(const Answer& answer) {
    std::fprintf(stderr, "muster: %s\n", for_terminal(refusal_text(answer)).c_str());
    const bool not_permitted =
        answer.status == 401 || answer.status == 403 || answer.status == 405 || answer.status == 429;
    return not_permitted ? MusterExit::NotPermitted : MusterExit::Refused;
}

MusterExit show(const result<Answer>& answer, const MusterOptions& options, View view) {
    if (!answer) return fail(answer.error());
    if (answer->status != 200) return refused(*answer);
    print(options.json ? answer->body + '\n' : view(parsed(answer->body), options.coloured));
    return MusterExit::Done;
}

MusterExit show_members(Client& client, const MusterOptions& options) {
    const auto members = client.get("/cluster/members");
    if (options.json || !members || members->status != 200) return show(members, options, members_view);
    print(members_view(with_details(client, parsed(members->body)), options.coloured));
    return MusterExit::Done;
}

MusterExit show_owner(Client& client, const MusterOptions& options) {
    const std::string query =
        "?type=" + percent_encoded(options.argument) + "&key=" + percent_encoded(options.key);
    return show(client.get("/cluster/owner" + query), options, owner_view);
}

MusterExit show_shapes(Client& client, const MusterOptions& options) {
    const auto answer = ask_about_shapes(client, options);
    if (!answer) return fail(answer.error());
    if (answer->status != 200) return refused(*answer);
    print(options.json ? answer->body + '\n' : shapes_view(answer->body, options.coloured));
    return MusterExit::Done;
}

MusterExit show_entity(Client& client, const MusterOptions& options) {
    if (is_shape_action(options.entity.action)) return show_shapes(client, options);
    const auto answer = ask_about_entity(client, options);
    if (!answer) return fail(answer.error());
    if (answer->status != 200) return refused(*answer);
    print(options.json ? answer->body + '\n' : entity_view(answer->body, options.coloured));
    return MusterExit::Done;
}

MusterExit show_status(Client& client, const MusterOptions& options) {
    const auto members = client.get("/cluster/members");
    if (!members || members->status != 200) return show(members, options, members_view);
    const auto why = client.get("/cluster/why");
    if (!why || why->status != 200) return show(why, options, why_view);
    const auto activity = client.get("/cluster/activity");
    // Only this route checks the token of a node without a read token. Repeating a wrong one locks us out.
    if (options.watch && activity && activity->status == 401) return refused(*activity);
    std::string trouble;
    const replies::StatusReplies status{
        .members = parsed(members->body), .why = parsed(why->body), .activity = look(activity, trouble)};
    boost::json::array problems = fetch_problems(client, status, trouble);
    if (!trouble.empty())
        problems.push_back({{"cause", "Incomplete report"}, {"name", members->url}, {"text", trouble}});
    print(options.json ? fmt::format("{{\"members\":{},\"why\":{},\"problems\":{}}}\n", members->body,
                                     why->body, boost::json::serialize(problems))
                       : status_view(status.members, status.why, options.coloured) +
                             status_problems_view(problems, options.coloured));
    return MusterExit::Done;
}

MusterExit show_metrics(Client& client, const MusterOptions& options) {
    const auto answer = client.get("/metrics");
    if (!answer) return fail(answer.error());
    if (answer->status != 200) return refused(*answer);
    std::string_view rest = answer->body;
    while (!rest.empty()) {
        const auto line = rest.substr(0, rest.find('\n') + 1);
        if (line.empty() || (line.find(options.argument) != std::string_view::npos && !print(line))) break;
        rest.remove_prefix(line.size());
    }
    return MusterExit::Done;
}

MusterExit show_events(Client& client, const MusterOptions& options) {
    std::string path = "/cluster/domain-events";
    for (const std::string& type : options.types)
        path += (path.ends_with('s') && path.find('?') == std::string::npos ? "?type=" : "&type=") +
                percent_encoded(type);
    const auto ended = client.stream(path, [&options](std::string_view line) {
        constexpr std::string_view data = "data: ";
        if (!line.starts_with(data)) return true;
        const std::string event{line.substr(data.size())};
        return print(options.json ? event + '\n' : event_view(parsed(event), options.coloured));
    });
    if (!ended) return fail(ended.error());
    return ended->status == 200 ? MusterExit::Done : refused(*ended);
}

/// The answer to a change is {"message":..}.
std::string message_view(const boost::json::value& answer, bool) {
    return for_terminal(text_at(answer, "message")) + '\n';
}

MusterExit change_member(Client& client, const MusterOptions& options) {
    std::string address = options.argument;
    // The only node that is asked cannot tell that it is gone.
    const bool may_end = options.wait && options.client.urls.size() == 1;
    std::string own;
    if (address.empty() || may_end) {
        const auto members = client.get("/cluster/members");
        if (!members || members->status != 200) return show(members, options, members_view);
        own = text_at(parsed(members->body), "selfNode");
        if (own.empty())
            return fail(
                Error{Errc::not_found, members->url, "the response does not contain the node's address", {}});
        if (address.empty()) address = own;
    }
    const auto answer =
        client.put("/cluster/members/" + percent_encoded(address), "operation=" + options.command);
    const MusterExit done = show(answer, options, message_view);
    if (done != MusterExit::Done || !options.wait) return done;
    const bool ends = may_end && names_node(address, own);
    const Condition gone{Condition::Kind::Gone, address, 0};
    const auto waited = ends ? wait_until_stopped(client, options.wait_timeout)
                             : wait_for(client, {gone}, options.wait_timeout);
    return waited ? MusterExit::Done : fail(waited.error());
}

MusterExit down_data_center(Client& client, const MusterOptions& options) {
    const auto answer =
        client.put("/cluster/data-centers/" + percent_encoded(options.data_center), "operation=down");
    const MusterExit done = show(answer, options, message_view);
    if (done != MusterExit::Done || !options.wait) return done;
    const boost::json::value downed = parsed(answer->body);
    std::vector<Condition> gone;
    for (const boost::json::value& member : list_at(downed, "members"))
        gone.push_back({Condition::Kind::Gone, text_of(member), 0});
    const auto waited = wait_for(client, gone, options.wait_timeout);
    return waited ? MusterExit::Done : fail(waited.error());
}

MusterExit bootstrap(Client& client, const MusterOptions& options) {
    const bool is_scripted = options.json || !options.confirmed_off.empty();
    const Confirmation confirm = is_scripted ? Confirmation{} : terminal_confirmation();
    const auto answer = request_bootstrap(client, options, confirm);
    if (!answer || answer->status == 200) return show(answer, options, message_view);

    const bool is_unconfirmed = !list_at(parsed(answer->body), "silent").empty();
    if (is_unconfirmed && options.json) print(answer->body + '\n');
    if (is_unconfirmed) std::fputs("muster: no cluster was formed\n", stderr);
    const MusterExit status = is_unconfirmed ? MusterExit::Refused : refused(*answer);
    // An operator who has declined has seen the nodes already.
    if (!is_unconfirmed || !confirm)
        std::fputs(bootstrap_advice(*answer, options.confirmed_off).c_str(), stderr);
    return status;
}

MusterExit log_level(Client& client, const MusterOptions& options) {
    if (options.argument.empty()) return show(client.get("/log-level"), options, log_levels_view);
    std::string form = "level=" + percent_encoded(options.argument);
    if (!options.prefix.empty()) form += "&prefix=" + percent_encoded(options.prefix);
    return show(client.put("/log-level", form), options, log_levels_view);
}

MusterExit run_once(Client& client, const MusterOptions& options) {
    for (const Shown& one : shown)
        if (one.command == options.command) return show(client.get(one.path), options, one.view);
    if (options.command == "members") return show_members(client, options);
    if (options.command == "owner") return show_owner(client, options);
    if (options.command == "entity") return show_entity(client, options);
    if (options.command == "status") return show_status(client, options);
    if (options.command == "metrics") return show_metrics(client, options);
    if (options.command == "events") return show_events(client, options);
    if (options.command == "bootstrap") return bootstrap(client, options);
    if (options.command == "log-level") return log_level(client, options);
    if (options.command == "prepare-shutdown")
        return show(client.put("/cluster/", "operation=prepare-for-full-shutdown"), options, message_view);
    if (!options.data_center.empty()) return down_data_center(client, options);
    return change_member(client, options);
}

MusterExit run(const MusterOptions& options) {
    if (options.command == "store-sql") {
#ifdef MUSTER_WITHOUT_ADDITIONS
        return fail(Error{Errc::invalid_argument, "store-sql",
                          "muster was built with -Dadditions=false, which leaves out the entity stores"});
#else
        print(store::postgres_setup_script(options.argument));
        return MusterExit::Done;
#endif
    }
    Client client(options.client);
    if (!options.conditions.empty())
        if (auto waited = wait_for(client, options.conditions, options.wait_timeout); !waited)
            return fail(waited.error());
    if (options.command == "top") return run_top(client, options);
    for (;;) {
        if (options.watch && options.coloured && !options.json) print("\x1b[H\x1b[2J");
        const MusterExit done = run_once(client, options);
        // A node that restarts is worth waiting for; a bad token is not.
        const bool may_pass = done == MusterExit::Done || done == MusterExit::Unreachable;
        if (!options.watch || !may_pass || std::ferror(stdout) != 0) return done;
        std::this_thread::sleep_for(*options.watch);
    }
}

} // namespace
} // namespace muster::tools

int main(int argc, char** argv) try {
    using namespace muster::tools;
    std::signal(SIGPIPE, SIG_IGN);
    const auto options = parse_muster_options(argc, argv);
    if (const auto* early = std::get_if<MusterEarlyExit>(&options)) {
        std::fprintf(early->is_error ? stderr : stdout, early->is_error ? "muster: %s\n" : "%s",
                     early->output.c_str());
        return static_cast<int>(early->is_error ? MusterExit::Usage : MusterExit::Done);
    }
    return static_cast<int>(run(std::get<MusterOptions>(options)));
} catch (const std::exception& error) {
    std::fprintf(stderr, "muster: %s\n", error.what());
    return 1;
}
