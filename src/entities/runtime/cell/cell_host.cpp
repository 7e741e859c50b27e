// SPDX-License-Identifier: Apache-2.0
#include "cell_host.hpp"

#include "cell.hpp"
#include "unsettled_tells.hpp"

namespace muster::sharding {

CellHost::CellHost(ActorContext& context, std::shared_ptr<ActorLoop> loop, std::size_t index)
    : context_(context), loop_(std::move(loop)), index_(index),
      saving_services_{starts_,
                       verifications_,
                       send_wakes_,
                       memory_,
                       [this](const TurnOwner& owner) { turns_.on_verified(owner); },
                       [](EntityPort& entity, const Error& why) {
                           static_cast<Cell&>(entity).pending().drop_idempotent_asks(why);
                       },
                       [](EntityPort& entity, const std::function<bool(std::string_view)>& visit) {
                           static_cast<Cell&>(entity).pending().visit_idempotency_keys(visit);
                       },
                       [](EntityPort& entity, UnsettledTells unsettled, std::vector<EntityLetter> later) {
                           requeue_tells(entity, static_cast<Cell&>(entity).pending(), std::move(unsettled),
                                         std::move(later));
                       }} {}

void CellHost::on_memory_changed(bool is_full) {
    if (loop_->is_stopped()) return;
    queue().hold_tells(is_full);
    if (!is_full) return;
    context_.node.count("sharding.host.full");
    context_.node.log(LogLevel::Warning, "sharding.host.full", {{"name", context_.options.name}});
}

} // namespace muster::sharding
