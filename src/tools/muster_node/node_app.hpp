// SPDX-License-Identifier: Apache-2.0
#pragma once
/// muster-node behind its command line: the node, its commands and what it prints.
#include "console.hpp"
#include "options.hpp"
#include <boost/json/object.hpp>
#include <functional>
#include <map>
#include <memory>
#include <muster/management/server.hpp>
#include <muster/net/task_group.hpp>
#include <muster/node/event_bus.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster::tools {

/// Counts the arriving tells per sender, and prints all but those of a flood. Runtime's thread.
class CountingSink final : public RemoteMessageSink {
public:
    static constexpr std::string_view flood_manifest = "flood";
    struct Received {
        std::uint64_t tells = 0;
        std::uint64_t bytes = 0;
    };
    CountingSink(Console& console, net::Runtime& runtime) : console_(console), runtime_(runtime) {}
    void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                 std::optional<std::string_view> sender_path) override;
    const std::map<std::string, Received, std::less<>>& received() const noexcept { return received_; }

private:
    static constexpr std::size_t senders_max = 10'000;
    static constexpr std::size_t sender_bytes_max =
        300; ///< a host's name and a port; longer ones count as "others"
    Console& console_;
    net::Runtime& runtime_;
    std::map<std::string, Received, std::less<>> received_;
};

class NodeApp {
public:
    /// `reread` gives the settings as they are now, for a reload; called on the console's thread.
    using Reread = std::function<std::variant<NodeOptions, EarlyExit>()>;
    NodeApp(NodeOptions options, Reread reread);
    ~NodeApp();
    /// Runs until the node has stopped; returns the exit status.
    ExitCode run();
    /// The commands on stdin and what they do, a line each.
    static std::string commands_help();

private:
    using Words = std::vector<std::string_view>;
    struct Command {
        /// Its name and its arguments. One in brackets may be missing; TEXT is the rest of the line.
        std::string_view usage;
        std::string_view meaning;
        void (NodeApp::*run)(const Words& words); ///< as many words as `usage` says, the name among them
    };
    static const Command commands[];

    bool start();
    bool start_console();
    static void wait_for_port(const std::string& host, std::uint16_t port);
    static void say(const std::string& text);
    void subscribe();
    /// The node begins to join now, or cannot.
    void on_started(const result<void>& started);
    void print(const boost::json::object& line);
    void print_error(const std::string& message);
    void print_status();
    void schedule_status();
    bool start_management();
    void on_signal(int signal); ///< console's thread
    void take_over(std::variant<NodeOptions, EarlyExit> reread);
    void take_over(const std::string& setting, const NodeOptions& now);
    void take_over_secrets(const management::ManagementOptions& now);
    void stop_gracefully();
    void on_stopped(ShutdownReason reason);

    void on_line(const std::string& line); ///< Runtime's thread
    void command_leave(const Words& words);
    void command_down(const Words& words);
    void command_join(const Words& words);
    void command_tell(const Words& words);
    void command_flood(const Words& words);
    void command_status(const Words& words);
    void command_members(const Words& words);
    void command_metrics(const Words& words);
    void command_peers(const Words& words);
    void command_why(const Words& words);
    void command_decisions(const Words& words);
    void command_forget_data_center(const Words& words);
    void command_help(const Words& words);
    void print_peer(const PeerHealth& peer);
    net::Task<void> flood(Address to, std::uint64_t count, std::size_t bytes);
    /// Absent for what is none, after an error line that says so.
    std::optional<Address> address_of(std::string_view text);

    NodeOptions options_;
    Reread reread_;
    std::shared_ptr<LogOutput> log_output_;
    Console console_;
    std::unique_ptr<net::Runtime> runtime_;
    std::shared_ptr<CountingSink> sink_;
    std::optional<ClusterRemoteAdapter> node_;
    std::optional<management::ManagementServer> management_;
    std::unique_ptr<net::TaskGroup> tasks_;
    SubscriptionHandle events_;
    ExitCode exit_code_ = ExitCode::Stopped;
    bool stopping_ = false;
};

} // namespace muster::tools
