// SPDX-License-Identifier: Apache-2.0
/// muster-actor-load: a host or a client of Actors, for actor_cluster.py. It reads lines "COMMAND JSON", and
/// answers each with a line of JSON. It outlives its node, so that held saves can still reach the database.
#include "accounts.hpp"
#include "bank.hpp"
#include "lists.hpp"
#include "rooms.hpp"
#include "tallies.hpp"
#include "watched_store.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_future.hpp>
#include <boost/json.hpp>
#include <future>
#include <iostream>
#include <map>
#include <muster/config/service.hpp>
#include <muster/store/open.hpp>
#include <thread>

namespace actor_load {
namespace {

namespace json = boost::json;

struct Options {
    std::string type;
    std::string journal;
    unsigned process = 0;
    bool is_client = false;
    bool fences = true;
};

void print(std::string_view event, json::object line) {
    static std::mutex mutex;
    line["event"] = event;
    const std::scoped_lock lock{mutex};
    std::cout << json::serialize(line) << std::endl;
}

json::object members_of(const muster::ClusterDaemonHandle& node) {
    const auto snapshot = node.snapshot();
    json::array members;
    int unreachable = 0;
    for (const auto& member : snapshot.members()) {
        members.push_back(
            json::object{{"address", member.address().host_port()}, {"status", to_string(member.status())}});
        unreachable += snapshot.state->latest().reachability().status(member.unique_address()) !=
                       muster::ReachabilityStatus::Reachable;
    }
    return {{"members", members}, {"unreachable", unreachable}, {"converged", snapshot.converged}};
}

/// What the commands need of an entity type.
struct Workload {
    std::shared_ptr<const muster::ShardGroup> group;
    std::function<awaitable<void>(Client)> send;
    std::function<json::value(const std::string& key)> read{};
    /// Adds the item to a list, or erases the list for 0.
    std::function<void(const std::string& key, std::uint64_t item)> change{};
};

template <class Query, class TypeOptions = muster::ActorOptions, class Self, class... Arguments>
Workload start(muster::ClusterDaemonHandle& node, const Options& options, TypeOptions type,
               awaitable<void> (*send)(Client, muster::ActorsRef<Self>), Arguments... arguments) {
    using Actors = muster::Actors<Self>;
    const auto actors = std::make_shared<Actors>(
        (options.is_client ? Actors::start_proxy(node, type) : Actors::start(node, type, arguments...))
            .value());
    Workload workload{{actors, &actors->group()},
                      [=](Client client) { return send(std::move(client), actors->ref()); }};
    if constexpr (!std::is_void_v<Query>) {
        workload.read = [actors](const std::string& key) {
            const Query query;
            return json::value_from(
                actors->async_ask(key, query, patience, boost::asio::use_future).get().value());
        };
    }
    if constexpr (std::is_same_v<Self, List>) {
        workload.change = [actors](const std::string& key, std::uint64_t item) {
            const auto ask = [&](const auto& message) {
                actors->async_ask(key, message, patience, boost::asio::use_future).get().value();
            };
            item == 0 ? ask(Erase{}) : ask(Add{item});
        };
    }
    return workload;
}

class Application {
public:
    Application(muster::config::Service& service, const Options& options)
        : service_(service), journal_(options.journal, options.process) {
        const std::string& location = service.config().entity_store;
        const auto database = location.empty() ? nullptr : muster::open_entity_store(location).value();
        if (database) store_ = std::make_shared<WatchedStore>(database, journal_, options.fences);
        auto& node = service.node();
        const muster::ActorOptions type{.name = "load", .store = store_};
        const auto journal = std::cref(journal_);
        if (options.type == "accounts")
            workload_ = start<Balance>(node, options, type, pay, journal);
        else if (options.type == "lists")
            workload_ =
                start<Items>(node, options, type, append<muster::ask_timeout>, journal, store_ != nullptr);
        else if (options.type == "reminded-lists") // WatchedStore would hide what a release adds to a store
            workload_ = start<Items>(node, options, {.name = "load", .store = database}, append<patience>,
                                     journal, true, true);
        else if (options.type == "bank")
            workload_ = start<bank::Statement>(node, options,
                                               muster::DurableActorOptions{.name = "load", .store = database},
                                               bank::pay, journal);
        else if (options.type == "tallies")
            workload_ = start<tallies::Entries>(
                node, options, muster::DurableActorOptions{.name = "load", .store = database}, tallies::tell,
                journal);
        else if (options.type == "rooms-1")
            workload_ = start<void>(node, options, type, play<1>, journal);
        else
            workload_ = start<void>(node, options, type, play<2>, journal);
    }

