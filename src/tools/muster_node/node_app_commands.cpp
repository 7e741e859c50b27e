// SPDX-License-Identifier: Apache-2.0
/// The commands on stdin.
#include "node_app.hpp"

#include "base/address_text.hpp"
#include "base/problem_text.hpp"
#include "base/utf8.hpp"
#include "json_lines.hpp"
#include <algorithm>
#include <boost/asio/use_awaitable.hpp>
#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <charconv>
#include <fmt/format.h>
#include <limits>
#include <span>

namespace muster::tools {
namespace json = boost::json;
namespace {

constexpr std::string_view flood_path = "/system/flood";

/// The words of `text`, of which the last one of `words_max` goes to its end.
std::vector<std::string_view> split(std::string_view text,
                                    std::size_t words_max = std::numeric_limits<std::size_t>::max()) {
    std::vector<std::string_view> words;
    while (true) {
        const auto begin = text.find_first_not_of(' ');
        if (begin == std::string_view::npos) return words;
        text.remove_prefix(begin);
        const bool is_last = words.size() + 1 == words_max;
        const auto end = is_last ? text.size() : std::min(text.find(' '), text.size());
        words.push_back(text.substr(0, end));
        text.remove_prefix(end);
    }
}

template <class Number>
std::optional<Number> parse_number(std::string_view text) {
    Number number{};
    const auto [rest, code] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (code != std::errc{} || rest != text.data() + text.size()) return std::nullopt;
    return number;
}

} // namespace

const NodeApp::Command NodeApp::commands[] = {
    {"leave [ADDRESS]", "make this node or another member leave gracefully", &NodeApp::command_leave},
    {"down ADDRESS", "mark a member as Down", &NodeApp::command_down},
    {"join ADDRESS", "join the cluster of that node", &NodeApp::command_join},
    {"tell ADDRESS PATH TEXT", "send TEXT to the actor PATH on that node", &NodeApp::command_tell},
    {"flood ADDRESS COUNT BYTES", "send COUNT tells of BYTES bytes", &NodeApp::command_flood},
    {"status", "print the status line", &NodeApp::command_status},
    {"members", "print a line per member", &NodeApp::command_members},
    {"metrics", "print every counter", &NodeApp::command_metrics},
    {"peers", "print the failure detector state of each monitored peer", &NodeApp::command_peers},
    {"why", "print why the cluster has not converged", &NodeApp::command_why},
    {"decisions", "print the resolver's latest decisions and their inputs", &NodeApp::command_decisions},
    {"forget-data-center NAME",
     "declare a lost data center stopped, so that tombstones expire again on this node",
     &NodeApp::command_forget_data_center},
    {"help", "print these commands", &NodeApp::command_help},
};

std::string NodeApp::commands_help() {
    std::string text;
    for (const Command& command : commands)
        text += fmt::format("  {:<26} {}\n", command.usage, command.meaning);
    return text;
}

void NodeApp::on_line(const std::string& line) {
    const Words given = split(line);
    if (given.empty()) return;
    for (const Command& command : commands) {
        const Words usage = split(command.usage);
        if (usage.front() != given.front()) continue;
        const Words words = usage.back() == "TEXT" ? split(line, usage.size()) : given;
        const std::size_t words_min = usage.size() - (usage.back().starts_with('[') ? 1 : 0);
        if (words.size() < words_min || words.size() > usage.size())
            return print_error(fmt::format("usage: {}", command.usage));
        return (this->*command.run)(words);
    }
    print_error(fmt::format("unknown command '{}'; type help for a list", given.front()));
}

std::optional<Address> NodeApp::address_of(std::string_view text) {
    const auto name = NodeName::parse(text);
    // A whole address may be that of an atomr-cluster node, whose system has another name.
    if (name && !name->protocol.empty() && !name->is_in_cluster_of(node_->address()))
        return Address::remote(name->protocol, name->system, name->host, name->port);
    auto address = name ? name->in_cluster_of(node_->address()) : name.error();
    if (address) return std::move(*address);
    print_error(problem_text(address.error()));
    return std::nullopt;
}

void NodeApp::command_leave(const Words& words) {
    if (words.size() == 1) return service_->stop();
    if (const auto member = address_of(words[1])) node_->daemon().leave(*member);
}

void NodeApp::command_down(const Words& words) {
    if (const auto member = address_of(words[1])) node_->daemon().down(*member);
}

void NodeApp::command_join(const Words& words) {
    if (const auto member = address_of(words[1])) node_->daemon().join(*member);
}

void NodeApp::command_tell(const Words& words) {
    const auto to = address_of(words[1]);
    if (!to) return;
    const auto target = to->to_string() + std::string(words[2]);
    const auto sender = node_->address().to_string() + "/user/console";
    const auto result = node_->tell(*to, Tell{target, "text", std::as_bytes(std::span{words[3]}), sender});
    auto line = json_line(runtime_->wall_now(), "told");
    line["to"] = to->host_port();
    line["result"] = to_string(result);
    print(line);
}

void NodeApp::command_flood(const Words& words) {
    const auto count = parse_number<std::uint64_t>(words[2]);
    const auto bytes = parse_number<std::size_t>(words[3]);
    if (!count || !bytes) return print_error("COUNT and BYTES must be numbers");
    const std::size_t bytes_max = service_->config().node.transport.frame_bytes_max;
    if (*bytes > bytes_max) return print_error(fmt::format("BYTES must be at most {}", bytes_max));
    if (auto to = address_of(words[1])) tasks_->spawn(flood(std::move(*to), *count, *bytes));
}

net::Task<void> NodeApp::flood(Address to, std::uint64_t count, std::size_t bytes) {
    const auto target = to.to_string() + std::string(flood_path);
    const auto sender = node_->address().to_string() + std::string(flood_path);
    const std::vector<std::byte> payload(bytes, std::byte{'x'});
    const auto route = node_->daemon().route(to);
    const Tell message{target, CountingSink::flood_manifest, payload, sender};
    std::uint64_t queued = 0;
    std::uint64_t refused = 0;
    for (std::uint64_t i = 0; i < count && !tasks_->stopping(); ++i) {
        const auto answer = route.tell(message);
        // Waiting for room, and a pause now and then, keep the loop free for everything else.
        if (answer == TellResult::Full || (answer == TellResult::Queued && i % 1024 == 1023)) {
            if (answer == TellResult::Queued) {
                ++queued;
                auto pause = co_await runtime_->sleep_for(std::chrono::microseconds(1));
                if (!pause) break;
                continue;
            }
            auto waited = co_await node_->daemon().async_tell(to, message, boost::asio::use_awaitable);
            waited ? ++queued : ++refused;
        } else {
            answer == TellResult::Queued ? ++queued : ++refused;
        }
    }
    auto line = json_line(runtime_->wall_now(), "flooded");
    line["to"] = to.host_port();
    line["queued"] = queued;
    line["refused"] = refused;
    print(line);
}

void NodeApp::command_status(const Words&) { print_status(); }

void NodeApp::command_members(const Words&) {
    const auto snapshot = node_->snapshot();
    const auto& gossip = snapshot.state->latest();
    for (const auto& member : snapshot.members()) {
        auto line = json_line(runtime_->wall_now(), "member");
        for (auto& [key, value] : to_json(member, gossip.reachability().status(member.unique_address()),
                                          gossip.seen_by(member.unique_address())))
            line[key] = value;
        print(line);
    }
}

void NodeApp::command_metrics(const Words&) {
    auto line = json_line(runtime_->wall_now(), "metrics");
    for (const auto& metric : runtime_->metrics().snapshot()) line[metric.name] = metric.value;
    print(line);
}

void NodeApp::command_peers(const Words&) {
    node_->daemon().peers([this](const std::vector<PeerHealth>& peers) {
        for (const PeerHealth& peer : peers) print_peer(peer);
    });
}

void NodeApp::print_peer(const PeerHealth& peer) {
    const auto in_ms = [](const std::optional<Duration>& time) -> json::value {
        if (!time) return nullptr;
        return static_cast<double>(*time / std::chrono::microseconds(1)) / 1000;
    };
    auto line = json_line(runtime_->wall_now(), "peer");
    line["address"] = peer.node.address().host_port();
    line["available"] = peer.available;
    if (!peer.cross_dc) {
        line["phi"] = std::min(peer.phi, 1000.0); // JSON knows no infinity
        line["threshold"] = peer.threshold;
    }
    line["since_last_ms"] = in_ms(peer.since_last);
    line["round_trip_ms"] = in_ms(peer.round_trip);
    line["sent_bytes"] = peer.traffic.sent_bytes;
    line["received_bytes"] = peer.traffic.received_bytes;
    line["waiting_messages"] = peer.traffic.waiting_messages;
    line["waiting_bytes"] = peer.traffic.waiting_bytes;
    print(line);
}

void NodeApp::command_why(const Words&) {
    node_->daemon().not_converged_report([this](const ConvergenceReport& report) {
        auto line = json_line(runtime_->wall_now(), "why");
        line["converged"] = report.converged;
        line["report"] = report.to_string();
        print(line);
    });
}

void NodeApp::command_decisions(const Words&) {
    for (const auto& decision : node_->daemon().decisions()) {
        auto line = json_line(runtime_->wall_now(), "decision");
        boost::system::error_code failed;
        line["record"] = json::parse(to_utf8(decision->to_json()), failed);
        print(line);
    }
}

void NodeApp::command_forget_data_center(const Words& words) {
    const std::string name{words[1]};
    node_->daemon().forget_data_center(name, [this, name](result<void> done) {
        if (!done) return print_error(done.error().message());
        auto line = json_line(runtime_->wall_now(), "forgot-data-center");
        line["name"] = name;
        print(line);
    });
}

void NodeApp::command_help(const Words&) {
    auto line = json_line(runtime_->wall_now(), "help");
    json::array list;
    for (const Command& command : commands)
        list.push_back(json::object{{"command", command.usage}, {"meaning", command.meaning}});
    line["commands"] = std::move(list);
    print(line);
}

} // namespace muster::tools
