// SPDX-License-Identifier: Apache-2.0
// muster-histories plays one history with its log, or many (test-suite.md, Short histories).
#include "batch.hpp"
#include "enumeration.hpp"
#include "families.hpp"
#include "player.hpp"
#include <algorithm>
#include <array>
#include <bitset>
#include <cerrno>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <sys/mman.h>
#include <system_error>

namespace muster::histories {
namespace {

constexpr std::string_view usage = R"(Usage: muster-histories [--debug] [SETTING].. EVENT..
       muster-histories --enumerate [OPTION].. [SEED=N] [FAILOVER_MS=N]
       muster-histories --random N [--family moving|outages] [--nodes N] [--folders] [OPTION].. [SEED=N]
       muster-histories --doubles [--nodes N] [--folders] [OPTION].. [SEED=N]

  EVENT       AT:KIND:MACHINES[:SECONDS], such as 1.5:cut:0,2:13
              AT:down:MACHINES:BY, where the machine BY takes an operator's commands
  KIND        leave, crash, off, start, pause, cut or reject
              wipe, full, read-only, hang or slow, which happen to a disk
  SETTING     MEMBERS=0-2, SEEDS=0-2, EAST=3-5 (a second data center), FOLDERS=0-2,
              LEASE=0 (no shards), SHARDS=N, EXPECT=N (bootstrap-expect after time 0),
              DISCOVERY=1 (2: with bootstrap-expect=all), DELAY_MS=N, FAILOVER_MS=N or SEED=N
  --random N  draw N histories, of both families and of 3 to 5 nodes by default
  --doubles   play two events, of which one keeps a machine off for good
  --folders   give the machines folders; random histories then have disk faults
  --debug     include debug records in the log
  --every N   enumerate one history in N
  --events N  enumerate only histories of up to N events
  --with KIND enumerate only histories that have such an event, such as down
  --jobs N    play N histories at a time
  --verbose   also print the histories that pass
  --list      print the histories, and play none
)";

struct Arguments {
    History history;
    EnumerationOptions enumeration;
    FamilyOptions families;
    std::size_t random_count = 0;
    std::size_t jobs = 1;
    LogLevel log_level = LogLevel::Info;
    bool enumerates = false;
    bool plays_doubles = false;
    bool is_verbose = false;
    bool only_lists = false;
};

Arguments parse_arguments(const std::vector<std::string>& words) {
    Arguments arguments;
    std::string history;
    for (std::size_t i = 0; i < words.size(); ++i) {
        const std::string& word = words[i];
        const auto take_count = [&] {
            const std::size_t count = ++i < words.size() ? parse_count(words[i]) : 0;
            if (count == 0) throw std::invalid_argument{word + " needs a number above 0"};
            return count;
        };
        if (word == "--enumerate")
            arguments.enumerates = true;
        else if (word == "--random")
            arguments.random_count = take_count();
        else if (word == "--doubles")
            arguments.plays_doubles = true;
        else if (word == "--family")
            arguments.families.family = parse_family(++i < words.size() ? words[i] : "");
        else if (word == "--nodes")
            arguments.families.nodes = take_count();
        else if (word == "--folders")
            arguments.families.has_folders = true;
        else if (word == "--every")
            arguments.enumeration.every = take_count();
        else if (word == "--events")
            arguments.enumeration.events_max = take_count();
        else if (word == "--with")
            arguments.enumeration.with = parse_kind(++i < words.size() ? words[i] : "");
        else if (word == "--jobs")
            arguments.jobs = take_count();
        else if (word == "--verbose")
            arguments.is_verbose = true;
        else if (word == "--list")
            arguments.only_lists = true;
        else if (word == "--debug")
            arguments.log_level = LogLevel::Debug;
        else
            history += word + ' ';
    }
    arguments.history = parse_history(history);
    const std::array sources{!arguments.history.events.empty(), arguments.enumerates,
                             arguments.random_count != 0, arguments.plays_doubles};
    if (std::ranges::count(sources, true) != 1)
        throw std::invalid_argument{"give either events, --enumerate, --random or --doubles"};
    arguments.families.seed = arguments.history.setup.seed;
    arguments.enumeration.seed = arguments.history.setup.seed;
    arguments.enumeration.failover_after = arguments.history.setup.failover_after;
    return arguments;
}

bool has_lasting_fault(const History& history) {
    return std::ranges::any_of(history.events, [](const Event& event) {
        return !event.length && event.kind != Kind::Start && event.kind != Kind::Down &&
               event.kind != Kind::Wipe;
    });
}

/// Only an operator's mistake may make two sides, and only a lasting fault may keep the cluster down. Notes
/// may form a cluster beside a frozen member, which is Up until it has woken and missed the others.
bool passes(const History& history, const Outcome& outcome) {
    if (has_kind(history, Kind::Down)) return outcome.has_recovered() && outcome.had_single_owners();
    if (outcome.had_second_cluster() || (outcome.had_two_sides && history.setup.folders.empty()))
        return false;
    return outcome.has_recovered() ||
           (outcome.stays_down && !outcome.has_lost_write && has_lasting_fault(history));
}

struct Finding {
    std::string_view name;
    bool (*applies)(const Outcome&);
};
constexpr std::array findings{
    Finding{"second-cluster", [](const Outcome& outcome) { return outcome.had_second_cluster(); }},
    Finding{"split", [](const Outcome& outcome) { return outcome.stays_split; }},
    Finding{"stays-down", [](const Outcome& outcome) { return outcome.stays_down; }},
    Finding{"unwritable", [](const Outcome& outcome) { return outcome.has_unwritable_key; }},
    Finding{"lost-write", [](const Outcome& outcome) { return outcome.has_lost_write; }},
    Finding{"second-owner", [](const Outcome& outcome) { return outcome.second_owner_for > Millis{}; }},
    Finding{"excused-owner", [](const Outcome& outcome) { return outcome.excused_owner_for > Millis{}; }},
    Finding{"stale-owner", [](const Outcome& outcome) { return outcome.had_stale_owner; }},
    Finding{"revived", [](const Outcome& outcome) { return outcome.had_revival; }},
    Finding{"two-sides", [](const Outcome& outcome) { return outcome.had_two_sides; }},
    Finding{"calm-sides", [](const Outcome& outcome) { return outcome.had_calm_sides; }},
    Finding{"no-member", [](const Outcome& outcome) { return outcome.had_no_member; }},
};

/// The outcome is a shell comment, so the whole line replays the history.
void print_outcome(const History& history, const Outcome& outcome) {
    std::string line = to_text(history) + (passes(history, outcome) ? " # ok" : " # FAILED");
    for (const Finding& finding : findings)
        if (finding.applies(outcome)) line += ' ' + std::string{finding.name};
    if (outcome.second_owner_for > Millis{})
        line += ", two owners for " + to_text(outcome.second_owner_for) + " s";
    if (outcome.excused_owner_for > Millis{})
        line += ", two owners for " + to_text(outcome.excused_owner_for) + " s after the Downs";
    if (outcome.serves_after) line += ", serves after " + to_text(*outcome.serves_after) + " s";
    std::cout << line + '\n' << std::flush;
}

/// What the process of a history leaves in shared memory.
struct Score {
    bool is_reported = false;
    bool has_passed = false;
    std::bitset<findings.size()> found{};
};

/// The memory stays mapped until the program ends.
std::span<Score> map_scores(std::size_t count) {
    void* const memory = ::mmap(nullptr, (count + 1) * sizeof(Score), PROT_READ | PROT_WRITE,
                                MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) throw std::system_error{errno, std::generic_category(), "mmap"};
    const std::span scores{static_cast<Score*>(memory), count};
    std::uninitialized_value_construct(scores.begin(), scores.end());
    return scores;
}

bool summarize(std::span<const History> histories, std::span<const Score> scores) {
    std::size_t passed = 0;
    for (std::size_t i = 0; i < histories.size(); ++i) {
        if (!scores[i].is_reported) std::cout << to_text(histories[i]) << " # FAILED aborted\n";
        if (scores[i].has_passed) ++passed;
    }
    for (std::size_t kind = 0; kind < findings.size(); ++kind)
        std::cout << findings[kind].name << ": "
                  << std::ranges::count_if(scores, [kind](const Score& score) { return score.found[kind]; })
                  << '\n';
    std::cout << passed << " passed, " << histories.size() - passed << " failed\n";
    return passed == histories.size();
}

std::vector<History> histories_of(const Arguments& arguments) {
    if (arguments.enumerates) return enumerate_histories(arguments.enumeration);
    std::vector<History> histories = arguments.plays_doubles
                                         ? double_events(arguments.families)
                                         : draw_histories(arguments.random_count, arguments.families);
    std::ranges::sort(histories);
    return histories;
}

bool play_many(const Arguments& arguments) {
    const std::vector<History> histories = histories_of(arguments);
    if (arguments.only_lists) {
        for (const History& history : histories) std::cout << to_text(history) << '\n';
        return true;
    }
    const std::span<Score> scores = map_scores(histories.size());
    play_batch(histories, arguments.jobs, [&](const History& history, const Outcome& outcome) {
        const auto index = static_cast<std::size_t>(&history - histories.data());
        Score& score = scores[index];
        score = {.is_reported = true, .has_passed = passes(history, outcome)};
        for (std::size_t kind = 0; kind < findings.size(); ++kind)
            score.found[kind] = findings[kind].applies(outcome);

        if (!score.has_passed || arguments.is_verbose) print_outcome(history, outcome);
        // tests/run takes a silent program for hung.
        if ((index + 1) % 250 == 0)
            std::cerr << "history " + std::to_string(index + 1) + " of " + std::to_string(histories.size()) +
                             '\n';
    });
    return summarize(histories, scores);
}

bool play_one(const Arguments& arguments) {
    const Outcome outcome = play(arguments.history, {.log_level = arguments.log_level});
    std::cout << outcome.log;
    print_outcome(arguments.history, outcome);
    return passes(arguments.history, outcome);
}

} // namespace
} // namespace muster::histories

int main(int argc, char** argv) {
    using namespace muster::histories;
    try {
        const Arguments arguments = parse_arguments({argv + 1, argv + argc});
        return (arguments.history.events.empty() ? play_many(arguments) : play_one(arguments)) ? 0 : 1;
    } catch (const std::invalid_argument& error) {
        std::cerr << "muster-histories: " << error.what() << "\n\n" << usage;
        return 2;
    }
}
