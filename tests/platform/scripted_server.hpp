// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An HTTP server on a loopback port that replies with whatever bytes a test gives it.
#include "base/ensure.hpp"
#include <array>
#include <functional>
#include <mutex>
#include <netinet/in.h>
#include <string>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

namespace muster::test {

struct ScriptedReply {
    std::string bytes;
    std::string repeated; ///< follows `bytes` until the client closes
    bool hangs = false;   ///< after `bytes`, until the client closes
};

inline ScriptedReply reply_with(int status, const std::string& body, const std::string& fields = {}) {
    return {"HTTP/1.1 " + std::to_string(status) + " X\r\n" + fields +
                "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body,
            {},
            false};
}

/// Serves one connection at a time. The script runs on the server's thread.
class ScriptedServer {
public:
    using Script = std::function<ScriptedReply(const std::string& request)>;

    explicit ScriptedServer(Script script)
        : script_(std::move(script)), listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        socklen_t size = sizeof address;
        auto* const generic = reinterpret_cast<sockaddr*>(&address);
        const bool listens = ::bind(listener_, generic, size) == 0 && ::listen(listener_, 16) == 0 &&
                             ::getsockname(listener_, generic, &size) == 0;
        MUSTER_ENSURE(listens, "a loopback port is free");
        url_ = "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
        thread_ = std::thread{[this] {
            for (int client = 0; (client = ::accept(listener_, nullptr, nullptr)) >= 0; ::close(client))
                serve(client);
        }};
    }
    explicit ScriptedServer(const ScriptedReply& always)
        : ScriptedServer([always](const std::string&) { return always; }) {}
    ~ScriptedServer() {
        ::shutdown(listener_, SHUT_RDWR);
        thread_.join();
        ::close(listener_);
    }
    ScriptedServer(const ScriptedServer&) = delete;
    ScriptedServer& operator=(const ScriptedServer&) = delete;

    const std::string& url() const noexcept { return url_; }
    std::vector<std::string> requests() const {
        const std::lock_guard lock{mutex_};
        return requests_;
    }

private:
    static bool is_complete(const std::string& request) {
        const std::size_t end = request.find("\r\n\r\n");
        if (end == std::string::npos) return false;
        const std::string field = "Content-Length: ";
        const std::size_t at = request.find(field);
        return at > end || request.size() - end - 4 >= std::stoul(request.substr(at + field.size()));
    }
    static bool receive(int client, std::string& into) {
        std::array<char, 4096> block{};
        const ssize_t count = ::recv(client, block.data(), block.size(), 0);
        if (count > 0) into.append(block.data(), static_cast<std::size_t>(count));
        return count > 0;
    }
    void serve(int client) {
        std::string request;
        while (!is_complete(request))
            if (!receive(client, request)) return;
        {
            const std::lock_guard lock{mutex_};
            requests_.push_back(request);
        }
        const ScriptedReply reply = script_(request);
        ::send(client, reply.bytes.data(), reply.bytes.size(), MSG_NOSIGNAL);
        while (::send(client, reply.repeated.data(), reply.repeated.size(), MSG_NOSIGNAL) > 0) {
        }
        while (reply.hangs && receive(client, request)) {
        }
    }

    Script script_;
    int listener_;
    std::string url_;
    mutable std::mutex mutex_;
    std::vector<std::string> requests_;
    std::thread thread_;
};

} // namespace muster::test
