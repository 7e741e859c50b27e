// SPDX-License-Identifier: Apache-2.0
#include "association_table.hpp"

#include "association.hpp"
#include <algorithm>
#include <unordered_set>
#include <utility>

namespace muster::transport {
namespace {

/// How often a full table is searched for associations nobody uses.
constexpr std::chrono::seconds dormant_search_interval{1};

} // namespace

AssociationTable::AssociationTable(Context& context, const AssociationServices& services) noexcept
    : context_(context), services_(services), count_(context.budgets, &NodeBudgets::associations) {}

AssociationTable::~AssociationTable() {
    context_.runtime_gate->pass([this](net::Runtime&) {
        context_.counters.associations.add(-static_cast<std::int64_t>(table_.size()));
    });
}

std::shared_ptr<Association> AssociationTable::get(const Address& to) {
    const TcpTransportOptions& options = context_.options;
    if (!context_.can_be_peer(to)) return nullptr;
    const std::scoped_lock lock{mutex_};
    if (closed_) return nullptr;
    if (const auto found = table_.find(to); found != table_.end()) return found->second;
    if (count_.total() >= options.associations_max) {
        forget_dormant();
        if (count_.total() >= options.associations_max) return nullptr;
    }
    auto made = std::make_shared<Association>(services_, to);
    if (are_routes_sealed_) made->tells().seal();
    table_.emplace(to, made);
    count_.set(table_.size());
    context_.counters.associations.add(1);
    return made;
}

std::optional<TellResult> AssociationTable::tell(const ActorAddress& to, const Tell& tell) {
    const muster::detail::ActorNode* const node = muster::detail::ActorAccess::node(to);
    if (!node) return std::nullopt;
    if (const std::optional<TellResult> told = tell_if_cached(*node, tell)) [[likely]]
        return told;
    return tell_uncached(to, tell);
}

std::optional<TellResult> AssociationTable::tell_from_loop(const ActorAddress& to, const Tell& tell) {
    const muster::detail::ActorNode* const node = muster::detail::ActorAccess::node(to);
    if (!node) return std::nullopt;
    KnownToLoop& known = loop_cache_[node->serial % loop_cache_.size()];
    if (known.node != node) [[unlikely]] {
        const std::shared_ptr<Association> association = get(to.node());
        if (!association) return std::nullopt;
        known = {node, association.get(), to};
    }
    return known.association->tells().tell(tell);
}

std::optional<TellResult> AssociationTable::tell_if_cached(const muster::detail::ActorNode& node,
                                                           const Tell& tell) {
    const AssociationCache::Lookup lookup{cache_, node};
    if (!lookup.found()) return std::nullopt;
    return lookup.found()->tells().tell(tell);
}

[[gnu::noinline]] std::optional<TellResult> AssociationTable::tell_uncached(const ActorAddress& to,
                                                                            const Tell& tell) {
    const std::shared_ptr<Association> association = get(to.node());
    if (!association) return std::nullopt;
    cache_.insert(to, *association);
    return association->tells().tell(tell);
}

std::shared_ptr<Association> AssociationTable::find(const Address& to) {
    const std::scoped_lock lock{mutex_};
    const auto found = table_.find(to);
    return found == table_.end() ? nullptr : found->second;
}

std::vector<std::shared_ptr<Association>> AssociationTable::all() {
    std::vector<std::shared_ptr<Association>> all;
    {
        const std::scoped_lock lock{mutex_};
        for (const auto& [address, association] : table_) all.push_back(association);
    }
    std::sort(all.begin(), all.end(),
              [](const auto& a, const auto& b) { return a->address() < b->address(); });
    return all;
}

void AssociationTable::make_room() {
    const std::scoped_lock lock{mutex_};
    if (count_.total() >= context_.options.associations_max) forget_dormant();
}

void AssociationTable::seal_routes() {
    const std::scoped_lock lock{mutex_};
    are_routes_sealed_ = true;
    for (const auto& [address, association] : table_) association->tells().seal();
}

void AssociationTable::close() {
    const std::scoped_lock lock{mutex_};
    closed_ = true;
}

/// Under mutex_. Drops associations that nobody holds a route to and that have nothing to do.
void AssociationTable::forget_dormant() {
    if (!context_.runtime.in_runtime_thread()) { // only there can one see what is dormant
        if (std::exchange(forgetting_, true)) return;
        context_.runtime.post([this, weak = context_.weak_from_this()] {
            const auto context = weak.lock(); // which holds the table
            if (!context) return;
            const std::scoped_lock lock{mutex_};
            forgetting_ = false;
            forget_dormant();
        });
        return;
    }
    const Instant now = context_.now();
    if (searched_ && now - *searched_ < dormant_search_interval) return;
    searched_ = now;
    const auto before = table_.size();
    // Nobody can put these into the cache, which takes a reference from get().
    std::unordered_set<const Association*> unused;
    for (const auto& [address, association] : table_)
        if (association.use_count() == 1 && association->dormant()) unused.insert(association.get());
    if (!cache_.evict([&](const Association* cached) { return unused.contains(cached); },
                      [&](const Association* cached) { unused.erase(cached); })) {
        searched_.reset();
        return;
    }
    loop_cache_ = {};
    // Asked again, because a tell may come through the cache until the eviction.
    std::erase_if(table_, [&](const auto& entry) {
        return unused.contains(entry.second.get()) && entry.second.use_count() == 1 &&
               entry.second->dormant();
    });
    count_.set(table_.size());
    context_.counters.associations.add(-static_cast<std::int64_t>(before - table_.size()));
}

} // namespace muster::transport
