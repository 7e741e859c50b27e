// SPDX-License-Identifier: Apache-2.0
#include "families.hpp"

#include <algorithm>
#include <initializer_list>
#include <muster/sim/random.hpp>
#include <stdexcept>
#include <utility>

namespace muster::histories {
namespace {

using namespace std::chrono_literals;

std::size_t checked_node_count(std::size_t nodes) {
    if (nodes < 3 || nodes > 7) throw std::invalid_argument{"a family needs 3 to 7 nodes"};
    return nodes;
}

/// Removes and returns the first machines.
Machines take_machines(Machines& machines, std::size_t count) {
    const auto end = machines.begin() + static_cast<std::ptrdiff_t>(count);
    Machines taken{machines.begin(), end};
    machines.erase(machines.begin(), end);
    return taken;
}

/// Draws one history. The members are the machines from 1 on, so an added one can have the lowest address.
/// The elements of a braced list are evaluated in order, so an event may draw several of its fields.
class HistoryDraw {
public:
    HistoryDraw(const FamilyOptions& options, std::uint64_t seed) : random_(seed) {
        const std::size_t nodes = checked_node_count(options.nodes.value_or(3 + random_.below(3)));
        draw_setup(nodes, seed);
        if (options.family.value_or(one_of({RandomFamily::Moving, RandomFamily::Outages})) ==
            RandomFamily::Moving)
            draw_moving();
        else
            draw_outages();
        if (options.has_folders) draw_disks();
        std::ranges::stable_sort(history_.events, {}, &Event::at);
    }
    const History& history() const { return history_; }

private:
    void draw_setup(std::size_t nodes, std::uint64_t seed) {
        ClusterSetup& setup = history_.setup;
        machines_ = machines_from(1, nodes);
        setup = {.members = machines_, .machines = std::max(setup.machines, nodes + 1), .seed = seed};
        setup.has_shards = random_.chance(1, 2);
        if (setup.has_shards && random_.chance(1, 2)) setup.shards = 1;
        if (random_.chance(1, 3)) setup.contacts = Contacts::DiscoveryExpectingAll;
        if (random_.chance(1, 5)) setup.delay = 20ms;
    }

    void draw_moving() {
        Machines known = shuffled_machines();
        const Machines isolated = take_machines(known, 1);
        Machines renewed = take_machines(known, 1 + random_.below(known.size() - 1));
        const Millis reunion = time_between(9s, 26s);

        for (std::size_t i = 0; i < renewed.size(); ++i) add({200ms * i, Kind::Leave, {renewed[i]}, 3s});
        add({1500ms, one_of({Kind::Cut, Kind::Reject, Kind::Pause}), isolated, reunion - 1500ms});
        if (random_.chance(1, 2)) renewed.push_back(add_machine(3s));
        for (const std::size_t machine : known) {
            const Millis stop = time_between(std::max<Millis>(7s, reunion - 8s), reunion - 500ms);
            add({stop,
                 one_of({Kind::Leave, Kind::Crash}),
                 {machine},
                 reunion - stop + time_between(100ms, 2s)});
        }
        // Some of these cuts outlast the wait of the notes.
        add({reunion - time_between(0s, 400ms), one_of({Kind::Cut, Kind::Reject}), renewed,
             time_between(30s, 55s)});
    }

    void draw_outages() {
        if (random_.chance(1, 4)) add_machine(0s);
        Millis at{};
        for (std::size_t left = random_.below(4); left > 0; --left) {
            add({at,
                 one_of({Kind::Leave, Kind::Leave, Kind::Crash, Kind::Cut, Kind::Pause}),
                 {any_machine()},
                 time_between(1s, 20s)});
            at += time_between(0s, 8s);
        }
        draw_outage(at);
        if (random_.chance(1, 3)) draw_outage(at + time_between(42s, 56s));
    }

    /// The absent machines are mostly a minority.
    void draw_outage(Millis at) {
        Machines returning = shuffled_machines();
        const std::size_t absent_max = random_.chance(1, 4) ? returning.size() - 1 : returning.size() / 2;
        const Machines absent = take_machines(returning, 1 + random_.below(absent_max));
        const Kind absence = one_of({Kind::Off, Kind::Off, Kind::Cut, Kind::Reject, Kind::Pause});
        add({at, absence, absent, time_between(55s, 70s)});

        // The others may have time to go on, and the absent ones may restart where nobody sees them.
        const Millis spread = one_of<Millis>({0s, 500ms, 8s});
        const bool may_absent_restart = absence == Kind::Cut || absence == Kind::Reject;
        for (const std::size_t machine : may_absent_restart&& random_.chance(1, 3) ? machines_ : returning)
            add({at + time_between(0s, spread),
                 one_of({Kind::Off, Kind::Off, Kind::Crash, Kind::Leave}),
                 {machine},
                 time_between(1s, 5s)});
    }

