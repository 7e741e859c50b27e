// SPDX-License-Identifier: Apache-2.0
#include <muster/node/dispatcher.hpp>

#include "delivery_port.hpp"
#include "mailbox.hpp"
#include "wire/ask_path.hpp"
#include <atomic>
#include <exception>
#include <mutex>
#include <unordered_map>
#include <utility>
#include <vector>

namespace muster {

namespace {

/// What went wrong in one batch: told to the transport at its end, which counts and logs it.
class Failures {
public:
    /// The text of what is being thrown.
    std::string note(std::string_view target) {
        std::string what = "an exception of another kind";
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

struct TextHash : std::hash<std::string_view> {
    using is_transparent = void;
};

} // namespace

struct Dispatcher::Impl : std::enable_shared_from_this<Impl> {
    struct Entry final : Registration::Entry {
        Entry(std::weak_ptr<Impl> o, std::string p, Handler h, std::shared_ptr<Mailbox> m)
            : owner(std::move(o)), path(std::move(p)), handler(std::move(h)), mailbox(std::move(m)) {}
        void end() noexcept override {
            over = true;
            if (const auto impl = owner.lock()) impl->remove(*this);
            if (mailbox) mailbox->end();
        }
        const std::weak_ptr<Impl> owner;
        const std::string path;
        const Handler handler;
        const std::shared_ptr<Mailbox> mailbox; ///< instead of the handler
        std::atomic<bool> over{false};
        // Runtime's thread: the place in `known`.
        std::uint32_t epoch = 0;
        std::uint32_t place = 0;
    };

    result<Registration> add(std::string path, Handler handler, std::shared_ptr<Mailbox> mailbox) {
        if (auto ok = ActorAddress::check_path(path); !ok) return std::move(ok).error();
        const auto bad = [&](const char* advice) {
            return Error{Errc::invalid_argument, "handler of " + path, advice, {}};
        };
        if (!handler && !mailbox) return bad("give one that can be called");
        if (path.starts_with(wire::ask_path_front)) return bad("use another path: answers come to these");
        auto entry = std::make_shared<Entry>(weak_from_this(), path, std::move(handler), std::move(mailbox));
        const std::scoped_lock lock{mutex};
        if (!entries.emplace(path, entry).second) return bad("end the one that the path has, first");
        changes.fetch_add(1, std::memory_order_release);
        return Registration{std::move(entry)};
    }

    void remove(const Entry& entry) noexcept {
        std::shared_ptr<Entry> last; // destroyed without the lock
        const std::scoped_lock lock{mutex};
        const auto found = entries.find(entry.path);
        if (found == entries.end() || found->second.get() != &entry) return;
        last = std::move(found->second);
        entries.erase(found);
        changes.fetch_add(1, std::memory_order_release);
    }

    /// Runtime's thread, before each batch and after each handler.
    void look_for_changes() {
        const std::uint64_t now = changes.load(std::memory_order_acquire);
        if (now == changes_seen) return;
        changes_seen = now;
        known.clear();
        if (++epoch == 0) ++epoch;
        const std::scoped_lock lock{mutex};
        has_handlers = !entries.empty();
    }

    /// The handler of a path, null if there is none. A text that the link has interned is looked up once: its
    /// tag says where. A tag belongs to `rest`, if there is one.
    std::shared_ptr<Entry> find(std::string_view path, std::uint64_t* tag) {
        if (!has_handlers) return nullptr;
        if (rest) tag = nullptr;
        if (tag && *tag >> 32 == epoch) {
            const auto place = static_cast<std::uint32_t>(*tag);
            if (place < known.size() && known[place]->path == path) return known[place];
        }
        std::shared_ptr<Entry> entry;
        {
            const std::scoped_lock lock{mutex};
            const auto found = entries.find(path);
            if (found == entries.end()) return nullptr;
            entry = found->second;
        }
        if (!tag) return entry;
        if (entry->epoch != epoch) {
            entry->epoch = epoch;
            entry->place = static_cast<std::uint32_t>(known.size());
            known.push_back(entry);
        }
        *tag = std::uint64_t{epoch} << 32 | entry->place;
        return entry;
    }

    std::string_view own_path(std::string_view target) const noexcept {
        if (port && target.starts_with(port->self)) target.remove_prefix(port->self.size());
        return target;
    }
    bool has_answers(std::span<const ReceivedTell> tells) const noexcept {
        const char* before = nullptr; // many tells have one interned target
        for (const ReceivedTell& tell : tells) {
            if (tell.target_path.data() == before) continue;
            before = tell.target_path.data();
            if (own_path(tell.target_path).starts_with(wire::ask_path_front)) return true;
        }
        return false;
    }

