// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Simulated nodes with a DurableActor whose turns the test supplies, on a store whose calls take 2 ms.
#include "stores.hpp"
#include <gmock/gmock.h>
#include <muster/sim/world/entity_kit.hpp>

namespace muster::test {

using namespace std::chrono_literals;
using Store = MemoryEntityStore;

/// Runs the script of that text, if there is one, and then appends the text. Replies with the journal's
/// length.
struct Append {
    static constexpr auto manifest = "append";
    using Reply = std::uint64_t;
    std::string text;
    std::string padding{};
};
struct Read {
    static constexpr auto manifest = "read";
    using Reply = std::string;
};
/// Takes a second.
struct Nap {
    static constexpr auto manifest = "nap";
};

struct Journal;
struct JournalScripts {
    std::map<std::string, std::function<void(Journal&)>> by_text;
    std::function<void(Journal&)> on_start;
};

struct Journal : DurableActor<Journal, Append, Read, Nap> {
    explicit Journal(JournalScripts* all) : scripts(all) {}
    void on_start(StartReason /*reason*/) {
        if (scripts->on_start) scripts->on_start(*this);
    }
    std::uint64_t on(const Append& append) {
        if (const auto script = scripts->by_text.find(append.text); script != scripts->by_text.end())
            script->second(*this);
        return (state += append.text).size();
    }
    std::string on(Read /*message*/) const { return state; }
    boost::asio::awaitable<void> on(Nap /*message*/) { co_await sleep(1s); }

    using DurableActor::send, DurableActor::remind, DurableActor::remind_every, DurableActor::entity_context,
        DurableActor::trace_context, DurableActor::key;
    std::string state;
    JournalScripts* scripts;
};

inline std::int64_t total_of(sim::EntityKit& kit, std::string_view metric) {
    std::int64_t sum = 0;
    for (const std::size_t node : kit.world().running())
        sum += kit.world()[node].runtime->metrics().value(metric);
    return sum;
}

/// The fields of each record with that code, of all nodes.
inline std::vector<std::string> logged_by(sim::EntityKit& kit, std::string_view code) {
    std::vector<std::string> lines;
    for (std::size_t node = 0; node < kit.world().size(); ++node)
        for (const LogRecord& record : kit.world()[node].log->records()) {
            if (record.code != code) continue;
            std::string& line = lines.emplace_back();
            for (const auto& [name, value] : record.fields)
                line.append(name).append("=").append(value) += ' ';
        }
    return lines;
}

class Journals : public testing::Test {
protected:
    using Outcome = std::shared_ptr<std::optional<result<std::uint64_t>>>;

    explicit Journals(std::size_t nodes = 1) : kit{{.nodes = nodes}} {
        const auto fault = [this](const Store::Call& call) {
            return is_commit_of(call, faulty_key) ? std::exchange(next_fault, {}) : Store::Fault::None;
        };
        const auto schedule = [this](const Store::Call& call, Store::Step step, UniqueFunction<void()> work) {
            if (step == held_step && is_commit_of(call, held_key)) return held_.push_back(std::move(work));
            kit.world().after(1ms, std::move(work));
        };
        kit.store().set_hooks({.fault = fault, .schedule = schedule});
    }
    void start() {
        kit.start<Journal>(options, &scripts);
        kit.host_of<Journal>();
    }

    result<std::uint64_t> append(std::string_view key, std::string text, std::string request = {}) {
        return kit.ask<Journal>(key, Append{std::move(text)}, {.idempotency_key = std::move(request)});
    }
    Outcome begin_append(std::string_view key, std::string text, std::string_view request = {}) {
        auto outcome = std::make_shared<Outcome::element_type>();
        kit.actors<Journal>().with_idempotency_key(request).async_ask(
            key, Append{std::move(text)}, 20s,
            [outcome](result<std::uint64_t> reply) { *outcome = std::move(reply); });
        return outcome;
    }
    std::string read(std::string_view key) { return kit.ask<Journal>(key, Read{}).value(); }
    Duration time_of(const std::function<void()>& action) {
        const Instant before = kit.world().now();
        action();
        return kit.world().now() - before;
    }

    /// The turn of `text` sends `message` that many times.
    template <class Message>
    void let_send(const std::string& text, const std::string& to, const Message& message, int count = 1) {
        scripts.by_text[text] = [=](Journal& self) {
            for (int sent = 0; sent < count; ++sent) self.send(to, message);
        };
    }
    void let_fail(const std::string& text) {
        scripts.by_text[text] = [](Journal&) { throw std::runtime_error{"not yet"}; };
    }
    void release_held_steps() {
        held_key.reset();
        for (UniqueFunction<void()>& step : std::exchange(held_, {})) kit.world().after(1ms, std::move(step));
    }

    Store::Row row(std::string_view key) { return kit.store().row(*scope, key).value(); }
    std::int64_t total(std::string_view metric) { return total_of(kit, metric); }
    std::vector<std::string> logged(std::string_view code) { return logged_by(kit, code); }

    const std::shared_ptr<const StoreScope> scope =
        std::make_shared<const StoreScope>(StoreScope{"sim", "default", "journals"});
    JournalScripts scripts;
    /// The next commit of this key gets that fault.
    std::optional<std::string> faulty_key;
    Store::Fault next_fault = Store::Fault::None;
    /// The commits of this key wait before that step, until release_held_steps().
    std::optional<std::string> held_key;
    Store::Step held_step = Store::Step::Completion;
    sim::EntityKit kit;
    const std::shared_ptr<CountingStore> calls = std::make_shared<CountingStore>(kit.store());
    DurableActorOptions options{.name = "journals", .count = 4, .idle_timeout = std::nullopt, .store = calls};

private:
    static bool is_commit_of(const Store::Call& call, const std::optional<std::string>& key) {
        return call.kind == Store::CallKind::Save && call.claim.key == key &&
               call.claim.scope->type == "journals";
    }

    std::vector<UniqueFunction<void()>> held_;
};

class JournalsOnThreeNodes : public Journals {
protected:
    JournalsOnThreeNodes() : Journals(3) {}
};

} // namespace muster::test
