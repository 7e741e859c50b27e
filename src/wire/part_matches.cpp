// SPDX-License-Identifier: Apache-2.0
/// Elements are numbered, so that equal ones have the same number, and the two rows of numbers are paired.
/// That is done from the front and from the back. Where the results differ, the bytes allow both readings.
#include "part_matches.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <numeric>

namespace muster::wire {
namespace {

using Numbers = std::vector<std::size_t>;
constexpr std::size_t unpaired = PartMatches::none;

/// Pairs a longest common subsequence (Myers, An O(ND) Difference Algorithm and Its Variations). Pairs
/// nothing if the rows differ in more than `edits_max` places.
Numbers pair_subsequence(const Numbers& before, const Numbers& after) {
    constexpr std::ptrdiff_t edits_max = 64;
    using Reach = std::array<std::ptrdiff_t, 2 * edits_max + 3>; // the furthest x on each diagonal x - y
    const auto slot = [](std::ptrdiff_t diagonal) {
        return static_cast<std::size_t>(diagonal + edits_max + 1);
    };
    const auto previous = [&](const Reach& reach, std::ptrdiff_t k, std::ptrdiff_t edits) {
        return k == -edits || (k != edits && reach.at(slot(k - 1)) < reach.at(slot(k + 1))) ? k + 1 : k - 1;
    };
    const std::ptrdiff_t width = std::ssize(before);
    const std::ptrdiff_t height = std::ssize(after);

    std::vector<Reach> rounds;
    Reach reach{};
    for (bool is_done = false; !is_done;) {
        const std::ptrdiff_t edits = std::ssize(rounds);
        if (edits > edits_max) return Numbers(after.size(), unpaired);
        rounds.push_back(reach);
        for (std::ptrdiff_t k = -edits; k <= edits && !is_done; k += 2) {
            const std::ptrdiff_t from = previous(reach, k, edits);
            std::ptrdiff_t x = reach.at(slot(from)) + (from < k ? 1 : 0);
            while (x < width && x - k < height && before.begin()[x] == after.begin()[x - k]) ++x;
            reach.at(slot(k)) = x;
            is_done = x >= width && x - k >= height;
        }
    }

    Numbers sources(after.size(), unpaired);
    for (std::ptrdiff_t x = width, k = width - height; !rounds.empty(); rounds.pop_back()) {
        const std::ptrdiff_t from = previous(rounds.back(), k, std::ssize(rounds) - 1);
        const std::ptrdiff_t start = rounds.back().at(slot(from));
        for (; x > start + (from < k ? 1 : 0); --x)
            sources.begin()[x - k - 1] = static_cast<std::size_t>(x - 1);
        x = start;
        k = from;
    }
    return sources;
}

struct ElementPairs {
    /// Both rows hold numbers below `kinds`.
    static ElementPairs from_front(const Numbers& before, const Numbers& after, std::size_t kinds,
                                   bool is_sequence) {
        ElementPairs pairs{is_sequence ? pair_subsequence(before, after) : Numbers(after.size(), unpaired),
                           std::vector<bool>(before.size())};
        for (const std::size_t source : pairs.sources)
            if (source != unpaired) pairs.remains[source] = true;

        std::vector<Numbers> free(kinds);
        for (std::size_t i = before.size(); i-- > 0;)
            if (!pairs.remains[i]) free[before[i]].push_back(i);
        for (std::size_t i = 0; i < after.size(); ++i) {
            Numbers& equals = free[after[i]];
            if (pairs.sources[i] != unpaired || equals.empty()) continue;
            pairs.sources[i] = equals.back();
            pairs.remains[equals.back()] = true;
            pairs.has_moves = true;
            equals.pop_back();
        }
        return pairs;
    }

    static ElementPairs from_back(const Numbers& before, const Numbers& after, std::size_t kinds) {
        ElementPairs pairs =
            from_front({before.rbegin(), before.rend()}, {after.rbegin(), after.rend()}, kinds, true);
        std::ranges::reverse(pairs.sources);
        pairs.remains = std::vector<bool>(pairs.remains.rbegin(), pairs.remains.rend());
        for (std::size_t& source : pairs.sources)
            if (source != unpaired) source = before.size() - 1 - source;
        return pairs;
    }

