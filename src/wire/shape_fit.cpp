// SPDX-License-Identifier: Apache-2.0
#include "shape_fit.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <optional>
#include <set>

namespace muster::wire {
namespace {

/// Related shapes pair each node about once, and a shape has fewer nodes than bytes.
constexpr std::size_t node_pairs_max = 4 * Shape::text_bytes_max;

std::string type_text(const Shape::Node& node) {
    if (node.kind == Shape::Kind::Array) return fmt::format("array of {}", node.size);
    if (node.kind == Shape::Kind::Tuple) return fmt::format("tuple of {}", node.parts.size());
    return node.unit.empty() ? node.word : fmt::format("{} in units of {} s", node.word, node.unit);
}

/// Whether the nodes themselves agree, whatever their parts are.
bool is_same_type(const Shape::Node& one, const Shape::Node& other) noexcept {
    using enum Shape::Kind;
    const auto is_small_integer = [](const Shape::Node& node) {
        return (node.kind == Byte || node.kind == Signed || node.kind == Unsigned) && node.size == 1;
    };
    if (one.kind == Class || other.kind == Class) return one.is_object() && other.is_object();
    if (one.kind == Byte || other.kind == Byte) return is_small_integer(one) && is_small_integer(other);
    if (one.kind != other.kind) return false;
    // A varint has no width, and the reader refuses a value that is too large for it.
    if (one.kind == Signed || one.kind == Unsigned) return (one.size == 1) == (other.size == 1);
    if (one.kind == Tuple) return one.parts.size() == other.parts.size();
    return one.word == other.word && one.unit == other.unit && one.size == other.size;
}

/// Where `node` has that name and `other` does not. Alternatives of two namespaces may share a name.
std::optional<std::size_t> own_place_of(const std::string& name, const Shape::Node& node,
                                        const Shape::Node& other) noexcept {
    if (name.empty()) return std::nullopt;
    for (std::size_t i = 0; i < node.parts.size(); ++i)
        if (node.parts[i].name == name && (i >= other.parts.size() || other.parts[i].name != name)) return i;
    return std::nullopt;
}

/// Walks both shapes breadth first, since either may be recursive.
class FitCheck {
public:
    FitCheck(const Shape& written, const Shape& reader, AppendedFields appended) noexcept
        : written_(written), reader_(reader), appended_fields_(appended) {}

    result<void> run(const Shape::Node& written, const Shape::Node& reader, std::string_view root) {
        pairs_.push_back({&written, &reader, 0, std::string{root}});
        for (std::size_t at = 0; at < pairs_.size(); ++at) {
            if (pairs_.size() > node_pairs_max)
                return Error{Errc::mismatch, std::string{root}, "its types differ too much to be compared"};
            if (auto fits = compare(at); !fits) return fits;
        }
        return check_nesting();
    }

private:
    struct Pair {
        const Shape::Node* written;
        const Shape::Node* reader;
        std::size_t parent;
        std::string step; ///< from the parent
    };
    /// Of one name in both shapes.
    struct Places {
        std::size_t written = 0;
        std::size_t reader = 0;
    };

    std::string path_of(std::size_t at) const {
        std::string path = pairs_[at].step;
        while (at != 0) {
            at = pairs_[at].parent;
            path.insert(0, pairs_[at].step);
        }
        return path;
    }

    result<void> compare(std::size_t at) {
        const Shape::Node& written = *pairs_[at].written;
        const Shape::Node& reader = *pairs_[at].reader;
        if (written.kind == Shape::Kind::Unknown || reader.kind == Shape::Kind::Unknown) return {};
        if (!is_same_type(written, reader))
            return Error{Errc::mismatch, path_of(at),
                         fmt::format("it was written as {} and is now {}; restore its type{}",
                                     type_text(written), type_text(reader),
                                     at == 0 ? "" : " and append a new field")};
        if (written.kind != reader.kind) return {};
        if (written.kind == Shape::Kind::Enum) return check_enumerators(at, written, reader);
        if (auto named = check_names(at, written, reader); !named) return named;
        if (appended_fields_ == AppendedFields::Refused && written.kind == Shape::Kind::Struct &&
            written.parts.size() != reader.parts.size())
            return unmatched_field(at, written, reader);
        add_parts(at, written, reader);
        return {};
    }

    Error unmatched_field(std::size_t at, const Shape::Node& written, const Shape::Node& reader) const {
        const bool is_written = written.parts.size() > reader.parts.size();
        return {Errc::mismatch,
                path_of(at) + (is_written ? step_to(written, reader.parts.size())
                                          : step_to(reader, written.parts.size())),
                fmt::format("only the {} has this field, and bincode cannot gain fields; give the new type a "
                            "new manifest",
                            is_written ? "writer" : "reader")};
    }

    result<void> check_enumerators(std::size_t at, const Shape::Node& written,
                                   const Shape::Node& reader) const {
        // Null for a name that is ambiguous, as two long ones may be after they were cut.
        std::map<std::string_view, const Shape::Enumerator*> by_name;
        for (const Shape::Enumerator& now : reader.enumerators)
            if (const auto [entry, is_new] = by_name.emplace(now.name, &now); !is_new)
                entry->second = nullptr;
        for (const Shape::Enumerator& old : written.enumerators) {
            const auto found = by_name.find(old.name);
            if (found == by_name.end() || !found->second) continue;
            const Shape::Enumerator& now = *found->second;
            const std::string& was = old.index.empty() ? old.value : old.index;
            const std::string& is = old.index.empty() || now.index.empty() ? now.value : now.index;
            if (was != is)
                return Error{Errc::mismatch, path_of(at),
                             fmt::format("its enumerator {} was written as {} and is now {}; restore the old "
                                         "enumerators and append new ones",
                                         old.name, was, is)};
        }
        return {};
    }

