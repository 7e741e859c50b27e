// SPDX-License-Identifier: Apache-2.0
// fuzz_seeds GOLDEN_JSON DIRECTORY: writes the corpora with which the fuzz targets start, one folder a
// target, made of the golden frames and of muster's own messages. Nothing binary is kept in the repository.
#include "../wire/samples.hpp"
#include "check.hpp"
#include "core_script.hpp"
#include "link_script.hpp"
#include "tls_script.hpp"
#include "wire/declaration.hpp"
#include "wire/extensions.hpp"
#include "wire/session_frames.hpp"

#include <boost/json.hpp>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <sstream>

namespace {

using Bytes = std::vector<std::byte>;

Bytes bytes_of_hex(std::string_view hex) {
    Bytes bytes;
    for (std::size_t i = 0; i + 1 < hex.size(); i += 2)
        bytes.push_back(static_cast<std::byte>(std::stoul(std::string(hex.substr(i, 2)), nullptr, 16)));
    return bytes;
}

Bytes body_of(const muster::ClusterFrame& frame) {
    const auto encoded = muster::wire::encode_frame(frame);
    if (!encoded) throw std::runtime_error(encoded.error().message());
    const auto all = encoded->bytes();
    return {all.begin() + muster::wire::frame_header_bytes, all.end()};
}

std::vector<Bytes> golden_bodies(const char* path) {
    std::ifstream file(path);
    std::stringstream text;
    if (!file || !(text << file.rdbuf())) throw std::runtime_error(std::string(path) + " cannot be read");
    std::vector<Bytes> bodies;
    const auto document = boost::json::parse(text.str());
    for (const auto& frame : document.at("frames").as_array()) {
        const auto* hex = frame.as_object().if_contains("frame_hex");
        if (hex == nullptr || hex->as_string().size() > 8192) continue;
        const Bytes bytes = bytes_of_hex(hex->as_string());
        if (bytes.size() > muster::wire::frame_header_bytes)
            bodies.emplace_back(bytes.begin() + muster::wire::frame_header_bytes, bytes.end());
    }
    return bodies;
}

void write(const std::filesystem::path& directory, std::span<const Bytes> seeds) {
    std::filesystem::create_directories(directory);
    std::size_t number = 0;
    for (const Bytes& seed : seeds) {
        std::ofstream file(directory / ("seed-" + std::to_string(number++)), std::ios::binary);
        file.write(reinterpret_cast<const char*>(seed.data()), static_cast<std::streamsize>(seed.size()));
        if (!file) throw std::runtime_error(directory.string() + " cannot be written");
    }
    std::cout << directory.string() << ": " << seeds.size() << " seeds\n";
}

} // namespace

