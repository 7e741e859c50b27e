// SPDX-License-Identifier: Apache-2.0
#include "shape_directory.hpp"

#include "base/byte_order.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::wire {
namespace {

// What the containers take beside the texts.
constexpr std::size_t shape_log_overhead = 512;
constexpr std::size_t shape_entry_overhead = 512;
constexpr std::size_t shape_record_overhead = 32;

std::size_t memory_of(const Declaration& declaration) noexcept {
    return shape_entry_overhead + declaration.key.size() + declaration.type_name.size() +
           declaration.shape.size();
}

/// Gives the type its number, if it has none.
std::uint64_t id_of_use(const detail::MessageUse& use) noexcept {
    static std::atomic<std::uint64_t> last_number{0};
    if (std::uint64_t none = 0; use.type->number == none)
        use.type->number.compare_exchange_strong(none, ++last_number);
    return use.type->number * 4 + (use.format == detail::MessageFormat::Bincode ? 2 : 0) +
           (use.is_read_by_peer ? 1 : 0);
}

Error malformed_shape_log(std::string advice) {
    return {Errc::malformed, "the peer's declarations", std::move(advice)};
}

} // namespace

detail::Naming detail::new_naming() noexcept {
    static std::atomic<std::uint64_t> last{1};
    return Naming{++last * static_cast<std::uint64_t>(Naming::Own)};
}

// --- logs

std::span<ShapeDirectory::Record> ShapeDirectory::Log::find(std::string_view key,
                                                            std::uint8_t relay) noexcept {
    using Place = std::pair<std::string_view, std::uint8_t>;
    const auto found = std::ranges::equal_range(records, Place{key, relay}, {}, [](const Record& record) {
        return Place{record.entry->first.key, record.relay};
    });
    return {found.begin(), found.end()};
}

std::span<ShapeDirectory::Record> ShapeDirectory::records_of(std::string_view key,
                                                             detail::MessageSource source) noexcept {
    if (source.node->address() == self_) return own_.find(key, source.relay);
    const auto peer = peers_.find(*source.node);
    return peer != peers_.end() ? peer->second.find(key, source.relay) : std::span<Record>{};
}

/// A writer and its readers apply the same limits, so a reader never refuses the log of a correct node.
bool ShapeDirectory::has_room(Log& log, std::string_view key, std::uint8_t relay, Share more) noexcept {
    const Share& used = log.share_of(relay);
    return relay <= relays_max && used.bytes + more.bytes <= share_bytes_max &&
           used.records + more.records <= share_records_max &&
           log.find(key, relay).size() + more.records <= types_per_key_max;
}

void ShapeDirectory::add(Log& log, DeclarationRecord record, std::size_t record_bytes) {
    const auto [entry, is_new] = entries_.try_emplace(std::move(record.declaration));
    if (is_new) {
        fitting_.clear();
        bytes_ += memory_of(entry->first);
    }

    using Place = std::pair<std::string_view, std::uint8_t>;
    const auto behind = std::ranges::upper_bound(log.records, Place{entry->first.key, record.relay}, {},
                                                 [](const Record& other) {
                                                     return Place{other.entry->first.key, other.relay};
                                                 });
    log.records.insert(behind, Record{entry, record.relay, false});
    ++entry->second.records;
    bytes_ += shape_record_overhead;

    Share& share = log.share_of(record.relay);
    share.bytes += record_bytes;
    ++share.records;
}

void ShapeDirectory::forget(const Log& log) {
    bytes_ -= shape_log_overhead + log.partial.size() + log.records.size() * shape_record_overhead;
    for (const Record& record : log.records) {
        if (--record.entry->second.records != 0) continue;
        bytes_ -= memory_of(record.entry->first);
        entries_.erase(record.entry);
        doubted_.clear();
    }
}

std::size_t ShapeDirectory::bytes() const {
    const std::scoped_lock lock{mutex_};
    return bytes_;
}

// --- this node's log

/// `group` has one key, and is not empty. It is appended as a whole or not at all.
result<void> ShapeDirectory::append_own(std::span<const Declaration> group, std::uint8_t relay) {
    std::vector<std::string> encoded;
    Share more{.bytes = 0, .records = group.size()};
    for (const Declaration& declaration : group)
        more.bytes += encoded.emplace_back(encode_declaration(declaration, relay)).size();
    if (!has_room(own_, group.front().key, relay, more))
        return Error{Errc::limit_reached, "type " + group.front().type_name,
                     relay == 0 ? "a node sends at most 4096 types with 8 MiB of shapes, and at most 64 "
                                  "under one manifest"
                                : "this node has forwarded too many different shapes; restart it"};

    log_.reserve(log_.size() + more.bytes); // so that the log has whatever add() has added
    for (std::size_t i = 0; i < group.size(); ++i) {
        add(own_, {group[i], relay}, encoded[i].size());
        log_ += encoded[i];
        log_bytes_.store(log_.size(), std::memory_order_release);
    }
    if (std::max(own_.written.bytes, own_.relayed.bytes) <= share_bytes_max_of_0_15)
        log_bytes_for_0_15_.store(log_.size(), std::memory_order_release);
    return {};
}

