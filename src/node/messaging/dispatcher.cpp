// SPDX-License-Identifier: Apache-2.0
#include <muster/node/dispatcher.hpp>

#include "actor_watches.hpp"
#include "base/prefetch.hpp"
#include "delivery_port.hpp"
#include "forwarding.hpp"
#include "handler_mailbox.hpp"
#include "handler_table.hpp"
#include "wire/ask_path.hpp"
#include "wire/service_path.hpp"
#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstring>
#include <exception>
#include <muster/version.hpp>
#include <mutex>
#include <utility>

namespace muster {

namespace {

/// What went wrong in one batch: told to the transport at its end, which counts and logs it.
class Failures {
public:
    /// The text of what is being thrown.
    std::string note(std::string_view target) {
        std::string what = "an exception that is not a std::exception";
        try {
            throw;
        } catch (const TellsFailed& several) {
            count_ += several.failed() - 1;
            what = several.what();
        } catch (const std::exception& e) {
            what = e.what();
        } catch (...) { // NOLINT(bugprone-empty-catch): `what` says it
        }
        if (++count_ == 1 || first_error_.empty()) {
            first_target_ = target;
            first_error_ = what;
        }
        return what;
    }
    void report() const {
        if (count_ > 0) throw TellsFailed{count_, first_target_, first_error_};
    }

private:
    std::size_t count_ = 0;
    std::string first_target_;
    std::string first_error_;
};

/// The node whose Dispatcher is delivering on this thread, for Delivery::of().
thread_local Delivery::Port* delivering_port = nullptr;

class DeliveringNode {
public:
    /// A Dispatcher without a node may be the sink of one that has a node.
    explicit DeliveringNode(Delivery::Port* port) noexcept : before_(delivering_port) {
        if (port) delivering_port = port;
    }
    DeliveringNode(const DeliveringNode&) = delete;
    DeliveringNode& operator=(const DeliveringNode&) = delete;
    ~DeliveringNode() { delivering_port = before_; }

private:
    Delivery::Port* before_;
};

/// A std::function begins with a pointer to its closure, or with the closure's first capture, which usually
/// points to the actor. Prefetching any other value is harmless.
void prefetch_closure(const Dispatcher::Handler& handler) noexcept {
    const void* first = nullptr;
    std::memcpy(static_cast<void*>(&first), static_cast<const void*>(&handler), sizeof first);
    if (first) prefetch_line(first);
}

} // namespace

struct Dispatcher::Impl final : NodeHandlers, std::enable_shared_from_this<Impl> {
    using Found = HandlerTable::Found;
    using Match = HandlerTable::Match;

    struct Entry final : Registration::Entry {
        void end() noexcept override {
            const auto impl = owner.lock();
            auto life = impl ? impl->remove(number, mailbox != nullptr) : nullptr;
            if (mailbox) mailbox->end(std::move(life));
        }
        void wait() noexcept override {
            if (mailbox) return mailbox->wait();
            if (const auto impl = owner.lock()) const std::scoped_lock between_batches{impl->delivery_mutex};
        }
        std::weak_ptr<Impl> owner;
        std::shared_ptr<HandlerMailbox> mailbox;
        std::uint32_t number = 0;
    };
    /// The handler of a path that has a mailbox.
    struct Enqueue {
        void operator()(const Delivery& next) const { mailbox->put_delivered(next.raw(), owner->port); }
        std::shared_ptr<HandlerMailbox> mailbox;
        const Impl* owner;
    };
    struct Placed {
        std::shared_ptr<HandlerMailbox> mailbox;
        Match match;
    };

    explicit Impl(std::shared_ptr<RemoteMessageSink> r) : rest(std::move(r)) {}

