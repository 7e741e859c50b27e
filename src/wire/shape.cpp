// SPDX-License-Identifier: Apache-2.0
#include "shape.hpp"

#include <algorithm>
#include <charconv>
#include <muster/hash.hpp>
#include <muster/wire/bytes.hpp>
#include <optional>

namespace muster::wire {
namespace {

struct ShapeWord {
    std::string_view word;
    Shape::Kind kind;
    std::optional<std::size_t> parts = 0; ///< absent: any number
    std::uint64_t bytes = 0;
};

ShapeWord shape_word(std::string_view word) {
    using enum Shape::Kind;
    static constexpr ShapeWord words[]{
        {"bool", Bool, 0, 1},
        {"byte", Byte, 0, 1},
        {"i8", Signed, 0, 1},
        {"i16", Signed, 0, 2},
        {"i32", Signed, 0, 4},
        {"i64", Signed, 0, 8},
        {"i128", Signed, 0, 16},
        {"u8", Unsigned, 0, 1},
        {"u16", Unsigned, 0, 2},
        {"u32", Unsigned, 0, 4},
        {"u64", Unsigned, 0, 8},
        {"u128", Unsigned, 0, 16},
        {"f32", Float, 0, 4},
        {"f64", Float, 0, 8},
        {"char32", Char},
        {"string", String},
        {"enum", Enum},
        {"option", Option, 1},
        {"list", List, 1},
        {"set", Set, 1},
        {"map", Map, 2},
        {"array", Array, 1},
        {"tuple", Tuple, std::nullopt},
        {"variant", Variant, std::nullopt},
        {"struct", Struct, std::nullopt},
        {"class", Class},
        {"actor_address", Actor},
        {"duration", Chrono, 1},
        {"time_point", Chrono, 1},
        {"hh_mm_ss", Chrono, 1},
        {"year", Chrono},
        {"month", Chrono},
        {"day", Chrono},
        {"weekday", Chrono},
        {"year_month", Chrono},
        {"month_day", Chrono},
        {"year_month_day", Chrono},
    };
    const auto* const found = std::ranges::find(words, word, &ShapeWord::word);
    return found != std::end(words) ? *found : ShapeWord{word, Unknown, std::nullopt};
}

/// Throws Failure.
class ShapeParser {
public:
    explicit ShapeParser(std::string_view text) noexcept : text_(text) {}

    std::vector<Shape::Node> parse() && {
        node(token(), 0);
        if (at_ != text_.size()) refuse("text follows the shape");
        return std::move(nodes_);
    }

private:
    [[noreturn]] void refuse(std::string why) const {
        fail(Errc::malformed, "byte " + std::to_string(at_) + " of a shape", std::move(why));
    }
    bool take(char sign) noexcept {
        if (at_ == text_.size() || text_[at_] != sign) return false;
        ++at_;
        return true;
    }
    void expect(char sign) {
        if (!take(sign)) refuse(std::string{"expected "} + sign);
    }
    std::string_view token() {
        const std::size_t end = std::min(text_.find_first_of("<>,:@", at_), text_.size());
        if (end == at_) refuse("expected a word");
        const std::size_t begin = std::exchange(at_, end);
        return text_.substr(begin, end - begin);
    }
    std::uint64_t number(std::string_view digits) const {
        std::uint64_t value = 0;
        const char* const end = digits.data() + digits.size();
        const auto parsed = std::from_chars(digits.data(), end, value);
        if (parsed.ec != std::errc{} || parsed.ptr != end) refuse("expected a number");
        return value;
    }

    /// Returns its place in nodes_.
    std::size_t node(std::string_view word, std::size_t depth) {
        if (depth == Shape::depth_max) refuse("it is nested too deeply");
        if (word.starts_with('#')) {
            const std::uint64_t defined = number(word.substr(1));
            if (defined >= defined_.size()) refuse("no struct or variant has this number yet");
            return defined_[defined];
        }
        const ShapeWord known = shape_word(word);
        const std::size_t place = nodes_.size();
        nodes_.emplace_back();
        if (known.kind == Shape::Kind::Struct || known.kind == Shape::Kind::Variant)
            defined_.push_back(place);

        Shape::Node parsed{.kind = known.kind, .word = std::string{word}, .size = known.bytes};
        if (take('<') && !take('>')) arguments(parsed, depth);
        if (known.parts && parsed.parts.size() != *known.parts)
            refuse(parsed.word + " takes " + std::to_string(*known.parts) + " types");
        nodes_[place] = std::move(parsed);
        return place;
    }

    void arguments(Shape::Node& parsed, std::size_t depth) {
        if (parsed.kind == Shape::Kind::Array) parsed.size = number(token());
        if (parsed.kind == Shape::Kind::Chrono) parsed.unit = token();
        if (parsed.kind == Shape::Kind::Array || parsed.kind == Shape::Kind::Chrono) expect(',');
        do {
            std::string_view word = token();
            const std::string name{take(':') ? std::exchange(word, token()) : ""};
            if (parsed.kind == Shape::Kind::Enum)
                parsed.enumerators.push_back(
                    {name, std::string{word}, std::string{take('@') ? token() : ""}});
            else
                parsed.parts.push_back({name, node(word, depth + 1)});
        } while (take(','));
        expect('>');
    }

    const std::string_view text_;
    std::size_t at_ = 0;
    std::vector<Shape::Node> nodes_;
    std::vector<std::size_t> defined_;
};

} // namespace

result<Shape> Shape::parse(std::string_view text) try {
    if (text.size() > text_bytes_max) return Error{Errc::too_large, "a shape", "it has at most 64 KiB"};
    return Shape{ShapeParser{text}.parse()};
} catch (Failure& failure) {
    return std::move(failure.error());
}

std::uint64_t tag_of_shape(std::string_view text) {
    return std::max<std::uint64_t>(Hasher{"state shape"}.add(text).finish().low >> 1U, 1);
}

} // namespace muster::wire
