// SPDX-License-Identifier: Apache-2.0
#include "node_app.hpp"

#include "base/utf8.hpp"
#include "json_lines.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/version.hpp>
#include <unistd.h>

namespace muster::tools {
namespace json = boost::json;
namespace {

/// The most bytes of a peer's text in one field of a line.
constexpr std::size_t shown_bytes_max = 1024;

/// "host:port" of the node in "akka.tcp://sys@host:port/user/x".
std::string_view node_of_path(std::string_view path) {
    const auto at = path.find('@');
    if (at == std::string_view::npos || path.starts_with('/')) return path;
    path.remove_prefix(at + 1);
    return path.substr(0, std::min(path.find('/'), path.size()));
}

} // namespace

void CountingSink::deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                           std::optional<std::string_view> sender_path) {
    const auto sender = node_of_path(sender_path.value_or("unknown"));
    auto found = received_.find(sender);
    if (found == received_.end()) {
        const bool room = received_.size() < senders_max && sender.size() <= sender_bytes_max;
        found = received_.try_emplace(room ? std::string(sender) : "others").first;
    }
    ++found->second.tells;
    found->second.bytes += payload.size();
    if (manifest == flood_manifest) return;
    auto line = json_line(runtime_->wall_now(), "received");
    line["path"] = utf8_front(target_path, shown_bytes_max);
    line["manifest"] = utf8_front(manifest, shown_bytes_max);
    line["bytes"] = payload.size();
    line["text"] = utf8_front(payload.text(), shown_bytes_max);
    line["from"] = utf8_front(sender, shown_bytes_max);
    console_.print_from_peer(to_text(line));
}

NodeApp::~NodeApp() {
    console_.stop(); // its thread posts to the Runtime
    events_ = {};
}

void NodeApp::print(const json::object& line) { console_.print(to_text(line)); }

void NodeApp::print_error(const std::string& message) {
    auto line = json_line(runtime_->wall_now(), "error");
    line["message"] = message;
    print(line);
}

config::Program NodeApp::program() {
    config::Program program{.name = "muster-node", .description = "Runs one node of a muster cluster."};
    program.footer = "Commands, one per line on stdin (ADDRESS is host:port or a whole address):\n" +
                     commands_help() +
                     R"(Output: one JSON object per line on stdout, "at" in UTC; the log on stderr.
Exit codes: 0 stopped, 1 internal error, 2 invalid setting, 3 cannot start, 4 downed, 5 could not join,
  6 incompatible configuration, 7 not stopped within --exit-deadline, 8 could not leave in time,
  9 forged gossip exhausted its counters: start it again.)";
    program.settings.group("Output");
    program.settings
        .add("status-interval", config::duration(status_interval_),
             "Time between status lines; 0 prints none.")
        .reloadable();
    return program;
}

void NodeApp::subscribe() {
    events_ = node_->events().subscribe(EventCategory::Domain, [this](const ClusterEvent& event) {
        print(to_json(runtime_->wall_now(), event));
    });
    node_->on_started([this](const result<void>& started) {
        if (!started) return;
        print_listening();
        schedule_status();
    });
    node_->on_stopped([this](ShutdownReason reason) {
        auto line = json_line(runtime_->wall_now(), "stopped");
        line["reason"] = to_string(reason);
        print(line);
    });
}

int NodeApp::run(int argc, const char* const* argv) {
    config::Config settings = config::load_or_exit(argc, argv, program());
    config::ServiceOptions options{.sink = sink_,
                                   .on_reloaded = [this](const std::string&) { schedule_status(); }};
    return config::run_service(std::move(settings), std::bind_front(&NodeApp::serve, this),
                               std::move(options));
}

int NodeApp::serve(config::Service& service) try {
    {
        const std::scoped_lock lock{runtime_mutex_};
        runtime_ = &service.runtime();
    }
    service_ = &service;
    node_ = &service.node();
    status_timer_ = net::TimerId::None;
    sink_->use_clock_of(*runtime_);
    tasks_ = std::make_unique<net::TaskGroup>(*runtime_);
    if (!std::exchange(reads_commands_, true))
        console_.start([this](std::string line) { post_line(std::move(line)); }).value();
    subscribe();

    const int exit_code = service.run();
    detach();
    return exit_code;
} catch (...) {
    detach();
    throw;
}

void NodeApp::detach() {
    events_ = {};
    const std::scoped_lock lock{runtime_mutex_};
    runtime_ = nullptr;
}

void NodeApp::post_line(std::string line) {
    const std::scoped_lock lock{runtime_mutex_};
    if (runtime_ != nullptr)
        runtime_->post([this, line = std::move(line)] { on_line(line); });
    else
        console_.print(R"({"event":"error","message":"the node has stopped; the command is ignored"})");
}

void NodeApp::print_listening() {
    const config::Config& settings = service_->config();
    auto line = json_line(runtime_->wall_now(), "listening");
    line["address"] = node_->address().host_port();
    line["uid"] = uid_text(node_->daemon().unique_address().uid());
    line["cluster"] = node_->address().system;
    line["takes"] = settings.node.transport.listen_host.find(':') == std::string::npos ? "IPv4" : "IPv6 only";
    line["backend"] = runtime_->backend();
    line["version"] = version();
    const auto* const server = service_->management();
    if (server != nullptr && !settings.management->probes_only) {
        line["management"] = server->local().to_string();
        line["management_url"] = fmt::format("{}://{}{}", settings.management->tls ? "https" : "http",
                                             server->local().to_string(), settings.management->base_path);
    }
    if (const auto probes = server != nullptr ? server->probes() : std::nullopt)
        line["probes"] = probes->to_string();
    if (const auto& atomr = node_->atomr_address()) line["atomr"] = atomr->to_string();
    line["pid"] = ::getpid();
    print(line);
}

void NodeApp::schedule_status() {
    runtime_->cancel(status_timer_);
    if (status_interval_.count() == 0) return;
    status_timer_ = runtime_->schedule(runtime_->monotonic_now() + status_interval_, [this] {
        print_status();
        schedule_status();
    });
}

void NodeApp::print_status() {
    auto line = status_json(runtime_->wall_now(), node_->snapshot());
    json::object received;
    for (const auto& [sender, counts] : sink_->received())
        received[sender] = json::object{{"tells", counts.tells}, {"bytes", counts.bytes}};
    line["received"] = std::move(received);
    if (runtime_->metrics().value("transport.port.open") != 0) line["open_port"] = true;
    print(line);
}

} // namespace muster::tools