    result<Registration> add(const std::string& path, Match match, Handler handler,
                             std::optional<MailboxOptions> mailbox) {
        const bool is_root = match == Match::Prefix && path == "/";
        if (auto ok = is_root ? result<void>{} : ActorAddress::check_path(path); !ok)
            return std::move(ok).error();
        const auto bad = [&](const char* advice) {
            return Error{Errc::invalid_argument, "handler of " + path, advice, {}};
        };
        if (!handler) return bad("pass a non-empty handler");
        if (!may_have_handler(path)) return bad("use another path: this one is reserved for replies");
        if (match == Match::Prefix && !path.ends_with('/'))
            return bad(R"(end a prefix with '/', as in "/user/account/")");
        auto entry = std::make_shared<Entry>();
        if (mailbox) {
            auto opened = open_mailbox(path, std::move(handler), *mailbox);
            if (!opened) return std::move(opened).error();
            entry->mailbox = *std::move(opened);
            handler = Enqueue{entry->mailbox, this};
        }
        const std::scoped_lock lock{placed_mutex};
        auto number = table.add(path, match, std::move(handler));
        if (!number) return std::move(number).error();
        if (entry->mailbox && entry->mailbox->inbox()) placed.emplace(*number, Placed{entry->mailbox, match});
        if (bound) ++bound->handlers_added;
        entry->owner = weak_from_this();
        entry->number = *number;
        return Registration{std::move(entry)};
    }

    std::shared_ptr<ActorLife> remove(std::uint32_t number, bool has_mailbox) noexcept {
        if (has_mailbox) {
            const std::scoped_lock lock{placed_mutex};
            placed.erase(number);
        }
        return table.remove(number);
    }

    result<std::shared_ptr<HandlerMailbox>> open_mailbox(std::string name, Handler handler,
                                                         const MailboxOptions& options) {
        std::unique_lock lock{placed_mutex};
        const std::shared_ptr<Delivery::Port> node = bound;
        lock.unlock();
        return HandlerMailbox::open(std::move(name), std::move(handler), options, node, runners);
    }

    Recipient recipient_of(std::string_view path) override {
        if (is_reserved(path)) return {};
        Found found;
        const HandlerTable::Query query{path, &found};
        const std::scoped_lock lock{placed_mutex};
        if (placed.empty()) return {};
        table.find({&query, 1});
        const auto one = found.slot ? placed.find(found.number()) : placed.end();
        if (one == placed.end() || !one->second.mailbox->is_on_loop_of(bound.get())) return {};
        return {one->second.mailbox, one->second.mailbox->loop(), one->second.match == Match::Exact};
    }

    void dispatch(std::span<const ReceivedTell> tells) override {
        const std::scoped_lock lock{delivery_mutex};
        const DeliveringNode delivering{port};
        const mail::ExecutorRunner::Batch batch;
        if (port) port->batch = tells;
        if (rest && table.size() == 0 && !has_reserved(tells)) return rest->deliver_batch(tells);
        deliver(tells);
    }

    std::shared_ptr<ActorLife> life_of(std::string_view target) override {
        const std::string_view path = own_path(target);
        if (is_reserved(path)) return nullptr;
        if (auto life = table.life_of(path)) return life;
        return rest && ActorAddress::check_path(path) ? rest->life_of(path) : nullptr;
    }
    void show_dead_letter(const Delivery& lost) override {
        std::unique_lock lock{hook_mutex};
        const std::shared_ptr<const Handler> hook = dead_letters;
        lock.unlock();
        if (hook) (*hook)(lost);
    }

    /// The paths of answers, forwards, watches, services and incarnations.
    static bool is_reserved(std::string_view path) noexcept { return path.starts_with(wire::ask_path_front); }
    static bool may_have_handler(std::string_view path) noexcept {
        return !is_reserved(path) || is_service_path(path);
    }
    std::string_view own_path(std::string_view target) const noexcept {
        return port ? port->own_path(target) : target;
    }
    bool has_reserved(std::span<const ReceivedTell> tells) const noexcept {
        const char* before = nullptr; // many tells have one interned target
        for (const ReceivedTell& tell : tells) {
            if (tell.target_path.data() == before) continue;
            before = tell.target_path.data();
            if (is_reserved(port ? port->without_address(tell.target_path) : tell.target_path)) return true;
        }
        return false;
    }

