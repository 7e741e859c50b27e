// SPDX-License-Identifier: Apache-2.0
#include "topic_workload.hpp"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <charconv>
#include <fmt/format.h>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// By subscribing node. Neither matches a hung topic.
constexpr std::array<std::string_view, topic_subscribing_nodes> healthy_filters{"orders/#", "+/+"};
constexpr Duration healthy_topic_interval = 40ms;
/// 64 MiB in 20 s, which is more than the windows of held topics take.
constexpr std::size_t topic_flood_messages = 4096;
constexpr std::size_t topic_flood_message_bytes = std::size_t{16} << 10U;
constexpr Duration topic_flood_interval = 5ms;

constexpr std::size_t hung_topics_max = 16'000;

/// Whether the fault may cost a healthy subscriber no publication.
bool spares_publications(const Fault& fault) {
    using enum Fault::Kind;
    const auto hits_below = [&fault](std::size_t first) {
        return std::ranges::any_of(fault.nodes, [first](std::size_t node) { return node < first; });
    };
    if (fault.kind == Start || fault.kind == Leave) return !hits_below(topic_subscribing_nodes);
    // A pause of node 0 would let the flood fill the transport's queue.
    if (fault.kind == Pause) return !hits_below(1) && fault.length <= topic_pause_max;
    return fault.kind == Reset;
}

} // namespace

struct TopicWorkload::Program {
    explicit Program(ClusterDaemonHandle& node) : topics(Topics::start(node).value()) {}

    boost::asio::io_context hung; ///< nothing runs it
    Topics topics;
    std::vector<Registration> subscriptions;
};

TopicWorkload::TopicWorkload(World& world, const Scenario& scenario)
    : world_(world), traffic_(scenario.topics.value()), traffic_end_(scenario.fault_time) {}

std::shared_ptr<void> TopicWorkload::start(std::size_t node) {
    auto program = std::make_shared<Program>(world_[node].daemon());
    const std::size_t process = processes_.size();
    processes_.push_back(
        {.node = node, .program = program, .may_publish = confirmed_ == topic_subscribing_nodes});
    if (node < topic_subscribing_nodes) subscribe(node, *program);
    world_.after({}, [this, process] { publish(process); });
    if (node == 1) world_.after(5s, [this, flooder = std::weak_ptr{program}] { flood(flooder, 0); });
    return program;
}

/// It sorts behind the hung topics, so a joiner learns of it last.
std::string TopicWorkload::healthy_topic(std::size_t process) const {
    return traffic_.uses_filters ? fmt::format("orders/{}", process) : "orders";
}

/// With filters each message has a new topic, so only the limit of its filter can stop the flood.
std::string TopicWorkload::hung_topic(std::size_t sent) const {
    const std::size_t number = sent % traffic_.hung_topics;
    return traffic_.uses_filters ? fmt::format("bars/{}/{}", number, sent) : fmt::format("bars/{}", number);
}

void TopicWorkload::subscribe(std::size_t node, Program& program) {
    if (node == 0) {
        const MailboxOptions options{
            .executor = program.hung.get_executor(), .tells_max = 1, .executor_timeout = 1h};
        const Topics::SharedMailbox shared = program.topics.make_mailbox("bars", options).value();
        const auto never = [](const Delivery&) {};
        for (std::size_t i = 0; i < traffic_.hung_topics; ++i) {
            const TopicFilter filter{fmt::format("bars/{}/+", i)};
            const std::string name = hung_topic(i);
            const auto hung = traffic_.uses_filters ? TopicOrFilter{filter} : TopicOrFilter{name};
            auto made = traffic_.shares_mailbox ? shared.subscribe(hung, never)
                                                : program.topics.subscribe(hung, never, options);
            program.subscriptions.push_back(std::move(made).value());
        }
    }
    const auto hear = [this, node](const Delivery& message) { check(node, message); };
    const TopicFilter filter{healthy_filters.at(node)};
    const std::string name = healthy_topic(0);
    const auto healthy = traffic_.uses_filters ? TopicOrFilter{filter} : TopicOrFilter{name};
    program.subscriptions.push_back(program.topics.subscribe(healthy, hear).value());
    program.topics.async_subscribed(healthy, 1min, [this](const result<void>& known) {
        if (known) ++confirmed_;
    });
}

