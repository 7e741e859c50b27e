// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Generated programs of durable entities, and a sequential model of what guide/entities.md promises for
/// them. The model knows nothing of memory, commits or faults.
#include <array>
#include <chrono>
#include <deque>
#include <muster/sim/random.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace activation_test::model {

using Minutes = std::chrono::minutes;

inline constexpr std::size_t key_count = 3;
inline constexpr std::size_t script_count = 10;
/// The single reminders of a key. on_start sets the last one, and scripts set the others.
inline constexpr std::size_t name_count = 3;
inline constexpr std::size_t hook_name = name_count - 1;
/// A test acts only in the first minute of each hour, so no tick is due while it does.
inline constexpr Minutes tick_period{5 * 60 - 2};

/// What one turn does, in this order.
struct Script {
    bool awaits = false;
    bool appends = false; ///< its index to the key's history
    std::optional<std::size_t> cancels;
    std::optional<std::size_t> reminds;
    std::size_t reminder_script = 0;
    /// Only the last of these sends in its turn, so that the turns of a program have one order.
    std::vector<std::size_t> sends;
    std::size_t recipient = 0;
    bool passivates = false;
    bool erases = false; ///< and cancels the reminders of on_start
};

struct Program {
    bool initialises = false;  ///< on_start(New) begins the history
    bool ticks = false;        ///< on_start calls remind_every
    bool counts_stops = false; ///< on_stop changes the state
    /// on_start sets a single reminder for it, and so does that reminder's turn.
    std::optional<std::size_t> hook_script;
    std::array<Script, script_count> scripts;
};

/// A script sends only later ones, and the second half sends nothing.
inline Program generate_program(muster::sim::Random& random) {
    constexpr std::size_t first_leaf = script_count / 2;
    Program program;
    program.initialises = random.chance(1, 2);
    program.ticks = random.chance(1, 2);
    program.counts_stops = random.chance(1, 3);
    if (random.chance(2, 3)) program.hook_script = random.below(script_count);
    for (std::size_t index = 0; index < script_count; ++index) {
        Script& script = program.scripts.at(index);
        script.awaits = random.chance(1, 4);
        script.appends = random.chance(2, 3);
        if (random.chance(1, 5)) script.cancels = random.below(hook_name);
        if (random.chance(1, 3)) script.reminds = random.below(hook_name);
        script.reminder_script = random.below(script_count);
        script.recipient = random.below(key_count);
        script.passivates = random.chance(1, 6);
        script.erases = random.chance(1, 8);
        if (index >= first_leaf) continue;
        for (std::size_t left = random.below(3); left > 0; --left)
            script.sends.push_back(first_leaf + random.below(script_count - first_leaf));
        script.sends.push_back(index + 1 + random.below(script_count - index - 1));
    }
    return program;
}

/// The next full hour that belongs to this key and name, so that no two single reminders are due together.
inline Minutes next_slot(Minutes now, std::size_t key, std::size_t name) {
    constexpr auto slots = static_cast<long>(key_count * name_count);
    auto hour = std::chrono::floor<std::chrono::hours>(now) + std::chrono::hours{1};
    while (hour.count() % slots != static_cast<long>(key * name_count + name)) ++hour;
    return hour;
}

inline char letter_of(std::size_t script) { return static_cast<char>('a' + script); }

class Model {
public:
    struct Reminder {
        Minutes due;
        std::size_t script = 0;
    };
    struct Entity {
        bool exists = false;     ///< it has had a message since it was erased
        bool is_written = false; ///< by a turn, since then
        int erasures = 0;
        std::string history;
        long ticks = 0;
        std::optional<Minutes> next_tick;
        std::array<std::optional<Reminder>, name_count> reminders;
    };

    explicit Model(const Program& program) : program_(&program) {}

    const Entity& peek(std::size_t key) const { return entities_.at(key); }

    /// The entity as a message finds it.
    Entity& reach(std::size_t key) {
        Entity& entity = entities_.at(key);
        if (std::exchange(entity.exists, true)) return entity;
        entity.history = program_->initialises ? "new " : "";
        if (program_->ticks) entity.next_tick = now_ + tick_period;
        set_hook_reminder(key);
        return entity;
    }

    /// Runs a script and all that it sends. Returns the reply of the first turn.
    std::string run(std::size_t key, std::size_t script) {
        std::deque<Message> sent;
        std::string reply = turn({key, script}, sent);
        for (; !sent.empty(); sent.pop_front()) turn(sent.front(), sent);
        return reply;
    }

    void advance_to(Minutes now) {
        now_ = now;
        for (Entity& entity : entities_) {
            if (!entity.next_tick || *entity.next_tick > now) continue;
            ++entity.ticks;
            entity.is_written = true;
            *entity.next_tick += tick_period;
        }
        for (std::size_t key = 0; key < key_count; ++key)
            for (std::size_t name = 0; name < name_count; ++name) {
                const std::optional<Reminder> reminder = entities_.at(key).reminders.at(name);
                if (!reminder || reminder->due > now) continue;
                entities_.at(key).reminders.at(name).reset();
                if (name == hook_name) set_hook_reminder(key);
                run(key, reminder->script);
            }
    }

    int erasures() const {
        int sum = 0;
        for (const Entity& entity : entities_) sum += entity.erasures;
        return sum;
    }

private:
    struct Message {
        std::size_t key = 0;
        std::size_t script = 0;
    };

    void set_hook_reminder(std::size_t key) {
        if (!program_->hook_script) return;
        entities_.at(key).reminders.at(hook_name) = {next_slot(now_, key, hook_name), *program_->hook_script};
    }

    std::string turn(Message message, std::deque<Message>& sent) {
        const Script& script = program_->scripts.at(message.script);
        Entity& entity = reach(message.key);
        entity.is_written = true;
        if (script.appends) entity.history += letter_of(message.script);
        if (script.cancels) entity.reminders.at(*script.cancels).reset();
        if (script.reminds)
            entity.reminders.at(*script.reminds) = {next_slot(now_, message.key, *script.reminds),
                                                    script.reminder_script};
        for (const std::size_t next : script.sends) sent.push_back({script.recipient, next});
        std::string reply = entity.history;
        if (!script.erases) return reply;
        entity.reminders.at(hook_name).reset();
        entity = Entity{.erasures = entity.erasures + 1, .reminders = entity.reminders};
        return reply;
    }

    const Program* program_;
    Minutes now_{};
    std::array<Entity, key_count> entities_;
};

} // namespace activation_test::model
