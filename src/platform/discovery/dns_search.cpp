// SPDX-License-Identifier: Apache-2.0
#include "dns_search.hpp"

#include "base/text_file.hpp"
#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <iterator>
#include <optional>
#include <sstream>
#include <unistd.h>
#include <utility>

namespace muster::platform::dns {
namespace {

constexpr std::size_t resolv_conf_bytes_max = 64 * 1024;
constexpr std::size_t ndots_max = 15;
constexpr std::size_t name_bytes_max = 253;

std::string_view without_final_dot(std::string_view name) {
    return name.ends_with('.') ? name.substr(0, name.size() - 1) : name;
}

void read_option(std::string_view option, SearchList& list) {
    constexpr std::string_view prefix = "ndots:";
    if (!option.starts_with(prefix)) return;
    std::from_chars(option.data() + prefix.size(), option.data() + option.size(), list.ndots);
    list.ndots = std::min(list.ndots, ndots_max);
}

} // namespace

SearchList SearchList::parse(std::string_view resolv_conf, std::string_view host_name) {
    SearchList list;
    std::istringstream lines{std::string(resolv_conf)};
    for (std::string line; std::getline(lines, line);) {
        std::istringstream text{line.substr(0, line.find_first_of("#;"))};
        std::string keyword;
        text >> keyword;
        const std::vector<std::string> words{std::istream_iterator<std::string>{text}, {}};
        if (words.empty()) continue;
        if (keyword == "search") list.domains = words;
        if (keyword == "domain") list.domains = {words.front()};
        if (keyword == "options")
            for (const std::string& option : words) read_option(option, list);
    }
    if (const std::size_t dot = host_name.find('.'); list.domains.empty() && dot != std::string_view::npos)
        list.domains.emplace_back(host_name.substr(dot + 1));
    return list;
}

SearchList SearchList::of_system() {
    auto file = read_text_file("resolver configuration", "/etc/resolv.conf", resolv_conf_bytes_max,
                               FileKind::Regular);
    std::string text = file ? std::move(*file) : std::string{}; // like the system, go on without the file
    if (const char* const domains = std::getenv("LOCALDOMAIN")) text += std::string("\nsearch ") + domains;
    if (const char* const options = std::getenv("RES_OPTIONS")) text += std::string("\noptions ") + options;
    std::array<char, 256> host_name{};
    if (::gethostname(host_name.data(), host_name.size() - 1) != 0) host_name.front() = '\0';
    return parse(text, host_name.data());
}

std::vector<std::string> SearchList::candidates(std::string_view name) const {
    if (name.ends_with('.')) return {std::string(without_final_dot(name))};
    std::vector<std::string> names;
    const auto add = [&](std::string_view domain) {
        std::string full = std::string(name) + (domain.empty() ? "" : ".") + std::string(domain);
        if (full.size() <= name_bytes_max && std::ranges::find(names, full) == names.end())
            names.push_back(std::move(full));
    };
    if (static_cast<std::size_t>(std::ranges::count(name, '.')) >= ndots) add({});
    for (const std::string& domain : domains) add(without_final_dot(domain));
    add({});
    return names;
}

std::vector<Discovery::Nodes> search(const std::string& servers, const SearchList& list,
                                     std::string_view name, std::span<const RecordType> types,
                                     Deadline deadline) {
    const auto has_records = [](const Discovery::Nodes& one) { return one && !one->empty(); };
    const auto has_failed = [](const Discovery::Nodes& one) { return !one; };
    const auto is_silent = [](const Discovery::Nodes& one) { return !one && one.error() == Errc::timed_out; };
    std::optional<std::vector<Discovery::Nodes>> first_failure;
    bool skips_domains = false;
    for (const std::string& candidate : list.candidates(name)) {
        const bool is_as_given = candidate == without_final_dot(name);
        if (skips_domains && !is_as_given) continue;
        std::vector<Query> queries;
        for (const RecordType type : types) queries.push_back({candidate, type});
        auto outcomes = resolve(servers, queries, deadline);
        if (std::ranges::any_of(outcomes, has_records)) return outcomes;
        // As in glibc, silence about a domain ends the list: a later domain may have another host of this
        // name.
        if (!is_as_given && std::ranges::all_of(outcomes, is_silent)) skips_domains = true;
        if (!first_failure && std::ranges::any_of(outcomes, has_failed)) first_failure = std::move(outcomes);
    }
    if (first_failure) return *std::move(first_failure);
    return {types.size(), std::vector<DiscoveredNode>{}};
}

} // namespace muster::platform::dns
