// SPDX-License-Identifier: Apache-2.0
#include "branch.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <charconv>
#include <iostream>

namespace bank {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;

constexpr std::int64_t opening_cents = 10'000;
constexpr std::size_t unanswered_max = 100'000;

/// Throws, which fails the ask with this text. "07" is refused: it would be a second entity for account 7.
std::int32_t parse_number(std::string_view text) {
    std::int32_t number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    if (text != std::to_string(number))
        throw std::invalid_argument("'" + std::string{text} + "' is not a plain 32-bit integer");
    return number;
}

/// After an error of the ledger, accounts may be ahead of it. Other nodes take over and read it again.
template <class Call>
auto or_exit(Call call) {
    try {
        return call();
    } catch (const std::exception& error) {
        std::cerr << "bank: " << error.what() << '\n';
        std::_Exit(1);
    }
}

asio::awaitable<void> nothing() { co_return; }

} // namespace

/// Reads its balance once. As the only owner it can then decide from memory.
class Branch::Account {
public:
    Account(Branch& branch, const Write& identity) : branch_(branch), current_(identity) {}

    void deposit(std::int64_t cents, muster::ActorAddress asker) {
        if (!is_loaded_) {
            waiting_.emplace_back(cents, std::move(asker));
        } else if (!exists_) {
            branch_.reply(asker, "refused", "there is no account " + std::to_string(current_.account));
        } else if (current_.balance + cents < 0) {
            branch_.reply(asker, "refused", "insufficient funds");
        } else {
            current_.balance += cents;
            branch_.store(current_, std::move(asker));
        }
    }

    void on_loaded(std::optional<std::int64_t> balance) {
        is_loaded_ = true;
        exists_ = balance.has_value();
        current_.balance = balance.value_or(0);
        for (auto& [cents, asker] : std::exchange(waiting_, {})) deposit(cents, std::move(asker));
    }

    bool is_loaded() const noexcept { return is_loaded_; }

private:
    Branch& branch_;
    Write current_;
    bool is_loaded_ = false;
    bool exists_ = false;
    std::vector<std::pair<std::int64_t, muster::ActorAddress>> waiting_;
};

/// It saves no state for a move, because the next owner reads the ledger.
class Branch::AccountEntity final : public muster::Entity {
public:
    AccountEntity(Branch& branch, const muster::EntityStart& start) : branch_(branch) {
        const Write identity{start.shard, start.token, parse_number(start.key), 0};
        account_ = std::make_shared<Account>(branch, identity);
        branch.load(account_, identity.account);
    }

    void receive(const muster::Delivery& ask) override {
        const std::int32_t cents = parse_number(ask.text());
        if (branch_.unanswered_ >= unanswered_max) return ask.fail("the ledger is overloaded");
        ++branch_.unanswered_;
        account_->deposit(cents, ask.sender());
    }

    bool on_idle() override { return account_->is_loaded(); }

private:
    Branch& branch_;
    std::shared_ptr<Account> account_; ///< a read that is under way shares it
};

Branch::Branch(muster::ClusterDaemonHandle& node, asio::any_io_executor loop, const std::string& ledger_path)
    : node_(node), loop_(std::move(loop)), ledger_(ledger_path, account_count, opening_cents) {
    muster::ShardGroupOptions options = account_options();
    options.token_floor = ledger_.highest_token();
    muster::EntityHost host;
    host.create = [this](const muster::EntityStart& start) {
        return std::make_unique<AccountEntity>(*this, start);
    };
    host.idle_timeout = 2min;
    host.before_begin = [this](std::size_t shard, muster::FencingToken token) { return begin(shard, token); };
    host.before_end = [this](std::size_t) { return finish_writes(); };
    entities_.emplace(muster::Entities::start(node, std::move(options), std::move(host)).value());
}

Branch::~Branch() {
    entities_.reset();
    ledger_thread_.join();
}

/// The claim precedes every read, so no former owner can write after one.
asio::awaitable<void> Branch::begin(std::size_t shard, muster::FencingToken token) {
    auto claiming = claim(shard, token);
    co_await asio::co_spawn(ledger_thread_, std::move(claiming), asio::use_awaitable);
}

asio::awaitable<void> Branch::claim(std::size_t shard, muster::FencingToken token) {
    ledger_.claim(shard, token);
    co_return;
}

/// Both threads work in order. The first round trip ends after the reads, the second after the writes.
asio::awaitable<void> Branch::finish_writes() {
    co_await asio::co_spawn(ledger_thread_, nothing(), asio::use_awaitable);
    co_await asio::co_spawn(ledger_thread_, nothing(), asio::use_awaitable);
}

void Branch::load(std::shared_ptr<Account> account, std::int64_t number) {
    asio::post(ledger_thread_, [this, account = std::move(account), number] {
        const auto balance = or_exit([&] { return ledger_.balance(number); });
        asio::post(loop_, [account, balance] { account->on_loaded(balance); });
    });
}

void Branch::store(const Write& write, muster::ActorAddress asker) {
    const std::lock_guard lock{mutex_};
    if (journal_.writes.empty()) asio::post(ledger_thread_, [this] { commit(); });
    journal_.writes.push_back(write);
    journal_.askers.push_back(std::move(asker));
}

/// One transaction stores everything that arrived during the previous one.
void Branch::commit() {
    Journal batch;
    {
        const std::lock_guard lock{mutex_};
        std::swap(batch, journal_);
    }
    const std::vector<bool> stored = or_exit([&] { return ledger_.commit(batch.writes); });
    for (std::size_t i = 0; i < stored.size(); ++i) {
        if (stored[i])
            reply(batch.askers[i], "balance", std::to_string(batch.writes[i].balance));
        else
            reply(batch.askers[i], "refused", "another owner has claimed the account's shard");
    }
}

void Branch::reply(const muster::ActorAddress& asker, std::string_view manifest, std::string_view text) {
    node_.async_reply(asker, {.manifest = manifest, .payload = muster::payload_of(text)}, 10s,
                      asio::detached);
    --unanswered_;
}

} // namespace bank