    /// Fills the empty `found`. Each pass starts the cache misses of all tells before the next one waits for
    /// them. The tags belong to `rest`, if there is one.
    void look_up(std::span<const ReceivedTell> tells, std::span<Found> found) const {
        if (table.size() == 0) return;
        const bool has_tags = !rest;
        for (std::size_t i = 0; has_tags && i < tells.size(); ++i)
            if (tells[i].target_tag) found[i] = table.candidate(*tells[i].target_tag);
        bool is_complete = true;
        for (Found& one : found) {
            if (one.slot && one.is_current()) [[likely]] {
                prefetch_closure(one.slot->handler);
            } else {
                one = {};
                is_complete = false;
            }
        }
        if (!is_complete) look_up_paths(tells, found);
        for (const Found& one : found) {
            const auto* const queued = one.slot ? one.slot->handler.target<Enqueue>() : nullptr;
            if (!queued) break;
            queued->mailbox->prefetch();
        }
    }
    void look_up_paths(std::span<const ReceivedTell> tells, std::span<Found> found) const {
        std::array<HandlerTable::Query, HandlerTable::queries_max> queries;
        std::size_t count = 0;
        for (std::size_t i = 0; i < tells.size(); ++i) {
            if (found[i].slot) continue;
            const std::string_view path = own_path(tells[i].target_path);
            if (may_have_handler(path)) queries[count++] = {path, &found[i]};
        }
        if (count == 0) return;
        table.find(std::span{queries}.first(count));
        for (std::size_t i = 0; i < tells.size(); ++i) {
            if (found[i].slot && is_foreign_prefix(*found[i].slot, tells[i])) found[i] = {};
            if (!found[i].slot) continue;
            prefetch_closure(found[i].slot->handler);
            if (!rest && tells[i].target_tag) *tells[i].target_tag = table.tag_of(found[i]);
        }
    }
    /// An application's prefix, such as "/", does not cover the paths of services.
    bool is_foreign_prefix(const HandlerTable::Slot& slot, const ReceivedTell& tell) const noexcept {
        return slot.path.match() == Match::Prefix && is_service_path(own_path(tell.target_path)) &&
               !is_service_path(slot.path.text());
    }
    /// Repeats a look-up that was made at `additions`, if handlers have changed so that it may be wrong.
    void refresh(const ReceivedTell& tell, Found& found, std::uint64_t additions) const {
        if (found.slot ? found.is_current() : table.additions() == additions) [[likely]]
            return;
        found = {};
        look_up({&tell, 1}, {&found, 1});
    }

