// SPDX-License-Identifier: Apache-2.0
/// Every path that ActorAddress::check_path accepts works as a target and as a sender.
#include "base/incarnation_path.hpp"
#include "base/split_mix64.hpp"
#include "node_pair.hpp"
#include <array>

namespace muster::test {
namespace {

/// Texts that mean something in an address, in a URL, or in a path of muster's own.
constexpr auto path_pieces = std::to_array<std::string_view>({"://",
                                                              "/",
                                                              "//",
                                                              ":",
                                                              "@",
                                                              "#12",
                                                              "?a=1",
                                                              "%20",
                                                              " ",
                                                              "..",
                                                              "7",
                                                              "user",
                                                              "東京",
                                                              "[::1]:80",
                                                              "https://example.org",
                                                              "file:///tmp",
                                                              "akka.tcp://test",
                                                              "akka.tcp://test@elsewhere:2551",
                                                              "/temp/ask/",
                                                              "/temp/ask/7",
                                                              "/temp/ask/via/1/",
                                                              "/temp/ask/uid/7/"});

std::string draw_any_path(SplitMix64& random) {
    std::string path = "/";
    for (std::uint64_t pieces = 1 + random() % 6; pieces != 0; --pieces) {
        if (random() % 4 == 0)
            path += static_cast<char>(random() % 128);
        else
            path += path_pieces[random() % path_pieces.size()];
    }
    if (random() % 16 == 0) path.insert(1, ActorAddress::path_bytes_max - path.size(), 'x');
    return path;
}

/// Each of three members serves all paths, and does what the payload says.
struct AnyPath : NodePair {
    using Calls = std::vector<std::string>;

    void SetUp() override {
        start({}, 3);
        for (std::size_t i = 0; i < 3; ++i) {
            const auto serve = [this, i](const Delivery& message) { handle(i, message); };
            handlers.push_back(world[i].node->receive_prefix("/", serve).value());
        }
        for (SplitMix64 random{1}; paths.size() < 400;) {
            std::string drawn = draw_any_path(random);
            // No handler can be registered below the reserved prefix.
            if (ActorAddress::check_path(drawn) && !drawn.starts_with(reserved_path_front))
                paths.push_back(std::move(drawn));
        }
    }
    void handle(std::size_t host, const Delivery& message) {
        const std::string_view order = message.text();
        const ActorAddress target = at(host, message.path());
        calls.push_back(call(target, message.is_question() ? ActorAddress{} : message.sender()));
        if (order == "reply") message.reply(text("done"));
        if (order == "async_reply") message.async_reply(text("done"), 5s, replies.token());
        if (order == "responder") message.responder().reply(text("done"));
        if (order == "forward") message.forward(at(2, message.path()), text("reply")).value();
        if (order == "done") reply_sender = message.raw().sender_path.value_or("");
    }
    ActorAddress at(std::size_t host, std::string_view name) const {
        return ActorAddress::of(world.address_of(host), name).value();
    }
    static std::string call(const ActorAddress& target, const ActorAddress& sender = {}) {
        return target.to_string() + (sender.is_nobody() ? "" : " from " + sender.to_string());
    }
    void send(const ActorAddress& to, std::string_view order, std::string_view sender) {
        Tell message = text(order);
        message.sender_path = sender;
        ASSERT_EQ(node(0).tell(to, message), TellResult::Queued);
    }
    Calls take_calls(std::size_t count) {
        world.run_until([&] { return calls.size() >= count; }, 5s);
        return std::exchange(calls, {});
    }

    std::vector<std::string> paths;
    Calls calls;
    std::string reply_sender; ///< as it has travelled
    std::vector<Registration> handlers;
};

TEST_F(AnyPath, GetsAnAskWhoseReplyArrives) {
    for (const std::string& name : paths) {
        for (const char* const order : {"reply", "async_reply", "responder", "forward"}) {
            Outcomes outcome;
            node(0).async_ask(at(1, name), text(order), 5s, outcome.token());
            ASSERT_TRUE(wait_for(outcome, 1));
            ASSERT_EQ(outcome.succeeded, 1U) << order << ": " << outcome.last_error;
            ASSERT_EQ(take_calls(1).back(), call(at(std::string_view{order} == "forward" ? 2 : 1, name)));
        }
    }
}

TEST_F(AnyPath, IsASenderWithOrWithoutItsAddress) {
    const ActorAddress to = worker(1);
    for (const std::string& name : paths) {
        const ActorAddress sender = at(0, name);
        for (const std::string& spelling : {name, sender.to_string()}) {
            send(to, "reply", spelling);
            ASSERT_EQ(take_calls(2), (Calls{call(to, sender), call(sender, to)}));
        }
    }
}

TEST_F(AnyPath, StaysTheSenderOfAForwardedTell) {
    for (const std::string& name : paths) {
        if (name.size() == ActorAddress::path_bytes_max) continue; // a forward needs room for an address
        const ActorAddress sender = at(0, name);
        send(worker(1), "forward", name);
        ASSERT_EQ(take_calls(3),
                  (Calls{call(worker(1), sender), call(worker(2), sender), call(sender, worker(2))}));
    }
}

TEST_F(AnyPath, IsTheSenderOfAReply) {
    for (const std::string& name : paths) {
        const ActorAddress to = at(1, name);
        for (const char* const order : {"reply", "async_reply"}) {
            send(to, order, path);
            ASSERT_EQ(take_calls(2), (Calls{call(to, worker(0)), call(worker(0), to)}));
            ASSERT_EQ(reply_sender, name);
        }
    }
}

TEST_F(AnyPath, SurvivesTheTextOfAnAddressButIsNoneItself) {
    for (const std::string& name : paths) {
        ASSERT_EQ(ActorAddress::parse(at(0, name).to_string()).value(), at(0, name));
        ASSERT_EQ(ActorAddress::parse(name).error().advice, R"(use "protocol://system@host:port/path")")
            << name;
    }
}

} // namespace
} // namespace muster::test
