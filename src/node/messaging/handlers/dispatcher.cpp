// SPDX-License-Identifier: Apache-2.0
#include <muster/node/dispatcher.hpp>

#include "dead_letter_log.hpp"
#include "delivering.hpp"
#include "direct_delivery.hpp"
#include "forwarding.hpp"
#include "handler_lookup.hpp"
#include "net/application_calls.hpp"
#include "open_calls.hpp"
#include "prefix_mailboxes.hpp"
#include "wire/ask_path.hpp"
#include "wire/service_path.hpp"
#include "wire/watch_path.hpp"
#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <muster/version.hpp>
#include <mutex>
#include <utility>

namespace muster {

struct Dispatcher::Impl final : NodeHandlers, std::enable_shared_from_this<Impl> {
    using Found = HandlerTable::Found;
    using Match = HandlerTable::Match;

    struct Entry final : Registration::Entry {
        void end() noexcept override {
            const auto impl = owner.lock();
            auto life = impl ? impl->remove(number) : nullptr;
            if (mailbox) mailbox->end(std::move(life));
        }
        void wait() noexcept override {
            if (mailbox) return mailbox->wait_for_calls();
            if (const auto impl = owner.lock()) impl->table.wait_for_reading();
        }
        void keep_until_calls_end(const std::shared_ptr<void>& token) noexcept override {
            OpenCalls* const calls = mailbox ? mailbox->open_calls() : nullptr;
            if (calls == nullptr) return wait();
            calls->keep(token, nullptr);
        }
        std::weak_ptr<Impl> owner;
        std::shared_ptr<HandlerMailbox> mailbox;
        std::uint32_t number = 0;
    };
    struct Placed {
        std::shared_ptr<HandlerMailbox> mailbox;
        Match match;
    };

    explicit Impl(std::shared_ptr<RemoteMessageSink> r) : rest(std::move(r)) {}

    static result<void> check(const std::string& path, Match match, bool has_handler) {
        const bool is_root = match == Match::Prefix && path == "/";
        if (auto ok = is_root ? result<void>{} : ActorAddress::check_path(path); !ok) return ok;
        const auto bad = [&](const char* advice) {
            return Error{Errc::invalid_argument, "handler of " + path, advice, {}};
        };
        if (!has_handler) return bad("pass a non-empty handler");
        if (!HandlerLookup::may_have_handler(path))
            return bad("use another path: this one is reserved for replies");
        if (match == Match::Prefix && !path.ends_with('/'))
            return bad(R"(end a prefix with '/', as in "/user/account/")");
        return {};
    }

    result<Registration> add(const std::string& path, Match match, Handler handler,
                             std::optional<MailboxOptions> mailbox) {
        if (auto ok = check(path, match, handler != nullptr); !ok) return std::move(ok).error();
        if (!mailbox) return insert(path, match, std::move(handler), nullptr);
        auto opened = open_mailbox(path, std::move(handler), *mailbox);
        if (!opened) return std::move(opened).error();
        return insert(path, match, MailboxEnqueue{*opened, &port, &run}, *opened);
    }

    result<Registration> add_coroutine_at(const std::string& path, Match match, CoroutineHandler handler,
                                          const MailboxOptions& mailbox) {
        if (auto ok = check(path, match, static_cast<bool>(handler)); !ok) return std::move(ok).error();
        auto opened = open_coroutine_mailbox(path, std::move(handler), mailbox);
        if (!opened) return std::move(opened).error();
        return insert(path, match, MailboxEnqueue{opened->mailbox, &port, &run}, opened->mailbox);
    }

    result<Registration> insert(const std::string& path, Match match, Handler handler,
                                std::shared_ptr<HandlerMailbox> mailbox) {
        auto entry = std::make_shared<Entry>();
        entry->mailbox = std::move(mailbox);
        const std::scoped_lock lock{placed_mutex};
        auto number = table.add(path, match, std::move(handler));
        if (!number) return std::move(number).error();
        if (entry->mailbox && entry->mailbox->inbox()) placed.emplace(*number, Placed{entry->mailbox, match});
        prefix_mailboxes.add(*number, entry->mailbox);
        if (bound) {
            ++bound->handlers_added;
            wake_local_tells(bound->loops);
        }
        entry->owner = weak_from_this();
        entry->number = *number;
        return Registration{std::move(entry)};
    }

