// SPDX-License-Identifier: Apache-2.0
#include "report.hpp"

#include <charconv>
#include <fmt/format.h>

namespace muster::sharding {
namespace {

std::optional<TypeReport> decode_report_line(std::string_view line) {
    const auto tab = line.find('\t');
    if (tab == std::string_view::npos) return std::nullopt;
    TypeReport type{.name = std::string{line.substr(tab + 1)}};
    std::uint64_t is_host = 0;
    const char* next = line.data();
    for (std::uint64_t* const number :
         {&is_host, &type.count, &type.running, &type.suspended, &type.entities, &type.buffered_bytes}) {
        const auto [end, error] = std::from_chars(next, line.data() + tab, *number);
        if (error != std::errc{} || *end != ' ') return std::nullopt;
        next = end + 1;
    }
    type.is_host = is_host != 0;
    return type;
}

} // namespace

std::string encode_report(std::span<const TypeReport> types) {
    std::string text;
    for (const TypeReport& type : types)
        text += fmt::format("{:d} {} {} {} {} {} \t{}\n", type.is_host, type.count, type.running,
                            type.suspended, type.entities, type.buffered_bytes, type.name);
    return text;
}

std::optional<std::vector<TypeReport>> decode_report(std::string_view text) {
    std::vector<TypeReport> types;
    while (!text.empty()) {
        const auto end = text.find('\n');
        auto type = end == std::string_view::npos ? std::nullopt : decode_report_line(text.substr(0, end));
        if (!type) return std::nullopt;
        types.push_back(*std::move(type));
        text.remove_prefix(end + 1);
    }
    return types;
}

} // namespace muster::sharding