int main(int argc, char** argv) {
    if (argc != 3) {
        std::cerr << "usage: fuzz_seeds GOLDEN_JSON DIRECTORY\n";
        return 2;
    }
    using namespace muster::wire;
    try {
        const std::filesystem::path out = argv[2];
        std::vector<Bytes> messages;
        for (const auto& message : samples::messages()) messages.push_back(body_of(message));
        std::vector<Bytes> frames = golden_bodies(argv[1]);
        const std::size_t golden = frames.size();
        frames.insert(frames.end(), messages.begin(), messages.end());
        frames.push_back(body_of(samples::hello()));
        for (const std::vector<std::byte>& extensions :
             {extensions_with(SameHostOffer{}), extensions_with(SameHostToken{}), extensions_with(Pairing{}),
              extensions_with(Elsewhere{})}) {
            Hello said = samples::hello();
            said.extensions = extensions;
            add_extension(said.extensions, IncarnationProof{});
            frames.push_back(body_of(said));
        }
        frames.push_back(body_of(TellPart{1, 1000, 500, muster::Slice::copy_of("part")}));
        frames.push_back(body_of(Credit{4'194'304, 1000}));
        if (golden == 0) throw std::runtime_error("no golden frame was found");
        write(out / "fuzz_frame", frames);

        std::vector<Bytes> scripts;
        for (const Bytes& message : messages)
            scripts.push_back(fuzz::script_of_bodies(std::span(&message, 1)));
        scripts.push_back(fuzz::script_of_bodies(messages));
        write(out / "fuzz_core", scripts);

        // Each side of a connection: a handshake, and what a peer may say behind it.
        auto hello = samples::hello();
        hello.features = features_required;
        const Hello of_side_channel = hello;
        hello.lane = 0; // only the main link has sessions and proofs
        HelloReply reply;
        reply.answer = HelloAccepted{muster::wire_version_max, features_required};
        reply.cluster_name = hello.cluster_name;
        reply.from = hello.from;
        std::vector<Bytes> links;
        const Bytes goodbye = body_of(Goodbye{GoodbyeReason::Stopping, {}});
        const std::vector<Bytes> dialled{body_of(reply), goodbye};
        links.push_back(muster::transport::fuzz::link_script_of(true, dialled));
        const std::vector<Bytes> aside{body_of(of_side_channel), messages.front(), goodbye};
        links.push_back(muster::transport::fuzz::link_script_of(false, aside));
        for (const Bytes& message : messages) {
            const std::vector<Bytes> accepted{body_of(hello), message, goodbye};
            links.push_back(muster::transport::fuzz::link_script_of(false, accepted));
        }
        std::vector<Bytes> tells{body_of(RemoteTell{"/user/a", "m", {}, std::nullopt})};
        for (std::uint32_t number = 0; number < 3; ++number)
            tells.push_back(body_of(Define{number, "/user/" + std::to_string(number)}));
        tells.push_back(body_of(InternedTell{0, 1, 2, {}}));
        tells.push_back(body_of(TellAll{{0, 2, 0}, 1, 2, {}}));
        tells.push_back(body_of(Define{0, "/user/another"}));
        tells.push_back(body_of(InternedTell{0, 0, std::nullopt, {}}));
        auto offers = hello;
        offers.features = features_offered;
        const Bytes whole =
            body_of(RemoteTell{"/user/a", "m", muster::Slice::copy_of("payload"), std::nullopt});
        const muster::Slice body{whole};
        tells.push_back(body_of(TellPart{1, body.size(), 0, body.sub(0, 9)}));
        tells.push_back(body_of(TellPart{1, body.size(), 9, body.sub(9, body.size() - 9)}));
        reply.answer = HelloAccepted{muster::wire_version_max, features_offered};
        const std::vector<Bytes> granted{body_of(reply), body_of(Credit{1000, 1000}),
                                         body_of(Credit{2000, 1000})};
        links.push_back(muster::transport::fuzz::link_script_of(true, granted));
        // Both speak, and the one that accepted hears the challenge.
        auto both = granted;
        both.insert(both.end(), messages.begin(), messages.end());
        links.push_back(muster::transport::fuzz::link_script_of(true, both));
        const std::vector<Bytes> proven{body_of(offers), body_of(Proof{{std::byte{2}}}),
                                        body_of(Credit{1000, 1000}), goodbye};
        links.push_back(muster::transport::fuzz::link_script_of(false, proven));
        // Over TLS each side proves itself.
        IncarnationProof proof;
        proof.key.front() = std::byte{1};
        offers.extensions = extensions_with(Pairing{});
        add_extension(offers.extensions, proof);
        add_extension(reply.extensions, proof);
        const std::vector<Bytes> proves{body_of(offers), messages.front(), goodbye};
        links.push_back(muster::transport::fuzz::link_script_of(false, proves, true));
        const std::vector<Bytes> member{body_of(offers), body_of(Credit{1000, 1000}), goodbye};
        links.push_back(muster::transport::fuzz::link_script_of(false, member, true));
        const std::vector<Bytes> answers{body_of(reply), messages.front(), goodbye};
        links.push_back(muster::transport::fuzz::link_script_of(true, answers, true));
        std::vector<Bytes> session{body_of(offers)};
        Resumed resumed{true, 1000, {}};
        resumed.lanes.items.fill({.limit = 1000});
        Bytes lane;
        for (const Bytes& tell : tells) {
            lane.resize(lane.size() + frame_header_bytes);
            put_frame_length(lane.data() + lane.size() - frame_header_bytes, tell.size());
            lane.insert(lane.end(), tell.begin(), tell.end());
        }
        const Segment segment{Lane::Ordinary, true, false, static_cast<std::uint32_t>(lane.size())};
        const std::string declared =
            encode_declaration({.key = "order", .type_name = "Order", .shape = "struct<cents:i64>"}, 0);
        for (const SessionFrame& frame :
             std::vector<SessionFrame>{Resume{{}, 1, 1}, resumed, Ack{Lane::Reply, {6, 6, 1, 1000}},
                                       PauseRule{PauseRule::Effect::Paused, true, "/user/"}, ApplyRules{},
                                       IntakeClosing{}, TellsSent{}, Shapes{0, declared}, segment}) {
            Bytes bytes(session_frame_bytes_max + declared.size());
            session.emplace_back(bytes.data() + frame_header_bytes, write_session_frame(bytes.data(), frame));
        }
        links.push_back(muster::transport::fuzz::link_script_of(false, session));
        links.back().insert(links.back().end() - 2, lane.begin(), lane.end()); // right behind the segment
        write(out / "fuzz_link", links);

        write(out / "fuzz_tls", muster::tls::fuzz::tls_scripts());
        const auto texts = [](std::initializer_list<std::string_view> list) {
            std::vector<Bytes> bytes;
            for (const std::string_view text : list) {
                const auto span = std::as_bytes(std::span{text});
                bytes.emplace_back(span.begin(), span.end());
            }
            return bytes;
        };
        const std::string_view put =
            "PUT /cluster/members/h:1 HTTP/1.1\r\nHost: a\r\nContent-Length: 15\r\nContent-Type: ";
        write(out / "fuzz_http",
              texts({"GET /cluster/members?type=a%20b&x=1 HTTP/1.1\r\nHost: a\r\nOrigin: http://a\r\n\r\nGET "
                     "/ HTTP/1.0\r\n\r\n",
                     std::string{put} + "application/x-www-form-urlencoded\r\n\r\noperation=leave",
                     "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 59\r\nContent-Type: "
                     "multipart/form-data; boundary=X\r\n\r\n"
                     "--X\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n--X--\r\n",
                     "PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"}));
        write(out / "fuzz_toml",
              texts({"listen = 'a:1'\nseed = ['a:1', \"b\\u00e9:2\"]\n[management]\nwrites = true\n",
                     "stabel-after = \"\"\"\n2s\"\"\" # no\n", "seed.a.b = {c = 1979-05-27T07:32:00Z}\n"}));

        const std::vector<Bytes> archives{fuzz::sample_archive(), fuzz::sample_evolving_archive()};
        write(out / "fuzz_archive", archives);
    } catch (const std::exception& problem) {
        std::cerr << "fuzz_seeds: " << problem.what() << '\n';
        return 1;
    }
}