    bool names_incarnation(const ReceivedTell& tell) const noexcept {
        return port != nullptr && port->without_address(tell.target_path).starts_with(incarnation_path_front);
    }
    /// The sink gets the paths of this incarnation without its uid.
    void hand_on(std::span<const ReceivedTell> tells, Failures& failures) const {
        if (std::ranges::none_of(tells, [this](const ReceivedTell& tell) { return names_incarnation(tell); }))
            return give_to_rest(tells, failures);
        std::array<ReceivedTell, HandlerTable::queries_max> plain;
        for (std::size_t first = 0; first < tells.size(); first += plain.size()) {
            const std::size_t count = std::min(tells.size() - first, plain.size());
            for (std::size_t i = 0; i < count; ++i) {
                plain[i] = tells[first + i];
                if (names_incarnation(plain[i])) plain[i].target_path = own_path(plain[i].target_path);
            }
            give_to_rest(std::span{plain}.first(count), failures);
        }
    }
    void give_to_rest(std::span<const ReceivedTell> tells, Failures& failures) const {
        if (tells.empty()) return;
        try {
            rest->deliver_batch(tells);
        } catch (...) {
            failures.note(tells.front().target_path);
        }
    }
    void handle(const HandlerTable::Slot& slot, const ReceivedTell& tell, Failures& failures) const {
        const bool is_exact = slot.path.match() == Match::Exact;
        const Delivery delivery{tell, is_exact ? slot.path.text() : own_path(tell.target_path), port};
        try {
            slot.handler(delivery);
        } catch (...) {
            delivery.fail(failures.note(delivery.path()));
        }
    }
    /// Whether the node itself is the recipient.
    bool is_for_node(std::string_view path) const noexcept {
        return port != nullptr && is_reserved(path) &&
               (path == watch_path || path.starts_with(via_path_front) || wire::ask_number(path) ||
                is_service_path(path) || path.starts_with(incarnation_path_front));
    }
    /// False if the node refuses the tell.
    bool give_to_node(std::string_view path, const ReceivedTell& tell) const {
        if (const auto number = wire::ask_number(path, tell.ask)) {
            port->on_answer(*number, tell);
            return true;
        }
        if (const auto via = parse_via_path(path)) return relay_to_origin(*via, tell, *port);
        return path == watch_path && port->on_watch_tell(tell);
    }
    void bury(std::string_view path, const ReceivedTell& tell, Failures& failures) {
        const Delivery delivery{tell, path, port};
        if (path == version_path && delivery.is_question())
            return static_cast<void>(delivery.reply(text(version())));
        if (path == activity_path && port && delivery.is_question())
            return static_cast<void>(delivery.reply(text(port->backlogs->problems_json())));
        const bool is_probe = is_service_path(path);
        const bool is_stale = path.starts_with(incarnation_path_front);
        if (port && !is_probe) (is_stale ? port->for_other_incarnation : port->unhandled).add();
        // The watch of a node that is not yet known as a member is repeated, so it must not fail.
        if (delivery.is_question() && path != watch_path) {
            constexpr char nobody = static_cast<char>(AskFailure::NoRecipient);
            static_cast<void>(delivery.reply(ask_failed_manifest, payload_of({&nobody, 1})));
        }
        try {
            if (!is_probe) show_dead_letter(delivery);
        } catch (...) {
            failures.note(path);
        }
    }
    void deliver(std::span<const ReceivedTell> tells) {
        const HandlerTable::Reading reading{table};
        Failures failures;
        std::size_t begin = 0; // of those that go on to `rest` together
        for (std::size_t first = 0; first < tells.size(); first += HandlerTable::queries_max) {
            const std::size_t count = std::min(tells.size() - first, HandlerTable::queries_max);
            const std::uint64_t additions = table.additions();
            std::array<Found, HandlerTable::queries_max> all;
            look_up(tells.subspan(first, count), std::span{all}.first(count));
            for (std::size_t i = first; i < first + count; ++i) {
                const ReceivedTell& tell = tells[i];
                Found& found = all[i - first];
                refresh(tell, found, additions);
                if (rest) {
                    if (!found.slot && !is_for_node(own_path(tell.target_path))) continue;
                    hand_on(tells.subspan(begin, i - begin), failures);
                    begin = i;
                    if (found.slot) refresh(tell, found, additions); // `rest` may have ended the handler
                    if (!found.slot && !is_for_node(own_path(tell.target_path))) continue;
                    ++begin;
                }
                if (found.slot) [[likely]] {
                    handle(*found.slot, tell, failures);
                    continue;
                }
                const std::string_view path = own_path(tell.target_path);
                if (!port || !give_to_node(path, tell)) bury(path, tell, failures);
            }
        }
        if (rest) hand_on(tells.subspan(begin), failures);
        failures.report();
    }

