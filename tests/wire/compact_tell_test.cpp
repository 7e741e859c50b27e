// SPDX-License-Identifier: Apache-2.0
#include "wire/compact_tell.hpp"

#include "base/split_mix64.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <string>
#include <vector>

namespace muster::wire::compact_test {
namespace {

using Form = CompactText::Form;

/// Draws valid tells, whose views refer to this object.
class DrawnTells {
public:
    DrawnTells() : bytes_(300, '\0') {
        for (char& byte : bytes_) byte = static_cast<char>(random_());
    }

    std::size_t below(std::size_t end) { return random_() % end; }

    CompactTell next() {
        CompactTell tell;
        tell.target = text(static_cast<Form>(1 + below(3)));
        tell.manifest = text(below(2) == 0 ? Form::Number : Form::Inline);
        tell.sender = text(static_cast<Form>(below(4)));
        tell.trace_context = std::as_bytes(std::span{bytes_}).first(below(trace_context_bytes_max + 1));
        tell.payload = std::as_bytes(std::span{bytes_}).last(below(100));
        return tell;
    }

private:
    CompactText text(Form form) {
        if (form == Form::Absent) return {};
        CompactText text{form,
                         static_cast<std::uint32_t>(below(form == Form::Inline ? 200 : compact_texts_max))};
        if (form == Form::Question) text.question = random_();
        text.bytes = bytes_.data() + below(100);
        return text;
    }

    SplitMix64 random_{48};
    std::string bytes_;
};

std::vector<std::byte> body_of(const CompactTell& tell) {
    std::vector<std::byte> frame(compact_frame_bytes(tell));
    std::ranges::copy(tell.payload, write_compact_head(frame.data(), tell, frame.size()));
    return {frame.begin() + frame_header_bytes, frame.end()};
}

bool is_same(const CompactText& a, const CompactText& b) {
    return a.form == b.form && a.value == b.value && a.question == b.question &&
           (a.form != Form::Inline || std::equal(a.bytes, a.bytes + a.value, b.bytes));
}

TEST(CompactTellProperty, ParsingReturnsWhatWasWritten) {
    DrawnTells drawn;
    for (int round = 0; round < 2000; ++round) {
        const CompactTell tell = drawn.next();
        const std::vector<std::byte> body = body_of(tell);
        CompactTell parsed;
        ASSERT_TRUE(parse_compact_tell(body, parsed)) << round;
        ASSERT_TRUE(is_same(tell.target, parsed.target) && is_same(tell.manifest, parsed.manifest) &&
                    is_same(tell.sender, parsed.sender))
            << round;
        ASSERT_TRUE(std::ranges::equal(tell.trace_context, parsed.trace_context)) << round;
        ASSERT_TRUE(std::ranges::equal(tell.payload, parsed.payload)) << round;
    }
}

TEST(CompactTellProperty, ADamagedFrameIsRefusedOrEncodesToItself) {
    DrawnTells drawn;
    int refused = 0;
    constexpr int rounds = 10'000;
    for (int round = 0; round < rounds; ++round) {
        std::vector<std::byte> whole = body_of(drawn.next());
        const std::size_t at = drawn.below(compact_head_bytes);
        whole[at] ^= static_cast<std::byte>(1U << drawn.below(8));
        // A copy of the exact size, so that ASan sees any read beyond it.
        const auto size =
            static_cast<std::ptrdiff_t>(round % 2 == 0 ? whole.size() : drawn.below(whole.size()));
        const std::vector<std::byte> body(whole.begin(), whole.begin() + size);
        if (CompactTell parsed; parse_compact_tell(body, parsed))
            ASSERT_EQ(body_of(parsed), body) << round;
        else
            ++refused;
    }
    EXPECT_GT(refused, rounds / 10);
    EXPECT_LT(refused, rounds * 9 / 10);
}

} // namespace
} // namespace muster::wire::compact_test
