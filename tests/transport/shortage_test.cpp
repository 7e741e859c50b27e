// SPDX-License-Identifier: Apache-2.0
// A node that has no descriptors left uses its reserve. After that it keeps its links, and accepts nobody.
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "harness.hpp"
#include "net/descriptor_reserve.hpp"

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// While one exists, this process can open no descriptor but in the place of another.
class NoDescriptors {
public:
    NoDescriptors() {
        ::getrlimit(RLIMIT_NOFILE, &before_);
        const int highest = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
        fillers_.push_back(highest);
        const rlimit tight{static_cast<rlim_t>(highest) + 64, before_.rlim_max};
        ::setrlimit(RLIMIT_NOFILE, &tight);
        take_free();
    }
    ~NoDescriptors() {
        for (const int filler : fillers_) ::close(filler);
        ::setrlimit(RLIMIT_NOFILE, &before_);
    }
    NoDescriptors(const NoDescriptors&) = delete;
    NoDescriptors& operator=(const NoDescriptors&) = delete;

    /// As an application that leaks them. Returns how many were free.
    std::size_t take_free() {
        const std::size_t before = fillers_.size();
        for (int filler = ::dup(fillers_[0]); filler >= 0; filler = ::dup(filler)) fillers_.push_back(filler);
        return fillers_.size() - before;
    }
    /// Returns its size.
    std::size_t take_reserve() {
        const std::size_t before = fillers_.size();
        for (int filler = 0; (filler = net::open_stream_socket(AF_INET, true)) >= 0;)
            fillers_.push_back(filler);
        return fillers_.size() - before;
    }

private:
    rlimit before_{};
    std::vector<int> fillers_;
};

/// A client that needs no new descriptor to connect.
class BareClient {
public:
    BareClient() : descriptor_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {}
    ~BareClient() { ::close(descriptor_); }
    BareClient(const BareClient&) = delete;
    BareClient& operator=(const BareClient&) = delete;
    bool connect(std::uint16_t port) {
        sockaddr_in to{};
        to.sin_family = AF_INET;
        to.sin_port = htons(port);
        to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        return ::connect(descriptor_, reinterpret_cast<const sockaddr*>(&to), sizeof(to)) == 0;
    }

private:
    int descriptor_;
};

using Shortage = TransportTest;
INSTANTIATE_TEST_SUITE_P(On, Shortage, testing::ValuesIn(real_backends()), backend_name);

} // namespace

TEST_P(Shortage, OfDescriptorsKeepsNoNodeFromDialingOrAcceptingWhileTheReserveLasts) {
    auto a = node();
    auto b = node();
    auto c = node();
    // Once without the limit: clang's -fsanitize=vptr needs descriptors when it meets a class first.
    a->transport->tell(b->address(), Told{}.tell());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1 && metric("net.connections.open") == 2; }));
    {
        NoDescriptors none;
        EXPECT_EQ(net::socket_shortage(), Errc::no_descriptors);
        a->transport->tell(c->address(), Told{}.tell());
        EXPECT_TRUE(run_until([&] { return c->sink->count() == 1; }));
        EXPECT_EQ(metric("transport.accepts.failed"), 0);

        a->transport->quarantine(c->self(), true);
        EXPECT_TRUE(run_until([&] { return metric("net.connections.open") == 2; }));
        EXPECT_EQ(none.take_free(), 0U) << "a closed connection returns its descriptor to the reserve";
        EXPECT_EQ(none.take_reserve(), net::DescriptorReserve::spares_max);
    }
    EXPECT_EQ(net::socket_shortage(), std::nullopt);
    EXPECT_EQ(NoDescriptors{}.take_reserve(), net::DescriptorReserve::spares_max) << "that has refilled it";
    stop(*a);
    stop(*b);
    stop(*c);
    EXPECT_EQ(NoDescriptors{}.take_reserve(), 0U) << "it ends with the last node";
}

TEST_P(Shortage, OfDescriptorsLeavesLinksAloneAndEndsByItself) {
    auto a = node();
    auto b = node();
    auto stranger = node();
    a->transport->tell(b->address(), Told{}.tell());
    // The link moves to a Unix socket. Closing its TCP connection later would end the shortage.
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1 && metric("net.connections.open") == 2; }));
    std::vector<BareClient> waiting(3);
    {
        NoDescriptors none;
        none.take_reserve();
        for (BareClient& client : waiting)
            ASSERT_TRUE(client.connect(*b->address().port)) << "into the backlog";
        ASSERT_TRUE(run_until([&] { return metric("transport.accepts.failed") >= 2; }));
        EXPECT_EQ(logged("transport.accept.failed"), 1U) << "said once, not at each attempt";
        a->transport->tell(b->address(), Told{}.tell());
        EXPECT_TRUE(run_until([&] { return b->sink->count() == 2; })) << "a link that is open stays";
        a->transport->tell(stranger->address(), Told{}.tell());
        EXPECT_TRUE(run_until([&] { return metric("transport.connects.failed") >= 1; }));
        EXPECT_TRUE(a->handler.refused.empty()) << "this node's own lack says nothing about the other";
        EXPECT_EQ(a->handler.count(LinkEvent::EndedWithoutGoodbye) +
                      b->handler.count(LinkEvent::EndedWithoutGoodbye),
                  0U);
    }
    EXPECT_TRUE(run_until([&] { return logged("transport.accept.recovered") == 1; }));
    EXPECT_TRUE(run_until([&] { return metric("net.accept.opened") >= 4; })) << "who waited is taken in";
    EXPECT_TRUE(run_until([&] { return stranger->sink->count() == 1; })) << "and the dial is repeated";
    stop(*a);
    stop(*b);
    stop(*stranger);
}

} // namespace muster::test
