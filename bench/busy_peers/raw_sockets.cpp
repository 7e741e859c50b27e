// SPDX-License-Identifier: Apache-2.0
// The sides without a library. Their servers count the bytes of a request, and never read or copy them.
#include <array>
#include <liburing.h>
#include <sys/epoll.h>

#include "../peers/sockets.hpp"
#include "sides.hpp"

namespace muster::bench::busy_peers {
namespace {

class RawServer {
public:
    RawServer(const Load& load, std::vector<int> sockets)
        : fans_out_(load.mode != Mode::Asks), sockets_(std::move(sockets)), received_(sockets_.size()),
          frame_(load.bytes + frame_overhead) {}

    [[noreturn]] void run_on_epoll() {
        const int epoll = epoll_create1(0);
        for (std::size_t peer = 0; peer < sockets_.size(); ++peer) {
            epoll_event event{EPOLLIN | EPOLLET, {.u64 = peer}};
            if (epoll_ctl(epoll, EPOLL_CTL_ADD, sockets_[peer], &event) != 0)
                fail(program, std::strerror(errno));
        }

        std::vector<std::byte> buffer(frame_.size());
        std::vector<epoll_event> events(sockets_.size());
        const auto send = [this](int socket) { send_all(program, socket, frame_.data(), frame_.size()); };
        for (;;) {
            const int ready = epoll_wait(epoll, events.data(), static_cast<int>(events.size()), -1);
            for (int i = 0; i < ready; ++i) {
                const std::size_t peer = events[static_cast<std::size_t>(i)].data.u64;
                on_bytes(peer, recv(sockets_[peer], buffer.data(), buffer.size(), MSG_DONTWAIT), send);
            }
        }
    }

    [[noreturn]] void run_on_uring() {
        if (io_uring_queue_init(ring_entries, &ring_,
                                IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN) != 0)
            fail(program, "the raw sockets need io_uring of Linux 6.1; pass raw=0 or uring=0");
        io_uring_register_ring_fd(&ring_);
        std::vector<std::byte> buffer(frame_.size());
        const std::atomic_ref tail{provide(buffer)};
        for (std::size_t peer = 0; peer < sockets_.size(); ++peer) start_receive(peer);

        for (io_uring_cqe* completion = nullptr;;) {
            io_uring_submit_and_wait(&ring_, 1);
            for (; io_uring_peek_cqe(&ring_, &completion) == 0; io_uring_cqe_seen(&ring_, completion)) {
                const std::size_t peer = completion->user_data;
                if (peer == failed_send) fail(program, "a raw send has failed");
                if ((completion->flags & IORING_CQE_F_MORE) == 0) start_receive(peer);
                if ((completion->flags & IORING_CQE_F_BUFFER) != 0) ++tail;
                on_bytes(peer, completion->res, [this](int socket) { start_send(socket); });
            }
        }
    }

private:
    static constexpr std::uint16_t ring_entries = 1024; ///< more than a send and a receive for each peer
    static constexpr std::size_t failed_send = SIZE_MAX;

    template <class Send>
    void on_bytes(std::size_t peer, ssize_t bytes, Send send) {
        if (bytes <= 0) return;
        received_[peer] += static_cast<std::size_t>(bytes);
        if (received_[peer] < frame_.size()) return;
        received_[peer] = 0;
        if (!fans_out_) return send(sockets_[peer]);
        for (const int socket : sockets_) send(socket);
    }

    /// Makes all receives go into `buffer`, as on epoll. Returns the tail of the provided buffers.
    std::uint16_t& provide(std::vector<std::byte>& buffer) {
        auto& entries = shared_by_all<std::array<io_uring_buf, ring_entries>>(program);
        entries.fill({reinterpret_cast<std::uintptr_t>(buffer.data()),
                      static_cast<std::uint32_t>(buffer.size()), 0, 0});
        io_uring_buf_reg group{};
        group.ring_addr = reinterpret_cast<std::uintptr_t>(entries.data());
        group.ring_entries = ring_entries;
        if (io_uring_register_buf_ring(&ring_, &group, 0) != 0) fail(program, "the ring takes no buffers");
        entries.front().resv = ring_entries;
        return entries.front().resv;
    }

    io_uring_sqe* next_submission() {
        io_uring_sqe* const sqe = io_uring_get_sqe(&ring_);
        if (sqe == nullptr) fail(program, "the ring is full");
        return sqe;
    }

    void start_receive(std::size_t peer) {
        io_uring_sqe* const sqe = next_submission();
        io_uring_prep_recv_multishot(sqe, sockets_[peer], nullptr, 0, 0);
        sqe->flags = IOSQE_BUFFER_SELECT;
        sqe->buf_group = 0;
        sqe->user_data = peer;
    }

    void start_send(int socket) {
        io_uring_sqe* const sqe = next_submission();
        io_uring_prep_send(sqe, socket, frame_.data(), frame_.size(), MSG_NOSIGNAL | MSG_WAITALL);
        sqe->flags = IOSQE_CQE_SKIP_SUCCESS;
        sqe->user_data = failed_send;
    }

    const bool fans_out_;
    const std::vector<int> sockets_;
    std::vector<std::size_t> received_; ///< of each peer's current request
    const std::vector<std::byte> frame_;
    io_uring ring_{};
};

void run_raw_peers(const Load& load, const std::vector<int>& sockets, std::size_t count) {
    std::vector<std::byte> frame(load.bytes + frame_overhead);
    for (; count != 0; --count) {
        for (std::size_t peer = 0; peer < (load.mode != Mode::Asks ? 1 : sockets.size()); ++peer)
            send_all(program, sockets[peer], frame.data(), frame.size());
        for (const int socket : sockets) receive_all(program, socket, frame.data(), frame.size(), false);
    }
}

/// As muster does within a host.
int with_cubic(int socket) {
    for (const std::string_view name : {"cubic", "reno"})
        if (setsockopt(socket, IPPROTO_TCP, TCP_CONGESTION, name.data(),
                       static_cast<socklen_t>(name.size())) == 0)
            break;
    return socket;
}

} // namespace

std::vector<Side> raw_sides(Processes& processes, const Load& load,
                            const std::vector<std::string>& backends) {
    const Options defaults{program, 0, nullptr};
    std::vector<Side> sides;
    for (const std::string& backend : backends) {
        const BlockingListener listener{program, false};
        std::vector<int> peers, accepted;
        while (peers.size() < load.peers) {
            peers.push_back(with_cubic(listener.connect_one(defaults)));
            accepted.push_back(with_cubic(listener.accept_one(defaults)));
        }
        ServerState& state = fork_server(processes, [&](ServerState&) {
            RawServer server{load, accepted};
            if (backend == "uring") server.run_on_uring();
            server.run_on_epoll();
        });
        for (const int socket : accepted) close(socket);
        const auto run = [load, peers](std::size_t count) { run_raw_peers(load, peers, count); };
        sides.push_back({"raw " + backend, &state, run, [] {}});
    }
    return sides;
}

} // namespace muster::bench::busy_peers
