// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Confirmations holds the waiting calls of Topics::async_subscribed, and completes a call once all members
/// know of the subscription. Each call waits for one member at a time, so that a member's reply checks only
/// the calls that wait for that member, and an acknowledgement only those of the topics in its update.
#include "confirmed_prefix.hpp"
#include "node/node_internals.hpp"
#include "update.hpp"
#include <map>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace muster::topics {

class Confirmations : public std::enable_shared_from_this<Confirmations> {
public:
    using Caller = std::shared_ptr<detail::Completable<result<void>>>;
    struct Request {
        std::string topic;       ///< a pattern (filters.hpp)
        std::uint64_t since = 0; ///< for Directory::is_known_to
        bool skips_unreachable = false;
    };
    /// A member that does not know of the subscription; this node while it has not joined; nothing once all
    /// know. An error ends the call. Runs on the Runtime's thread.
    using FindUnaware = std::function<result<std::optional<UniqueAddress>>(const Request&, ConfirmedPrefix&)>;

    Confirmations(NodeInternals services, FindUnaware find_unaware);

    // Any thread.
    void add(Request request, std::chrono::milliseconds timeout, Caller caller);
    void check_all_soon();
    /// Checks the calls for `topic`, whose subscription has ended.
    void check_soon(std::string topic);

    /// Checks the calls that wait for `member`. The Runtime's thread.
    void on_progress(const UniqueAddress& member);
    /// As on_progress(), but only for the topics of `changes`.
    void on_acknowledged(const UniqueAddress& member, std::span<const Change> changes);

private:
    /// Further calls fail with limit_reached.
    static constexpr std::size_t calls_max = 65'536;
    static constexpr std::chrono::milliseconds check_interval{1000};

    struct Call {
        Request request;
        detail::Completer<result<void>> complete;
        UniqueAddress awaited{};
        ConfirmedPrefix confirmed{};
        Registration timer{};
    };
    struct Calls {
        std::map<std::uint64_t, Call> by_id;
        std::set<std::tuple<UniqueAddress, std::string, std::uint64_t>> by_awaited; ///< member, topic, id
        std::set<std::pair<std::string, std::uint64_t>> by_topic;
    };

    void begin(Call call, std::chrono::milliseconds timeout);
    void check(std::uint64_t id, bool is_last_time);
    /// Checks the oldest call first.
    void check_each(std::vector<std::uint64_t> ids);
    void check_topic(const std::string& topic);
    void check_all();
    void check_periodically(std::shared_ptr<Calls> calls);

    const NodeInternals services_;
    const FindUnaware find_unaware_;
    std::weak_ptr<Calls> calls_; ///< the periodic check owns them, so that they fail when the node ends
    std::uint64_t last_id_ = 0;
};

} // namespace muster::topics
