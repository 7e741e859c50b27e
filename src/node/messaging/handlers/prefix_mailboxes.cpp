// SPDX-License-Identifier: Apache-2.0
#include "prefix_mailboxes.hpp"

namespace muster {
namespace {

wire::PathPattern pattern_of_handler(const HandlerTable::StoredPath& stored) {
    return {std::string{stored.text()}, stored.match() == HandlerTable::Match::Prefix};
}

} // namespace

void PrefixMailboxes::enable() {
    is_enabled_ = true;
    list_handlers_if_needed();
}

void PrefixMailboxes::add(std::uint32_t number, std::shared_ptr<mail::Mailbox> mailbox) {
    if (number >= is_added_.size()) is_added_.resize(number + 1);
    is_added_[number] = true;
    const HandlerTable::StoredPath& path = table_.path_of(number);
    if (mailbox && path.match() == HandlerTable::Match::Prefix)
        mailboxes_.emplace(path.text(), std::move(mailbox));
    if (!handlers_) return list_handlers_if_needed();
    handlers_->insert(pattern_of_handler(path));
    update_prefixes_of(path.text());
}

void PrefixMailboxes::remove(std::uint32_t number) {
    is_added_[number] = false;
    const HandlerTable::StoredPath& path = table_.path_of(number);
    if (path.match() == HandlerTable::Match::Prefix)
        if (const auto found = mailboxes_.find(path.text()); found != mailboxes_.end())
            mailboxes_.erase(found);
    if (!handlers_) return;
    handlers_->erase(pattern_of_handler(path));
    update_prefixes_of(path.text());
}

void PrefixMailboxes::list_handlers_if_needed() {
    if (!is_enabled_ || mailboxes_.empty() || handlers_) return;
    handlers_.emplace();
    for (std::uint32_t number = 0; number < is_added_.size(); ++number)
        if (is_added_[number]) handlers_->insert(pattern_of_handler(table_.path_of(number)));
    for (const auto& prefix : mailboxes_) update(prefix);
}

void PrefixMailboxes::update_prefixes_of(std::string_view path) const {
    for (std::size_t size = path.size(); size != 0; --size) {
        if (path[size - 1] != '/') continue;
        if (const auto found = mailboxes_.find(path.substr(0, size)); found != mailboxes_.end())
            update(*found);
    }
}

void PrefixMailboxes::update(const Mailboxes::value_type& prefix) const {
    const auto& [path, mailbox] = prefix;
    wire::RecipientPaths paths{{path, true}};
    const auto first = handlers_->upper_bound(paths.pattern);
    auto last = first;
    for (std::size_t count = 0; last != handlers_->end() && last->path.starts_with(path); ++last)
        if (++count > exceptions_max) return mailbox->set_prefix(nullptr);
    paths.exceptions.assign(first, last);
    mailbox->set_prefix(std::make_shared<const wire::RecipientPaths>(std::move(paths)));
}

} // namespace muster