void TopicWorkload::publish(std::size_t process) {
    Process& self = processes_[process];
    const std::shared_ptr<Program> program = self.program.lock();
    if (!program || world_.elapsed() >= traffic_end_) return;
    World::Node& node = world_[self.node];
    if (node.snapshot().shutdown_reason) return;

    const std::string topic = healthy_topic(process);
    if (program->topics.subscribing_nodes(topic) == topic_subscribing_nodes) self.may_publish = true;
    if (self.may_publish && !node.is_frozen()) {
        const std::string payload = fmt::format("{} {}", process, ++self.published);
        if (program->topics.publish(topic, text(payload)).value().dropped != 0)
            fail(fmt::format("node {} dropped its publication {}", self.node, self.published));
    }
    world_.after(healthy_topic_interval, [this, process] { publish(process); });
}

void TopicWorkload::flood(const std::weak_ptr<Program>& flooder, std::size_t sent) {
    const std::shared_ptr<Program> program = flooder.lock();
    if (!program || sent == topic_flood_messages || world_.elapsed() >= traffic_end_) return;
    if (!world_[1].is_frozen()) {
        const std::string payload(topic_flood_message_bytes, 'x');
        program->topics.publish(hung_topic(sent++), text(payload)).value();
    }
    world_.after(topic_flood_interval, [this, flooder, sent] { flood(flooder, sent); });
}

void TopicWorkload::check(std::size_t node, const Delivery& message) {
    const std::string_view said = message.text();
    const char* const end = std::to_address(said.end());
    std::size_t process = 0;
    std::uint64_t number = 0;
    std::from_chars(std::from_chars(std::to_address(said.begin()), end, process).ptr + 1, end, number);

    if (Topics::topic_of(message) != healthy_topic(process))
        return fail(fmt::format("node {} got a publication of {}", node, Topics::topic_of(message)));
    Process& publisher = processes_.at(process);
    std::uint64_t& heard = publisher.heard.at(node);
    if (number != heard + 1)
        fail(fmt::format("node {} got publication {} of node {} after {}", node, number, publisher.node,
                         heard));
    heard = number;
}

/// The node would catch an exception of a subscriber.
void TopicWorkload::fail(std::string detail) {
    world_.after({},
                 [this, detail = std::move(detail)] { throw Violation("topic-lost", detail, world_.now()); });
}

void TopicWorkload::finish() {
    for (const Process& process : processes_)
        for (std::size_t node = 0; node < topic_subscribing_nodes; ++node)
            if (process.heard.at(node) != process.published)
                throw Violation("topic-lost",
                                fmt::format("node {} got {} of the {} publications of node {}", node,
                                            process.heard.at(node), process.published, process.node),
                                world_.now());
}

result<void> validate_topic_traffic(const Scenario& s) {
    if (!s.topics) return {};
    if (s.fleet || s.feed) return Error{Errc::invalid_argument, "topics", "use no fleet and no feed"};
    if (s.nodes < topic_subscribing_nodes || s.stable_after < topic_stable_after)
        return Error{Errc::invalid_argument, "topics",
                     "use at least 2 nodes, and a stable-after of at least 20 s"};
    if (s.topics->hung_topics < 1 || s.topics->hung_topics > hung_topics_max)
        return Error{Errc::invalid_argument, "topics.hung_topics", "use 1 to 16000"};
    if (!std::ranges::all_of(s.faults, spares_publications))
        return Error{
            Errc::invalid_argument, "topics",
            "use only resets, starts and leaves from node 2 on, and pauses of up to 8 s from node 1 on"};
    return {};
}

} // namespace muster::sim
