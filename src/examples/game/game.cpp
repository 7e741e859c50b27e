// SPDX-License-Identifier: Apache-2.0
/// The backend of a game: players, rooms that tick, a matchmaker, and a gateway with bots (README.md).
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/steady_timer.hpp>
#include <iostream>
#include <map>
#include <muster/config/service.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/store/open.hpp>
#include <random>

namespace game {

using boost::asio::awaitable;
using namespace std::chrono_literals;

constexpr auto tick_time = 50ms;
constexpr int ticks_per_match = 60;
constexpr long seats_per_room = 4;
constexpr std::size_t history_max = 100;
constexpr int match_is_over = 410; // an application error

// --- A player keeps the results of its matches.

struct Profile {
    long points = 0;
    std::map<long, long> history; // the points of the latest rooms
};
struct GetProfile {
    static constexpr auto manifest = "get-profile";
    using Reply = Profile;
};
struct Award {
    static constexpr auto manifest = "award";
    long room = 0;
    long points = 0;
};

struct Player : muster::DurableActor<Player, GetProfile, Award> {
    Profile state;

    Profile on(GetProfile) const { return state; }
    void on(Award award) {
        state.history.emplace(award.room, award.points);
        if (state.history.size() > history_max) state.history.erase(state.history.begin());
        state.points += award.points;
    }
};

// --- A room runs one match, from its first player on. Runners race, and their distances are their points.

struct Join {
    static constexpr auto manifest = "join";
    std::string player;
};
struct Run {
    static constexpr auto manifest = "run";
    std::string player;
    int speed = 0;
};
struct Tick {
    static constexpr auto manifest = "tick";
};
struct End {
    static constexpr auto manifest = "end";
};
struct Runner {
    int speed = 0;
    long distance = 0;
};
struct Match {
    std::map<std::string, Runner> runners;
    int ticks_left = ticks_per_match;
};

struct Room : muster::DurableActor<Room, Join, Run, Tick, End> {
    Match state;

    void on_start(muster::StartReason reason) {
        if (reason == muster::StartReason::Loaded && state.ticks_left > 0)
            start_periodic_timer("tick", Tick{}, tick_time);
    }
    muster::result<void> on(const Join& join) {
        if (state.ticks_left == 0) return muster::application_error(match_is_over, "the match is over");
        if (state.runners.empty()) {
            // A crash ends the timer, but not the reminder.
            remind("end", End{}, ticks_per_match * tick_time + 2s);
            start_periodic_timer("tick", Tick{}, tick_time);
        }
        state.runners.try_emplace(join.player);
        return {};
    }
    muster::result<void> on(const Run& run) {
        if (state.ticks_left == 0) return muster::application_error(match_is_over, "the match is over");
        state.runners.at(run.player).speed = run.speed;
        return {};
    }
    void on(Tick) {
        for (auto& [player, runner] : state.runners) runner.distance += runner.speed;
        if (--state.ticks_left == 0) on(End{});
    }
    /// The end and the awards commit together, so each player gets one.
    void on(End) {
        cancel_timer("tick");
        cancel_reminder("end");
        state.ticks_left = 0;
        for (const auto& [player, runner] : state.runners)
            send<Player>(player, Award{std::stol(std::string{key()}), runner.distance});
    }
};

// --- The matchmaker fills one room after another.

struct FindRoom {
    static constexpr auto manifest = "find-room";
    using Reply = long;
};

struct Matchmaker : muster::DurableActor<Matchmaker, FindRoom> {
    long state = 0; // the seats that it has given out

    void on_start(muster::StartReason) { std::cout << R"({"event":"matchmaker"})" << std::endl; }

    long on(FindRoom) { return state++ / seats_per_room; }
};

int run_host(muster::config::Service& service) {
    auto& node = service.node();
    const auto store = muster::open_entity_store(service.config().entity_store).value();
    const auto players = muster::Actors<Player>::start(node, {.name = "players", .store = store}).value();
    const auto rooms = muster::Actors<Room>::start(node, {.name = "rooms", .store = store}).value();
    const auto matchmaker =
        muster::SingletonActor<Matchmaker>::start(node, {.name = "matchmaker", .store = store}).value();
    node.on_member_up([] { std::cout << R"({"event":"up"})" << std::endl; });
    return service.run();
}

// --- A gateway hosts nothing. Its bots stand for clients, and print a line of JSON for each step.

struct Bot {
    std::string name;
    muster::ActorsRef<Player> players;
    muster::ActorsRef<Room> rooms;
    muster::SingletonRef<Matchmaker> matchmaker;

    static awaitable<void> pause(std::chrono::milliseconds time) {
        boost::asio::steady_timer timer{co_await boost::asio::this_coro::executor, time};
        co_await timer.async_wait(boost::asio::use_awaitable);
    }

    void print(std::string_view event, const std::string& fields) const {
        std::cout << R"({"event":")" << event << R"(","player":")" << name << "\"," << fields << '}'
                  << std::endl;
    }

    awaitable<muster::result<void>> play_match() const {
        const auto profile = co_await players.ask(name, GetProfile{});
        if (!profile) co_return profile.error();
        std::string history;
        for (const auto& [room, points] : profile->history)
            history += (history.empty() ? "" : ",") + std::to_string(room);
        print("profile", R"("points":)" + std::to_string(profile->points) + R"(,"rooms":[)" + history + ']');

        const auto number = co_await matchmaker.ask(FindRoom{});
        if (!number) co_return number.error();
        const std::string room = std::to_string(*number);
        const Join join{name};
        auto outcome = co_await rooms.ask(room, join);
        if (outcome) print("joined", R"("room":)" + room);
        for (std::minstd_rand random{std::random_device{}()}; outcome;) {
            const Run run{name, static_cast<int>(random() % 10)};
            outcome = co_await rooms.ask(room, run);
            co_await pause(100ms);
        }
        if (outcome.error().application_code() != match_is_over) co_return outcome;
        co_return muster::result<void>{};
    }

    static awaitable<void> play(Bot bot) {
        while (true) {
            const auto played = co_await bot.play_match();
            if (played) continue;
            std::cerr << bot.name + ": " + played.error().message() + '\n';
            co_await pause(500ms);
        }
    }
};

int run_gateway(muster::config::Service& service, int bots) {
    auto& node = service.node();
    const auto players = muster::Actors<Player>::start_proxy(node, {.name = "players"}).value();
    const auto rooms = muster::Actors<Room>::start_proxy(node, {.name = "rooms"}).value();
    const auto matchmaker =
        muster::SingletonActor<Matchmaker>::start_proxy(node, {.name = "matchmaker"}).value();
    node.on_member_up([&] {
        for (int i = 0; i < bots; ++i)
            boost::asio::co_spawn(
                service.runtime().executor(),
                Bot::play({"bot-" + std::to_string(i), players.ref(), rooms.ref(), matchmaker.ref()}),
                muster::log_uncaught);
    });
    return service.run();
}

} // namespace game

int main(int argc, char** argv) {
    namespace config = muster::config;
    int bots = 0;
    config::Program program{.defaults = {{"cluster", "game"}}};
    program.settings.add(
        "bots", config::integer(bots, 0, 100'000),
        "Runs a gateway with this many bots. With 0 the node is a host, and needs --entity-store.");
    try {
        return config::run_service(config::load_or_exit(argc, argv, program), [&](config::Service& service) {
            return bots > 0 ? game::run_gateway(service, bots) : game::run_host(service);
        });
    } catch (const muster::ErrorException& error) {
        std::cerr << "game: " << error.what() << '\n';
        return static_cast<int>(config::ExitCode::CannotStart);
    }
}
