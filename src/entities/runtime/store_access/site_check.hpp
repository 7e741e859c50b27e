// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SiteCheck keeps a host from starting a type empty because its data center has got a name. The rows of a
/// store belong to one data center. So a named one that has never hosted the type is *refused* while
/// "default" has states, reminders or sends of it.
///
/// A data center has hosted a type if it has written the type's row of "muster.lives", or has a state. So a
/// host must write neither before the check has admitted it. The check itself only reads.
#include "storage.hpp"

namespace muster::sharding {

/// Runs on the node's loop. Once the type has stopped, its callbacks are destroyed instead of being called.
class SiteCheck : public std::enable_shared_from_this<SiteCheck> {
public:
    /// The refusal, or nothing if the host is admitted.
    using Verdict = std::optional<Error>;

    SiteCheck(NodeInternals node, std::shared_ptr<Storage> storage);

    /// Any thread. True from the start in the data center "default".
    bool is_admitted() const noexcept { return is_admitted_; }
    /// One at a time, until the host is admitted. Logs the first refusal. Errors: those of the store.
    void run(EntityStore::Done<Verdict> done);

private:
    using Step = void (SiteCheck::*)();

    template <class T, class Next>
    EntityStore::Done<T> then(Next next);
    void read_life(std::string key, Step if_absent);
    void read_empty_site_row();
    void find_default_states();
    void find_default_messages(std::string from);
    void find_own_states(std::string from);
    void admit();
    void refuse();

    const NodeInternals node_;
    const std::shared_ptr<Storage> storage_;
    const std::shared_ptr<const StoreScope> default_scope_;
    std::atomic<bool> is_admitted_;
    EntityStore::Done<Verdict> done_;
    /// The page of default's states to read next. It stays at a page that has a state, so that a refused host
    /// does not read the table again and again.
    std::string page_;
    bool has_skipped_pages_ = false; ///< this run has begun at such a page
    bool was_refused_ = false;
};

} // namespace muster::sharding
