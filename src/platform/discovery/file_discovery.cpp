// SPDX-License-Identifier: Apache-2.0
// file:PATH
#include "per_node.hpp"
#include "platform/support/file_reader.hpp"
#include "sources.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::platform {
namespace {

constexpr std::size_t discovery_file_bytes_max = 1024 * 1024;

std::string_view without_comment_and_blanks(std::string_view line) {
    constexpr std::string_view blanks = " \t";
    line = line.substr(0, line.find('#'));
    line.remove_prefix(std::min(line.find_first_not_of(blanks), line.size()));
    return line.substr(0, line.find_last_not_of(blanks) + 1);
}

/// A line ends with LF, CR LF or CR.
std::string_view take_discovery_line(std::string_view& text) {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(line.size());
    if (text.starts_with('\r')) text.remove_prefix(1);
    if (text.starts_with('\n')) text.remove_prefix(1);
    return line;
}

/// The error does not quote the line, because a wrong path may name a file of secrets.
Discovery::Nodes parse_discovery_file(std::string_view text, const std::string& path) {
    std::vector<DiscoveredNode> nodes;
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::string_view line = without_comment_and_blanks(take_discovery_line(text));
        if (line.empty()) continue;
        const auto error = [&](Errc code, std::string advice) {
            return Error{
                code, fmt::format("discovery file {}, line {}", path, number), std::move(advice), {}};
        };
        auto node = parse_discovered_node(line);
        if (!node) return error(Errc::malformed, "use HOST:PORT, with an IPv6 host in brackets");
        if (nodes.size() == Discovery::nodes_max)
            return error(Errc::too_large, fmt::format("list at most {} nodes", Discovery::nodes_max));
        nodes.push_back(std::move(*node));
    }
    return nodes;
}

class FileDiscovery final : public Discovery {
public:
    explicit FileDiscovery(std::string_view path) : path_(path) {}

    std::string name() const override { return "file:" + path_; }
    DiscoveryCoverage node_coverage() const noexcept override { return DiscoveryCoverage::Complete; }

    net::Task<Nodes> lookup(net::Runtime& runtime, Address self, Instant deadline) override {
        FileReader& reader = readers_.of(runtime, self, "discovery file", path_, discovery_file_bytes_max);
        const auto text = co_await reader.read(deadline);
        if (!text) co_return text.error();
        co_return parse_discovery_file(*text, path_);
    }

private:
    const std::string path_;
    PerNode<FileReader> readers_;
};

} // namespace

MadeDiscovery make_file_discovery(std::string_view path) {
    return std::shared_ptr<Discovery>(std::make_shared<FileDiscovery>(path));
}

} // namespace muster::platform