const detail::MessageType& ShapeDirectory::alias(const detail::MessageType& type, std::string_view key) {
    const std::scoped_lock lock{mutex_};
    const auto [entry, is_new] = aliases_.try_emplace({&type, std::string{key}});
    if (is_new) {
        entry->second.name = type.name;
        entry->second.shape = type.shape;
    }
    return entry->second;
}

result<void> ShapeDirectory::declare(const detail::MessageUse& use) {
    std::pair known{id_of_use(use), std::string{use.key}};
    const std::scoped_lock lock{mutex_};
    if (!own_uses_.contains(known)) {
        const Declaration declaration = Declaration::of(use);
        const auto is_same = [&](const Record& record) { return record.entry->first == declaration; };
        if (std::ranges::none_of(own_.find(use.key, 0), is_same))
            if (auto added = append_own({&declaration, 1}, 0); !added) return added;
        own_uses_.insert(std::move(known));
    }
    declared_.add(use);
    return {};
}

result<void> ShapeDirectory::declare_only_type(const detail::MessageUse& use) {
    const result<bool> is_new = sent_types_.claim(static_cast<std::uint64_t>(use.naming), use);
    if (!is_new) return is_new.error();
    if (*is_new) {
        const std::scoped_lock lock{mutex_};
        fitting_.clear();
    }
    return declare(use);
}

result<std::uint8_t> ShapeDirectory::relay(std::string_view key, detail::MessageSource source) {
    const std::scoped_lock lock{mutex_};
    const std::span<const Record> written = records_of(key, source);
    if (written.empty()) return detail::MessageSource::unknown_relay;

    std::uint8_t number = 1;
    for (;; ++number) {
        const std::span<const Record> relayed = own_.find(key, number);
        if (relayed.empty()) break;
        if (std::ranges::equal(relayed, written, {}, &Record::entry, &Record::entry)) return number;
    }

    std::vector<Declaration> group;
    group.reserve(written.size());
    for (const Record& record : written) group.push_back(record.entry->first);
    if (auto added = append_own(group, number); !added) return std::move(added).error();
    return number;
}

std::string ShapeDirectory::log_from(std::size_t offset, std::size_t count) const {
    const std::scoped_lock lock{mutex_};
    return log_.substr(offset, count);
}

// --- the logs of peers

/// Takes the complete records out of `log.partial`.
result<void> ShapeDirectory::take_records(Log& log) {
    constexpr std::size_t length_bytes = sizeof(DeclarationRecord::Length);
    while (log.partial.size() >= length_bytes) {
        const std::size_t bytes = length_bytes + read_little_endian<DeclarationRecord::Length>(log.partial);
        if (bytes > share_bytes_max) return malformed_shape_log("a record is longer than a log may be");
        if (bytes > log.partial.size()) break;

        auto record =
            decode_declaration(std::string_view{log.partial}.substr(length_bytes, bytes - length_bytes));
        if (!record) return malformed_shape_log("a record is incomplete");
        if (!has_room(log, record->declaration.key, record->relay, {.bytes = bytes, .records = 1}))
            return malformed_shape_log("they exceed the limits of a log");
        add(log, *std::move(record), bytes);
        log.partial.erase(0, bytes);
        bytes_ -= bytes;
    }
    return {};
}

result<ShapeDirectory::Hold> ShapeDirectory::receive(const UniqueAddress& peer, std::uint64_t offset,
                                                     std::string_view bytes, bool is_acquainted) {
    const std::scoped_lock lock{mutex_};
    const auto known = peers_.find(peer);
    const std::size_t received = known != peers_.end() ? known->second.received_bytes() : 0;
    if (offset > received) return malformed_shape_log("a part is missing");
    bytes.remove_prefix(std::min<std::size_t>(received - offset, bytes.size()));
    if ((known == peers_.end() || !bytes.empty()) && bytes_ >= (is_acquainted ? bytes_max : bytes_max / 2))
        return Error{Errc::limit_reached, "the peer's declarations", "too many are kept already"};

    Log& log = peers_[peer];
    if (known == peers_.end()) bytes_ += shape_log_overhead;
    log.was_unused = false;
    log.partial += bytes;
    bytes_ += bytes.size();
    const std::size_t before = log.partial.size();
    auto taken = take_records(log);
    if (!taken) {
        bytes_ -= log.partial.size();
        log.partial.clear();
    }
    if (log.partial.size() < before) log.partial.shrink_to_fit();
    if (!taken) return std::move(taken).error();

    Hold hold = log.hold.lock();
    if (!hold) log.hold = hold = std::make_shared<const bool>();
    return hold;
}

