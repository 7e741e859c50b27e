// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Asks a node's HTTP management. Blocks: the command line has nothing else to do.
#include "platform/http/tls_client.hpp"
#include "platform/http/url.hpp"
#include <chrono>
#include <functional>
#include <memory>
#include <muster/error.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster::platform {
class BlockingLoop;
}

namespace muster::tools {

using platform::http::TrustFiles;
using platform::http::Url;
using Trust = std::shared_ptr<const platform::http::Trust>;

/// Errors: invalid_argument, which names the file.
result<Trust> make_trust(const TrustFiles& files);
/// The default port is that of management. Errors: invalid_argument.
result<Url> parse_management_url(std::string_view text);

struct Answer {
    int status = 0;
    std::string body;
    std::string url; ///< of the node that gave it
};

class Client {
public:
    struct Options {
        std::vector<std::string> urls; ///< "https://host:port/base"; tried in turn until one answers
        std::string token;             ///< empty: none
        Trust trust;                   ///< needed for https
        std::chrono::milliseconds timeout{5000};
    };
    /// Throws ErrorException if the process has no descriptors or memory for an event loop.
    explicit Client(Options options);
    ~Client();

    /// Errors: unreachable when no node answered, with the reason of each.
    result<Answer> get(std::string_view path) { return ask("GET", path, {}); }
    /// `form`: "operation=leave". Only nodes that cannot be reached are passed over: a request that may have
    /// been carried out is not repeated.
    result<Answer> put(std::string_view path, std::string_view form) { return ask("PUT", path, form); }
    /// Calls `on_line` with each line of the answer's body until it answers false or the stream ends.
    result<Answer> stream(std::string_view path, const std::function<bool(std::string_view line)>& on_line);

private:
    result<Answer> ask(std::string_view method, std::string_view path, std::string_view form);

    Options options_;
    std::unique_ptr<platform::BlockingLoop> loop_;
    std::size_t answered_ = 0; ///< the URL that answered last: asked first
};

} // namespace muster::tools
