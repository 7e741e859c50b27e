// SPDX-License-Identifier: Apache-2.0
#include <muster/node/shards.hpp>

#include <algorithm>
#include <charconv>
#include <muster/cluster/state/questions.hpp>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace muster {
namespace {

/// Shards that are asked for at a time: each asks every member.
constexpr std::size_t asked_for_max = 32;
/// For the answer to whether a shard is free, which comes when it is: so this only bounds how long a question
/// waits that was lost.
constexpr std::chrono::seconds answer_timeout{5};
/// Of one shard. One is more than usual.
constexpr std::size_t askers_max = 64;
/// Until a member is asked again that could not be.
constexpr std::chrono::milliseconds again_after{200};

std::optional<std::uint64_t> number_in(std::string_view text) noexcept {
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
    return number;
}

} // namespace

/// A member answers a question about a shard once it neither runs it nor asks for it itself. So of two nodes
/// that want it, because one has not heard of a change yet, neither begins before the other gives in.
///
/// A question is the shard's number. The answer is how often the shard had begun when the member had it last,
/// a blank, and the state. The newest state counts.
///
/// Works on the Runtime's thread. Its owner may be another one, so everything happens under a mutex, which is
/// recursive because the program's ShardWork may ask or destroy the Shards that call it.
class Shards::Impl : public std::enable_shared_from_this<Impl> {
    /// For what the node calls back: `call(*this, ..)` under the mutex, and nothing once this has stopped.
    template <class Call>
    auto unless_stopped(Call call) {
        return [weak = weak_from_this(), call = std::move(call)](const auto&... told) {
            const auto self = weak.lock();
            if (!self) return;
            const std::scoped_lock lock{self->mutex_};
            if (!self->has_stopped_) call(*self, told...);
        };
    }

public:
    Impl(ClusterDaemonHandle& node, std::string_view name, std::size_t count, ShardWork work,
         std::string role)
        : node_(node), path_("/shards/" + std::string{name}), role_(std::move(role)), work_(std::move(work)),
          shards_(count) {
        for (std::size_t i = 0; i < count; ++i) shards_[i].key = path_ + '/' + std::to_string(i);
    }

    result<void> start() {
        const std::scoped_lock lock{mutex_};
        auto inbox = node_.receive(
            path_, unless_stopped([](Impl& self, const Delivery& asked) { self.on_question(asked); }));
        if (!inbox) return std::move(inbox).error();
        inbox_ = *std::move(inbox);
        changes_ = node_.events().subscribe(
            EventCategory::Member,
            unless_stopped([](Impl& self, const ClusterEvent&) { self.look_later(self.soon_, {}); }));
        node_.add_shutdown_task(ShutdownPhase::ClusterExiting, path_,
                                [weak = weak_from_this()](UniqueFunction<void()> done) {
                                    if (const auto self = weak.lock()) self->hand_over(done);
                                    if (done) done();
                                });
        look_later(soon_, {}); // the node may be a member already
        return {};
    }
    void stop() noexcept {
        const std::scoped_lock lock{mutex_};
        has_stopped_ = true;
        inbox_.end();
        changes_.unsubscribe();
        node_.remove_shutdown_task(ShutdownPhase::ClusterExiting, path_); // others of this name may come
        for (std::size_t i = 0; i < shards_.size(); ++i) let_go(i);
        if (exit_) std::exchange(exit_, {})();
    }

    bool runs(std::size_t shard) const noexcept {
        const std::scoped_lock lock{mutex_};
        return shard < shards_.size() && shards_[shard].phase == Phase::Runs;
    }
    std::size_t count() const noexcept { return shards_.size(); }

private:
    enum class Phase : std::uint8_t { Idle, Asks, Runs };
    struct Asker {
        UniqueAddress node;
        ActorAddress answer_to;
    };
    struct Shard {
        std::string key;
        Phase phase = Phase::Idle;
        bool is_ours = false;
        std::uint64_t round = 0;  ///< of questions: answers to an earlier one do not count
        std::size_t missing = 0;  ///< answers
        std::uint64_t begins = 0; ///< how often it had begun when its state was told
        std::string state;
        bool is_owed = false; ///< nobody has taken the state over yet
        std::vector<Asker> askers;
    };

    struct Look {
        bool is_due = false;
        Registration call;
    };

    std::vector<Member> members() const { return node_.snapshot().up_members(role_); }

    /// This node exits. Takes `done` away if somebody is left who may take shards over.
    void hand_over(UniqueFunction<void()>& done) {
        const std::scoped_lock lock{mutex_};
        if (has_stopped_ || members().empty()) return;
        exit_ = std::move(done);
        look();
    }

    /// Something has changed: whose are the shards now?
    void look() {
        const UniqueAddress self = node_.unique_address();
        const std::vector<Member> up = members();
        for (std::size_t i = 0; i < shards_.size(); ++i) {
            const Member* const owner = owner_of(shards_[i].key, up);
            shards_[i].is_ours = owner && owner->unique_address() == self;
            if (!shards_[i].is_ours) let_go(i);
            answer(i);
        }
        ask_for_some();
    }
    void let_go(std::size_t i) {
        Shard& shard = shards_[i];
        const Phase before = std::exchange(shard.phase, Phase::Idle);
        if (before == Phase::Asks) --asked_for_;
        if (before == Phase::Runs) shard.state = work_.end(i);
    }

