// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The saved files that a program opens through the library. Paths begin with the folder of their release.
#include "store_0_4.hpp"
#include "store_0_5.hpp"
#include "store_0_7.hpp"
#include <boost/asio/co_spawn.hpp>
#include <future>
#include <map>
#include <muster/node/file_lease.hpp>
#include <muster/platform/discovery.hpp>
#include <muster/platform/lease.hpp>
#include <muster/sharding/entities.hpp>

namespace reader::files {

/// The bytes of a file with two hexadecimal digits for each, and any white space.
inline std::string bytes_in(const std::string& path) {
    std::string hex = read_file(path);
    std::erase_if(hex, [](char letter) { return letter == ' ' || letter == '\n'; });
    std::string bytes;
    for (std::size_t at = 0; at < hex.size(); at += 2)
        bytes += static_cast<char>(std::stoi(hex.substr(at, 2), nullptr, 16));
    return bytes;
}

struct Order {
    std::uint32_t id = 0;
    std::string customer;
    std::vector<std::int32_t> amounts;
    std::optional<double> discount;
    std::map<std::string, bool> options;
    bool operator==(const Order&) const = default;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& id& customer& amounts& discount& options;
    }
};

inline void check_archive() {
    const std::string saved = bytes_in("0f72c34/archive.hex");
    const Order order{65536, "ada", {1, -126}, -2.0, {{"gift", true}}};
    check("archive bytes decode", wire::decode<Order>(std::as_bytes(std::span{saved})).value() == order);
    check("archive bytes are unchanged", wire::encode(order).value().text() == saved);
}

template <class T>
void check_serializer(const std::string& path, const T& expected) {
    const std::string saved = bytes_in(path);
    T value;
    check(path + " decodes",
          Serializer<T>::decode(value, std::as_bytes(std::span{saved})) && value == expected);
    wire::PayloadSink sink;
    Serializer<T>::encode(expected, sink).value();
    check(path + " is unchanged", sink.finish().text() == saved);
}

inline void check_shapes() {
    using v0_7::Account;
    const std::string path = "fbb22fe0/shapes.json";
    check("the program fits its saved shapes",
          check_entity_shapes<Account<v0_7::Original>>(path).has_value());
    check("swapped fields do not fit them",
          v0_7::is_mismatch(check_entity_shapes<Account<v0_7::Swapped>>(path)));
}

using MakeLease = std::function<std::shared_ptr<Lease>(const std::string& owner)>;

/// Every saved lease belongs to 127.0.0.1:2551.
inline void check_lease(const std::string& name, std::chrono::seconds time_to_live, const MakeLease& make) {
    const auto acquire = [&](const std::string& owner) {
        const auto answer = std::make_shared<std::promise<LeaseAnswer>>();
        const std::shared_ptr<Lease> lease = make(owner);
        lease->acquire([answer](LeaseAnswer given) { answer->set_value(std::move(given)); });
        return answer->get_future().get();
    };
    const LeaseAnswer other = acquire("127.0.0.1:2552");
    check(name + " excludes another node", other.outcome != LeaseOutcome::Held && other.watch &&
                                               other.watch->owner == "127.0.0.1:2551" &&
                                               other.watch->time_to_live == time_to_live);
    check(name + " keeps its owner", acquire("127.0.0.1:2551").outcome == LeaseOutcome::Held);
}

/// `url` is that of saved_leases.py.
inline void check_leases(const std::string& url) {
    const auto in_file = [](const std::string& path) {
        return [path](const std::string& owner) { return std::make_shared<FileLease>(path, owner); };
    };
    check_lease("lease file 1", 120s, in_file("0f72c34/lease.txt"));
    check_lease("lease file 2", 90s, in_file("5f064bc/lease.txt"));

    const auto options_of = [](const std::string& owner) {
        return platform::LeaseOptions{
            .name = SbrSettings::default_lease_name("My_Shop"), .owner = owner, .timeout = 30s};
    };
    const std::string ca = "fafd130/pki/ca.pem";
    check_lease("a lease in Kubernetes", 90s, [&](const std::string& owner) {
        return platform::make_kubernetes_lease(options_of(owner),
                                               {url, "fafd130/token.txt", ca, "muster-test"})
            .value();
    });
    check_lease("a lease in etcd", 90s, [&](const std::string& owner) {
        return platform::make_etcd_lease(options_of(owner), {.endpoints = {url}, .ca_file = ca}).value();
    });
}

