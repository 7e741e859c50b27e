// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/shard_group.hpp>

#include "base/fork.hpp"
#include "base/setting_limits.hpp"
#include "group_impl.hpp"
#include "named_ask.hpp"

namespace muster {
namespace {

constexpr std::size_t group_name_bytes_max = 200;

Error bad_group_option(const ShardGroupOptions& options, std::string advice) {
    return {Errc::invalid_argument, "shard group " + options.name, std::move(advice)};
}

result<void> validate_group(const ShardGroupOptions& options) {
    const auto bad = [&](std::string advice) { return bad_group_option(options, std::move(advice)); };
    if (options.name.empty() || options.name.size() > group_name_bytes_max ||
        !ActorAddress::check_path('/' + options.name))
        return bad("use a name of 1 to 200 bytes of UTF-8 without control characters");
    if (options.count == 0 || options.count > ShardGroup::count_max)
        return bad("use a count of 1 to " + std::to_string(ShardGroup::count_max));
    if (options.token_floor.epoch >= OwnershipLease::floor_max)
        return bad("use a token_floor epoch below 2^62");
    if (options.state_bytes_max > sharding::limits::state_bytes_max)
        return bad("use a state_bytes_max of at most 1 GiB");
    if (options.weight == 0 || options.weight > ShardGroup::weight_max)
        return bad("use a weight of 1 to " + std::to_string(ShardGroup::weight_max));
    if (options.weight != 1 && options.placement != ShardPlacement::Balanced)
        return bad("use ShardPlacement::Balanced with a weight other than 1");
    for (const auto timeout : {options.call_timeout, options.drain_timeout})
        if (timeout.count() <= 0 || timeout > setting_duration_max)
            return bad("use a call_timeout and a drain_timeout of more than 0 ms and at most a year");
    return {};
}

result<std::shared_ptr<ShardGroup::Impl>> start_group(ClusterDaemonHandle& node, ShardGroupOptions options,
                                                      std::optional<ShardHost> host,
                                                      ShardGroup::Impl::Extras extras = {}) {
    if (auto ok = validate_group(options); !ok) return std::move(ok).error();
    if (host && (!host->begin == !host->async_begin || !host->end == !host->async_end))
        return bad_group_option(options, "give either begin or async_begin, and either end or async_end");
    if (host && host->on_workers && host->executor)
        return bad_group_option(options, "set on_workers or an executor, not both");
    if (auto ok = NodeInternals{node}.require_tells("shard group " + options.name); !ok)
        return std::move(ok).error();
    if (node.snapshot().stopped)
        return Error{Errc::closed, "shard group " + options.name, "the node has ended"};
    Error taken = bad_group_option(options, "this node already has a group of that name");
    auto impl = std::make_shared<ShardGroup::Impl>(node, std::move(options), std::move(extras));
    if (!impl->start(node, std::move(host))) return taken;
    return impl;
}

} // namespace

ShardGroup::ShardGroup(std::shared_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}

result<ShardGroup> ShardGroup::start(ClusterDaemonHandle& node, ShardGroupOptions options, ShardHost host) {
    auto impl = start_group(node, std::move(options), std::move(host));
    if (!impl) return std::move(impl).error();
    return ShardGroup{*std::move(impl)};
}

result<ShardGroup> ShardGroup::Impl::start_with(Extras extras, ClusterDaemonHandle& node,
                                                ShardGroupOptions options, std::optional<ShardHost> host) {
    auto impl = start_group(node, std::move(options), std::move(host), std::move(extras));
    if (!impl) return std::move(impl).error();
    return ShardGroup{*std::move(impl)};
}

result<ShardGroup> ShardGroup::start_proxy(ClusterDaemonHandle& node, ShardGroupOptions options) {
    auto impl = start_group(node, std::move(options), std::nullopt);
    if (!impl) return std::move(impl).error();
    return ShardGroup{*std::move(impl)};
}

std::vector<ShardGroupStatus> ShardGroup::statuses(const ClusterDaemonHandle& node) {
    return sharding::GroupRegistry::statuses(NodeInternals{node});
}

ShardGroup& ShardGroup::operator=(ShardGroup&& other) noexcept {
    if (this != &other) {
        stop_unless_foreign(impl_);
        impl_ = std::move(other.impl_);
    }
    return *this;
}

ShardGroup::~ShardGroup() { stop_unless_foreign(impl_); }

bool ShardGroup::runs(std::size_t shard) const noexcept { return impl_ && impl_->hosting().runs(shard); }

std::optional<FencingToken> ShardGroup::token(std::size_t shard) const noexcept {
    return impl_ ? impl_->hosting().token(shard) : std::nullopt;
}

std::size_t ShardGroup::count() const noexcept { return impl_ ? impl_->hosting().table().size() : 0; }

std::size_t ShardGroup::shard_of(std::string_view key) const noexcept {
    return impl_ ? sharding::shard_of_key(key, count()) : 0;
}

ShardGroupStatus ShardGroup::status() const { return impl_ ? impl_->status() : ShardGroupStatus{}; }

TellResult ShardGroup::tell(std::size_t shard, std::string_view key, const Tell& message) const {
    return impl_ ? impl_->router().tell(shard, key, message) : TellResult::NoRoute;
}

bool ShardGroup::post(std::size_t shard, UniqueFunction<void()> action) const {
    return shard < count() && impl_->is_host() && impl_->hosting().queue_of(shard).post(std::move(action));
}

ShardGroup::StartAsk ShardGroup::asks() const {
    if (!impl_) return {boost::asio::system_executor{}, nullptr};
    return {impl_->node().current_executor(), impl_};
}

void ShardGroup::StartAsk::start(std::size_t shard, std::string_view key, const Tell& question,
                                 std::chrono::milliseconds timeout,
                                 std::shared_ptr<detail::Completable<result<Answer>>> asker) const {
    if (!impl) return asker->complete(Error{Errc::closed, "shard group", "it was moved from"});
    impl->router().ask(shard, key, question, timeout,
                       std::make_shared<sharding::NamedAsk>(impl, shard, key, std::move(asker)));
}

ShardGroup::StartTell ShardGroup::tells() const {
    if (!impl_) return {boost::asio::system_executor{}, nullptr};
    return {impl_->node().current_executor(), impl_};
}

std::shared_ptr<detail::PreparedSend> ShardGroup::prepare_tell(std::size_t shard, std::string_view key,
                                                               const Tell& message,
                                                               std::chrono::milliseconds timeout) const {
    auto start = [tells = StartTell{{}, impl_}, shard, timeout](std::string_view kept_key, const Tell& tell,
                                                                detail::SendCaller caller) {
        tells.start(shard, kept_key, tell, timeout, std::move(caller));
    };
    return std::make_shared<detail::PreparedTell<decltype(start)>>(key, message, std::move(start));
}

void ShardGroup::StartTell::start(std::size_t shard, std::string_view key, const Tell& message,
                                  std::chrono::milliseconds timeout,
                                  std::shared_ptr<detail::Completable<result<void>>> caller) const {
    if (!impl) return caller->complete(Error{Errc::closed, "shard group", "it was moved from"});
    impl->router().tell_when_room(shard, key, message, timeout, std::move(caller));
}

} // namespace muster