    std::shared_ptr<ActorLife> remove(std::uint32_t number) noexcept {
        {
            const std::scoped_lock lock{placed_mutex};
            placed.erase(number);
            prefix_mailboxes.remove(number);
        }
        return table.remove(number);
    }

    result<std::shared_ptr<HandlerMailbox>> open_mailbox(std::string name, Handler handler,
                                                         const MailboxOptions& options) {
        auto opened =
            HandlerMailbox::open(std::move(name), std::move(handler), options, bound_port(), runners);
        if (opened) (options.worker ? mailboxes_on_loops : mailboxes_on_executors).add(*opened);
        return opened;
    }

    result<HandlerMailbox::WithCoroutine> open_coroutine_mailbox(std::string name, CoroutineHandler handler,
                                                                 const MailboxOptions& options) {
        auto opened =
            HandlerMailbox::open_for_coroutine(std::move(name), std::move(handler), options, bound_port());
        if (!opened) return opened;
        (options.executor ? mailboxes_on_executors : mailboxes_on_loops).add(opened->mailbox);
        mailboxes_with_calls.add(opened->mailbox);
        return opened;
    }

    std::shared_ptr<Delivery::Port> bound_port() {
        const std::scoped_lock lock{placed_mutex};
        return bound;
    }

    result<mail::CoroutineMailbox> make_coroutine_mailbox(std::string name, CoroutineHandler handler,
                                                          const MailboxOptions& options) override {
        auto opened = open_coroutine_mailbox(std::move(name), std::move(handler), options);
        if (!opened) return std::move(opened).error();
        mail::CoroutineMailbox made{{}, opened->recipient};
        made.mailbox.mailbox_ = opened->mailbox;
        return made;
    }

    std::shared_ptr<mail::CoroutineRecipient> add_coroutine(const SinkMailbox& shared,
                                                            CoroutineHandler handler) override {
        return shared.mailbox_->add_coroutine(std::move(handler), mailboxes_with_calls);
    }

    Recipient recipient_of(std::string_view path) override {
        if (HandlerLookup::is_reserved(path)) return {};
        Found found;
        const HandlerTable::Query query{path, &found};
        const std::scoped_lock lock{placed_mutex};
        if (placed.empty()) return {};
        table.find({&query, 1});
        const auto one = found.slot ? placed.find(found.number()) : placed.end();
        if (one == placed.end() || !one->second.mailbox->is_on_loop_of(bound.get())) return {};
        return {one->second.mailbox, one->second.mailbox->loop(), one->second.match == Match::Exact};
    }

    void enable_prefix_pauses() override {
        const std::scoped_lock lock{placed_mutex};
        prefix_mailboxes.enable();
    }

    void dispatch(std::span<const ReceivedTell> tells) override {
        const HandlerTable::Reading reading{table};
        const Delivering delivering{port};
        const mail::ExecutorRunner::Batch batch;
        CallRun calls{run};
        const net::BlockingWatch watch = port ? port->loops.front()->blocking_watch() : net::BlockingWatch{};
        const auto span = watch.time([this, tells] {
            return LogFields{{"handler", lookup().list_paths(tells)}};
        });
        if (port) port->batch = tells;
        if (rest && table.size() == 0 && !lookup().any_may_expire(tells)) {
            if (!lookup().has_reserved(tells)) {
                wait_for_calls_on_io_loops(reading);
                return rest->deliver_batch(tells);
            }
            if (!is_rest_on_io_loops && lookup().try_give_all_to_sink(*rest, tells)) return;
        }
        deliver(tells, reading, calls);
    }

    std::unique_ptr<transport::LoopReceiver> make_receiver(net::Runtime& io_loop) override {
        table.allow_lookups();
        is_rest_on_io_loops = rest && rest->accepts_calls_on_io_loops();
        return make_direct_receiver(io_loop, port->shared_from_this(),
                                    {&table, rest.get(), is_rest_on_io_loops ? &rest_calls : nullptr});
    }