inline void check_discovery(const std::string& path, const std::vector<DiscoveredNode>& expected) {
    Loop loop;
    const auto file = platform::make_discovery("file:" + path, {.dns_servers = {}, .port = 0}).value();
    const Address self = Address::remote("akka.tcp", "shop", "127.0.0.1", 2551);
    std::optional<Discovery::Nodes> listed;
    boost::asio::co_spawn(
        loop.runtime->executor(), file->lookup(*loop.runtime, self, loop.runtime->monotonic_now() + 30s),
        [&](const std::exception_ptr& /*none*/, Discovery::Nodes nodes) { listed = std::move(nodes); });
    loop.until([&] { return listed.has_value(); });
    check(path + " lists its nodes", listed.value().value() == expected);
    check(path + " keeps its name, by which clusters heal", file->name() == "file:" + path);
}

struct Mirror final : Entity {
    explicit Mirror(const EntityStart& start)
        : seen(std::string{to_string(start.origin)} + ':' + std::string{start.state}) {}
    void receive(const Delivery& ask) override { ask.reply(text(seen)); }
    std::string seen;
};

/// entities.hex is the state of a shard as 0.3.0 hands it over.
inline void check_handed_over_states() {
    Loop loop;
    Node ada = loop.start("shop");
    Node bob = loop.start("shop");
    for (Node* node : {&ada, &bob}) node->join(ada.address());
    loop.until([&] { return ada.snapshot().up_members().size() + bob.snapshot().up_members().size() == 4; });

    const ShardGroupOptions options{.name = "saved", .count = 1, .placement = ShardPlacement::Sticky};
    const ShardHost hands_over{.begin = [](const ShardStart& /*start*/) {},
                               .end = [](std::size_t /*shard*/) { return bytes_in("fafd130/entities.hex"); }};
    const auto giver = ShardGroup::start(ada, options, hands_over).value();
    loop.until([&] { return giver.runs(0); });
    const auto create = [](const EntityStart& start) { return std::make_unique<Mirror>(start); };
    const auto taker = Entities::start(bob, options, {.create = create}).value();
    loop.until([&] { return taker.group().status().epoch == giver.status().epoch; });
    loop.leave(ada);

    const auto state_of = [&](std::string_view key) {
        const auto ask = [&](auto done) { taker.async_ask(key, text(""), 30s, std::move(done)); };
        return std::string{loop.await<Answer>(ask).value().payload.text()};
    };
    const std::string binary{"\0\xff\n", 3};
    check("handed-over entity states open",
          state_of("alice") == "handed-over:42" && state_of("empty") == "handed-over:" &&
              state_of(binary) == "handed-over:" + binary && state_of("new") == "first:");

    const auto counters = Entities::start_proxy(bob, {.name = "counters", .count = 100}).value();
    const ShardGroup& group = counters.group();
    check("keys keep their shards", group.shard_of("alice") == 39 && group.shard_of("") == 63 &&
                                        group.shard_of(std::string(300, '\xff')) == 72);
}

inline void read_all(const std::string& lease_url) {
    check_archive();
    check_serializer("ad4706d8/ledger.hex", v0_4::sample());
    check_serializer("ba81c75f/customer.hex", v0_5::sample());
    check_shapes();
    check_leases(lease_url);
    check_discovery("fafd130/nodes.txt",
                    {{"127.0.0.1", 2551}, {"::1", 2552, false}, {"localhost", 2553}, {"127.0.0.2", 2554}});
    check_discovery("ad02fc0d/nodes.txt", {{"127.0.0.1", 2551}, {"127.0.0.1", 2552}});
    check_handed_over_states();
}

} // namespace reader::files
