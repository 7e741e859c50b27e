// SPDX-License-Identifier: Apache-2.0
/// Generated programs do what the model says, with entities that stay in memory and with ones that never do.
#include "kit_helpers.hpp"
#include "program_model.hpp"

namespace activation_test::model {
namespace {

struct View {
    std::string history;
    long ticks = 0;
    long code = 0; ///< drawn by the constructor
    long stops = 0;
};
struct Look {
    static constexpr auto manifest = "look";
    using Reply = View;
};
struct Run {
    static constexpr auto manifest = "run";
    using Reply = View;
    std::uint32_t script = 0;
    bool is_hook_reminder = false;
};
struct RunLater {
    static constexpr auto manifest = "run-later";
    using Reply = View;
    Run run;
};
struct Tick {
    static constexpr auto manifest = "tick";
};

/// Calls `use` with the message that runs a script.
template <class Use>
auto with_message(const Program& program, std::size_t script, bool is_hook_reminder, Use use) {
    const Run run{static_cast<std::uint32_t>(script), is_hook_reminder};
    return program.scripts.at(script).awaits ? use(RunLater{run}) : use(run);
}

/// What the entities of a run share with the test. A countdown fires when it goes from 1 to 0.
struct Stage {
    Program program;
    long codes = 0;
    int turns_until_throw = 0;
    int commits_until_fault = 0;
    Store::Fault fault = Store::Fault::None;
    int faults = 0; ///< that have fired

    bool fires(int& countdown) {
        const bool is_now = countdown == 1;
        if (countdown > 0) --countdown;
        faults += is_now ? 1 : 0;
        return is_now;
    }
};

class Scripted : public DurableActor<Scripted, Look, Run, RunLater, Tick> {
public:
    explicit Scripted(Stage* stage)
        : state{.code = ++stage->codes}, stage_(stage), program_(stage->program) {}

    void on_start(StartReason reason) {
        if (program_.initialises && reason == StartReason::New) state.history += "new ";
        if (program_.ticks) remind_every("tick", Tick{}, tick_period);
        if (program_.hook_script) set_reminder(hook_name, *program_.hook_script);
    }
    void on_stop(muster::StopReason /*reason*/) { state.stops += program_.counts_stops ? 1 : 0; }

    View on(Look) const { return state; }
    void on(Tick) { ++state.ticks; }
    awaitable<View> on(RunLater later) {
        co_await sleep(5ms);
        co_return on(later.run);
    }
    View on(Run run) {
        const Script& script = program_.scripts.at(run.script);
        if (run.is_hook_reminder) set_reminder(hook_name, run.script);
        if (script.appends) state.history += letter_of(run.script);
        if (script.cancels) cancel_reminder(std::to_string(*script.cancels));
        if (script.reminds) set_reminder(*script.reminds, script.reminder_script);
        for (const std::size_t next : script.sends)
            with_message(program_, next, false,
                         [&](const auto& message) { this->send(std::to_string(script.recipient), message); });
        if (script.passivates) passivate();
        if (script.erases) {
            cancel_reminder("tick");
            cancel_reminder(std::to_string(hook_name));
            erase();
        }
        if (stage_->fires(stage_->turns_until_throw)) throw std::runtime_error{"this turn is undone"};
        return state;
    }

    View state;

private:
    void set_reminder(std::size_t name, std::size_t script) {
        const auto now = std::chrono::floor<Minutes>(entity_context().now().time_since_epoch());
        const std::chrono::sys_time<Minutes> due{next_slot(now, std::stoul(std::string{key()}), name)};
        with_message(program_, script, name == hook_name,
                     [&](const auto& message) { this->remind(std::to_string(name), message, due); });
    }

    Stage* stage_;
    const Program& program_;
};

/// One program on a simulated node, beside its model.
class Trial {
public:
    Trial(std::uint64_t seed, muster::sim::KitOptions options)
        : random_(seed), stage_{generate_program(random_)}, kit_{{.seed = seed, .nodes = 1}, options} {
        slow_down_store(kit_, [this](const Store::Call& call) {
            const bool fails = is_entity_write(call) && stage_.fires(stage_.commits_until_fault);
            return fails ? stage_.fault : Store::Fault::None;
        });
        kit_.start<Scripted>({.name = "scripted", .count = 1, .idle_timeout = std::nullopt}, &stage_);
        kit_.host_of<Scripted>();
    }