    void hand_on(std::span<const ReceivedTell> tells, Failures& failures) const {
        if (tells.empty()) return;
        try {
            rest->deliver_batch(tells);
        } catch (...) {
            failures.note(tells.front().target_path);
        }
    }
    void handle(const Entry& entry, const ReceivedTell& tell, Failures& failures) {
        if (entry.over && !entry.mailbox) return; // by a handler before it, or another thread
        const Delivery delivery{tell, entry.path, port};
        try {
            if (entry.mailbox) return entry.mailbox->put(tell, port);
            entry.handler(delivery);
        } catch (...) {
            const std::string what = failures.note(entry.path);
            Delivery{tell, entry.path, port}.fail(what);
        }
    }
    void bury(std::string_view path, const ReceivedTell& tell, Failures& failures) {
        const Delivery delivery{tell, path, port};
        if (port) port->unhandled.add();
        if (delivery.is_question()) {
            constexpr char nobody = static_cast<char>(AskFailure::NoRecipient);
            static_cast<void>(delivery.reply(ask_failed_manifest, payload_of({&nobody, 1})));
        }
        std::shared_ptr<const Handler> hook;
        {
            const std::scoped_lock lock{mutex};
            hook = dead_letters;
        }
        if (!hook) return;
        try {
            (*hook)(delivery);
        } catch (...) {
            failures.note(path);
        }
    }
    void deliver(std::span<const ReceivedTell> tells) {
        Failures failures;
        std::size_t begin = 0; // of those that go on together
        for (std::size_t i = 0; i < tells.size(); ++i) {
            look_for_changes();
            const ReceivedTell& tell = tells[i];
            const std::string_view path = own_path(tell.target_path);
            const auto answer = port ? wire::ask_number(path) : std::nullopt;
            const auto entry = answer ? nullptr : find(path, tell.target_tag);
            if (!answer && !entry && rest) continue;
            if (rest) hand_on(tells.subspan(begin, i - begin), failures);
            begin = i + 1;
            if (answer)
                port->asks.answer(*answer, tell);
            else if (entry)
                handle(*entry, tell, failures);
            else
                bury(path, tell, failures);
        }
        if (rest) hand_on(tells.subspan(begin), failures);
        failures.report();
    }

    const std::shared_ptr<RemoteMessageSink> rest;
    std::atomic<std::uint64_t> changes{0};
    std::mutex mutex;
    std::unordered_map<std::string, std::shared_ptr<Entry>, TextHash, std::equal_to<>> entries;
    std::shared_ptr<const Handler> dead_letters;

    // Runtime's thread:
    Delivery::Port* port = nullptr;
    std::uint64_t changes_seen = 0;
    bool has_handlers = false;
    std::uint32_t epoch = 1;
    std::vector<std::shared_ptr<Entry>> known; ///< those that tags refer to

    explicit Impl(std::shared_ptr<RemoteMessageSink> r) : rest(std::move(r)) {}
};

Dispatcher::Dispatcher(std::shared_ptr<RemoteMessageSink> rest)
    : impl_(std::make_shared<Impl>(std::move(rest))) {}

Dispatcher::~Dispatcher() = default;

result<Registration> Dispatcher::receive(std::string path, Handler handler) {
    return impl_->add(std::move(path), std::move(handler), nullptr);
}

result<Registration> Dispatcher::receive(std::string path, Handler handler, MailboxOptions mailbox) {
    if (auto ok = Mailbox::validate(path, mailbox); !ok) return std::move(ok).error();
    auto queue = handler ? std::make_shared<Mailbox>(path, std::move(handler), std::move(mailbox)) : nullptr;
    return impl_->add(std::move(path), nullptr, std::move(queue));
}

void Dispatcher::on_dead_letter(Handler hook) {
    std::shared_ptr<const Handler> next = hook ? std::make_shared<const Handler>(std::move(hook)) : nullptr;
    const std::scoped_lock lock{impl_->mutex};
    impl_->dead_letters.swap(next);
}

std::size_t Dispatcher::handlers() const {
    const std::scoped_lock lock{impl_->mutex};
    return impl_->entries.size();
}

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
    impl->look_for_changes();
    if (impl->rest && !impl->has_handlers && !impl->has_answers(tells)) [[likely]]
        return impl->rest->deliver_batch(tells);
    impl->deliver(tells);
}

bool Dispatcher::bind(Delivery::Port* port) noexcept {
    if (port && impl_->port) return false;
    impl_->port = port;
    return true;
}

} // namespace muster
