// SPDX-License-Identifier: Apache-2.0
#pragma once
/// muster-node behind its command line: the node, its commands and what it prints.
#include "console.hpp"
#include <boost/json/object.hpp>
#include <map>
#include <memory>
#include <muster/config/service.hpp>
#include <muster/net/task_group.hpp>
#include <muster/node/event_bus.hpp>
#include <mutex>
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
    explicit CountingSink(Console& console) : console_(console) {}
    /// Before the first tell.
    void use_clock_of(const net::Runtime& runtime) noexcept { runtime_ = &runtime; }
    void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                 std::optional<std::string_view> sender_path) override;
    const std::map<std::string, Received, std::less<>>& received() const noexcept { return received_; }

private:
    static constexpr std::size_t senders_max = 10'000;
    static constexpr std::size_t sender_bytes_max =
        300; ///< a host's name and a port; longer ones count as "others"
    Console& console_;
    const net::Runtime* runtime_ = nullptr;
    std::map<std::string, Received, std::less<>> received_;
};

class NodeApp {
public:
    ~NodeApp();
    /// Runs until the node has stopped; returns the exit status.
    int run(int argc, const char* const* argv);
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

    config::Program program();
    /// Runs one incarnation.
    int serve(config::Service& service);
    void detach();
    void post_line(std::string line); ///< console's thread
    void subscribe();
    void print_listening();
    void print(const boost::json::object& line);
    void print_error(const std::string& message);
    void print_status();
    void schedule_status();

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

    std::chrono::milliseconds status_interval_{5000}; ///< 0: no periodic status
    bool reads_commands_ = false;
    net::TimerId status_timer_ = net::TimerId::None;
    Console console_;
    const std::shared_ptr<CountingSink> sink_ = std::make_shared<CountingSink>(console_);
    config::Service* service_ = nullptr;
    std::mutex runtime_mutex_;             ///< for the console's thread
    net::Runtime* runtime_ = nullptr;      ///< of service_; null between two incarnations
    ClusterRemoteAdapter* node_ = nullptr; ///< of service_
    std::unique_ptr<net::TaskGroup> tasks_;
    SubscriptionHandle events_;
};

} // namespace muster::tools