    /// The reminders of the next hour run, and then one ask.
    void pass_an_hour() {
        const std::chrono::milliseconds now{kit_.world()[0].runtime->wall_now().ms};
        const auto hour = std::chrono::floor<std::chrono::hours>(now) + 1h;
        step([&](Model& model) { model.advance_to(hour); }, [&] { kit_.skip(hour - now); });

        const std::size_t key = random_.below(key_count);
        const std::size_t script = random_.below(script_count);
        if (random_.chance(1, 3))
            look(key);
        else
            run(key, script);
        for (std::size_t other = 0; other < key_count; ++other) expect_stored_as_modelled(other);
    }

    void look(std::size_t key) {
        View view;
        step([&](Model& model) { model.reach(key); }, [&] { view = ask_until_answered(key, Look{}); });
        const Model::Entity& expected = model_.peek(key);
        EXPECT_EQ(view.history, expected.history) << "key " << key;
        EXPECT_EQ(view.ticks, expected.ticks) << "key " << key;
        if (expected.is_written) expect_same_code(key, expected.erasures, view.code);
    }

    int faults() const { return stage_.faults; }
    int erasures() const { return model_.erasures(); }

private:
    void run(std::size_t key, std::size_t script) {
        const int erasures = model_.peek(key).erasures;
        std::string expected;
        View reply;
        const auto ask = [&](const auto& message) { reply = ask_until_answered(key, message); };
        step([&](Model& model) { expected = model.run(key, script); },
             [&] { with_message(stage_.program, script, false, ask); });
        EXPECT_EQ(reply.history, expected) << "key " << key;
        expect_same_code(key, erasures, reply.code);
    }

    /// Does one thing in the model, and on the node with at most one fault.
    void step(const std::function<void(Model&)>& in_model, const std::function<void()>& on_node) {
        in_model(model_);
        const std::uint64_t kind = random_.below(4);
        const int countdown = static_cast<int>(random_.between(1, 4));
        stage_.turns_until_throw = kind == 1 ? countdown : 0;
        stage_.commits_until_fault = kind >= 2 ? countdown : 0;
        // A commit that times out is repeated. After one that is refused, the entity starts again.
        stage_.fault = kind == 3 ? Store::Fault::TimedOut : Store::Fault::DiskFull;

        const int faults = stage_.faults;
        on_node();
        kit_.advance(1s);
        stage_.turns_until_throw = stage_.commits_until_fault = 0;
        if (stage_.faults > faults) kit_.advance(8s); // a stored message is repeated after 3 or 6 s
    }

    template <class Message>
    View ask_until_answered(std::size_t key, const Message& message) {
        const muster::sim::KitAskOptions options{.idempotency_key = std::to_string(++requests_)};
        auto reply = kit_.ask<Scripted>(std::to_string(key), message, options);
        if (!reply) reply = kit_.ask<Scripted>(std::to_string(key), message, options);
        return reply.value();
    }

    /// What a write has seen of the constructor's state lasts until the next erase.
    void expect_same_code(std::size_t key, int erasures, long code) {
        EXPECT_EQ(codes_.try_emplace({key, erasures}, code).first->second, code) << "key " << key;
    }

    /// Unlike an ask, this starts no entity.
    void expect_stored_as_modelled(std::size_t key) {
        const Model::Entity& expected = model_.peek(key);
        const bool is_changed_by_hook = stage_.program.initialises || stage_.program.counts_stops;
        if (expected.exists && !expected.is_written && is_changed_by_hook) return;
        EXPECT_EQ(has_stored_state(kit_, "scripted", std::to_string(key)), expected.is_written)
            << "key " << key;
    }

    muster::sim::Random random_;
    Stage stage_;
    Model model_{stage_.program};
    EntityKit kit_;
    long requests_ = 0;
    std::map<std::pair<std::size_t, int>, long> codes_; ///< by key, and by its erasures so far
};

void check_programs(muster::sim::KitOptions options) {
    constexpr std::uint64_t seeds = 30;
    constexpr int hours = 40;
    int faults = 0;
    int erasures = 0;
    for (std::uint64_t seed = 1; seed <= seeds && !testing::Test::HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Trial trial{seed, options};
        for (int hour = 0; hour < hours && !testing::Test::HasFailure(); ++hour) {
            SCOPED_TRACE("hour " + std::to_string(hour));
            trial.pass_an_hour();
        }
        for (std::size_t key = 0; key < key_count; ++key) trial.look(key);
        faults += trial.faults();
        erasures += trial.erasures();
    }
    // The programs have reached what the test is about.
    EXPECT_GT(faults, 200);
    EXPECT_GT(erasures, 100);
}

TEST(GeneratedPrograms, FollowTheModelWhileTheirEntitiesStayInMemory) { check_programs({}); }

TEST(GeneratedPrograms, FollowTheModelWithAPassivationAfterEveryTurn) {
    check_programs({.passivates_after_every_turn = true});
}

} // namespace
} // namespace activation_test::model
