// SPDX-License-Identifier: Apache-2.0
#include "send_budget.hpp"

#include "loop_context.hpp"
#include <bit>
#include <utility>

namespace muster::net {

SendBudget::Iteration::Iteration(const LoopContext& loop) noexcept
    : budget_(of_this_thread()), outer_(std::exchange(budget_.loop_, &loop)) {
    budget_.iteration_start_.reset();
    budget_.begin();
}

SendBudget::Iteration::~Iteration() {
    budget_.loop_ = outer_;
    budget_.iteration_start_.reset();
    budget_.begin();
}

SendBudget& SendBudget::of_this_thread() noexcept {
    static thread_local SendBudget budget;
    return budget;
}

void SendBudget::begin() noexcept {
    ++number_;
    sends_ = 0;
    is_used_up_ = has_yielded_ = ends_iteration_ = false;
}

Instant SendBudget::now() const noexcept {
    return loop_ ? loop_->now() : Instant{Duration{std::chrono::steady_clock::now().time_since_epoch()}};
}

bool SendBudget::may_go_on() noexcept {
    if (is_used_up_) return false;
    ++sends_;
    if (sends_ == 1)
        began_at_ = now();
    else if (std::has_single_bit(sends_) || sends_ % sends_per_reading == 0)
        is_used_up_ = sends_ >= sends_max || now() - began_at_ >= time_max;
    return !is_used_up_;
}

SendBudget::Ticket SendBudget::on_yield() noexcept {
    return is_used_up_ && std::exchange(has_yielded_, true) ? Ticket{number_} : Ticket::None;
}

void SendBudget::on_resume(Ticket ticket) noexcept {
    if (ticket != Ticket{number_}) return;
    begin();
    ends_iteration_ = true;
}

} // namespace muster::net