std::size_t ShapeDirectory::received_bytes(const UniqueAddress& peer) const {
    const std::scoped_lock lock{mutex_};
    const auto known = peers_.find(peer);
    return known != peers_.end() ? known->second.received_bytes() : 0;
}

void ShapeDirectory::sweep(Instant now, const std::function<bool(const UniqueAddress&)>& is_needed) {
    const std::scoped_lock lock{mutex_};
    if (now < sweep_due_) return;
    sweep_due_ = now + sweep_interval;
    for (auto peer = peers_.begin(); peer != peers_.end();) {
        Log& log = peer->second;
        const bool is_unused = log.hold.expired() && !is_needed(peer->first);
        if (std::exchange(log.was_unused, is_unused) && is_unused) {
            forget(log);
            peer = peers_.erase(peer);
        } else {
            ++peer;
        }
    }
}

// --- readers

const result<void>& ShapeDirectory::verdict(Entries::iterator entry, const detail::MessageUse& use) {
    auto& [theirs, kept] = *entry;
    const UseId id = id_of_use(use);
    if (const auto known = kept.verdicts.find(id); known != kept.verdicts.end()) return known->second;
    const Declaration ours = Declaration::of(use);
    auto fit = use.is_read_by_peer ? check_declared_fit(ours, theirs, use.root)
                                   : check_declared_fit(theirs, ours, use.root);
    return kept.verdicts.emplace(id, std::move(fit)).first->second;
}

bool ShapeDirectory::do_all_fit(const detail::MessageUse& use) {
    std::pair known{id_of_use(use), std::string{use.key}};
    if (doubted_.contains(known) || sent_types_.other_owner(static_cast<std::uint64_t>(use.naming), use))
        return false;
    for (auto entry = entries_.lower_bound(Declaration{.key = known.second});
         entry != entries_.end() && entry->first.key == use.key; ++entry) {
        if (verdict(entry, use)) continue;
        doubted_.insert(std::move(known));
        return false;
    }
    return true;
}

/// A message does not say which of several types under its key it has. If the reader's own is among them, it
/// is taken to be that one. Otherwise all have to fit.
ShapeDirectory::Record* ShapeDirectory::find_misfit(std::span<Record> records,
                                                    const detail::MessageUse& use) {
    const auto misfits = [&use](const Record& record) { return !verdict(record.entry, use); };
    const auto first = std::ranges::find_if(records, misfits);
    if (first == records.end()) return nullptr;
    if (records.size() == 1) return &*first;

    const std::string own_name = Declaration::name_of(*use.type);
    bool has_own_type = false;
    for (Record& record : records) {
        if (record.entry->first.type_name != own_name) continue;
        if (misfits(record)) return &record;
        has_own_type = true;
    }
    return has_own_type ? nullptr : &*first;
}

/// A writer's type with another name is usually the reader's type in another release. It is not if this node
/// sends it too.
ShapeDirectory::Record* ShapeDirectory::find_other_own_type(std::span<Record> records,
                                                            const detail::MessageUse& use) const {
    const auto sent = sent_types_.other_owner(static_cast<std::uint64_t>(use.naming), use);
    const auto is_sent = [&sent](const Record& record) { return record.entry->first.type_name == sent; };
    return !records.empty() && std::ranges::all_of(records, is_sent) ? &records.front() : nullptr;
}

Error ShapeDirectory::describe(const Record& misfit, const detail::MessageUse& use,
                               detail::MessageSource source) const {
    const result<void>& fit = verdict(misfit.entry, use);
    const Error cause =
        fit ? Error{Errc::mismatch, std::string{use.root},
                    fmt::format("it is another type of this program than {}; give each type a "
                                "manifest of its own",
                                Declaration::name_of(*use.type))}
            : fit.error();
    std::string writer = source.node->address().host_port();
    std::string reader = self_.host_port();
    if (use.is_read_by_peer) std::swap(writer, reader);
    return {Errc::mismatch,
            {},
            fmt::format("{} ({} {} {}, read on {}): {}", cause.subject, misfit.entry->first.type_name,
                        source.relay == 0 ? "from" : "forwarded by", writer, reader, cause.advice)};
}

result<void> ShapeDirectory::check(const detail::MessageUse& use, detail::MessageSource source) {
    std::unique_lock lock{mutex_};
    if (do_all_fit(use)) {
        fitting_.add(use);
        return {};
    }
    const std::span<Record> records = records_of(use.key, source);
    Record* misfit = find_misfit(records, use);
    if (misfit == nullptr) misfit = find_other_own_type(records, use);
    if (misfit == nullptr) return {};
    Error why = describe(*misfit, use, source);
    const bool is_first = !std::exchange(misfit->is_reported, true);
    lock.unlock();

    if (observer_) observer_(*source.node, why, is_first);
    return why;
}

} // namespace muster::wire