    /// As PartMatches::replaced, in any order.
    void add_replaced(Numbers& replaced) const {
        // A new element follows or precedes this earlier one. The last entry stands for the row's ends.
        const std::size_t end = remains.size();
        std::vector<bool> is_followed(end + 1);
        std::vector<bool> is_preceded(end + 1);
        std::size_t neighbour = end;
        for (const std::size_t source : sources)
            source == unpaired ? void(is_followed[neighbour] = true) : void(neighbour = source);
        neighbour = end;
        for (std::size_t i = sources.size(); i-- > 0;)
            sources[i] == unpaired ? void(is_preceded[neighbour] = true) : void(neighbour = sources[i]);

        for (std::size_t first = 0, last = 0; first < end; first = ++last) {
            while (last < end && !remains[last]) ++last;
            if (is_followed[first == 0 ? end : first - 1] || is_preceded[last])
                for (std::size_t i = first; i < last; ++i) replaced.push_back(i);
        }
    }

    Numbers sources;
    std::vector<bool> remains; ///< for each earlier element
    bool has_moves = false;    ///< some were paired out of their order, so neighbours prove nothing
};

std::vector<Numbers> thinned_groups(const Numbers& before, std::size_t kinds, const ElementPairs& front,
                                    const ElementPairs& back) {
    std::vector<Numbers> groups(kinds);
    for (std::size_t i = 0; i < before.size(); ++i) groups[before[i]].push_back(i);
    const auto remains = [&](std::size_t i) -> bool { return front.remains[i]; };
    const auto is_settled = [&](std::size_t i) {
        return !front.has_moves && !back.has_moves && front.remains[i] == back.remains[i];
    };
    for (Numbers& equals : groups) {
        if (std::ranges::all_of(equals, remains) || std::ranges::none_of(equals, remains)) equals.clear();
        while (!equals.empty() && is_settled(equals.back())) equals.pop_back();
        equals.erase(equals.begin(), std::ranges::find_if_not(equals, is_settled));
    }
    std::erase(groups, Numbers{});
    return groups;
}

} // namespace

PartMatches PartMatches::in_order(std::size_t parts) {
    PartMatches matches{.sources = Numbers(parts)};
    std::iota(matches.sources.begin(), matches.sources.end(), std::size_t{0});
    return matches;
}

PartMatches PartMatches::of(const Shape& shape, const Shape::Node& node, const SplitValue& before,
                            const SplitValue& after) {
    if (node.is_object() || node.kind == Shape::Kind::Tuple) return in_order(after.parts.size());

    const std::size_t stride = node.kind == Shape::Kind::Map ? 2 : 1;
    std::map<std::pair<std::size_t, Hash128>, std::size_t> kinds;
    const auto numbers_of = [&](const SplitValue& value) {
        Numbers numbers;
        for (std::size_t i = 0; i < value.parts.size(); i += stride) {
            const ValuePart& part = value.parts[i];
            const std::pair identity{part.index,
                                     known_digest(shape, shape[node.parts[part.index]], part.bytes)};
            numbers.push_back(kinds.try_emplace(identity, kinds.size()).first->second);
        }
        return numbers;
    };
    const Numbers earlier = numbers_of(before);
    const Numbers later = numbers_of(after);
    const bool is_sequence = node.kind != Shape::Kind::Map && node.kind != Shape::Kind::Set;
    const ElementPairs front = ElementPairs::from_front(earlier, later, kinds.size(), is_sequence);
    const ElementPairs back = is_sequence ? ElementPairs::from_back(earlier, later, kinds.size()) : front;

    PartMatches matches{.thinned = thinned_groups(earlier, kinds.size(), front, back)};
    for (Numbers& equals : matches.thinned)
        for (std::size_t& element : equals) element *= stride;
    for (const std::size_t source : front.sources)
        for (std::size_t part = 0; part < stride; ++part)
            matches.sources.push_back(source == none ? none : source * stride + part);
    if (is_sequence) {
        front.add_replaced(matches.replaced);
        back.add_replaced(matches.replaced);
        std::ranges::sort(matches.replaced);
    }
    return matches;
}

} // namespace muster::wire
