// SPDX-License-Identifier: Apache-2.0
#include "retired_keys.hpp"
#include "scenario.hpp"
#include "sim/world/text.hpp"
#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <fmt/format.h>

namespace muster::sim {
namespace {

namespace json = boost::json;
using std::chrono::milliseconds;

constexpr std::array distance_names = {
    std::pair{Scenario::Distance::Lan, std::string_view("lan")},
    std::pair{Scenario::Distance::Metro, std::string_view("metro")},
    std::pair{Scenario::Distance::Wan, std::string_view("wan")},
    std::pair{Scenario::Distance::HeavyTail, std::string_view("heavy-tail")},
};

std::int64_t to_ms(Duration d) { return d / milliseconds(1); }

json::array to_array(const std::vector<std::size_t>& numbers) {
    json::array result;
    for (const std::size_t n : numbers) result.push_back(n);
    return result;
}

json::object to_object(const Fault& m) {
    json::object o{{"at_ms", to_ms(m.at)}, {"kind", to_string(m.kind)}, {"nodes", to_array(m.nodes)}};
    if (!m.others.empty()) o["others"] = to_array(m.others);
    if (m.length != Duration{}) o["length_ms"] = to_ms(m.length);
    if (m.amount != 0) o["amount"] = m.amount;
    if (m.lead) o["lead_us"] = *m.lead / std::chrono::microseconds(1);
    if (m.after_hand_over) o["after_hand_over_us"] = *m.after_hand_over / std::chrono::microseconds(1);
    if (!m.step.empty()) o["step"] = m.step;
    if (m.hits_actor) o["hits_actor"] = true;
    if (m.new_address) o["new_address"] = true;
    if (m.joins_directly) o["joins_directly"] = true;
    if (m.io_loop) o["io_loop"] = *m.io_loop;
    if (m.in_phase) o["in_phase"] = to_string(*m.in_phase);
    return o;
}

json::object to_object(const Scenario& s) {
    json::object o;
    if (!s.name.empty()) o["name"] = s.name;
    o["seed"] = s.seed;
    o["nodes"] = s.nodes;
    o["seed_nodes"] = s.seed_nodes;
    if (s.non_voting != 0) o["non_voting"] = s.non_voting;
    o["data_centers"] = s.data_centers;
    o["strategy"] = s.strategy;
    if (!s.role.empty()) o["role"] = s.role;
    o["stable_after_ms"] = to_ms(s.stable_after);
    o["unstable_guard"] = s.unstable_guard;
    o["detection"] = s.detection;
    o["failover_after_ms"] = to_ms(s.failover_after);
    if (s.failover_mixed) o["failover_mixed"] = true;
    o["crash_after_ms"] = to_ms(s.crash_after);
    if (s.crash_mixed) o["crash_mixed"] = true;
    for (const auto& [value, name] : distance_names)
        if (value == s.distance) o["distance"] = name;
    o["tells_per_second"] = s.tells_per_second;
    if (s.large_tells) o["large_tells"] = true;
    if (s.tls) o["tls"] = true;
    if (s.certificates) o["certificates"] = true;
    if (s.association_bytes_max != 0) o["association_bytes_max"] = s.association_bytes_max;
    if (s.socket_buffer_bytes != 0) o["socket_buffer_bytes"] = s.socket_buffer_bytes;
    if (s.workers != 0) o["workers"] = s.workers;
    if (s.io_loops != 0) o["io_loops"] = s.io_loops;
    if (s.shards != 0) o["shards"] = s.shards;
    if (s.shard_proxies != 0) o["shard_proxies"] = s.shard_proxies;
    if (s.sticky_shards) o["sticky_shards"] = true;
    if (s.balanced_shards) o["balanced_shards"] = true;
    if (s.failing_begins_permille != 0) o["failing_begins_permille"] = s.failing_begins_permille;
    if (s.entity_state_bytes != 0) o["entity_state_bytes"] = s.entity_state_bytes;
    if (s.shard_hooks != Duration{}) o["shard_hooks_ms"] = to_ms(s.shard_hooks);
    if (s.idle_timeout != Duration{}) o["idle_timeout_ms"] = to_ms(s.idle_timeout);
    if (s.exiting_tasks != Duration{}) o["exiting_tasks_ms"] = to_ms(s.exiting_tasks);
    if (s.supervisor != Duration{}) o["supervisor_ms"] = to_ms(s.supervisor);
    if (s.bootstrap_expect != 0) o["bootstrap_expect"] = s.bootstrap_expect;
    if (s.discovery)
        o["discovery"] = json::object{{"delay_max_ms", to_ms(s.discovery->delay_max)},
                                      {"stale_max_ms", to_ms(s.discovery->stale_max)},
                                      {"omitted_permille", s.discovery->omitted_permille},
                                      {"failed_permille", s.discovery->failed_permille},
                                      {"from_ms", to_ms(s.discovery->from)}};
    if (s.actors)
        o["actors"] = json::object{{"turn_max_ms", to_ms(s.actors->turn_max)},
                                   {"turn_timeout_ms", to_ms(s.actors->turn_timeout)},
                                   {"drills", s.actors->has_drills},
                                   {"restarts", s.actors->restarts},
                                   {"idle_timeout_ms", to_ms(s.actors->idle_timeout)},
                                   {"store", s.actors->has_store},
                                   {"store_delay_max_ms", to_ms(s.actors->store_delay_max)},
                                   {"store_failed_permille", s.actors->store_failed_permille},
                                   {"save_interval_ms", to_ms(s.actors->save_interval)}};
    if (s.fleet)
        o["fleet"] = json::object{{"types", s.fleet->types},
                                  {"shards", s.fleet->shards},
                                  {"cores", s.fleet->cores},
                                  {"segment_cost_us", s.fleet->segment_cost / std::chrono::microseconds(1)}};
    if (s.metadata_updates)
        o["metadata_updates"] = json::object{{"per_second", s.metadata_updates->per_second},
                                             {"burst_max", s.metadata_updates->burst_max}};
    if (s.topics)
        o["topics"] = json::object{{"hung_topics", s.topics->hung_topics},
                                   {"shares_mailbox", s.topics->shares_mailbox}};
    if (s.topics && s.topics->uses_filters) o["topics"].as_object()["uses_filters"] = true;
    if (s.manual_bootstrap) o["manual_bootstrap"] = true;
    if (s.orchestrated) o["orchestrated"] = true;
    if (s.bank)
        o["bank"] = json::object{{"shards", s.bank->shards},
                                 {"store_delay_max_ms", to_ms(s.bank->store_delay_max)},
                                 {"store_failed_permille", s.bank->store_failed_permille},
                                 {"store_loses_commits", s.bank->store_loses_commits}};
    if (s.feed) o["feed"] = true;
    if (s.watches) o["watches"] = true;
    if (s.singleton) o["singleton"] = true;
    if (s.rejoin) o["rejoin"] = true;
    if (s.pods) o["pods"] = true;
    if (s.bootstrap_expect_all) o["bootstrap_expect_all"] = true;
    if (s.forced_bootstrap) o["forced_bootstrap"] = true;
    if (s.slow_recipients) o["slow_recipients"] = true;
    if (s.cycles) o["cycles"] = true;
    if (s.coroutine_handlers) o["coroutine_handlers"] = true;
    o["fault_time_ms"] = to_ms(s.fault_time);
    o["quiet_ms"] = to_ms(s.quiet);
    json::array faults;
    for (const Fault& m : s.faults) faults.push_back(to_object(m));
    o["faults"] = std::move(faults);
    return o;
}

/// The error of a field, thrown only inside this file.
struct BadField {
    Error error;
};
[[noreturn]] void bad(std::string subject, std::string advice) {
    throw BadField{Error{Errc::malformed, std::move(subject), std::move(advice), {}}};
}

/// One object, every field of which has to be known.
class Fields {
public:
    Fields(const json::value& value, std::string where) : where_(std::move(where)) {
        if (!value.is_object()) bad(where_.empty() ? "scenario" : where_, "use a JSON object");
        object_ = &value.get_object();
    }
    ~Fields() = default;
    Fields(const Fields&) = delete;
    Fields& operator=(const Fields&) = delete;

