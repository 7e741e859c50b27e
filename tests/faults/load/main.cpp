// SPDX-License-Identifier: Apache-2.0
// A node with an application on top, for the fault suite. It reports what happens and judges nothing.
// It uses only the public API. The upgrade scenarios also build it against the previous release.
//
//   muster-load '{"backend": "epoll", "listen": "127.0.0.1:2551", "seeds": ["127.0.0.1:2551"],
//                 "same_host": false, "pki": null}'
//
// With "presents": "certificate" or "secret", the node also loads the secret in "pki" and accepts both.
// With "voting": false the node is a non-voting member. "stable_after_ms" sets that time.
// With "workers": N, streams, recipients and entities run on that many workers. "io_loops" sets the number
// of I/O loops. With "restarts": true the node has the defaults of one that a supervisor restarts.
//
// Each input line is "COMMAND [JSON object]", and is answered by a JSON line whose "event" is COMMAND.
// Cluster events, "status" and "metrics" use the field names of muster-node.
#include "entities.hpp"
#include "orders.hpp"
#include "recipients.hpp"
#include "reset.hpp"
#include "stream.hpp"
#include "workers.hpp"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <muster/tls/watcher.hpp>

namespace load {
namespace {

constexpr const char* cluster_name = "faults";

template <class T = std::uint64_t>
T field(const json::value& object, std::string_view name) {
    return json::value_to<T>(object.at(name));
}

muster::Address address_of(const json::value& host_port) {
    const std::string scheme = std::string{"akka.tcp://"} + cluster_name + "@";
    return muster::Address::parse(scheme + json::value_to<std::string>(host_port)).value();
}

void print(std::string_view event, json::object line) {
    line["event"] = event;
    std::cout << json::serialize(line) << std::endl;
}

/// The defaults of a node that is configured in code, with what the options ask for.
muster::RemoteAdapterConfig config_of(const json::value& options) {
    const auto self = address_of(options.at("listen"));
    muster::RemoteAdapterConfig config;
    config.transport.cluster_name = cluster_name;
    config.transport.listen_host = *self.host;
    config.transport.listen_port = *self.port;
    if (options.as_object().contains("restarts")) config.daemon.restarts_when_downed = true;
    if (const auto* time = options.as_object().if_contains("stable_after_ms"))
        config.daemon.sbr->stable_after = std::chrono::milliseconds{time->as_int64()};
    if (const auto* voting = options.as_object().if_contains("voting"))
        config.daemon.cluster.voting = voting->as_bool();
    if (const auto* workers = options.as_object().if_contains("workers"))
        config.daemon.workers = json::value_to<std::size_t>(*workers);
    if (const auto* loops = options.as_object().if_contains("io_loops"))
        config.transport.io_loops = json::value_to<std::size_t>(*loops);
    auto& cluster = config.daemon.cluster;
    for (const auto& seed : options.at("seeds").as_array()) cluster.seed_nodes.push_back(address_of(seed));
    if (std::ranges::count(cluster.seed_nodes, self) == 0)
        cluster.bootstrap = false;
    else
        cluster.bootstrap_expect = cluster.seed_nodes.size() > 1 ? cluster.seed_nodes.size() : 0;
    config.transport.tls.insecure = options.at("pki").is_null(); // its hosts are network namespaces
    if (!field<bool>(options, "same_host")) config.transport.same_host = muster::SameHost::Off;
    if (!options.at("pki").is_null()) {
        const auto pki = field<std::string>(options, "pki") + "/";
        const muster::tls::CertificateFiles files{pki + "ca.pem", pki + *self.host + ".pem",
                                                  pki + *self.host + ".key"};
        config.transport.tls.mode = muster::Tls::Require;
        config.transport.tls.credentials = muster::tls::Credentials::load(files).value();
        if (const auto* presents = options.as_object().if_contains("presents")) {
            auto& tls = config.transport.tls;
            tls.also_takes = muster::tls::Credentials::load_secrets(pki + "secret").value();
            if (*presents == "secret") std::swap(tls.credentials, tls.also_takes);
        }
    }
    return config;
}

void print_event(const muster::ClusterEvent& event) {
    if (const auto* member = muster::member_of(event))
        print(name_of(event), {{"address", member->address().host_port()}});
}

/// Runs the commands, on the loop's thread.
class Application {
public:
    Application(muster::net::Runtime& runtime, muster::ClusterDaemonHandle& node)
        : runtime_(runtime), node_(node), recipients_(runtime, node), orders_(node), entities_(node, print) {
        node.on_stopped([this](muster::ShutdownReason reason) {
            print_final_report(to_string(reason));
            muster::stderr_log_sink()->flush(std::chrono::seconds{5}); // the harness reads the log
            std::_Exit(0); // at once: nothing that the node promised may depend on more time
        });
    }

    void run(const std::string& line) {
        const auto space = line.find(' ');
        const auto command = line.substr(0, space);
        try {
            print(command, answer(command, json::parse(space == line.npos ? "{}" : line.substr(space))));
        } catch (const std::exception& error) {
            print(command, {{"error", error.what()}});
        }
    }

private:
    json::object answer(std::string_view command, const json::value& arguments) {
        if (command == "status") return status();
        if (command == "metrics") return metrics();
        if (command == "report") return report();
        if (command == "reset") return {{"connections", reset_connections(field(arguments, "bytes_min"))}};
        if (auto answered = entities_.answer(command, arguments)) return *std::move(answered);
        if (command == "stream")
            start_stream(arguments);
        else if (command == "stop")
            senders_.at(field(arguments, "id")).stop();
        else if (command == "cost")
            recipients_.set_cost(std::chrono::microseconds(field(arguments, "us")));
        else if (command == "ask")
            ask(arguments);
        else if (command == "order")
            order(arguments);
        else if (command == "down")
            node_.down(address_of(arguments.at("address")));
        else if (command == "leave")
            node_.leave();
        else if (command == "kill")
            kill();
        else
            throw std::invalid_argument{"unknown command"};
        return {};
    }

