// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A DNS server on a loopback UDP port that replies with whatever bytes a test gives it.
#include "base/ensure.hpp"
#include <array>
#include <functional>
#include <netinet/in.h>
#include <string>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

namespace muster::test {

/// A query in the format of RFC 1035 §4.1.
struct DnsQuestion {
    static constexpr char a = 1;
    static constexpr char srv = 33;
    static constexpr char server_failure = 2;
    static constexpr char no_such_name = 3;
    static constexpr char refused = 5;

    explicit DnsQuestion(const std::string& query)
        : bytes(query.substr(0, query.find('\0', 12) + 5)), type(bytes.at(bytes.size() - 3)) {}

    bool asks_for(const std::string& label) const { return bytes.find(label, 12) != std::string::npos; }
    /// With one record of the asked name and type for each of `data`.
    std::string reply(const std::vector<std::string>& data, char code = 0) const {
        std::string text = bytes;
        text.replace(2, 10, {'\x85', code, 0, 1, 0, static_cast<char>(data.size()), 0, 0, 0, 0});
        for (const std::string& one : data)
            text +=
                std::string{'\xc0', 12, 0, type, 0, 1, 0, 0, 0, 0, 0, static_cast<char>(one.size())} + one;
        return text;
    }

    std::string bytes; ///< header and question
    char type;
};

class ScriptedNameServer {
public:
    /// Runs on the server's thread. An empty reply is not sent.
    using Script = std::function<std::string(const DnsQuestion&)>;

    explicit ScriptedNameServer(Script script)
        : script_(std::move(script)), socket_(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
        local_.sin_family = AF_INET;
        local_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        socklen_t size = sizeof local_;
        auto* const generic = reinterpret_cast<sockaddr*>(&local_);
        const bool is_bound =
            ::bind(socket_, generic, size) == 0 && ::getsockname(socket_, generic, &size) == 0;
        MUSTER_ENSURE(is_bound, "a loopback port is free");
        thread_ = std::thread{[this] { serve(); }};
    }
    ~ScriptedNameServer() {
        ::sendto(socket_, "", 0, 0, reinterpret_cast<const sockaddr*>(&local_),
                 sizeof local_); // ends serve()
        thread_.join();
        ::close(socket_);
    }
    ScriptedNameServer(const ScriptedNameServer&) = delete;
    ScriptedNameServer& operator=(const ScriptedNameServer&) = delete;

    std::string address() const { return "127.0.0.1:" + std::to_string(ntohs(local_.sin_port)); }

private:
    void serve() const {
        std::array<char, 512> query{};
        sockaddr_in client{};
        auto* const generic = reinterpret_cast<sockaddr*>(&client);
        socklen_t size = sizeof client;
        for (ssize_t count = 0;
             (count = ::recvfrom(socket_, query.data(), query.size(), 0, generic, &size)) > 0;) {
            const std::string reply = script_(DnsQuestion{{query.data(), static_cast<std::size_t>(count)}});
            if (!reply.empty()) ::sendto(socket_, reply.data(), reply.size(), 0, generic, size);
        }
    }

    Script script_;
    int socket_;
    sockaddr_in local_{};
    std::thread thread_;
};

} // namespace muster::test