    void draw_disks() {
        Machines& folders = history_.setup.folders;
        folders = shuffled_machines();
        if (random_.chance(1, 4)) folders.resize(1 + random_.below(folders.size() - 1));
        std::ranges::sort(folders);

        // A fault begins shortly before another event, or during it.
        const std::vector<Event> others = history_.events;
        for (std::size_t left = random_.below(4); left > 0; --left) {
            const Event& other = others[random_.below(others.size())];
            const Millis at = random_.chance(1, 2) ? std::max<Millis>(other.at - 500ms, 0s)
                                                   : time_between(other.at, other.end());
            Event fault{at, one_of({Kind::Wipe, Kind::Full, Kind::ReadOnly, Kind::Hang, Kind::Slow}),
                        random_.chance(1, 5) ? machines_ : Machines{any_machine()}};
            if (fault.kind != Kind::Wipe) fault.length = time_between(1s, one_of<Millis>({8s, 40s}));
            add(std::move(fault));
        }
    }

    /// The operator raises bootstrap-expect for it.
    std::size_t add_machine(Millis at) {
        const std::size_t machine = one_of<std::size_t>({0, machines_.size() + 1});
        machines_.push_back(machine);
        history_.setup.expected = machines_.size();
        history_.setup.machines = std::max(history_.setup.machines, machine + 1);
        add({at, Kind::Start, {machine}});
        return machine;
    }

    void add(Event event) { history_.events.push_back(std::move(event)); }
    Millis time_between(Millis low, Millis high) {
        return Millis{random_.between(low.count(), high.count())};
    }
    std::size_t any_machine() { return machines_[random_.below(machines_.size())]; }
    template <class Choice>
    Choice one_of(std::initializer_list<Choice> choices) {
        return choices.begin()[random_.below(choices.size())];
    }
    Machines shuffled_machines() {
        Machines order = machines_;
        for (std::size_t i = 1; i < order.size(); ++i) std::swap(order[i], order[random_.below(i + 1)]);
        return order;
    }

    sim::Random random_;
    History history_;
    Machines machines_; ///< the members, and an added one
};

/// The first machine of `order` is lost, and the second takes the other event unless all do.
std::vector<std::vector<Event>> double_events_of(Machines order) {
    const Machines lost = take_machines(order, 1);
    const Machines second{order.front()};
    const Event in_repair{0s, Kind::Off, lost};
    std::vector<Event> all_isolated{in_repair};
    for (std::size_t i = 1; i < order.size(); ++i)
        all_isolated.push_back({30s, Kind::Cut, {order[i - 1]}, 25s});
    return {
        {in_repair, {30s, Kind::Crash, second, 2s}},
        {in_repair, {30s, Kind::Leave, second, 45s}},
        {in_repair, {30s, Kind::Off, second, 45s}},
        {in_repair, {30s, Kind::Leave, order, 2s}},
        {in_repair, {30s, Kind::Crash, order, 2s}},
        {in_repair, {30s, Kind::Pause, second, 60s}},
        all_isolated,
        {in_repair, {0s, Kind::Off, order, 10s}},
        {{0s, Kind::Pause, second, 10s}, {7s, Kind::Off, lost}},
        {{0s, Kind::Pause, second, 10s}, {12s, Kind::Off, lost}},
        {{0s, Kind::Leave, second, 5s}, {3s, Kind::Off, lost}},
    };
}

} // namespace

RandomFamily parse_family(std::string_view text) {
    if (text == "moving") return RandomFamily::Moving;
    if (text == "outages") return RandomFamily::Outages;
    throw std::invalid_argument{'"' + std::string{text} + "\" is not moving or outages"};
}

std::vector<History> draw_histories(std::size_t count, const FamilyOptions& options) {
    std::vector<History> histories;
    histories.reserve(count);
    for (std::size_t i = 0; i < count; ++i)
        histories.push_back(HistoryDraw{options, options.seed + i}.history());
    return histories;
}

std::vector<History> double_events(const FamilyOptions& options) {
    Machines order = machines_from(0, checked_node_count(options.nodes.value_or(3)));
    ClusterSetup setup{.members = order, .seed = options.seed};
    setup.machines = std::max(setup.machines, order.size());
    if (options.has_folders) setup.folders = order;

    // The rotations in both directions are all orders of three machines.
    std::vector<History> histories;
    for (std::size_t turn = 0; turn < 2 * order.size(); ++turn) {
        if (turn == order.size()) std::ranges::reverse(order);
        for (std::vector<Event>& events : double_events_of(order))
            histories.push_back({setup, std::move(events)});
        std::ranges::rotate(order, order.begin() + 1);
    }
    return histories;
}

} // namespace muster::histories