    const std::shared_ptr<RemoteMessageSink> rest;
    HandlerTable table;
    std::mutex hook_mutex;
    std::shared_ptr<const Handler> dead_letters;
    Delivery::Port* port = nullptr;      ///< Runtime's thread
    std::recursive_mutex delivery_mutex; ///< only Registration::end_and_wait() contends for it
    mail::ExecutorRunners runners;
    std::mutex placed_mutex;               ///< of the next two; held while a handler is added
    std::shared_ptr<Delivery::Port> bound; ///< `port` for other threads
    boost::unordered_flat_map<std::uint32_t, Placed> placed; ///< the mailboxes on loops, by their slot
};

Delivery Delivery::of(const ReceivedTell& tell) noexcept {
    Port* const port = delivering_port;
    return {tell, port ? port->own_path(tell.target_path) : tell.target_path, port};
}

Dispatcher::Dispatcher(std::shared_ptr<RemoteMessageSink> rest)
    : impl_(std::make_shared<Impl>(std::move(rest))) {}

Dispatcher::~Dispatcher() = default;

result<Registration> Dispatcher::receive(std::string path, Handler handler) {
    return impl_->add(path, Impl::Match::Exact, std::move(handler), std::nullopt);
}

result<Registration> Dispatcher::receive(std::string path, Handler handler, MailboxOptions mailbox) {
    return impl_->add(path, Impl::Match::Exact, std::move(handler), std::move(mailbox));
}

result<Registration> Dispatcher::receive_prefix(const std::string& prefix, Handler handler,
                                                std::optional<MailboxOptions> mailbox) {
    return impl_->add(prefix, Impl::Match::Prefix, std::move(handler), std::move(mailbox));
}

result<SinkMailbox> Dispatcher::make_mailbox(std::string name, Handler handler, MailboxOptions options) {
    if (!handler) return Error{Errc::invalid_argument, "mailbox of " + name, "pass a non-empty handler"};
    auto opened = impl_->open_mailbox(std::move(name), std::move(handler), options);
    if (!opened) return std::move(opened).error();
    SinkMailbox made;
    made.mailbox_ = *std::move(opened);
    return made;
}

void SinkMailbox::end() const noexcept {
    if (mailbox_ && !mailbox_->fork_stamp.is_orphaned() && !mailbox_->has_ended()) mailbox_->end(nullptr);
}

void SinkMailbox::end_and_wait() const noexcept {
    end();
    if (mailbox_ && !mailbox_->fork_stamp.is_orphaned()) mailbox_->wait();
}

void SinkMailbox::put(const Delivery& tell) const {
    if (!mailbox_) return;
    if (tell.call_) return mailbox_->put(tell.raw(), *tell.call_->origin);
    if (tell.port_ == delivering_port) return mailbox_->put_delivered(tell.raw(), tell.port_);
    mailbox_->put(tell.raw(),
                  *mail::origin_of(tell.raw(), tell.port_ ? tell.port_->shared_from_this() : nullptr));
}

void Dispatcher::on_dead_letter(Handler hook) {
    std::shared_ptr<const Handler> next = hook ? std::make_shared<const Handler>(std::move(hook)) : nullptr;
    const std::scoped_lock lock{impl_->hook_mutex};
    impl_->dead_letters.swap(next);
}

std::size_t Dispatcher::handlers() const { return impl_->table.size(); }

void Dispatcher::deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                         std::optional<std::string_view> sender_path) {
    const ReceivedTell tell{.target_path = target_path,
                            .manifest = manifest,
                            .sender_path = sender_path,
                            .payload = payload.bytes(),
                            .payload_owner = payload.owner()};
    deliver_batch({&tell, 1});
}

void Dispatcher::deliver_batch(std::span<const ReceivedTell> tells) {
    const std::shared_ptr<Impl> impl = impl_; // a handler may destroy this object
    impl->dispatch(tells);
}

std::shared_ptr<ActorLife> Dispatcher::life_of(std::string_view path) { return impl_->life_of(path); }

bool Dispatcher::bind(Delivery::Port* port) noexcept {
    if (port && impl_->port) return false;
    impl_->port = port;
    if (port) port->handlers = impl_;
    std::shared_ptr<Delivery::Port> next = port ? port->shared_from_this() : nullptr;
    const std::scoped_lock lock{impl_->placed_mutex};
    impl_->bound.swap(next);
    return true;
}

} // namespace muster