    void ask_for_some() {
        const auto is_wanted = [this](const Shard& s) {
            return s.is_ours && s.phase == Phase::Idle && !has_stopped_; // the work may have ended this
        };
        if (std::ranges::none_of(shards_, is_wanted)) return;
        if (!node_.are_removals_settled()) { // a removed member that was cut off may go on for a while
            if (!std::exchange(waits_, true))
                node_.on_removals_settled(unless_stopped([](Impl& self) {
                    self.waits_ = false;
                    self.ask_for_some();
                }));
            return;
        }
        for (std::size_t i = 0; i < shards_.size() && asked_for_ < asked_for_max; ++i)
            if (is_wanted(shards_[i])) ask_for(i);
    }
    void ask_for(std::size_t i) {
        Shard& shard = shards_[i];
        shard.phase = Phase::Asks;
        ++asked_for_;
        ++shard.round;
        const DaemonSnapshot now = node_.snapshot();
        const std::optional<Member> own = now.find(now.self().address());
        std::vector<Address> others;
        for (const Member& member : now.members())
            if (member.unique_address() != now.self() && own && member.data_center() == own->data_center() &&
                (role_.empty() || member.has_role(role_)))
                others.push_back(member.address());
        shard.missing = others.size();
        if (others.empty()) return begin(i);
        const std::string number = std::to_string(i);
        for (const Address& other : others)
            node_.async_ask(
                other, {.target_path = path_, .manifest = "shard", .payload = payload_of(number)},
                answer_timeout,
                unless_stopped([i, round = shard.round](Impl& self, const result<Answer>& answer) {
                    self.on_answer(i, round, answer);
                }));
    }
    void on_answer(std::size_t i, std::uint64_t round, const result<Answer>& answer) {
        Shard& shard = shards_[i];
        if (shard.phase != Phase::Asks || shard.round != round) return;
        if (answer) {
            take_state(shard, answer->payload.text());
        } else if (answer.error() != Errc::not_found) { // that one has no Shards, and so runs none
            let_go(i);
            return look_later(again_, again_after);
        }
        if (--shard.missing != 0) return;
        begin(i);
        ask_for_some();
    }
    /// Once for all who ask for the same one: hundreds of members may come at a time.
    void look_later(Look& look, std::chrono::milliseconds delay) {
        if (std::exchange(look.is_due, true)) return;
        look.call = node_.call_after(delay, unless_stopped([&look](Impl& self) {
                                         look.is_due = false;
                                         self.look();
                                     }));
    }
    static void take_state(Shard& shard, std::string_view told) {
        const auto blank = told.find(' ');
        const auto begins = number_in(told.substr(0, blank));
        if (!begins || blank == std::string_view::npos || *begins <= shard.begins) return;
        shard.begins = *begins;
        shard.state = told.substr(blank + 1);
        shard.is_owed = true;
    }
    void begin(std::size_t i) {
        Shard& shard = shards_[i];
        shard.phase = Phase::Runs;
        --asked_for_;
        ++shard.begins;
        shard.is_owed = true;
        work_.begin(i, shard.state);
    }

    void on_question(const Delivery& asked) {
        const auto i = number_in(asked.text());
        if (!asked.from() || !i || *i >= shards_.size()) return asked.fail("there is no such shard");
        auto& askers = shards_[*i].askers;
        std::erase_if(askers, [&](const Asker& asker) { return asker.node == *asked.from(); });
        if (askers.size() == askers_max) askers.erase(askers.begin()); // it asks again
        askers.push_back({*asked.from(), asked.sender()});
        answer(*i);
    }
    void answer(std::size_t i) {
        Shard& shard = shards_[i];
        if (shard.phase == Phase::Idle && !shard.askers.empty()) {
            const auto state = node_.snapshot().state;
            const std::string told = std::to_string(shard.begins) + ' ' + shard.state;
            std::erase_if(shard.askers, [&](const Asker& asker) {
                // Who is not known here would not be asked from here.
                if (!state->latest().has_member(asker.node)) return false;
                // A failure reaches the asker, which asks again.
                node_.async_reply(asker.answer_to, {.manifest = "shard", .payload = payload_of(told)},
                                  answer_timeout, [](const result<void>&) {});
                shard.is_owed = false;
                return true;
            });
        }
        if (exit_ && std::ranges::none_of(shards_, &Shard::is_owed)) std::exchange(exit_, {})();
    }

    ClusterDaemonHandle& node_;
    const std::string path_;
    const std::string role_;
    const ShardWork work_;
    mutable std::recursive_mutex mutex_; ///< of everything below
    bool has_stopped_ = false;
    std::vector<Shard> shards_;
    std::size_t asked_for_ = 0;
    bool waits_ = false;          ///< for removals to settle
    UniqueFunction<void()> exit_; ///< lets this node exit
    Look soon_, again_;
    Registration inbox_;
    SubscriptionHandle changes_;
};

Shards::Shards(std::shared_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}

result<Shards> Shards::start(ClusterDaemonHandle& node, std::string_view name, std::size_t count,
                             ShardWork work, std::string role) {
    if (count == 0 || count > count_max)
        return Error{Errc::invalid_argument,
                     "shards " + std::string{name},
                     "use 1 to " + std::to_string(count_max) + " of them",
                     {}};
    auto impl = std::make_shared<Impl>(node, name, count, std::move(work), std::move(role));
    if (auto ok = impl->start(); !ok) return std::move(ok).error();
    return Shards{std::move(impl)};
}

Shards& Shards::operator=(Shards&& other) noexcept {
    if (this != &other) {
        if (impl_) impl_->stop();
        impl_ = std::move(other.impl_);
    }
    return *this;
}
Shards::~Shards() {
    if (impl_) impl_->stop();
}

bool Shards::runs(std::size_t shard) const noexcept { return impl_ && impl_->runs(shard); }
std::size_t Shards::count() const noexcept { return impl_ ? impl_->count() : 0; }

} // namespace muster