    template <class Integer>
    void integer(std::string_view name, Integer& target) {
        const json::value* v = take(name);
        if (!v) return;
        boost::system::error_code failed;
        const auto number = v->to_number<Integer>(failed);
        if (failed) bad(path(name), "use a whole number in its range");
        target = number;
    }
    void optional_integer(std::string_view name, std::optional<std::size_t>& target) {
        std::size_t number = 0;
        integer(name, number);
        if (object_->contains(name)) target = number;
    }
    void duration(std::string_view name, Duration& target) {
        std::int64_t ms = to_ms(target);
        integer(name, ms);
        constexpr std::int64_t limit = 9'000'000'000'000; // what Duration can hold, about
        if (ms < 0 || ms > limit) bad(path(name), "use milliseconds, 0 or more");
        target = milliseconds(ms);
    }
    void microseconds(std::string_view name, std::optional<Duration>& target) {
        std::int32_t us = 0;
        integer(name, us);
        if (object_->contains(name)) target = std::chrono::microseconds(us);
    }
    void boolean(std::string_view name, bool& target) {
        const json::value* v = take(name);
        if (!v) return;
        if (!v->is_bool()) bad(path(name), "use true or false");
        target = v->get_bool();
    }
    void text(std::string_view name, std::string& target) {
        const json::value* v = take(name);
        if (!v) return;
        if (!v->is_string()) bad(path(name), "use a string");
        target = std::string(std::string_view(v->get_string()));
    }
    void numbers(std::string_view name, std::vector<std::size_t>& target) {
        const json::value* v = take(name);
        if (!v) return;
        if (!v->is_array()) bad(path(name), "use a list of node numbers");
        target.clear();
        for (const json::value& item : v->get_array()) {
            boost::system::error_code failed;
            target.push_back(item.to_number<std::size_t>(failed));
            if (failed) bad(path(name), "use a list of node numbers");
        }
    }
    const json::array* list(std::string_view name) {
        const json::value* v = take(name);
        if (!v) return nullptr;
        if (!v->is_array()) bad(path(name), "use a list");
        return &v->get_array();
    }
    /// Returns the key under which the object stores a renamed field. Using both keys is an error.
    std::string_view key_of(std::string_view name, std::string_view old_name) const {
        if (!object_->contains(old_name)) return name;
        if (object_->contains(name))
            bad(path(old_name), fmt::format("remove it: it is the old name of {}, which is also set", name));
        return old_name;
    }
    /// An unknown field is a mistake that would otherwise go unnoticed.
    void done() const {
        for (const auto& field : *object_)
            if (std::ranges::find(known_, field.key()) == known_.end() &&
                !(where_.empty() && is_retired_key(field.key())))
                bad(path(field.key()), fmt::format("valid values: {}", join(known_, ", ")));
    }
    const json::value* take(std::string_view name) {
        known_.emplace_back(name);
        return object_->if_contains(name);
    }

private:
    std::string path(std::string_view name) const {
        return where_.empty() ? std::string(name) : fmt::format("{}.{}", where_, name);
    }