    void start_stream(const json::value& arguments) {
        const StreamOptions options{.id = field(arguments, "id"),
                                    .to = address_of(arguments.at("to")),
                                    .path = field<std::string>(arguments, "path"),
                                    .sizes = field<std::vector<std::size_t>>(arguments, "sizes"),
                                    .per_second = field(arguments, "per_second")};
        senders_.try_emplace(options.id, node_, options);
    }

    /// Sends all asks at once, and prints "replies" when the last one has completed.
    void ask(const json::value& arguments) {
        const auto to = address_of(arguments.at("to"));
        const auto count = field(arguments, "count");
        const auto request = std::to_string(field(arguments, "reply_bytes"));
        const std::chrono::milliseconds timeout(field(arguments, "timeout_ms"));
        const auto outcomes = std::make_shared<json::array>();
        for (std::uint64_t i = 0; i < count; ++i) {
            const auto manifest = std::to_string(i);
            const auto record = [outcomes, count, manifest](const muster::result<muster::Answer>& reply) {
                if (reply)
                    outcomes->push_back(json::object{
                        {"ask", manifest}, {"reply", reply->manifest}, {"bytes", reply->payload.size()}});
                else
                    outcomes->push_back(json::object{{"ask", manifest}, {"error", reply.error().message()}});
                if (outcomes->size() == count) print("replies", {{"outcomes", *outcomes}});
            };
            node_.async_ask(to, {"/user/reply", manifest, muster::payload_of(request)}, timeout, record);
        }
    }

    /// Sends to the desk of "to", through the node "via" unless that is null. Prints "total" for the reply.
    void order(const json::value& arguments) {
        const auto desk = muster::ActorAddress::of(address_of(arguments.at("to")), "/user/desk").value();
        const json::value& via = arguments.at("via");
        const auto first =
            via.is_null() ? desk : muster::ActorAddress::of(address_of(via), "/user/front").value();
        orders_.send(first, {field<long>(arguments, "cents"), desk}, [](const muster::result<Total>& total) {
            if (total)
                print("total", {{"cents", total->cents}});
            else
                print("total", {{"error", total.error().message()}});
        });
    }

    /// The loop runs no handler between the report and the signal, so without workers the report has every
    /// delivered tell.
    void kill() {
        print_final_report("killed");
        std::raise(SIGKILL);
    }

    void print_final_report(std::string_view reason) {
        for (auto& [id, sender] : senders_) sender.stop();
        entities_.stop_sending();
        print("stopped", {{"reason", reason}, {"report", report()}, {"metrics", metrics()}});
    }

    json::object status() const {
        const auto snapshot = node_.snapshot();
        const auto& reachability = snapshot.state->latest().reachability();
        json::array members;
        int unreachable = 0;
        for (const auto& member : snapshot.members()) {
            members.push_back(json::object{{"address", member.address().host_port()},
                                           {"status", to_string(member.status())}});
            unreachable +=
                reachability.status(member.unique_address()) != muster::ReachabilityStatus::Reachable;
        }
        return {{"members", members}, {"unreachable", unreachable}, {"converged", snapshot.converged}};
    }

    json::object metrics() const {
        json::object values;
        for (const auto& metric : runtime_.metrics().snapshot()) values[metric.name] = metric.value;
        return values;
    }

    json::object report() const {
        json::object sent;
        for (const auto& [id, sender] : senders_) sent[std::to_string(id)] = sender.report();
        return {{"sent", sent},
                {"received", recipients_.arrivals().report()},
                {"entities", entities_.report()},
                {"open_calls_max", recipients_.open_calls_max()}};
    }

    muster::net::Runtime& runtime_;
    muster::ClusterDaemonHandle& node_;
    Recipients recipients_;
    Orders orders_;
    EntityLoad entities_;
    std::map<std::uint64_t, StreamSender> senders_;
};

[[noreturn]] void serve(const json::value& options) {
    const auto backend = muster::parse_backend(field<std::string>(options, "backend")).value();
    const auto runtime = muster::make_runtime(backend, {.log = {.level = muster::LogLevel::Info}}).value();
    const auto config = config_of(options);
    auto node = muster::ClusterRemoteAdapter::start(*runtime, config).value();
    muster::tls::CredentialWatcher watcher{*runtime, std::chrono::milliseconds{100}};
    watcher.watch(config.transport.tls.credentials);
    watcher.watch(config.transport.tls.also_takes);
    [[maybe_unused]] const auto subscription = node.events().subscribe(print_event);
    Application application{*runtime, node};
    std::cin.tie(nullptr); // only the loop's thread uses std::cout
    runtime->start_thread();
    for (std::string line; std::getline(std::cin, line);)
        runtime->post([&application, line] { application.run(line); });
    std::_Exit(0); // the harness has gone
}

} // namespace
} // namespace load

int main(int argc, char** argv) {
    try {
        if (argc != 2) throw std::invalid_argument{"expected one argument, the options as a JSON object"};
        load::serve(boost::json::parse(argv[1]));
    } catch (const std::exception& error) {
        std::cerr << "muster-load: " << error.what() << '\n';
        return 2;
    }
}
