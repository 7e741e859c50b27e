// SPDX-License-Identifier: Apache-2.0
#include "node_app.hpp"

#include "base/utf8.hpp"
#include "json_lines.hpp"
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>

namespace muster::tools {
namespace json = boost::json;
namespace {

constexpr int listen_retries = 4;
constexpr auto listen_retry_pause = std::chrono::milliseconds(250);
/// The most bytes of a peer's text in one field of a line.
constexpr std::size_t shown_bytes_max = 1024;

ExitCode exit_code_of(ShutdownReason reason) {
    switch (reason) {
    case ShutdownReason::Leaving:
    case ShutdownReason::Requested: return ExitCode::Stopped;
    case ShutdownReason::Downed: return ExitCode::Downed;
    case ShutdownReason::JoinUnsuccessful: return ExitCode::JoinUnsuccessful;
    case ShutdownReason::IncompatibleConfiguration: return ExitCode::Incompatible;
    case ShutdownReason::LeaveUnfinished: return ExitCode::LeaveUnfinished;
    case ShutdownReason::CannotStart: return ExitCode::CannotStart;
    case ShutdownReason::IncarnationSpent: return ExitCode::IncarnationSpent;
    case ShutdownReason::InternalError: return ExitCode::Internal;
    }
    return ExitCode::Internal;
}

bool port_is_taken(const net::Endpoint& at) {
    const bool v4 = at.family == net::Endpoint::Family::V4;
    const int socket = ::socket(v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (socket < 0) return false;
    const int one = 1;
    ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one); // as the listener does
    sockaddr_in in4{};
    in4.sin_family = AF_INET;
    in4.sin_port = htons(at.port);
    std::memcpy(&in4.sin_addr, at.bytes.data(), sizeof in4.sin_addr);
    sockaddr_in6 in6{};
    in6.sin6_family = AF_INET6;
    in6.sin6_port = htons(at.port);
    in6.sin6_scope_id = at.scope;
    std::memcpy(&in6.sin6_addr, at.bytes.data(), sizeof in6.sin6_addr);
    const auto* const address =
        v4 ? reinterpret_cast<const sockaddr*>(&in4) : reinterpret_cast<const sockaddr*>(&in6);
    const bool taken = ::bind(socket, address, v4 ? sizeof in4 : sizeof in6) != 0 && errno == EADDRINUSE;
    ::close(socket);
    return taken;
}

/// "host:port" of the node in "akka.tcp://sys@host:port/user/x".
std::string_view node_of_path(std::string_view path) {
    const auto at = path.find('@');
    if (at == std::string_view::npos) return path;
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
    auto line = json_line(runtime_.wall_now(), "received");
    line["path"] = utf8_front(target_path, shown_bytes_max);
    line["manifest"] = utf8_front(manifest, shown_bytes_max);
    line["bytes"] = payload.size();
    line["text"] = utf8_front(payload.text(), shown_bytes_max);
    line["from"] = utf8_front(sender, shown_bytes_max);
    console_.print_from_peer(to_text(line));
}

NodeApp::NodeApp(NodeOptions options, Reread reread)
    : options_(std::move(options)), reread_(std::move(reread)) {}

NodeApp::~NodeApp() {
    console_.stop(); // its thread posts to the Runtime
    management_.reset();
    node_.reset();
    events_ = {};
    runtime_.reset(); // destroys what still runs on it, the tasks included
}

void NodeApp::print(const json::object& line) { console_.print(to_text(line)); }

void NodeApp::print_error(const std::string& message) {
    auto line = json_line(runtime_->wall_now(), "error");
    line["message"] = message;
    print(line);
}

/// On stderr, in order with the log and without waiting for a reader.
void NodeApp::say(const std::string& text) { stderr_lines().write("muster-node: " + text); }

/// The kernel takes an io_uring process that was killed apart in the background, and its listening socket
/// with it: a node that restarts at once finds the port taken for a moment. Probed with a separate socket, so
/// that only the real attempt is logged.
void NodeApp::wait_for_port(const std::string& host, std::uint16_t port) {
    const auto endpoint = net::Endpoint::parse(host, port);
    if (!endpoint || port == 0) return;
    for (int attempt = 0; attempt < listen_retries && port_is_taken(*endpoint); ++attempt)
        std::this_thread::sleep_for(listen_retry_pause);
}

bool NodeApp::start() {
    net::RuntimeOptions runtime_options = options_.runtime;
    auto log_output = make_log_output(options_.log_output);
    if (!log_output) {
        say(log_output.error().message());
        return false;
    }
    log_output_ = std::move(*log_output);
    runtime_options.log_sink = log_output_;
    auto runtime = make_runtime(options_.backend, std::move(runtime_options));
    if (!runtime) {
        say(runtime.error().message());
        return false;
    }
    runtime_ = std::move(*runtime);
    sink_ = std::make_shared<CountingSink>(console_, *runtime_);
    wait_for_port(options_.node.transport.listen_host, options_.node.transport.listen_port);
    wait_for_port(options_.node.atomr.listen_host, options_.node.atomr.listen_port);
    auto node = ClusterRemoteAdapter::start(*runtime_, options_.node, sink_);
    if (!node) {
        // A listener that failed has been logged, which is one line as well.
        const bool logged = runtime_->metrics().value("transport.listens.failed") != 0 &&
                            runtime_->log().enabled(LogLevel::Error);
        if (!logged) say(node.error().message());
        return false;
    }
    node_.emplace(std::move(*node));
    tasks_ = std::make_unique<net::TaskGroup>(*runtime_);
    log_output_->set_node(node_->daemon().unique_address());
    return start_management();
}

void NodeApp::subscribe() {
    events_ = node_->daemon().events().subscribe(EventCategory::Domain, [this](const ClusterEvent& event) {
        print(to_json(runtime_->wall_now(), event));
    });
    // A first seed may have become another incarnation before it founded the cluster.
    node_->daemon().on_member_up([this] { log_output_->set_node(node_->daemon().unique_address()); });
    node_->daemon().on_stopped([this](ShutdownReason reason) { on_stopped(reason); });
}

bool NodeApp::start_console() {
    auto started = console_.start(
        {[this](std::string text) { runtime_->post([this, text = std::move(text)] { on_line(text); }); },
         [this](int signal) { on_signal(signal); }});
    if (!started) say(started.error().message());
    return bool(started);
}

ExitCode NodeApp::run() {
    if (!start() || !start_console()) return ExitCode::CannotStart;
    subscribe();
    node_->daemon().on_started([this](const result<void>& started) { on_started(started); });
    if (options_.found_cluster) node_->daemon().join(node_->address());
    runtime_->run();
    return exit_code_;
}

void NodeApp::on_started(const result<void>& started) {
    if (!started) {
        // It has been logged, which is one line as well; or it was told to stop before.
        if (started.error() != Errc::closed && !runtime_->log().enabled(LogLevel::Error))
            say(started.error().message());
        return;
    }
    auto line = json_line(runtime_->wall_now(), "listening");
    line["address"] = node_->address().host_port();
    line["uid"] = uid_text(node_->daemon().unique_address().uid());
    line["cluster"] = node_->address().system;
    line["takes"] = options_.node.transport.listen_host.find(':') == std::string::npos ? "IPv4" : "IPv6 only";
    line["backend"] = runtime_->backend();
    if (management_) {
        const bool encrypts = options_.management->tls != nullptr;
        line["management"] = management_->local().to_string();
        line["management_url"] =
            fmt::format("{}://{}{}", encrypts ? "https" : "http", management_->local().to_string(),
                        options_.management->base_path);
    }
    if (const auto& atomr = node_->atomr_address()) line["atomr"] = atomr->to_string();
    line["pid"] = ::getpid();
    print(line);
    schedule_status();
}

void NodeApp::schedule_status() {
    if (options_.status_interval.count() == 0) return;
    runtime_->schedule(runtime_->monotonic_now() + options_.status_interval, [this] {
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

void NodeApp::stop_gracefully() {
    if (stopping_) return;
    stopping_ = true;
    runtime_->schedule(runtime_->monotonic_now() + options_.exit_deadline, [this] {
        say(fmt::format("not stopped within --exit-deadline ({} ms)", options_.exit_deadline.count()));
        exit_code_ = ExitCode::Deadline;
        runtime_->stop();
    });
    node_->daemon().shutdown();
}

void NodeApp::on_stopped(ShutdownReason reason) {
    if (exit_code_ == ExitCode::Stopped) exit_code_ = exit_code_of(reason);
    auto line = json_line(runtime_->wall_now(), "stopped");
    line["reason"] = to_string(reason);
    print(line);
    runtime_->stop();
}

} // namespace muster::tools
