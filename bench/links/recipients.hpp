// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The recipients of muster's streams. A message begins with its number, so a gap or a repetition ends the
/// run.
#include <muster/sharding/actors.hpp>

#include "commands.hpp"

namespace muster::bench::links {

using MessageNumber = std::uint64_t;

inline void set_number(std::string& message, MessageNumber number) {
    if (message.size() < sizeof number) fail("a message is too short for its number");
    std::memcpy(message.data(), &number, sizeof number);
}

class StreamReader {
public:
    explicit StreamReader(Arrivals& arrivals) : arrivals_(arrivals) {}

    void read(std::string_view message) {
        MessageNumber number = 0;
        std::memcpy(&number, message.data(), std::min(sizeof number, message.size()));
        if (number != expected_) fail(fmt::format("message {} arrived in place of {}", number, expected_));
        ++expected_;
        arrivals_.add(message.size());
    }

private:
    Arrivals& arrivals_;
    MessageNumber expected_ = 0;
};

struct Chunk {
    static constexpr auto manifest = "chunk";
    std::string bytes;
    void serialize(auto& archive, unsigned) { archive& bytes; }
};

/// Gives the state this size. The reply is its previous size.
struct Resize {
    static constexpr auto manifest = "resize";
    using Reply = std::uint64_t;
    std::uint64_t bytes = 0;
    void serialize(auto& archive, unsigned) { archive& bytes; }
};

struct Document : Actor<Document, Chunk, Resize> {
    struct State {
        std::string text;
        void serialize(auto& archive, unsigned) { archive& text; }
    };

    explicit Document(Arrivals* arrivals) : reader(*arrivals) {}

    void on(const Chunk& chunk) { reader.read(chunk.bytes); }
    std::uint64_t on(const Resize& resize) {
        const std::size_t before = state.text.size();
        state.text.resize(resize.bytes, 'x');
        return before;
    }

    State state;
    StreamReader reader;
};

} // namespace muster::bench::links
