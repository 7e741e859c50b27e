// SPDX-License-Identifier: Apache-2.0
#include "tls_script.hpp"

#include "../support/authority.hpp"
#include "base/ensure.hpp"
#include "script.hpp"
#include "tls/session.hpp"
#include <array>
#include <openssl/err.h>
#include <string>
#include <string_view>

namespace muster::tls::fuzz {
namespace {

using muster::fuzz::Script;
using Step = Session::Step;

enum class Kind : std::uint8_t { Secrets, Handshake, Records, Certificates, Path };
constexpr std::size_t kinds = 5;

constexpr WallTime today{1'800'000'000'000};

const std::shared_ptr<const Credentials>& credentials() {
    static const auto made = Credentials::of_secrets("id " + std::string(64, '7')).value();
    return made;
}

const CertificateTexts& texts() {
    static const CertificateTexts issued =
        Authority{"fuzz"}.issue("127.0.0.1", today + std::chrono::hours{1});
    return issued;
}

const std::shared_ptr<const Credentials>& certificates() {
    static const auto made = texts().load().value();
    return made;
}

std::unique_ptr<Session> session(Side side, const std::shared_ptr<const Credentials>& with = credentials()) {
    static const auto chunks = ChunkPool::create();
    return Session::make(with, side, today, chunks, 4).value();
}

std::string output(Session& from) {
    std::vector<Slice> parts;
    from.take_output(parts);
    std::string text;
    for (const Slice& part : parts) text += part.text();
    return text;
}

std::string_view text_of(std::span<const std::byte> bytes) {
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

void read_secrets(Script& script) {
    const auto loaded = Credentials::of_secrets(text_of(script.bytes(SIZE_MAX)));
    MUSTER_ENSURE(loaded || !loaded.error().advice.empty(), "a bad file is told what is wrong with it");
}

/// One of the three files has any content.
void read_certificates(Script& script) {
    CertificateTexts files = texts();
    std::string* const changed[] = {&files.authorities, &files.chain, &files.key};
    *changed[script.below(3)] = text_of(script.bytes(SIZE_MAX));
    const auto loaded = files.load();
    MUSTER_ENSURE(loaded || (!loaded.error().subject.empty() && !loaded.error().advice.empty()),
                  "a bad file is named, and told what is wrong with it");
}

/// A stranger without the secret, who says anything.
void begin_handshake(Script& script) {
    const auto server = session(Side::Server);
    Step step = Step::NeedsInput;
    while (!script.ended() && step == Step::NeedsInput) {
        const std::span<const std::byte> piece = script.bytes(1 + 8 * std::size_t{script.byte()});
        if (!piece.empty()) server->feed(Slice::copy_of(piece));
        step = server->shake_hands();
        if (step == Step::Knocked) step = server->shake_hands();
        output(*server);
    }
    MUSTER_ENSURE(step != Step::Done, "nobody without the secret gets in");
}

void talk(Script& script) {
    const auto client = session(Side::Client);
    const auto server = session(Side::Server);
    Step done = Step::NeedsInput;
    for (int flight = 0; flight < 2; ++flight) {
        client->shake_hands();
        server->feed(Slice::copy_of(output(*client)));
        done = server->shake_hands();
        if (done != Step::Done) client->feed(Slice::copy_of(output(*server)));
    }
    MUSTER_ENSURE(done == Step::Done, "both have the secret");
    std::string said;
    std::string heard;
    std::string wire;
    std::array<std::byte, 5000> room{};
    while (!script.ended()) {
        const std::string word(1 + script.byte() * std::size_t{script.byte()} / 4,
                               static_cast<char>('a' + said.size() % 26));
        const std::vector<Slice> parts{Slice::copy_of(word)};
        Session::Cursor at;
        while (at.part < parts.size()) MUSTER_ENSURE(client->write(parts, at, 16'384), "it can be said");
        said += word;
        wire += output(*client);
        if (script.chance(40) && !wire.empty()) { // somebody on the path
            const std::size_t place = script.byte() * std::size_t{257} % wire.size();
            wire[place] = static_cast<char>(wire[place] ^ script.byte());
        }
        if (script.chance(20)) wire.erase(0, script.byte());
        const std::size_t size = std::min(wire.size(), std::size_t{1} + script.byte() * std::size_t{64});
        if (size == 0) continue;
        server->feed(Slice::copy_of(std::string_view{wire}.substr(0, size)));
        wire.erase(0, size);
        std::size_t got = 0;
        Step step = Step::Done;
        while ((step = server->read(room, got)) == Step::Done || step == Step::NeedsTurn) {
            heard += text_of(std::span{room}.first(got));
            server->begin_turn();
        }
        MUSTER_ENSURE(said.starts_with(heard), "nothing is heard that was not said, nor in another order");
        if (step == Step::Failed) return;
    }
}

/// What is on its way to one side, and somebody who may change it.
struct Way {
    std::string bytes;

    /// Hands over a piece.
    void pass(Script& script, Session& to) {
        if (bytes.empty()) return;
        const std::size_t place = script.byte() * std::size_t{257} % bytes.size();
        switch (script.byte()) {
        case 0: bytes[place] = static_cast<char>(bytes[place] ^ script.byte()); break;
        case 1: bytes.erase(place, script.byte()); break;
        case 2: bytes.insert(place, bytes, 0, script.byte()); break;
        case 3: bytes.insert(place, text_of(script.bytes(script.byte()))); break;
        default: break;
        }
        const std::size_t size = std::min(bytes.size(), std::size_t{1} + script.byte() * std::size_t{16});
        to.feed(Slice::copy_of(std::string_view{bytes}.substr(0, size)));
        bytes.erase(0, size);
    }
};

/// Both sides have good credentials, and somebody is between them.
void shake_hands_over_a_path(Script& script) {
    const auto& with = script.chance(128) ? certificates() : credentials();
    const auto client = session(Side::Client, with);
    const auto server = session(Side::Server, with);
    Way to_server;
    Way to_client;
    Step client_is = client->shake_hands();
    Step server_is = Step::NeedsInput;
    to_server.bytes = output(*client);
    while (!script.ended()) {
        const bool server_goes_on = server_is == Step::NeedsInput && !to_server.bytes.empty();
        const bool client_goes_on = client_is == Step::NeedsInput && !to_client.bytes.empty();
        if (!server_goes_on && !client_goes_on) return; // each waits for what is lost
        if (server_goes_on) {
            to_server.pass(script, *server);
            server_is = server->shake_hands();
            to_client.bytes += output(*server);
        }
        if (client_is == Step::NeedsInput && !to_client.bytes.empty()) {
            to_client.pass(script, *client);
            client_is = client->shake_hands();
            to_server.bytes += output(*client);
        }
        if (server_is == Step::Failed || client_is == Step::Failed) return;
        if (server_is == Step::Done) break;
    }
    if (server_is != Step::Done) return;
    MUSTER_ENSURE(client_is == Step::Done, "the server hears the client's last word last");
    MUSTER_ENSURE(client->binding() == server->binding(), "there is nobody between the two");
}

std::vector<std::byte> script_of(Kind kind, std::string_view text) {
    std::vector<std::byte> script{static_cast<std::byte>(kind)};
    const auto bytes = std::as_bytes(std::span{text});
    script.insert(script.end(), bytes.begin(), bytes.end());
    return script;
}

} // namespace

void run_tls_script(std::span<const std::byte> bytes) {
    Script script{bytes};
    switch (static_cast<Kind>(script.below(kinds))) {
    case Kind::Secrets: read_secrets(script); break;
    case Kind::Handshake: begin_handshake(script); break;
    case Kind::Records: talk(script); break;
    case Kind::Certificates: read_certificates(script); break;
    case Kind::Path: shake_hands_over_a_path(script); break;
    }
    MUSTER_ENSURE(ERR_peek_error() == 0, "no error is left in OpenSSL's queue");
}

std::vector<std::vector<std::byte>> tls_scripts() {
    const auto client = session(Side::Client);
    client->shake_hands();
    return {script_of(Kind::Secrets,
                      "# two\nold " + std::string(64, '0') + "\nnew " + std::string(128, 'f') + "\n"),
            script_of(Kind::Handshake, "\xff" + output(*client)),
            script_of(Kind::Records, "\x10\x10\xff\xff\x40\x80\x80\xff\xff\xff\x02\x02\x01\x07\x01\xff\x10"),
            script_of(Kind::Certificates, std::string{'\0'} + texts().authorities),
            script_of(Kind::Certificates, "\1" + texts().chain + texts().authorities),
            script_of(Kind::Certificates, "\2" + texts().key),
            // Pieces of any size, with certificates and with a secret.
            script_of(Kind::Path, "\x01" + std::string(120, '\xff')),
            script_of(Kind::Path, "\xff" + std::string(120, '\x10'))};
}

} // namespace muster::tls::fuzz
