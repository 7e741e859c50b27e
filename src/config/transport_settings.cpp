// SPDX-License-Identifier: Apache-2.0
/// The descriptors of connections, their limits, the event loop and the log.
#include "draft.hpp"

#include "base/address_text.hpp"
#include "base/ascii.hpp"
#include "net/io_loops.hpp"
#include "value_parts.hpp"
#include <muster/config/values.hpp>

namespace muster::config {
namespace {

/// `value` also takes the word "auto", for which it calls `automatic`.
Value or_auto(Value value, std::function<result<Parsed>()> automatic) {
    value.type += "|auto";
    value.parse = [parse = std::move(value.parse), automatic = std::move(automatic)](const Items& items) {
        if (is_keyword(items.front(), "auto")) return automatic();
        result<Parsed> parsed = parse(items);
        if (parsed || !parsed.error().advice.empty()) return parsed;
        Error error = parsed.error();
        error.advice = "use a number or auto";
        return result<Parsed>{std::move(error)};
    };
    return value;
}

Value worker_count(std::size_t& field) {
    const Value count = integer(field, 0, net::Runtime::workers_max);
    return or_auto(count, [parse = count.parse] { return parse({std::to_string(available_workers())}); });
}

/// Any other text than the two keywords is a name of the kernel's, and keeps its case.
Value congestion_name(std::string& field) {
    Value value = text(field, "NAME");
    value.parse = [parse = std::move(value.parse)](const Items& items) {
        for (const char* const keyword : {"auto", "system"})
            if (is_keyword(items.front(), keyword)) return parse(Items{keyword});
        return parse(items);
    };
    return value;
}

/// resolve_node() turns "auto" into a number, once the workers are known.
Value io_loop_count(Draft& draft) {
    return or_auto(integer(draft.config.node.transport.io_loops, 0, net::io_loops_max), [&draft] {
        return result<Parsed>{Parsed{{"auto"}, [&draft] { draft.io_loops_follow_workers = true; }}};
    });
}

/// Unlike a plain boolean, its flag always takes the next argument.
Value on_or_off(bool& field) {
    Value value = boolean(field);
    value.kind = Value::Kind::Text;
    value.type = "true|false";
    return value;
}

using namespace std::chrono_literals;

Value whole_addresses(std::vector<Address>& field) {
    const auto print = [](const std::vector<Address>& addresses) {
        Items items;
        for (const Address& address : addresses) items.push_back(address.to_string());
        return items;
    };
    const auto parse = [&field, print](const Items& items) -> result<Parsed> {
        std::vector<Address> addresses;
        for (const std::string& item : items) {
            const auto name = NodeName::parse(item);
            if (!name) return name.error();
            if (name->protocol.empty())
                return bad_value(item, "is not a whole address", "write akka.tcp://SYSTEM@HOST:PORT");
            addresses.push_back(Address::remote(name->protocol, name->system, name->host, name->port));
        }
        return Parsed{print(addresses), [&field, addresses] { field = addresses; }};
    };
    return {Value::Kind::Text,
            Value::Shape::CommaList,
            "ADDRESS",
            {},
            parse,
            [&field, print] { return print(field); }};
}

void add_connections(Settings& s, TcpTransportOptions& t) {
    s.group("Connections", Level::Expert);
    s.add("protocol", text(t.protocol, "NAME"), "Scheme of all nodes' addresses.");
    s.add("congestion-control", congestion_name(t.congestion_control),
          "TCP congestion control: a name, system, or auto (cubic within a host, otherwise system).");
    s.add("same-host", choice(t.same_host, {"auto", "off"}), "Uses Unix sockets between nodes of one host.");
    s.add("same-host-directory", text(t.same_host_directory, "DIR"),
          "Private directory (0700) for Unix sockets, instead of abstract names.")
        .needs({"--same-host auto", [&t] { return t.same_host == SameHost::Auto; }});
    s.add("connect-timeout", duration(t.connect_timeout, 1ms), "Timeout of a connection attempt.");
    s.add("handshake-timeout", duration(t.handshake_timeout, 1ms), "Timeout of a handshake.");
    s.add("frame-timeout", duration(t.frame_timeout, 1ms), "Maximum time to receive one frame.");
    s.add("half-open-timeout", duration(t.half_open_timeout, 1ms),
          "Closes a link that accepts no data for this long.");
    s.add("association-idle-timeout", duration(t.association_idle_timeout, 1ms),
          "Closes a link that is unused for this long.");
    s.add("gossip-idle-timeout", duration(t.gossip_idle_timeout, 1ms),
          "Closes a link that carries only gossip after this long.");
    s.add("session-timeout", duration(t.session_timeout, 1ms),
          "Ends a session whose tells are unacknowledged for this long.");
    s.add("backoff-min", duration(t.backoff_min, 1ms), "Delay after the first failed connection attempt.");
    s.add("backoff-max", duration(t.backoff_max, 1ms), "Maximum delay between connection attempts.");
    s.add("quarantine-for", duration(t.quarantine_for, 1ms), "Time for which a quarantine is remembered.");
}

void add_limits(Settings& s, Config& config) {
    auto& t = config.node.transport;
    auto& daemon = config.node.daemon;
    s.group("Limits", Level::Expert);
    s.add("frame-bytes-max", size(t.frame_bytes_max, 4096, std::numeric_limits<std::uint32_t>::max()),
          "Maximum size of a frame, the same on all nodes.");
    s.add("tell-bytes-max", size(t.tell_bytes_max),
          "Maximum size of a tell; 0 is half of --assembly-bytes-max.");
    s.add("assembly-bytes-max", size(t.assembly_bytes_max),
          "Maximum memory for partly received frames and tells; 0 is 16 frames.");
    s.add("association-bytes-max", size(t.association_bytes_max, 1),
          "Maximum bytes of unacknowledged tells per peer. Moving shards may queue as much again.");
    s.add("priority-bytes-max", size(t.priority_bytes_max, 1),
          "Maximum bytes of unacknowledged priority tells per peer.");
    s.add("tell-window-bytes", size(t.tell_window_bytes, 64 * 1024, 1024 * 1024 * 1024),
          "Bytes by which a peer's tells may be ahead of a slow handler.");
    s.add("waiting-tells-max", integer(t.waiting_tells_max),
          "Maximum number of waiting tells per peer and lane.");
    s.add("waiting-bytes-max", size(t.waiting_bytes_max),
          "Maximum bytes of waiting tells per peer and lane.");
    s.add("waiting-reply-bytes-max", size(daemon.waiting_reply_bytes_max),
          "Maximum bytes of waiting replies.");
    s.add("reply-timeout", duration(daemon.reply_timeout, 1ms),
          "Maximum time that a reply waits for queue space.");
    s.add("asks-expire", on_or_off(daemon.asks_expire),
          "Fails an ask without running it if it cannot be answered in time.");
    s.add("membership-queue-max", integer(t.membership_queue_max, 1),
          "Maximum unsent membership messages per peer.");
    s.add("inbound-connections-max", integer(t.inbound_connections_max, 1), "Maximum inbound connections.");
    s.add("handshakes-per-ip-max", integer(t.handshakes_per_ip_max),
          "Maximum unfinished handshakes per IP address; 0 is unlimited.");
    s.add("associations-max", integer(t.associations_max, 1), "Maximum number of peers.");
    s.add("unauthenticated-bytes-max", size(t.unauthenticated_bytes_max, 4096),
          "Maximum bytes accepted before a handshake ends.");
    s.add("retained-bytes-max", size(t.retained_bytes_max),
          "Receive buffers that kept payloads may occupy; beyond it, payloads are copied. "
          "Senders wait when muster's own queues hold as much again in copies.");
    s.add("interned-bytes-max", size(t.interned_bytes_max), "Maximum memory for paths that peers intern.");
    s.add("resolve-queue-max", integer(config.runtime.resolve_queue_max),
          "Maximum host names waiting for DNS.");
}

void add_atomr(Settings& s, AtomrOptions& a) {
    const std::string title = "Tells to and from atomr-cluster";
    s.group(title, Level::Expert);
    s.add("atomr-listen", host_port(a.listen_host, a.listen_port),
          "Receives tells from atomr-cluster here, without TLS or authentication.")
        .known_as("atomr.listen_host");
    s.add("atomr-advertise", host_and_optional_port(a.advertised_host, a.advertised_port),
          "Address at which peers reach --atomr-listen, if it differs.")
        .known_as("atomr.advertised_host");
    s.add("atomr-peer", whole_addresses(a.peers), "Nodes to send tells to, as akka.tcp://SYSTEM@HOST:PORT.")
        .known_as("atomr.peers");
    s.group(title, Level::Expert, {"--atomr-listen", [&a] { return !a.listen_host.empty(); }});
    s.add("atomr-path-prefix", text(a.path_prefix, "PATH"), "Received tells reach only paths below this.");
    s.add("atomr-connections-max", integer(a.connections_max, 1), "Maximum inbound connections.");
    s.group(title, Level::Expert, {"--atomr-listen or --atomr-peer", [&a] { return a.is_enabled(); }});
    s.add("atomr-frame-bytes-max", size(a.frame_bytes_max, 4096, AtomrOptions{}.frame_bytes_max),
          "Maximum size of a frame.");
    s.add("atomr-assembly-bytes-max", size(a.assembly_bytes_max),
          "Maximum memory for partly received frames.");
    s.add("atomr-frame-timeout", duration(a.frame_timeout, 1ms), "Maximum time to read or write one frame.");
    s.group(title, Level::Expert, {"--atomr-peer", [&a] { return !a.peers.empty(); }});
    s.add("atomr-queue-bytes-max", size(a.queue_bytes_max), "Maximum unsent bytes per peer.");
    s.add("atomr-waiting-bytes-max", size(a.waiting_bytes_max), "Maximum bytes of waiting tells per peer.");
    s.add("atomr-connect-timeout", duration(a.connect_timeout, 1ms),
          "Time that queued tells wait for a connection.");
}

/// Also accepts the other spellings that parse_log_level() knows, such as "warn".
Value log_level(LogLevel& field) {
    Value value = choice(field, {"debug", "info", "warning", "error", "off"});
    value.parse = [parse = std::move(value.parse)](const Items& items) {
        const auto level = parse_log_level(ascii::trimmed(items.front()));
        return parse(level ? Items{std::string{to_string(*level)}} : items);
    };
    return value;
}

} // namespace

void add_transport_settings(Settings& settings, Draft& draft) {
    add_connections(settings, draft.config.node.transport);
    add_limits(settings, draft.config);
    add_atomr(settings, draft.config.node.atomr);
}

void add_process_settings(Settings& settings, Draft& draft) {
    Settings& s = settings;
    Config& config = draft.config;
    auto& log = config.runtime.log;
    s.group("Process", Level::Expert);
    s.add("log-level", log_level(log.level), "Lowest level that is logged.").basic().reloadable();
    s.add("log-file", text(config.log.file, "FILE"),
          "Logs to this file instead of stderr. SIGHUP reopens it.")
        .basic();
    s.add("log-format", choice(config.log.format, {"text", "json"}), "Format of log records.").basic();
    s.add("log-burst", integer(log.burst, 1), "Maximum records per code and peer within --log-window.");
    s.add("log-burst-per-code", integer(log.burst_per_code, 1),
          "Maximum records per code within --log-window.");
    s.add("log-window", duration(log.window, 1ms), "Period of the log's rate limits.");
    s.add("log-keys-max", integer(log.keys_max),
          "Maximum pairs of code and peer that the rate limits track.");
    s.add("backend", choice(config.backend, {"auto", "uring", "epoll"}),
          "Event loop. Auto prefers io_uring.");
    s.add("idle-spin", choice(draft.idle_spin, {"auto", "always", "never"}),
          "Polls for up to 50 us before sleeping. Auto does so while polling finds work.");
    s.add("workers", worker_count(config.node.daemon.workers),
          "Further loops for the application. Auto is one less than the usable CPUs, and at least 1.")
        .basic();
    s.add("io-loops", io_loop_count(draft),
          "Threads that divide the peers and do their network work. With 0 the node's own loop does it. "
          "Auto is a quarter of the workers.")
        .basic();
    s.add("worker-timeout", duration(config.node.daemon.worker_timeout, 1s),
          "Fails /alive when a worker stays in one call, or an I/O loop stalls, for this long.");
    s.add("exit-deadline", duration(config.exit_deadline),
          "The longest graceful stop, most of which a backlog may use; 0 is the sum of the shutdown phases.");
    s.add("rejoin", boolean(config.rejoin),
          "Start the node again in this process when the cluster downs it. Without it, the process exits, "
          "and failover-after and crash-after are off unless they are given.")
        .basic();
    s.add("down-exit-code", integer(config.down_exit_code),
          "Exit code after an operator has downed this node, so that a supervisor can leave it stopped.");
    s.add("systemd-notify", boolean(config.systemd_notify),
          "Reports the start to systemd, feeds its watchdog while /alive would pass, and logs priorities.");
}

} // namespace muster::config
