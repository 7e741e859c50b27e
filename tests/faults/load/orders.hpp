// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The typed messages of the load program.
#include <chrono>
#include <functional>
#include <muster/node/typed.hpp>
#include <utility>

namespace load {

struct Order {
    static constexpr auto manifest = "order";
    long cents = 0;
    muster::ActorAddress desk{}; ///< where /user/front forwards it
};
struct Total {
    static constexpr auto manifest = "total";
    long cents = 0;
};

/// /user/desk adds up the orders, and replies to an ask with the total.
class Orders {
public:
    explicit Orders(muster::ClusterDaemonHandle& node)
        : typed_(node),
          desk_(typed_
                    .receive<Order>("/user/desk",
                                    [this](const Order& order) { return Total{total_ += order.cents}; })
                    .value()),
          front_(typed_
                     .receive<Order>("/user/front",
                                     [](const Order& order, const muster::Delivery& tell) {
                                         tell.forward(order.desk).value();
                                     })
                     .value()) {}

    /// Sends the order twice: as a tell, and then as an ask.
    void send(const muster::ActorAddress& to, const Order& order,
              std::function<void(muster::result<Total>)> done) {
        typed_.try_tell(to, order).value();
        typed_.async_ask<Total>(to, order, std::chrono::seconds{20}, std::move(done));
    }

private:
    long total_ = 0;
    muster::TypedNode typed_;
    muster::Registration desk_;
    muster::Registration front_;
};

} // namespace load
