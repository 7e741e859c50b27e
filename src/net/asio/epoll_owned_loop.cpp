// SPDX-License-Identifier: Apache-2.0
#include "net/owned_loop.hpp"
#include "sockets.hpp"
#include <utility>

namespace muster::net {
namespace {

class EpollOwnedLoop final : public OwnedLoop {
public:
    EpollOwnedLoop(Runtime& owner, LoopRole role, std::unique_ptr<epoll::EpollLoop> loop,
                   const IdlePolicy& idle, std::shared_ptr<Metrics> registry)
        : OwnedLoop(owner, role, *loop, loop->owner()), epoll_(std::move(loop)),
          shared_(std::make_shared<epoll::Shared>(*epoll_, std::move(registry))) {
        epoll_->configure(idle, shared_->metrics);
    }

    std::string_view backend() const noexcept override { return "epoll"; }
    Task<result<std::unique_ptr<Connection>>> connect(Endpoint to, ConnectOptions options) override {
        return epoll::connect(shared_, to, options);
    }
    result<std::unique_ptr<Listener>> listen(Endpoint at, ListenOptions options) override {
        return epoll::listen(shared_, at, options);
    }
    result<std::unique_ptr<Connection>> adopt(DetachedSocket& socket) override {
        return epoll::adopt(shared_, socket);
    }
    void release_io() noexcept override { epoll_->release_io(); }

private:
    void close_loop() noexcept override { epoll_->terminate(); }

    std::unique_ptr<epoll::EpollLoop> epoll_;
    std::shared_ptr<epoll::Shared> shared_;
};

} // namespace

result<std::unique_ptr<OwnedLoop>> make_epoll_loop(Runtime& owner, LoopRole role, const IdlePolicy& idle,
                                                   std::shared_ptr<Metrics> metrics) {
    auto loop = epoll::EpollLoop::create();
    if (!loop) return std::move(loop).error();
    return std::make_unique<EpollOwnedLoop>(owner, role, std::move(*loop), idle, std::move(metrics));
}

} // namespace muster::net
