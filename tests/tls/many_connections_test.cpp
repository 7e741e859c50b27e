// SPDX-License-Identifier: Apache-2.0
// Nothing of a connection outlives it, however it ended. MUSTER_TEST_CONNECTIONS says how many there are.
#include "pki.hpp"
#include "tls/session.hpp"
#include <array>
#include <atomic>
#include <cstdlib>
#include <dlfcn.h>
#include <fstream>
#include <gtest/gtest.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <unistd.h>

namespace muster::test {
namespace {

using tls::Session;
using tls::Side;
using Step = tls::Session::Step;
using Shared = std::shared_ptr<const tls::Credentials>;

constexpr int connections_default = 400;

/// Blocks that OpenSSL holds. Counted from before its first one.
std::atomic<long> blocks{0};
void* take(std::size_t size, const char* /*file*/, int /*line*/) {
    void* const block = std::malloc(size);
    if (block != nullptr) ++blocks;
    return block;
}
void give_back(void* block, const char* /*file*/, int /*line*/) {
    if (block != nullptr) --blocks;
    std::free(block);
}
void* resize(void* block, std::size_t size, const char* file, int line) {
    if (block == nullptr) return take(size, file, line);
    if (size != 0) return std::realloc(block, size);
    give_back(block, file, line);
    return nullptr;
}
const bool is_counted = CRYPTO_set_mem_functions(take, resize, give_back) == 1;

long resident_bytes() {
    std::ifstream file("/proc/self/statm");
    long pages = 0;
    long resident = 0;
    file >> pages >> resident;
    return resident * ::sysconf(_SC_PAGESIZE);
}

enum class Ending : std::uint8_t { InOrder, Silent, InTheHandshake, Refused, Changed, Count };

class Connections {
public:
    Connections(Shared good, Shared bad) : good_(std::move(good)), bad_(std::move(bad)) {}

    void make_one(Ending ending) {
        const auto client = session(ending == Ending::Refused ? bad_ : good_, Side::Client);
        const auto server = session(good_, Side::Server);
        EXPECT_EQ(client->shake_hands(), Step::NeedsInput);
        pass(*client, *server);
        server->shake_hands();
        if (ending == Ending::InTheHandshake) return;
        pass(*server, *client);
        const Step client_is = client->shake_hands();
        pass(*client, *server);
        const bool is_good = client_is == Step::Done && server->shake_hands() == Step::Done;
        EXPECT_EQ(is_good, ending != Ending::Refused);
        if (!is_good || ending == Ending::Silent) return;
        const std::vector<Slice> said{Slice::copy_of("there")};
        Session::Cursor at;
        EXPECT_TRUE(client->write(said, at, 1000));
        if (ending == Ending::InOrder) client->finish();
        pass(*client, *server, ending == Ending::Changed);
        std::size_t got = 0;
        std::array<std::byte, 100> room{};
        EXPECT_EQ(server->read(room, got), ending == Ending::Changed ? Step::Failed : Step::Done);
    }

private:
    std::unique_ptr<Session> session(const Shared& credentials, Side side) {
        return Session::make(credentials, side, today, chunks_).value();
    }
    static void pass(Session& from, Session& to, bool changes = false) {
        std::vector<Slice> parts;
        from.take_output(parts);
        std::string bytes;
        for (const Slice& part : parts) bytes += part.text();
        if (bytes.empty()) return;
        if (changes) bytes.back() = static_cast<char>(bytes.back() ^ 1);
        to.feed(Slice::copy_of(bytes));
    }

    Shared good_;
    Shared bad_;
    std::shared_ptr<ChunkPool> chunks_ = ChunkPool::create();
};

} // namespace

TEST(ManyConnections, LeaveNothingBehind) {
    ASSERT_TRUE(is_counted) << "OpenSSL had memory before";
    const char* const wanted = std::getenv("MUSTER_TEST_CONNECTIONS");
    const int connections = wanted != nullptr ? std::stoi(wanted) : connections_default;
    const Folder folder;
    const Authority authority{folder};
    const Authority foreign{folder, "foreign"};
    Connections of_each[] = {
        {authority.credentials("node"), foreign.credentials("stranger")},
        {secrets(folder, "one " + secret_of('1')), secrets(folder, "one " + secret_of('2'))}};
    const auto make = [&of_each](int count) {
        for (int i = 0; i < count; ++i)
            of_each[i % 2].make_one(static_cast<Ending>(i / 2 % static_cast<int>(Ending::Count)));
    };
    make(connections / 10); // what OpenSSL makes once
    const long blocks_before = blocks;
    const long resident_before = resident_bytes();
    make(connections);
    EXPECT_EQ(blocks, blocks_before);
    EXPECT_EQ(ERR_peek_error(), 0UL) << "an error is left in OpenSSL's queue";
    const long grown = resident_bytes() - resident_before;
    RecordProperty("resident_bytes_grown", std::to_string(grown));
    std::cout << connections << " connections: " << grown / 1024 << " KiB more are resident\n";
    const bool has_asan = ::dlsym(RTLD_DEFAULT, "__asan_init") != nullptr; // its quarantine grows
    if (!has_asan) {
        EXPECT_LT(grown, 8L * 1024 * 1024);
    }
}

} // namespace muster::test