    /// A place may get a new name, but not one that the other side has at another place.
    result<void> check_names(std::size_t at, const Shape::Node& written, const Shape::Node& reader) const {
        const auto moved = [&](const std::string& name, std::size_t from, std::size_t to) {
            return Error{Errc::mismatch, path_of(at) + '.' + name,
                         fmt::format("it was written as {0} {1} and is now {0} {2}; restore the old {0}s and "
                                     "append new ones",
                                     written.kind == Shape::Kind::Variant ? "alternative" : "field", from + 1,
                                     to + 1)};
        };
        for (std::size_t i = 0; i < std::min(written.parts.size(), reader.parts.size()); ++i) {
            const std::string& was = written.parts[i].name;
            const std::string& is = reader.parts[i].name;
            if (was == is) continue;
            if (const auto to = own_place_of(was, reader, written);
                to && !is_replaced(written, reader, {i, *to}))
                return moved(was, i, *to);
            if (const auto from = own_place_of(is, written, reader);
                from && !is_replaced(written, reader, {*from, i}))
                return moved(is, *from, i);
        }
        return {};
    }

    /// Whether a name has these two places because its field was retired under a longer name, such as
    /// `old_rate` for `rate`, and a field of another type was appended in its stead. With the same type, that
    /// cannot be told from an inserted field.
    bool is_replaced(const Shape::Node& written, const Shape::Node& reader, Places places) const {
        const auto [retired, appended] = std::minmax(places.written, places.reader);
        const Shape::Node& older = places.written < places.reader ? written : reader;
        const Shape::Node& newer = places.written < places.reader ? reader : written;
        if (!accepts_replacements_ || older.kind != Shape::Kind::Struct || appended < older.parts.size() ||
            newer.parts[retired].name.find(older.parts[retired].name) == std::string::npos)
            return false;
        FitCheck types{written_, reader_, appended_fields_};
        types.accepts_replacements_ = false; // or recursive types would be compared for ever
        return !types.run(written_[written.parts[places.written]], reader_[reader.parts[places.reader]], {});
    }

    void add_parts(std::size_t at, const Shape::Node& written, const Shape::Node& reader) {
        const std::size_t common = std::min(written.parts.size(), reader.parts.size());
        for (std::size_t i = 0; i < common; ++i) {
            const std::pair nodes{written.parts[i].node, reader.parts[i].node};
            if (seen_.insert(nodes).second)
                pairs_.push_back(
                    {&written_[written.parts[i]], &reader_[reader.parts[i]], at, step_to(reader, i)});
        }
        if (written.kind != Shape::Kind::Struct) return;
        for (std::size_t i = common; i < written.parts.size(); ++i)
            dropped_.emplace(written.parts[i].name, at);
        for (std::size_t i = common; i < reader.parts.size(); ++i)
            appended_.emplace(reader.parts[i].name, at);
    }

    static std::string step_to(const Shape::Node& node, std::size_t part) {
        using enum Shape::Kind;
        if (!node.parts[part].name.empty()) return '.' + node.parts[part].name;
        if (node.kind == Option || node.kind == Chrono) return "";
        if (node.kind == Map) return part == 0 ? "[key]" : "[]";
        if (node.kind == List || node.kind == Set || node.kind == Array) return "[]";
        return fmt::format("<{}>", part);
    }

    /// A field that leaves the end of one struct for the end of another would silently get its initial value.
    result<void> check_nesting() const {
        for (const auto& [name, from] : dropped_)
            if (const auto to = appended_.find(name); !name.empty() && to != appended_.end())
                return Error{Errc::mismatch, fmt::format("{}.{}", path_of(to->second), name),
                             fmt::format("it was written as a field of {}; move it back", path_of(from))};
        return {};
    }

    const Shape& written_;
    const Shape& reader_;
    const AppendedFields appended_fields_;
    bool accepts_replacements_ = true;
    std::vector<Pair> pairs_;
    std::set<std::pair<std::size_t, std::size_t>> seen_;
    // The trailing fields that only one side has, with the place of their struct in pairs_.
    std::map<std::string_view, std::size_t> dropped_;
    std::map<std::string_view, std::size_t> appended_;
};

} // namespace

result<void> check_fit(const Shape& written, const Shape& reader, std::string_view root,
                       AppendedFields appended) {
    return FitCheck{written, reader, appended}.run(written.root(), reader.root(), root);
}

result<void> check_fit_of_texts(std::string_view written, std::string_view reader, std::string_view root,
                                AppendedFields appended) {
    if (written == reader) return {};
    const auto written_shape = Shape::parse(written);
    const auto reader_shape = Shape::parse(reader);
    if (!written_shape || !reader_shape) return {};
    return check_fit(*written_shape, *reader_shape, root, appended);
}

} // namespace muster::wire
