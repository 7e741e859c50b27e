// SPDX-License-Identifier: Apache-2.0
#include "feed_workload.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

class FeedWorkload final : public Workload {
public:
    FeedWorkload(World& world, const Excuses& excuses) : world_(world), excuses_(excuses) { tick(); }

    std::shared_ptr<void> start(std::size_t node) override {
        auto process = std::make_shared<Subscriber>(++started_, world_[node]);
        const auto hear = [this, self = process.get()](const Delivery& message) { check(*self, message); };
        process->subscription = process->topics.subscribe(topic, hear).value();
        processes_[process->id] = process;
        return process;
    }

    /// No excuse holds any more, so every node must hear every other.
    void finish() override {
        const Instant began = world_.now();
        for (const auto& subscriber : running_ids())
            for (const auto& publisher : running_ids())
                while (!has_heard_since(subscriber, publisher, began)) {
                    if (world_.now() > began + recovery_max)
                        throw Violation("topic-silent",
                                        fmt::format("after the faults, node {} does not hear node {}",
                                                    find(subscriber)->node, find(publisher)->node),
                                        world_.now());
                    world_.run_for(interval);
                }
        is_finished_ = true;
    }

private:
    static constexpr std::string_view topic = "feed";
    static constexpr Duration interval = 1s;
    static constexpr Duration silence_max = interval + 5s;
    static constexpr Duration recovery_max = 60s;

    struct Heard {
        std::uint64_t number = 0;
        Instant at{};
    };
    struct Subscriber {
        Subscriber(std::uint64_t number, World::Node& host)
            : id(number), node(host.index), topics(Topics::start(host.daemon()).value()) {}

        std::uint64_t id;
        std::size_t node;
        Topics topics;
        std::uint64_t published = 0;
        Instant serves_since = Instant::max(); ///< the maximum while it is excused
        std::map<std::uint64_t, Heard> heard;  ///< by publisher
        Registration subscription;
    };

    std::shared_ptr<Subscriber> find(std::uint64_t id) const {
        const auto found = processes_.find(id);
        return found == processes_.end() ? nullptr : found->second.lock();
    }

    std::vector<std::uint64_t> running_ids() const {
        std::vector<std::uint64_t> ids;
        for (const auto& [id, process] : processes_)
            if (!process.expired()) ids.push_back(id);
        return ids;
    }

    bool has_heard_since(std::uint64_t subscriber, std::uint64_t publisher, Instant since) const {
        return !find(subscriber) || !find(publisher) || find(subscriber)->heard[publisher].at > since;
    }

    void tick() {
        if (is_finished_) return;
        std::erase_if(processes_, [](const auto& entry) { return entry.second.expired(); });
        for (const auto& [id, process] : processes_) publish(*process.lock());
        for (const auto& subscriber : processes_)
            for (const auto& publisher : processes_)
                check_silence(*subscriber.second.lock(), *publisher.second.lock());
        world_.after(interval, [this] { tick(); });
    }

    void publish(Subscriber& self) {
        self.serves_since =
            excuses_.must_serve(self.node) ? std::min(self.serves_since, world_.now()) : Instant::max();
        if (world_[self.node].runtime->paused()) return;
        const std::string payload = fmt::format("{} {}", self.id, self.published + 1);
        if (self.topics.publish(topic, text(payload))) ++self.published;
    }

    void check_silence(Subscriber& self, const Subscriber& publisher) {
        const Instant since =
            std::max({self.serves_since, publisher.serves_since, self.heard[publisher.id].at});
        if (since < world_.now() - silence_max)
            world_.checker().report("topic-silent",
                                    fmt::format("node {} has heard nothing from node {} for {} ms", self.node,
                                                publisher.node, (world_.now() - since) / 1ms));
    }

    void check(Subscriber& self, const Delivery& message) {
        const std::string payload{message.text()};
        const std::uint64_t id = std::stoull(payload);
        const std::uint64_t number = std::stoull(payload.substr(payload.find(' ')));
        const Heard last = std::exchange(self.heard[id], Heard{number, world_.now()});

        const auto publisher = find(id);
        const bool both_served = publisher && std::max(self.serves_since, publisher->serves_since) < last.at;
        if (number <= last.number || (both_served && number != last.number + 1))
            world_.checker().report("topic-lost",
                                    fmt::format("node {} got publication {} of process {} after {}",
                                                self.node, number, id, last.number));
    }

    World& world_;
    const Excuses& excuses_;
    std::map<std::uint64_t, std::weak_ptr<Subscriber>> processes_; ///< by id
    std::uint64_t started_ = 0;
    bool is_finished_ = false;
};

} // namespace

std::unique_ptr<Workload> make_feed_workload(World& world, const Excuses& excuses) {
    return std::make_unique<FeedWorkload>(world, excuses);
}

} // namespace muster::sim
