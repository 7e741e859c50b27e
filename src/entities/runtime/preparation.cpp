// SPDX-License-Identifier: Apache-2.0
#include "preparation.hpp"

#include "commits/saving.hpp"
#include <boost/core/demangle.hpp>
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds identify_again_after{1};
/// A refused host notices within this time that an operator has let its data center start empty.
constexpr std::chrono::seconds site_check_interval{5};
constexpr std::chrono::milliseconds callee_poll_interval{10};
constexpr std::chrono::milliseconds late_callee_poll_interval{500};
/// A program may never start a type that it names. So the wait is long only while another host does the work.
constexpr std::chrono::milliseconds callee_wait_alone{100};
constexpr std::chrono::seconds callee_wait_max{60};

} // namespace

StopRank stop_rank_of(const detail::ActorType& type) {
    if (!type.callees) return {};
    StopRank rank{.reaches_hook = type.has_on_stop, .has_hook = type.has_on_stop};
    std::vector reached{type.callees};
    for (std::size_t next = 0; next < reached.size(); ++next)
        for (const auto* callee = reached[next]->first; callee; callee = callee->next) {
            rank.reaches_hook = rank.reaches_hook || callee->has_on_stop;
            if (std::ranges::find(reached, &callee->callees) == reached.end())
                reached.push_back(&callee->callees);
        }
    rank.callees = reached.size() - 1;
    return rank;
}

Preparation::Preparation(std::shared_ptr<ShardGroup::Impl> group, std::shared_ptr<Storage> storage,
                         std::shared_ptr<ShapeRegistry> shapes, const detail::ActorType& type)
    : group_(std::move(group)), storage_(std::move(storage)), shapes_(std::move(shapes)),
      site_(storage_ ? std::make_shared<SiteCheck>(group_->node(), storage_) : nullptr),
      callees_(*type.callees), needs_commits_(needs_commits(type)) {}

void Preparation::start() {
    if (storage_)
        group_->set_obstacle(Error{Errc::unreachable, "entities " + group_->options().name,
                                   "the entity store has not replied yet"});
    repeat({}, storage_ ? &Preparation::identify : &Preparation::await_callees);
}

void Preparation::repeat(std::chrono::milliseconds after, void (Preparation::*step)()) {
    const auto run = [weak = weak_from_this(), step] {
        if (const auto self = weak.lock()) std::invoke(step, *self);
    };
    group_->node().call_after(after, run).detach();
}

void Preparation::warn(const Error& why) const {
    group_->node().log(LogLevel::Warning, "sharding.host.unprepared",
                       {{"name", group_->options().name}, {"error", why.message()}});
}

void Preparation::identify() {
    const auto store = storage_->store();
    if (!store) return;
    std::uint64_t proposal = 0;
    group_->node().with_runtime([&proposal](net::Runtime& runtime) {
        runtime.fill_entropy(std::as_writable_bytes(std::span{&proposal, 1}));
    });
    store->identify_database(
        proposal, [node = group_->node(), weak = weak_from_this()](result<std::uint64_t> database) {
            node.post([weak, database = std::move(database)] {
                if (const auto self = weak.lock()) self->on_identified(database);
            });
        });
}

void Preparation::on_identified(const result<std::uint64_t>& database) {
    if (!database) return fail(database.error());
    traits_.database = *database;
    check_site();
}

void Preparation::check_site() {
    if (site_->is_admitted()) return check_stored_states();
    site_->run([weak = weak_from_this()](const result<SiteCheck::Verdict>& refusal) {
        const auto self = weak.lock();
        if (!self) return;
        if (!refusal) return self->fail(refusal.error());
        self->group_->set_misfit(*refusal);
        if (refusal->has_value()) return self->repeat(site_check_interval, &Preparation::check_site);
        self->check_stored_states();
    });
}

void Preparation::check_stored_states() {
    if (shapes_->own_tag() == 0) return await_fitting_states();
    shapes_->check_stored_states([weak = weak_from_this()](const result<void>& checked) {
        const auto self = weak.lock();
        if (self && !checked) self->fail(checked.error());
        if (self && checked) self->await_fitting_states();
    });
}

/// The registry reports its refusal, and repeats the check.
void Preparation::await_fitting_states() {
    if (shapes_->refusal()) return repeat(identify_again_after, &Preparation::await_fitting_states);
    if (needs_commits_) return try_commit();
    await_callees();
}

/// The database's user may lack the permission to write. Nobody claims this key, so the commit has no effect.
void Preparation::try_commit() {
    const auto store = storage_->store();
    if (!store) return;
    const auto on_loop = [weak = weak_from_this()](const result<CommitVerdict>& tried) {
        const auto self = weak.lock();
        if (self && !tried) return self->fail(tried.error());
        if (self) self->await_callees();
    };
    store->commit_checked_turns({std::make_shared<const StoreScope>(), {}, {}}, 1, {},
                                [node = group_->node(), on_loop](result<CommitVerdict> tried) {
                                    node.post([on_loop, tried = std::move(tried)] { on_loop(tried); });
                                });
}

void Preparation::fail(const Error& why) {
    warn(why);
    group_->set_obstacle(why);
    repeat(identify_again_after, &Preparation::identify);
}

void Preparation::await_callees() {
    const auto registry = ActorRegistry::of(group_->node());
    const auto* missing = callees_.first;
    while (missing && registry->find(missing->tag)) missing = missing->next;
    if (!missing) {
        traits_.lacks_callees = false; // later hosts wait for their callees, since this one can do the work
        return group_->on_prepared(traits_);
    }
    if (traits_.lacks_callees) return repeat(late_callee_poll_interval, &Preparation::await_callees);

    const Error why{Errc::not_found, "entities " + group_->options().name,
                    "they call " + boost::core::demangle(missing->tag.name()) +
                        "; start that type on this node too, as a host or as a proxy"};
    const GroupCore* const core = group_->core();
    if (core) waited_ += callee_poll_interval;
    if (waited_ == callee_wait_alone) warn(why);
    traits_.lacks_callees =
        core && waited_ >= (core->may_have_complete_host() ? callee_wait_max : callee_wait_alone);
    if (traits_.lacks_callees)
        group_->on_prepared(traits_);
    else
        group_->set_obstacle(why);
    repeat(callee_poll_interval, &Preparation::await_callees);
}

} // namespace muster::sharding