    std::shared_ptr<ActorLife> life_of(std::string_view target) override {
        const std::string_view path = lookup().own_path(target);
        if (HandlerLookup::is_reserved(path)) return nullptr;
        if (auto life = table.life_of(path)) return life;
        return rest && ActorAddress::check_path(path) ? rest->life_of(path) : nullptr;
    }
    void show_dead_letter(const Delivery& lost) override {
        std::unique_lock lock{hook_mutex};
        const std::shared_ptr<const Handler> hook = dead_letters;
        lock.unlock();
        if (hook) (*hook)(lost);
    }

    HandlerLookup lookup() const noexcept { return {table, port, !rest}; }

    /// Repeats a look-up that was made at `changes`, if handlers have changed so that it may be wrong.
    void refresh(const ReceivedTell& tell, Found& found, std::uint64_t changes) const {
        if (found.slot ? found.is_current() : table.changes() == changes) [[likely]]
            return;
        found = {};
        lookup().find({&tell, 1}, {&found, 1});
    }

    void hand_on(std::span<const ReceivedTell> tells, const HandlerTable::Reading& reading,
                 BatchFailures& failures) {
        if (tells.empty()) return;
        wait_for_calls_on_io_loops(reading);
        lookup().give_to_sink(*rest, tells, admission, failures);
    }
    /// A detoured tell whose handler has ended meanwhile goes to `rest`, while its I/O loop may be calling
    /// that for the same lane. The loop's later calls see the change, and are fenced.
    void wait_for_calls_on_io_loops(const HandlerTable::Reading& reading) {
        if (!is_rest_on_io_loops) [[likely]]
            return;
        if (const std::uint64_t now = table.changes(); std::exchange(changes_at_wait, now) != now)
            reading.interrupt([this] { rest_calls.drain(); }); // such a call may be in end_and_wait()
    }
    void handle(const HandlerTable::Slot& slot, const ReceivedTell& tell, BatchFailures& failures) {
        const bool is_exact = slot.path.match() == Match::Exact;
        const Delivery delivery{tell, is_exact ? slot.path.text() : lookup().own_path(tell.target_path),
                                port};
        try {
            // A mailbox decides for itself, when the ask leaves it.
            if (lookup().may_expire(tell) && slot.handler.target<MailboxEnqueue>() == nullptr &&
                !admission.admits(delivery, *port))
                return;
            net::note_application_call();
            slot.handler(delivery);
        } catch (...) {
            delivery.fail(failures.note(delivery.path()));
        }
    }
    /// False if the node refuses the tell.
    bool give_to_node(std::string_view path, const ReceivedTell& tell) const {
        if (const auto number = wire::ask_number(path, tell.ask)) {
            port->on_answer(*number, tell);
            return true;
        }
        if (const auto via = parse_via_path(path)) return forward_to_origin(*via, tell, *port);
        return path == watch_path && port->on_watch_tell(tell);
    }
    void bury(std::string_view path, const ReceivedTell& tell, BatchFailures& failures) {
        const Delivery delivery{tell, path, port};
        if (path == version_path && delivery.is_question())
            return static_cast<void>(delivery.reply(text(version())));
        if (path == activity_path && port && delivery.is_question())
            return static_cast<void>(delivery.reply(text(port->backlogs->problems_json(*port->failed_asks))));
        if (path == downings_path && port && delivery.is_question())
            return static_cast<void>(delivery.reply(text(port->encode_downings())));
        const bool is_stale = path.starts_with(incarnation_path_front);
        const std::string_view plain = without_incarnation(path);
        const bool is_internal = is_service_path(plain) || (is_stale && plain == watch_path);
        if (port && (is_stale || !is_internal))
            (is_stale ? port->for_other_incarnation : port->unhandled).add();
        // An ask fails at its sender, and a shard group sends its messages again.
        if (port && !is_stale && !is_internal && !delivery.is_question() &&
            !path.starts_with(shard_path_front))
            port->node.gate->pass([&](net::Runtime& runtime) {
                dead_letter_log.note(path, tell, runtime.monotonic_now(), runtime.log());
            });
        // The watch of a node that is not yet known as a member is repeated, so it must not fail.
        if (delivery.is_question() && path != watch_path) {
            constexpr char nobody = static_cast<char>(AskFailure::NoRecipient);
            static_cast<void>(delivery.reply(ask_failed_manifest, payload_of({&nobody, 1})));
        }
        try {
            if (!is_internal) show_dead_letter(delivery);
        } catch (...) {
            failures.note(path);
        }
    }
    void deliver(std::span<const ReceivedTell> tells, const HandlerTable::Reading& reading, CallRun& calls) {
        const HandlerLookup paths = lookup();
        BatchFailures failures;
        std::size_t begin = 0; // of those that go on to `rest` together
        for (std::size_t first = 0; first < tells.size(); first += HandlerTable::queries_max) {
            const std::size_t count = std::min(tells.size() - first, HandlerTable::queries_max);
            const std::uint64_t changes = table.changes();
            std::array<Found, HandlerTable::queries_max> all;
            paths.find(tells.subspan(first, count), std::span{all}.first(count));
            for (std::size_t i = first; i < first + count; ++i) {
                const ReceivedTell& tell = tells[i];
                Found& found = all[i - first];
                refresh(tell, found, changes);
                if (rest) {
                    if (!found.slot && !paths.is_for_node(tell)) continue;
                    hand_on(tells.subspan(begin, i - begin), reading, failures);
                    begin = i;
                    if (found.slot) refresh(tell, found, changes); // `rest` may have ended the handler
                    if (!found.slot && !paths.is_for_node(tell)) continue;
                    ++begin;
                }
                if (found.slot) [[likely]] {
                    calls.offer(tell, tells.data() + first + count, found);
                    handle(*found.slot, tell, failures);
                    i = static_cast<std::size_t>(&calls.tell() - tells.data());
                    begin = i + 1;
                    continue;
                }
                const std::string_view path = lookup().own_path(tell.target_path);
                if (!port || !give_to_node(path, tell)) bury(path, tell, failures);
            }
        }
        if (rest) hand_on(tells.subspan(begin), reading, failures);
        failures.report();
    }