    const json::object* object_ = nullptr;
    std::string where_;
    std::vector<std::string> known_;
};

Fault fault_from(const json::value& value, const std::string& where) {
    Fault m;
    std::string kind;
    Fields fields(value, where);
    fields.duration("at_ms", m.at);
    fields.text("kind", kind);
    fields.numbers("nodes", m.nodes);
    fields.numbers("others", m.others);
    fields.duration("length_ms", m.length);
    fields.integer("amount", m.amount);
    fields.microseconds("lead_us", m.lead);
    fields.microseconds("after_hand_over_us", m.after_hand_over);
    fields.text("step", m.step);
    fields.boolean("hits_actor", m.hits_actor);
    fields.optional_integer("io_loop", m.io_loop);
    fields.boolean("new_address", m.new_address);
    fields.boolean("joins_directly", m.joins_directly);
    std::string phase;
    fields.text("in_phase", phase);
    fields.done();
    m.in_phase = parse_shutdown_phase(phase);
    if (!phase.empty() && !m.in_phase)
        bad(where + ".in_phase",
            fmt::format("'{}' is no shutdown phase; use one such as cluster-exiting", phase));
    const auto parsed = parse_fault_kind(kind);
    if (!parsed) bad(where + ".kind", fmt::format("unknown value '{}'", kind));
    m.kind = *parsed;
    return m;
}

Scenario::DiscoveryFaults discovery_from(const json::value& value) {
    Scenario::DiscoveryFaults faults;
    Fields fields(value, "discovery");
    fields.duration("delay_max_ms", faults.delay_max);
    fields.duration("stale_max_ms", faults.stale_max);
    fields.integer("omitted_permille", faults.omitted_permille);
    fields.integer("failed_permille", faults.failed_permille);
    fields.duration("from_ms", faults.from);
    fields.done();
    return faults;
}

Scenario::ActorSettings actors_from(const json::value& value) {
    Scenario::ActorSettings actors;
    Fields fields(value, "actors");
    fields.duration("turn_max_ms", actors.turn_max);
    fields.duration("turn_timeout_ms", actors.turn_timeout);
    fields.boolean("drills", actors.has_drills);
    fields.boolean("restarts", actors.restarts);
    fields.duration("idle_timeout_ms", actors.idle_timeout);
    fields.boolean("store", actors.has_store);
    fields.duration("store_delay_max_ms", actors.store_delay_max);
    fields.integer("store_failed_permille", actors.store_failed_permille);
    fields.duration("save_interval_ms", actors.save_interval);
    fields.done();
    return actors;
}

Scenario::Fleet fleet_from(const json::value& value) {
    Scenario::Fleet fleet;
    std::optional<Duration> segment_cost;
    Fields fields(value, "fleet");
    fields.integer("types", fleet.types);
    fields.integer("shards", fleet.shards);
    fields.integer("cores", fleet.cores);
    fields.microseconds("segment_cost_us", segment_cost);
    fields.done();
    fleet.segment_cost = segment_cost.value_or(fleet.segment_cost);
    return fleet;
}

Scenario::MetadataUpdates metadata_updates_from(const json::value& value) {
    Scenario::MetadataUpdates updates;
    Fields fields(value, "metadata_updates");
    fields.integer("per_second", updates.per_second);
    fields.integer("burst_max", updates.burst_max);
    fields.take("previous_release_permille"); // retired
    fields.done();
    return updates;
}

Scenario::TopicTraffic topic_traffic_from(const json::value& value) {
    Scenario::TopicTraffic traffic;
    Fields fields(value, "topics");
    fields.integer("hung_topics", traffic.hung_topics);
    fields.boolean("shares_mailbox", traffic.shares_mailbox);
    fields.boolean("uses_filters", traffic.uses_filters);
    fields.done();
    return traffic;
}

Scenario::Bank bank_from(const json::value& value) {
    Scenario::Bank settings;
    Fields fields(value, "bank");
    fields.integer("shards", settings.shards);
    fields.duration("store_delay_max_ms", settings.store_delay_max);
    fields.integer("store_failed_permille", settings.store_failed_permille);
    fields.boolean("store_loses_commits", settings.store_loses_commits);
    fields.done();
    return settings;
}

Scenario scenario_from(const json::value& value) {
    Scenario s;
    std::string distance = "lan";
    Fields fields(value, {});
    fields.text("name", s.name);
    fields.integer("seed", s.seed);
    fields.integer("nodes", s.nodes);
    fields.integer("seed_nodes", s.seed_nodes);
    fields.integer("non_voting", s.non_voting);
    fields.integer("data_centers", s.data_centers);
    fields.text("strategy", s.strategy);
    fields.text("role", s.role);
    fields.duration("stable_after_ms", s.stable_after);
    fields.boolean("unstable_guard", s.unstable_guard);
    // The release that wrote these keys had only a slow failure detector.
    if (value.get_object().contains("faults_ms") || value.get_object().contains("misfortunes"))
        s.detection = "wan";
    fields.text("detection", s.detection);
    fields.duration("failover_after_ms", s.failover_after);
    fields.boolean("failover_mixed", s.failover_mixed);
    fields.duration("crash_after_ms", s.crash_after);
    fields.boolean("crash_mixed", s.crash_mixed);
    fields.boolean("large_tells", s.large_tells);
    fields.boolean("tls", s.tls);
    fields.boolean("certificates", s.certificates);
    fields.text("distance", distance);
    fields.integer("tells_per_second", s.tells_per_second);
    fields.integer("association_bytes_max", s.association_bytes_max);
    fields.integer("socket_buffer_bytes", s.socket_buffer_bytes);
    fields.integer("workers", s.workers);
    fields.integer("io_loops", s.io_loops);
    fields.integer("shards", s.shards);
    fields.integer("shard_proxies", s.shard_proxies);
    fields.boolean("sticky_shards", s.sticky_shards);
    fields.boolean("balanced_shards", s.balanced_shards);
    fields.integer("failing_begins_permille", s.failing_begins_permille);
    fields.integer("entity_state_bytes", s.entity_state_bytes);
    fields.duration("shard_hooks_ms", s.shard_hooks);
    fields.duration("idle_timeout_ms", s.idle_timeout);
    fields.duration("exiting_tasks_ms", s.exiting_tasks);
    fields.duration("supervisor_ms", s.supervisor);
    fields.integer("bootstrap_expect", s.bootstrap_expect);
    if (const json::value* discovery = fields.take("discovery")) s.discovery = discovery_from(*discovery);
    if (const json::value* actors = fields.take("actors")) s.actors = actors_from(*actors);
    if (const json::value* fleet = fields.take("fleet")) s.fleet = fleet_from(*fleet);
    if (const json::value* updates = fields.take("metadata_updates"))
        s.metadata_updates = metadata_updates_from(*updates);
    if (const json::value* traffic = fields.take("topics")) s.topics = topic_traffic_from(*traffic);
    fields.boolean("manual_bootstrap", s.manual_bootstrap);
    fields.boolean("orchestrated", s.orchestrated);
    if (const json::value* settings = fields.take("bank")) s.bank = bank_from(*settings);
    fields.boolean("feed", s.feed);
    fields.boolean("watches", s.watches);
    fields.boolean("singleton", s.singleton);
    fields.boolean("rejoin", s.rejoin);
    fields.boolean("pods", s.pods);
    fields.boolean("bootstrap_expect_all", s.bootstrap_expect_all);
    fields.boolean("forced_bootstrap", s.forced_bootstrap);
    fields.boolean("slow_recipients", s.slow_recipients);
    fields.boolean("cycles", s.cycles);
    fields.boolean("coroutine_handlers", s.coroutine_handlers);
    fields.duration(fields.key_of("fault_time_ms", "faults_ms"), s.fault_time);
    fields.duration("quiet_ms", s.quiet);
    const auto named =
        std::ranges::find(distance_names, distance, &std::pair<Scenario::Distance, std::string_view>::second);
    if (named == distance_names.end()) bad("distance", "use lan, metro, wan or heavy-tail");
    s.distance = named->first;
    const std::string_view faults_key = fields.key_of("faults", "misfortunes");
    if (const json::array* list = fields.list(faults_key))
        for (std::size_t i = 0; i < list->size(); ++i)
            s.faults.push_back(fault_from((*list)[i], fmt::format("{}[{}]", faults_key, i)));
    fields.done();
    if (auto ok = apply_retired_keys(value.get_object(), s); !ok) throw BadField{ok.error()};
    std::ranges::stable_sort(s.faults, {}, &Fault::at);
    return s;
}

/// The parser has stopped at `offset`. At the end of the text, the last line that has any content is named.
Error json_syntax_error(std::string_view text, std::size_t offset, boost::system::error_code cause) {
    if (offset >= text.size()) offset = text.find_last_not_of(" \t\r\n") + 1; // 0 if there is none
    const std::string_view before = text.substr(0, offset);
    const std::size_t line_start = before.rfind('\n') + 1;
    return {Errc::malformed, "scenario",
            fmt::format("correct the JSON at line {}, column {}", std::ranges::count(before, '\n') + 1,
                        offset - line_start + 1),
            cause};
}

} // namespace

std::string Scenario::to_json() const { return json::serialize(to_object(*this)); }

result<Scenario> Scenario::from_json(std::string_view text) {
    boost::system::error_code failed;
    json::parser parser;
    const std::size_t parsed = parser.write(text.data(), text.size(), failed);
    if (failed) return json_syntax_error(text, parsed, failed);
    const json::value value = parser.release();
    try {
        Scenario s = scenario_from(value);
        if (auto ok = s.validate(); !ok) return ok.error();
        return s;
    } catch (const BadField& bad_field) {
        return bad_field.error;
    }
}

} // namespace muster::sim
