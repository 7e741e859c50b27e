// SPDX-License-Identifier: Apache-2.0
#include "history.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <numeric>
#include <stdexcept>

namespace muster::histories {
namespace {

constexpr std::array<std::string_view, 13> kind_names{"leave",     "crash",  "off",  "start", "pause",
                                                      "cut",       "reject", "down", "wipe",  "full",
                                                      "read-only", "hang",   "slow"};
constexpr std::size_t machines_max = 1000;

[[noreturn]] void refuse(std::string_view text, std::string_view expected) {
    throw std::invalid_argument{'"' + std::string{text} + "\" is not " + std::string{expected}};
}

std::vector<std::string_view> split_at(char separator, std::string_view text) {
    std::vector<std::string_view> parts;
    for (std::size_t begin = 0; begin <= text.size();) {
        const std::size_t end = std::min(text.find(separator, begin), text.size());
        parts.push_back(text.substr(begin, end - begin));
        begin = end + 1;
    }
    return parts;
}

Millis parse_seconds(std::string_view text) {
    double seconds = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), seconds);
    const bool is_in_range = seconds >= 0 && seconds <= 1'000'000;
    if (error != std::errc{} || end != text.data() + text.size() || !is_in_range)
        refuse(text, "a time of 0 to 1000000 seconds");
    return std::chrono::round<Millis>(std::chrono::duration<double>{seconds});
}

Machines parse_machines(std::string_view text) {
    Machines machines;
    for (const std::string_view range : split_at(',', text)) {
        const auto bounds = split_at('-', range);
        const std::size_t first = parse_count(bounds.front());
        const std::size_t last = parse_count(bounds.back());
        if (bounds.size() > 2 || first > last || last >= machines_max)
            refuse(range, "a machine or a range of machines below " + std::to_string(machines_max));
        for (std::size_t machine = first; machine <= last; ++machine) machines.push_back(machine);
    }
    return machines;
}

Event parse_event(std::string_view text) {
    const auto fields = split_at(':', text);
    if (fields.size() != 3 && fields.size() != 4) refuse(text, "of the form AT:KIND:MACHINES[:SECONDS]");

    Event event{parse_seconds(fields[0]), parse_kind(fields[1]), parse_machines(fields[2])};
    if (event.kind == Kind::Down) {
        const Machines by = fields.size() == 4 ? parse_machines(fields[3]) : Machines{};
        if (by.size() != 1) refuse(text, "of the form AT:down:MACHINES:BY, with one machine as BY");
        event.by = by.front();
    } else if (fields.size() == 4) {
        event.length = parse_seconds(fields[3]);
    }
    return event;
}

Contacts parse_contacts(std::string_view text) {
    const std::uint64_t number = parse_count(text);
    if (number > static_cast<std::uint64_t>(Contacts::DiscoveryExpectingAll)) refuse(text, "0, 1 or 2");
    return static_cast<Contacts>(number);
}

void parse_setting(std::string_view name, std::string_view value, ClusterSetup& setup) {
    if (name == "MEMBERS")
        setup.members = parse_machines(value);
    else if (name == "LEASE")
        setup.has_shards = parse_count(value) != 0;
    else if (name == "FAILOVER_MS")
        setup.failover_after = Millis{parse_count(value)};
    else if (name == "SEED")
        setup.seed = parse_count(value);
    else if (name == "SHARDS")
        setup.shards = parse_count(value);
    else if (name == "SEEDS")
        setup.seeds = parse_machines(value);
    else if (name == "DISCOVERY")
        setup.contacts = parse_contacts(value);
    else if (name == "EXPECT")
        setup.expected = parse_count(value);
    else if (name == "EAST")
        setup.east = parse_machines(value);
    else if (name == "FOLDERS")
        setup.folders = parse_machines(value);
    else if (name == "DELAY_MS")
        setup.delay = Millis{parse_count(value)};
    else
        refuse(name, "the name of a setting");
    if (setup.shards == 0U) refuse(value, "a number of shards; LEASE=0 gives none");
}

std::string list_of(const Machines& machines) {
    std::string text;
    for (const std::size_t machine : machines) text += (text.empty() ? "" : ",") + std::to_string(machine);
    return text;
}

} // namespace

bool has_machine(const Machines& machines, std::size_t machine) {
    return std::ranges::count(machines, machine) != 0;
}

Machines machines_from(std::size_t first, std::size_t count) {
    Machines machines(count);
    std::iota(machines.begin(), machines.end(), first);
    return machines;
}

bool has_kind(const History& history, Kind kind) {
    return std::ranges::count(history.events, kind, &Event::kind) != 0;
}

Kind parse_kind(std::string_view text) {
    const auto* const name = std::ranges::find(kind_names, text);
    if (name == kind_names.end()) refuse(text, "a kind of event");
    return static_cast<Kind>(name - kind_names.begin());
}

std::uint64_t parse_count(std::string_view text) {
    std::uint64_t count = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
    if (error != std::errc{} || end != text.data() + text.size()) refuse(text, "a whole number");
    return count;
}

History parse_history(std::string_view text) {
    History history;
    for (const std::string_view word : split_at(' ', text)) {
        if (const auto sides = split_at('=', word); sides.size() == 2)
            parse_setting(sides[0], sides[1], history.setup);
        else if (!word.empty())
            history.events.push_back(parse_event(word));
    }
    std::ranges::stable_sort(history.events, {}, &Event::at);

    const auto cover = [&history](const Machines& named) {
        for (const std::size_t machine : named)
            history.setup.machines = std::max(history.setup.machines, machine + 1);
    };
    cover(history.setup.members);
    cover(history.setup.seeds);
    for (const Event& event : history.events) {
        cover(event.machines);
        if (event.by) cover({*event.by});
    }
    return history;
}

std::string to_text(Millis time) {
    std::array<char, 32> digits{};
    const double seconds = std::chrono::duration<double>{time}.count();
    return {
        digits.data(),
        std::to_chars(digits.data(), digits.data() + digits.size(), seconds, std::chars_format::fixed).ptr};
}

std::string to_text(const Event& event) {
    const std::string kind{kind_names.at(static_cast<std::size_t>(event.kind))};
    return to_text(event.at) + ':' + kind + ':' + list_of(event.machines) +
           (event.length ? ':' + to_text(*event.length) : "") +
           (event.by ? ':' + std::to_string(*event.by) : "");
}

std::string to_text(const History& history) {
    const ClusterSetup& setup = history.setup;
    std::string text = "MEMBERS=" + list_of(setup.members);
    if (!setup.has_shards) text += " LEASE=0";
    if (setup.failover_after) text += " FAILOVER_MS=" + std::to_string(setup.failover_after->count());
    if (setup.seed != 1) text += " SEED=" + std::to_string(setup.seed);
    if (setup.shards) text += " SHARDS=" + std::to_string(*setup.shards);
    if (!setup.seeds.empty()) text += " SEEDS=" + list_of(setup.seeds);
    if (setup.contacts != Contacts::Seeds)
        text += " DISCOVERY=" + std::to_string(static_cast<int>(setup.contacts));
    if (setup.expected) text += " EXPECT=" + std::to_string(*setup.expected);
    if (!setup.east.empty()) text += " EAST=" + list_of(setup.east);
    if (!setup.folders.empty()) text += " FOLDERS=" + list_of(setup.folders);
    if (setup.delay != Millis{}) text += " DELAY_MS=" + std::to_string(setup.delay.count());
    for (const Event& event : history.events) text += ' ' + to_text(event);
    return text;
}

} // namespace muster::histories
