// SPDX-License-Identifier: Apache-2.0
/// The rows of routing by key, watches, observers and topics.
#include "large_view.hpp"
#include "rows.hpp"
#include <array>
#include <muster/sharding/topics.hpp>

namespace muster::bench {
namespace {

using namespace std::chrono_literals;

double owner_of_key(std::size_t members) {
    const LargeView view{members};
    return cpu_per(2000, [&] {
        for (std::size_t n = 0; n < 2000; ++n) require(view.node.snapshot().owner_of(key_of(n)).has_value());
    });
}

/// Makes so many registrations, and then ends them.
double life_of_registration(Cluster& cluster, std::size_t count, const std::function<Registration()>& make) {
    return cpu_per(count, [&] {
        std::vector<Registration> all;
        for (std::size_t n = 0; n < count; ++n) all.push_back(make());
        cluster.run_for(10ms);
        all.clear();
        cluster.run_for(10ms);
    });
}

double watch_of_unreachable_node(std::size_t count) {
    Cluster cluster{3};
    const UniqueAddress lost = cluster.node(2).unique_address();
    cluster.power_off(2);
    cluster.await([&] { return cluster.node().snapshot().available_members().size() == 2; });
    return life_of_registration(cluster, count,
                                [&] { return cluster.node().watch_node(lost, [](NodeFate) {}); });
}

double metadata_observer(std::size_t count) {
    Cluster cluster{1};
    return life_of_registration(cluster, count,
                                [&] { return cluster.node().on_metadata([](const MetadataChanged&) {}); });
}

double session_observer(std::size_t count) {
    Cluster cluster{1};
    return life_of_registration(cluster, count,
                                [&] { return cluster.node().on_session_ended([](const SessionEnd&) {}); });
}

/// Filters that match no topic of publication(), although two in three begin as those do.
std::vector<Registration> other_filters(Cluster& cluster, Topics& subscriber, std::size_t count) {
    std::vector<Registration> subscriptions;
    std::size_t confirmed = 0;
    for (std::size_t n = 0; n < count; ++n) {
        const std::array texts{"users/" + key_of(n) + "/+/alarms", "+/+/" + key_of(n) + "/#",
                               key_of(n) + "/#"};
        const TopicFilter filter{texts[n % texts.size()]};
        subscriptions.push_back(
            subscriber.subscribe(filter, [](const Delivery&) { require(false); }).value());
        subscriber.async_subscribed(filter, 1min, [&](const result<void>& known) {
            require(known.has_value());
            ++confirmed;
        });
    }
    cluster.await([&] { return confirmed == count; });
    return subscriptions;
}

double publication(std::size_t topics, std::size_t filters) {
    Cluster cluster{2};
    const Topics publisher = Topics::start(cluster.node(0)).value();
    Topics subscriber = Topics::start(cluster.node(1)).value();
    std::size_t handled = 0;
    std::vector<std::string> names;
    std::vector<Registration> subscriptions;
    for (std::size_t n = 0; n < topics; ++n)
        subscriptions.push_back(subscriber
                                    .subscribe(names.emplace_back("users/" + key_of(n) + "/news"),
                                               [&](const Delivery&) { ++handled; })
                                    .value());
    for (const std::string& name : names)
        cluster.await([&] { return publisher.subscribing_nodes(name) == 1; });
    const std::vector<Registration> others = other_filters(cluster, subscriber, filters);

    const std::string text(64, 'x');
    const Tell message{.manifest = "m", .payload = payload_of(text)};
    return cpu_per(50'000, [&] {
        for (std::size_t sent = 1; sent <= 50'000; ++sent) {
            require(publisher.publish(names[sent % topics], message).value().queued == 1);
            if (sent % 500 == 0) cluster.await([&] { return handled == sent; });
        }
    });
}

} // namespace

void add_node_rows() {
    add_rows("node/owner_of/by_members", {10, 1000}, owner_of_key);
    add_rows("node/watch_node/by_watches", {500, 20'000}, watch_of_unreachable_node);
    add_rows("node/on_metadata/by_observers", {500, 5000}, metadata_observer);
    add_rows("node/on_session_ended/by_observers", {500, 5000}, session_observer);
    add_rows("node/publish/by_topics", {1, 10'000},
             [](std::size_t topics) { return publication(topics, 0); });
    add_rows("node/publish/by_other_filters", {0, 10'000},
             [](std::size_t filters) { return publication(1, filters); });
}

} // namespace muster::bench
