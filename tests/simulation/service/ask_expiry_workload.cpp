// SPDX-License-Identifier: Apache-2.0
#include "ask_expiry_workload.hpp"

#include <boost/asio/io_context.hpp>
#include <fmt/format.h>
#include <map>
#include <muster/sim/random.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

class AskExpiryWorkload final : public Workload {
public:
    AskExpiryWorkload(World& world, const Scenario& scenario)
        : world_(world), s_(scenario), random_(scenario.seed ^ 0x657870697279ULL) {
        tick();
    }

    std::shared_ptr<void> start(std::size_t node) override {
        const auto handler = [this, node](const Delivery& ask) {
            check(node, ask);
            ask.reply(text("done"));
        };

        auto server = std::make_shared<Server>();
        const MailboxOptions options{.executor = server->executor.get_executor()};
        server->registration = world_[node].daemon().dispatcher().receive(path, handler, options).value();
        servers_[node] = server;
        return server;
    }

    /// A mailbox that no longer runs would hold up the end of its node.
    void finish() override {
        is_finished_ = true;
        run_mailboxes();
        for (const auto& [node, weak] : servers_)
            if (const std::shared_ptr<Server> server = weak.lock()) server->registration = {};
    }

private:
    static constexpr const char* path = "/user/expiring";
    /// The mailboxes run only this often.
    static constexpr std::chrono::milliseconds interval = 250ms;

    struct Server {
        boost::asio::io_context executor;
        Registration registration;
    };

    void run_mailboxes() {
        for (const auto& [node, weak] : servers_) {
            const std::shared_ptr<Server> server = weak.lock();
            if (!server || world_[node].runtime->paused()) continue;
            server->executor.restart();
            server->executor.poll();
        }
    }

    void tick() {
        if (is_finished_) return;
        run_mailboxes();
        if (world_.elapsed() < s_.fault_time && random_.chance(1, 4)) ask_any();
        world_.after(interval, [this] { tick(); });
    }

    void ask_any() {
        World::Node& from = world_[random_.below(world_.size())];
        World::Node& to = world_[random_.below(world_.size())];
        if (!from.running() || from.is_frozen() || !from.snapshot().joined || !to.running()) return;
        const std::chrono::milliseconds timeout = random_.chance(1, 2) ? interval / 2 : 8 * interval;
        const std::string deadline = std::to_string((world_.elapsed() + timeout).count());
        from.daemon().async_ask(to.node->actor(path), text(deadline), timeout,
                                [](const result<Answer>& /*reply*/) {});
    }

    /// The node only estimates the deadline, so both it and the World's clock must say that it has passed.
    void check(std::size_t node, const Delivery& ask) {
        const Duration late = world_.elapsed() - Duration{std::stoll(std::string{ask.text()})};
        if (late > 0s && ask.time_left() == 0ms)
            world_.checker().report(
                "ask-expired",
                fmt::format("node {} handles an ask {} ms after its deadline", node, late / 1ms));
    }

    World& world_;
    const Scenario& s_;
    Random random_;
    std::map<std::size_t, std::weak_ptr<Server>> servers_; ///< by node
    bool is_finished_ = false;
};

} // namespace

std::unique_ptr<Workload> make_ask_expiry_workload(World& world, const Scenario& scenario) {
    return std::make_unique<AskExpiryWorkload>(world, scenario);
}

} // namespace muster::sim
