// SPDX-License-Identifier: Apache-2.0
#include "platform/http/codec.hpp"

#include <gmock/gmock.h>

namespace muster::platform::http {
namespace {

using testing::HasSubstr;

/// "STATUS BODY", or the error's message. The stream ends after `bytes`.
std::string parse_in_pieces(std::string_view bytes, std::size_t piece_bytes) {
    ReplyParser parser;
    std::string body;
    for (std::size_t at = 0; at < bytes.size(); at += piece_bytes) {
        if (const auto fed = parser.feed(bytes.substr(at, piece_bytes)); !fed) return fed.error().message();
        body += parser.take_body();
    }
    if (const auto finished = parser.finish(); !finished) return finished.error().message();
    return std::to_string(parser.head()->status) + ' ' + body;
}

const std::string chunked_head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
const std::string chunked_reply = chunked_head + "2\r\nhe\r\n03;x=y\r\nllo\r\n00\r\nTrailer: 1\r\n\r\n";

TEST(ReplyParser, ReadsEveryFramingInPiecesOfAnySize) {
    for (const std::string& reply : std::initializer_list<std::string>{
             "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello, and more", "HTTP/1.0 200 OK\r\n\r\nhello",
             "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello", chunked_reply,
             chunked_head + "5\r\nhello\r\n0\r\n\r\n"})
        for (std::size_t piece = 1; piece <= reply.size(); ++piece)
            EXPECT_EQ(parse_in_pieces(reply, piece), "200 hello") << reply << piece;
}

TEST(ReplyParser, ReadsAnEmptyChunkedBodyByteByByte) {
    EXPECT_EQ(parse_in_pieces(chunked_head + "0\r\n\r\n", 1), "200 ");
}

TEST(ReplyParser, RefusesEveryTruncation) {
    for (const std::string& reply :
         {chunked_reply, std::string{"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi"}})
        for (std::size_t size = 0; size < reply.size(); ++size)
            EXPECT_THAT(parse_in_pieces(reply.substr(0, size), 1), HasSubstr("closed the connection"))
                << size;
}

TEST(ReplyParser, AnyChangedByteGivesTheSameOutcomeWholeAndInPieces) {
    for (std::size_t at = 0; at < chunked_reply.size(); ++at)
        for (const char c : {'\0', '\r', '\n', ' ', '0', 'f', ';', ':', '"', '\xff'}) {
            std::string reply = chunked_reply;
            reply[at] = c;
            const std::string whole = parse_in_pieces(reply, reply.size());
            const std::string pieces = parse_in_pieces(reply, 1);
            EXPECT_EQ(whole.substr(0, 9), pieces.substr(0, 9)) << at << ' ' << int{c};
        }
}

TEST(ReplyParser, NamesWhatIsMalformed) {
    EXPECT_THAT(parse_in_pieces("SSH-2.0\x1b", 100), HasSubstr("not HTTP: SSH-2.0?"));
    EXPECT_THAT(parse_in_pieces("HTTP/1.1 2x0 OK\r\n\r\n", 100), HasSubstr("bad status"));
    EXPECT_THAT(parse_in_pieces("HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n", 100),
                HasSubstr("Content-Length"));
    EXPECT_THAT(parse_in_pieces(chunked_head + "fffffffffffffffff\r\n", 100), HasSubstr("bad chunk"));
}

TEST(ReplyParser, LimitsEverythingButTheBody) {
    const auto endless = [](std::string reply, std::string_view part) {
        while (reply.size() < 4 * header_bytes_max) reply += part;
        return parse_in_pieces(reply, 5000);
    };
    EXPECT_THAT(endless("HTTP/1.1 200 OK\r\n", "A: b\r\n"), HasSubstr("header exceeds 32768 bytes"));
    EXPECT_THAT(endless(chunked_head + "1;", "x"), HasSubstr("chunk line or trailer exceeds"));
    EXPECT_THAT(endless(chunked_head + "0\r\n", "A: b\r\n"), HasSubstr("chunk line or trailer exceeds"));
    EXPECT_THAT(endless("", "HTTP/1.1 100 Continue\r\n\r\n"), HasSubstr("only interim"));
}

TEST(Serialize, WritesHostBaseAndLength) {
    const auto bytes =
        serialize(*Url::parse("https://[::1]/base/"), {"PUT", "/a", "Bearer t", "text/plain", "hi"});
    EXPECT_EQ(bytes.value(),
              "PUT /base/a HTTP/1.1\r\nHost: [::1]:443\r\nUser-Agent: muster\r\nConnection: close\r\n"
              "Authorization: Bearer t\r\nContent-Type: text/plain\r\nContent-Length: 2\r\n\r\nhi");
}

TEST(Serialize, RefusesLineBreaksAndOversizedFields) {
    const Url url = *Url::parse("h");
    EXPECT_FALSE(serialize(url, {"GET", "/a b", {}, {}, {}}));
    EXPECT_FALSE(serialize(url, {"GET", "/", "t\r\nA: b", {}, {}}));
    EXPECT_FALSE(serialize(url, {"GET", "/", std::string(100'000, 't'), {}, {}}));
}

TEST(HttpUrl, RefusesBadPortsAndNeverRepeatsAPassword) {
    for (const char* const bad : {"h:0", "h:65536", "h:-1", "h:1x", "a b"})
        EXPECT_FALSE(Url::parse(bad)) << bad;
    for (const char* const url : {"https://user:secret@h", "grpc://user:secret@h", "http://user:secret/2@h"})
        EXPECT_THAT(Url::parse(url).error().message(), testing::Not(HasSubstr("secret")));
}

} // namespace
} // namespace muster::platform::http
