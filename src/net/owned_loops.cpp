// SPDX-License-Identifier: Apache-2.0
#include "owned_loops.hpp"

#include "held_loops.hpp"
#include "late_posts.hpp"
#include "loop_holds.hpp"
#include "loop_loan.hpp"
#include "runtime_gate.hpp"
#include "worker_loops.hpp"
#include <utility>

namespace muster::net {

result<void> check_io_loop(std::size_t index, bool is_ending) {
    const std::string subject = "I/O loop " + std::to_string(index);
    if (index >= io_loops_max)
        return Error{Errc::invalid_argument, subject,
                     "a Runtime has at most " + std::to_string(io_loops_max) + " I/O loops"};
    if (is_ending) return Error{Errc::closed, subject, "its Runtime is being destroyed"};
    return {};
}

OwnedLoops::OwnedLoops(Runtime& owner, const RuntimeOptions& options, MakeIoLoop make_io_loop)
    : owner_(owner), idle_(options.idle), resolve_queue_max_(options.resolve_queue_max),
      make_io_loop_(std::move(make_io_loop)) {}

OwnedLoops::~OwnedLoops() { HeldLoops::free_released(); }

template <class Visit>
void OwnedLoops::for_each_loop(const Visit& visit) {
    for (const Loops* const loops : {&workers_, &io_loops_})
        for (const auto& loop : *loops)
            if (loop) visit(*loop);
}

result<Runtime*> OwnedLoops::worker(std::size_t index) {
    const std::scoped_lock lock{mutex_};
    if (auto ok = check_worker(index, is_stopped_); !ok) return std::move(ok).error();
    if (index < workers_.size() && workers_[index]) return workers_[index].get();

    // The owner's metrics of timers and spins describe the loops that do network work.
    const LoopRole role{LoopRole::Kind::Worker, index};
    return launch(workers_, make_epoll_loop(owner_, role, idle_, std::make_shared<Metrics>()));
}

result<Runtime*> OwnedLoops::io_loop(std::size_t index) {
    const std::scoped_lock lock{mutex_};
    if (auto ok = check_io_loop(index, is_stopped_); !ok) return std::move(ok).error();
    if (index < io_loops_.size() && io_loops_[index]) return io_loops_[index].get();

    auto made = make_io_loop_({LoopRole::Kind::IoLoop, index});
    if (made) return launch(io_loops_, std::move(made));
    Error why = std::move(made).error();
    why.subject = "I/O loop " + std::to_string(index) + ": " + why.subject;
    return why;
}

result<Runtime*> OwnedLoops::launch(Loops& loops, result<std::unique_ptr<OwnedLoop>> made) {
    if (!made) return std::move(made).error();
    std::unique_ptr<OwnedLoop> loop = std::move(*made);
    const std::size_t index = loop->role().index;
    if (index >= loops.size()) loops.resize(index + 1);
    if (auto launched = loop->launch(resolve_queue_max_); !launched) return std::move(launched).error();

    loops[index] = std::move(loop);
    if (!workers_.empty()) note_workers();
    return loops[index].get();
}

void OwnedLoops::note_workers() {
    LoopLoan::of(owner_.executor())->note_worker();
    for (const auto& loop : io_loops_)
        if (loop) LoopLoan::of(loop->executor())->note_worker();
}

void OwnedLoops::stop(const Loops& loops) noexcept {
    if (late_posts_) late_posts_->stop();
    {
        const std::scoped_lock lock{mutex_};
        is_stopped_ = true;
    }
    for (const auto& loop : loops)
        if (loop) loop->request_stop();
    for (const auto& loop : loops)
        if (loop) loop->join();
}

void OwnedLoops::terminate(LoopContext& owners_loop) noexcept {
    end_each(&OwnedLoop::terminate, owners_loop);
}

void OwnedLoops::discard_work(LoopContext& owners_loop) noexcept {
    owners_loop.discard_work();
    end_each(&OwnedLoop::discard_work, owners_loop);
}

void OwnedLoops::discard_late_posts(LoopContext& owners_loop) {
    if (!late_posts_) late_posts_ = std::make_shared<LatePosts>();
    late_posts_->serve(owners_loop);
    for_each_loop([this](OwnedLoop& loop) { late_posts_->serve(loop.loop()); });
}

bool OwnedLoops::stay_held(LoopContext& owners_loop) noexcept {
    const auto is_held = [&] {
        bool has_hold = LoopHolds::of(owners_loop).has_any();
        for_each_loop([&](OwnedLoop& loop) { has_hold = has_hold || LoopHolds::of(loop.loop()).has_any(); });
        return has_hold;
    };
    if (!is_held()) return false;
    discard_work(owners_loop);
    if (!is_held()) return false;

    close_lifetime_gate(owners_loop);
    for_each_loop([](OwnedLoop& loop) { close_lifetime_gate(loop.loop()); });
    return true;
}

void OwnedLoops::keep(std::unique_ptr<LoopContext> owners_loop) noexcept {
    for_each_loop([](OwnedLoop& loop) { loop.release_io(); });
    discard_late_posts(*owners_loop);

    auto held = std::make_unique<HeldLoops>();
    held->owners_loop = std::move(owners_loop);
    held->late_posts = std::move(late_posts_);
    for (Loops* const loops : {&workers_, &io_loops_})
        for (auto& loop : *loops)
            if (loop) held->owned.push_back(std::move(loop));
    HeldLoops::keep(std::move(held));
}

void OwnedLoops::end_each(void (OwnedLoop::*end)() noexcept, LoopContext& owners_loop) noexcept {
    for_each_loop([end](OwnedLoop& loop) { (loop.*end)(); });

    // A late post may own an object whose destructor uses any loop, so all are destroyed before the first
    // loop.
    for (bool found_any = true; found_any;) {
        found_any = owners_loop.destroy_late_posts();
        for_each_loop([&found_any](OwnedLoop& loop) { found_any = loop.destroy_late_posts() || found_any; });
    }
}

} // namespace muster::net
