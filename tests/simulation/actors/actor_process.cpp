// SPDX-License-Identifier: Apache-2.0
#include "actor_process.hpp"

#include "../worker_sink.hpp"
#include <fmt/format.h>

namespace muster::sim {

template <class Started>
Started ActorProcess::start(const char* name, ActorKey::Type type,
                            const std::shared_ptr<EntityStore>& store) {
    const Scenario& scenario = stage_.scenario;
    const Scenario::ActorSettings& settings = stage_.settings;
    const auto in_ms = [](Duration time) {
        return std::chrono::duration_cast<std::chrono::milliseconds>(time);
    };
    ActorOptions options{
        .name = name, .count = scenario.shards, .turn_timeout = in_ms(settings.turn_timeout)};
    if (scenario.sticky_shards) options.placement = ShardPlacement::Sticky;
    if (scenario.balanced_shards) {
        options.placement = ShardPlacement::Balanced;
        options.weight = 1 + stage_.random.below(3);
    }
    if (is_proxy()) return Started::start_proxy(node().daemon(), std::move(options)).value();
    if (settings.idle_timeout != Duration{}) options.idle_timeout = in_ms(settings.idle_timeout);
    if (settings.save_interval != Duration{}) options.save_interval = in_ms(settings.save_interval);
    if (settings.restarts) options.on_failure = OnFailure::Restart;
    options.store = store;
    return Started::start(node().daemon(), std::move(options), std::ref(stage_), type, site_).value();
}

ActorProcess::ActorProcess(ActorStage& stage, std::size_t node, const std::shared_ptr<EntityStore>& store,
                           std::function<std::size_t()> cluster)
    : stage_(stage), node_(node), id_(stage.history.next_id()),
      site_{fmt::format("node {} (incarnation {})", node, stage.world[node].lives), std::move(cluster)},
      fronts_(start<Actors<actors::Front>>("front", ActorKey::Type::Front, store)),
      backs_(start<Actors<actors::Back>>("back", ActorKey::Type::Back, store)),
      lone_(start<SingletonActor<actors::Lone>>("lone", ActorKey::Type::Singleton, store)) {
    if (!store) return;
    using Accounts = Actors<bank::Account>;
    static constexpr bool deposits_fail = true;
    const DurableActorOptions options{.name = tills_name, .count = stage.scenario.shards, .store = store};
    ClusterDaemonHandle& daemon = this->node().daemon();
    tills_.emplace(is_proxy()
                       ? Accounts::start_proxy(daemon, {.name = options.name, .count = options.count}).value()
                       : Accounts::start(daemon, options, &deposits_fail).value());
}

template <class Message>
result<void> ActorProcess::tell(ActorKey to, const Message& message) const {
    if (to.type() == ActorKey::Type::Front) return fronts_.tell(to.text(), message);
    if (to.type() == ActorKey::Type::Back) return backs_.tell(to.text(), message);
    return lone_.tell(message);
}

// One worker sends all messages to a key, which keeps their order.
template <class Message>
void ActorProcess::send(ActorKey to, Done done) {
    run_on_worker(node(), to.number, [this, to, done = std::move(done)]() mutable {
        const Message message{actors::Numbered::next(stage_, id_)};
        if (!done) {
            if (const auto told = tell(to, message))
                stage_.history.accepted(message.id, to.name());
            else if (!is_leaving)
                stage_.note_failure(name(), to, told.error());
            return;
        }
        std::function<void(result<ActorHistory::Id>)> asker =
            [id = message.id, done = std::move(done)](const result<ActorHistory::Id>& reply) {
                done(id, reply);
            };
        if (to.type() == ActorKey::Type::Front)
            fronts_.async_ask(to.text(), message, ActorStage::ask_timeout, std::move(asker));
        else if (to.type() == ActorKey::Type::Back)
            backs_.async_ask(to.text(), message, ActorStage::ask_timeout, std::move(asker));
        else
            lone_.async_ask(message, ActorStage::ask_timeout, std::move(asker));
    });
}

template void ActorProcess::send<actors::Count>(ActorKey, Done);
template void ActorProcess::send<actors::Work>(ActorKey, Done);
template void ActorProcess::send<actors::Credit>(ActorKey, Done);
template void ActorProcess::send<actors::Visit>(ActorKey, Done);

} // namespace muster::sim
