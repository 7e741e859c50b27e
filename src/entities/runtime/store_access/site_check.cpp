// SPDX-License-Identifier: Apache-2.0
#include "site_check.hpp"

#include "entities/store/site_statements.hpp"
#include <fmt/format.h>
#include <functional>
#include <muster/cluster/state/member.hpp>

namespace muster::sharding {
namespace {

std::shared_ptr<const StoreScope> scope_in(std::string_view data_center, StoreScope scope) {
    scope.data_center = data_center;
    return std::make_shared<const StoreScope>(std::move(scope));
}

/// A store that is not muster's own gets a description in place of SQL.
store::SiteStatements site_statements_of(const EntityStore* database, const StoreScope& scope) {
    if (const auto* const sql = dynamic_cast<const store::HasSiteStatements*>(database))
        return sql->site_statements(scope);
    return {
        fmt::format("change the data center of the cluster's rows from default to {}.", scope.data_center),
        fmt::format("save any state under the key {} of the type muster.lives in that data center.",
                    store::empty_site_key)};
}

} // namespace

SiteCheck::SiteCheck(NodeInternals node, std::shared_ptr<Storage> storage)
    : node_(std::move(node)), storage_(std::move(storage)),
      default_scope_(scope_in(DEFAULT_DC, *storage_->scope())),
      is_admitted_(storage_->scope()->data_center == DEFAULT_DC) {}

/// Goes on with `next(*this, value)` on the node's loop, or ends the run with the error.
template <class T, class Next>
EntityStore::Done<T> SiteCheck::then(Next next) {
    return [node = node_, weak = weak_from_this(), next](result<T> outcome) {
        node.post([weak, next, outcome = std::move(outcome)] {
            const auto self = weak.lock();
            if (self && outcome) next(*self, *outcome);
            if (self && !outcome)
                std::exchange(self->done_,
                              {})(result<Verdict>{boost::system::in_place_error, outcome.error()});
        });
    };
}

void SiteCheck::run(EntityStore::Done<Verdict> done) {
    done_ = std::move(done);
    has_skipped_pages_ = !page_.empty();
    read_life(storage_->scope()->type, &SiteCheck::read_empty_site_row);
}

void SiteCheck::read_life(std::string key, Step if_absent) {
    const auto database = storage_->store();
    if (!database) return;
    StoreScope lives = *storage_->scope();
    lives.type = "muster.lives";
    database->load_unclaimed({std::make_shared<const StoreScope>(std::move(lives)), std::move(key), {}},
                             then<StoredState>([if_absent](SiteCheck& self, const StoredState& row) {
                                 std::invoke(row.version == 0 ? if_absent : &SiteCheck::admit, self);
                             }));
}

void SiteCheck::read_empty_site_row() {
    read_life(std::string{store::empty_site_key}, &SiteCheck::find_default_states);
}

void SiteCheck::find_default_states() {
    const auto next = [](SiteCheck& self, const StateShapePage& page) {
        if (!page.rows_by_shape.empty()) return self.find_own_states({});
        self.page_ = page.next.value_or("");
        if (page.next || std::exchange(self.has_skipped_pages_, false)) return self.find_default_states();
        self.find_default_messages({});
    };
    if (const auto database = storage_->store())
        database->count_state_shapes(default_scope_, page_, then<StateShapePage>(next));
}

void SiteCheck::find_default_messages(std::string from) {
    const auto next = [](SiteCheck& self, const UpcomingRowPage& page) {
        if (!page.rows.empty()) return self.find_own_states({});
        if (page.next) return self.find_default_messages(*page.next);
        self.admit();
    };
    if (const auto database = storage_->store())
        database->list_upcoming_rows(default_scope_, {end_of_time, std::move(from)},
                                     then<UpcomingRowPage>(next));
}

/// For rows that were copied without those of "muster.lives". It reads the whole table, and so runs once.
void SiteCheck::find_own_states(std::string from) {
    if (was_refused_) return refuse();
    const auto next = [](SiteCheck& self, const StateShapePage& page) {
        if (!page.rows_by_shape.empty()) return self.admit();
        if (page.next) return self.find_own_states(*page.next);
        self.refuse();
    };
    if (const auto database = storage_->store())
        database->count_state_shapes(storage_->scope(), std::move(from), then<StateShapePage>(next));
}

void SiteCheck::admit() {
    is_admitted_ = true;
    if (std::exchange(was_refused_, false))
        node_.log(LogLevel::Info, "sharding.host.site_admitted", {{"name", storage_->scope()->type}});
    std::exchange(done_, {})(Verdict{});
}

void SiteCheck::refuse() {
    const StoreScope& scope = *storage_->scope();
    const store::SiteStatements statements = site_statements_of(storage_->store().get(), scope);
    const std::string cause =
        fmt::format("the data center {} has never hosted this type, and would not see the entities that the "
                    "data center default has stored",
                    scope.data_center);
    // A log line cuts a long value, so each statement has a field of its own.
    if (!std::exchange(was_refused_, true))
        node_.log(LogLevel::Error, "sharding.host.new_site",
                  {{"name", scope.type},
                   {"error", cause},
                   {"advice", "to keep them, stop all nodes and apply `rename` to the database; for a "
                              "further site, which starts empty, apply `start_empty`"},
                   {"rename", statements.rename},
                   {"start_empty", statements.start_empty}});
    std::exchange(done_, {})(
        Verdict{Error{Errc::not_found, "entities " + scope.type,
                      fmt::format("{}. To keep them, stop all nodes and apply this to the database: {} If {} "
                                  "is a further site, which starts empty, apply this instead: {}",
                                  cause, statements.rename, scope.data_center, statements.start_empty)}});
}

} // namespace muster::sharding
