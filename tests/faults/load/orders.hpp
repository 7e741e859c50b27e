// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The typed messages of the load program. The previous release registers them with a Codec, and this one
/// follows the changelog's step: the same name as `manifest`, and no Codec.
#include <chrono>
#include <functional>
#include <memory>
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

} // namespace load

#ifdef PREVIOUS_RELEASE
template <>
inline constexpr bool muster::wire::use_serializer<load::Order> = true;
template <>
inline constexpr bool muster::wire::use_serializer<load::Total> = true;
#endif

namespace load {

/// /user/desk adds up the orders, and replies to an ask with the total.
class Orders {
public:
    explicit Orders(muster::ClusterDaemonHandle& node)
        : typed_(typed_of(node)),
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
    static muster::TypedNode typed_of(muster::ClusterDaemonHandle& node) {
#ifdef PREVIOUS_RELEASE
        const auto types = std::make_shared<muster::wire::Codec>();
        types->add<Order>(Order::manifest).value();
        types->add<Total>(Total::manifest).value();
        return muster::TypedNode{node, types};
#else
        return muster::TypedNode{node};
#endif
    }

    long total_ = 0;
    muster::TypedNode typed_;
    muster::Registration desk_;
    muster::Registration front_;
};

} // namespace load