    void run(const std::string& line) {
        const std::string command = line.substr(0, line.find(' '));
        try {
            print(command, execute(command, command == line ? json::value{}
                                                            : json::parse(line.substr(command.size()))));
        } catch (const std::exception& error) {
            print(command, {{"error", error.what()}});
        }
    }

private:
    struct Group {
        std::atomic<bool> goes_on{true};
        std::vector<std::future<void>> clients;
    };

    json::object execute(const std::string& command, const json::value& arguments) {
        const auto group = [&] { return json::value_to<std::string>(arguments.at("group")); };
        json::object reply;
        if (command == "status") {
            reply = members_of(service_.node());
            reply["shards"] = workload_.group->status().running.size();
        } else if (command == "send") {
            send(group(), json::value_to<unsigned>(arguments.at("clients")));
        } else if (command == "stop") {
            groups_.at(group()).goes_on = false;
            for (auto& client : groups_.at(group()).clients) client.get();
            groups_.erase(group());
        } else if (command == "read") {
            json::object values;
            for (const auto& key : json::value_to<std::vector<std::string>>(arguments.at("keys")))
                values[key] = workload_.read(key);
            reply["values"] = std::move(values);
        } else if (command == "add" || command == "erase") {
            const auto item = command == "add" ? json::value_to<std::uint64_t>(arguments.at("item")) : 0;
            for (const auto& key : json::value_to<std::vector<std::string>>(arguments.at("keys")))
                workload_.change(key, item);
        } else if (command == "hold" && store_) {
            store_->hold();
        } else if (command == "release" && store_) {
            store_->release();
        } else {
            throw std::invalid_argument{"unknown command"};
        }
        return reply;
    }

    void send(const std::string& name, unsigned clients) {
        Group& group = groups_[name];
        for (unsigned i = 0; i < clients; ++i)
            group.clients.push_back(boost::asio::co_spawn(service_.runtime().executor(),
                                                          workload_.send({journal_, group.goes_on, name, i}),
                                                          boost::asio::use_future));
    }

    muster::config::Service& service_;
    const Journal journal_;
    std::shared_ptr<WatchedStore> store_;
    Workload workload_;
    std::map<std::string, Group> groups_;
};

/// Ends only with the process, so no rejoin can hide a downing.
int serve(muster::config::Service& service, const Options& options) {
    Application application{service, options};
    std::cin.tie(nullptr); // std::cout has a lock
    std::thread commands{[&] {
        for (std::string line; std::getline(std::cin, line);) application.run(line);
        std::_Exit(0); // the harness has gone
    }};
    const int code = service.run();
    print("stopped", {{"code", code}});
    commands.join();
    return code;
}

} // namespace
} // namespace actor_load

int main(int argc, char** argv) {
    namespace config = muster::config;
    actor_load::Options options;
    config::Program program;
    program.settings.add("type",
                         config::choice(options.type, {"accounts", "bank", "lists", "reminded-lists",
                                                       "rooms-1", "rooms-2", "tallies"}),
                         "The entities.");
    program.settings.add("journal", config::text(options.journal, "FILE"), "Receives the records.");
    program.settings.add("process", config::integer(options.process),
                         "This process's number in the records.");
    program.settings.add("client", config::boolean(options.is_client), "Runs a proxy.");
    program.settings.add("no-fence", config::negated(options.fences), "Gives all owners the same fence.");
    return config::run_service(config::load_or_exit(argc, argv, program),
                               [&](config::Service& service) { return actor_load::serve(service, options); });
}