    const std::shared_ptr<RemoteMessageSink> rest;
    HandlerTable table;
    std::mutex hook_mutex;
    std::shared_ptr<const Handler> dead_letters;
    SinkCalls rest_calls;
    // The Runtime's thread.
    Delivery::Port* port = nullptr;
    CallRun* run = nullptr; ///< of the innermost dispatch()
    AskAdmission admission;
    DeadLetterLog dead_letter_log;
    bool is_rest_on_io_loops = false;
    std::uint64_t changes_at_wait = 0; ///< of the table, when rest_calls was last drained

    mail::ExecutorRunners runners;
    std::mutex placed_mutex;               ///< of the next three; held while a handler is added
    std::shared_ptr<Delivery::Port> bound; ///< `port` for other threads
    boost::unordered_flat_map<std::uint32_t, Placed> placed; ///< the mailboxes on loops, by their slot
    PrefixMailboxes prefix_mailboxes{table};
};

Delivery Delivery::of(const ReceivedTell& tell) noexcept {
    Port* const port = Delivering::port();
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

result<Registration> Dispatcher::receive_coroutine(const std::string& path, CoroutineHandler handler,
                                                   const MailboxOptions& mailbox) {
    return impl_->add_coroutine_at(path, Impl::Match::Exact, std::move(handler), mailbox);
}

result<Registration> Dispatcher::co_receive_prefix(const std::string& prefix, CoroutineHandler handler,
                                                   const MailboxOptions& mailbox) {
    return impl_->add_coroutine_at(prefix, Impl::Match::Prefix, std::move(handler), mailbox);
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
    if (mailbox_ && !mailbox_->fork_stamp.is_orphaned()) mailbox_->wait_for_calls();
}

void SinkMailbox::put(const Delivery& tell) const {
    if (!mailbox_) return;
    if (tell.call_) return mailbox_->put(tell.raw(), *tell.call_->origin);
    if (tell.port_ == Delivering::port()) {
        const Delivering::Lane* const lane = Delivering::lane();
        if (!lane) return mailbox_->put_delivered(tell.raw(), tell.port_);
        if (lane->origin->is_of(tell.raw())) [[likely]]
            return mailbox_->put_from_io_loop(tell.raw(), *lane->origin, *lane->batches);
        const auto origin = Delivery::Port::make_origin(tell.raw(), lane->origin->port.get());
        return mailbox_->put_from_io_loop(tell.raw(), *origin, *lane->batches);
    }
    mailbox_->put(tell.raw(), *Delivery::Port::make_origin(tell.raw(), tell.port_));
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
