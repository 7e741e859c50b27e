// SPDX-License-Identifier: Apache-2.0
#include "greeting.hpp"

#include "transport/common/context.hpp"
#include "transport/link/frame_reader.hpp"
#include "transport/link/handshake.hpp"
#include <utility>
#include <vector>

namespace muster::transport {

net::Task<std::optional<Greeting>> greet(Context& context, std::shared_ptr<net::Connection> connection,
                                         wire::Hello hello) {
    std::unique_ptr<PeerProof> proof;
    const UniqueAddress mine = hello.from;
    if (context.guard) {
        auto secured = co_await Guard::secure(connection, hello.to, *context.guard, context.reporter);
        if (!secured) {
            context.refused_by_tls(secured.error(), hello.to.to_string(), LogLevel::Info);
            co_return std::nullopt;
        }
        proof = context.guard->proof_of(*connection, context.reporter);
    }
    if (proof) proof->sign(hello);
    auto encoded = wire::encode_frame(std::move(hello), wire::frame_bytes_max_default);
    if (!encoded) co_return std::nullopt;
    const std::vector<Slice> parts{std::move(*encoded)};
    auto sent = co_await connection->send(parts);
    if (!sent) co_return std::nullopt;
    FrameReader reader{context.options.unauthenticated_bytes_max};
    FrameReader::Frame frame;
    FrameReader::Next next = FrameReader::Next::NeedMore;
    while ((next = reader.next(frame)) == FrameReader::Next::NeedMore) {
        auto received = co_await connection->receive();
        if (!received) co_return std::nullopt;
        reader.feed(std::move(*received));
    }
    if (next == FrameReader::Next::TooLarge) co_return std::nullopt;
    auto reply = read_reply(Slice{frame.body, frame.owner});
    if (!reply) co_return std::nullopt;
    if (const auto why = proof ? proof->objection(*reply, mine) : std::nullopt) {
        context.refused_by_tls(*why, reply->from.address().to_string(), LogLevel::Warning);
        co_return std::nullopt;
    }
    co_return Greeting{std::move(*reply), reader.take_rest()};
}

} // namespace muster::transport
