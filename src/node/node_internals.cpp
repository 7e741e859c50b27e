// SPDX-License-Identifier: Apache-2.0
#include "node_internals.hpp"

#include "base/what_of.hpp"
#include "daemon_impl.hpp"
#include "messaging/handlers/responder_state.hpp"
#include "node/common/calls_on_executors.hpp"
#include "ownership/service.hpp"
#include "transport/route_queues.hpp"
#include <muster/net/runtime.hpp>
#include <utility>

namespace muster {

void NodeInternals::log(LogLevel level, std::string_view code, LogFields fields) const {
    daemon_->with_runtime(
        [&](net::Runtime& runtime) { runtime.log().write(level, code, {}, std::move(fields)); });
}

boost::asio::any_io_executor NodeInternals::executor() const { return daemon_->executor(); }

boost::asio::any_io_executor NodeInternals::current_executor() const {
    return messaging().current_loop().lasting_executor();
}

result<mail::CoroutineMailbox> NodeInternals::make_coroutine_mailbox(std::string name,
                                                                     Dispatcher::CoroutineHandler handler,
                                                                     const MailboxOptions& options) const {
    return messaging().port()->handlers.lock()->make_coroutine_mailbox(std::move(name), std::move(handler),
                                                                       options);
}

std::shared_ptr<mail::CoroutineRecipient>
NodeInternals::add_coroutine(const SinkMailbox& shared, Dispatcher::CoroutineHandler handler) const {
    return messaging().port()->handlers.lock()->add_coroutine(shared, std::move(handler));
}

void detail::wait_for_calls_on_executors(const ClusterDaemonHandle& node) {
    NodeInternals{node}.messaging().wait_for_calls_on_executors();
}

std::shared_ptr<const detail::OwnStalls> detail::OwnStalls::of(const ClusterDaemonHandle& node) {
    return ClusterDaemonHandle::Daemon::of(node)->own_stalls();
}

Messaging& NodeInternals::messaging() const noexcept { return daemon_->messaging(); }

const DaemonConfig& NodeInternals::config() const noexcept { return daemon_->config(); }

std::optional<ClusterId> NodeInternals::cluster_id() const { return daemon_->cluster_id(); }

unsigned NodeInternals::patience() const noexcept { return daemon_->patience(); }

std::vector<UniqueAddress> NodeInternals::silent_members() const {
    return messaging().port()->published.silent();
}

bool NodeInternals::is_silent_member(const UniqueAddress& node) const {
    return messaging().port()->published.is_silent(node);
}

void NodeInternals::on_silent_members(SyncFunction<void()> callback) const {
    const std::scoped_lock lock{daemon_->services().mutex};
    daemon_->services().on_silent_members = std::move(callback);
}

Registration NodeInternals::on_session_ended(std::function<void(const SessionEnd&)> callback) const {
    return daemon_->messaging().session_observers().add(daemon_->guarded(std::move(callback)),
                                                        SessionObservers::For::Service);
}

TellResult NodeInternals::tell(const Address& to, const Tell& message) const {
    auto told = TellResult::NoRoute;
    daemon_->with_transport([&](ClusterTransport& transport) { told = transport.tell(to, message); });
    return told;
}

TellRoute NodeInternals::route(const Address& to) const {
    TellRoute route;
    daemon_->with_transport([&](ClusterTransport& transport) { route = transport.route(to); });
    return route;
}

void NodeInternals::ask(const ActorAddress& to, const Tell& question, std::chrono::milliseconds timeout,
                        Asker asker) const {
    messaging().ask(to, question, timeout, std::move(asker), Messaging::Send::AtOnce);
}

void NodeInternals::remove_shutdown_task(ShutdownPhase phase, std::string name) const {
    daemon_->post([phase, name = std::move(name)](ClusterDaemonHandle::Daemon& daemon) {
        daemon.departure().remove_task(phase, name);
    });
}

Delivery NodeInternals::delivery(const ReceivedTell& tell, std::string_view path) const noexcept {
    return {tell, path, messaging().port().get()};
}

Responder NodeInternals::responder(const ActorAddress& asker, std::string_view path) const {
    return Responder::State::of(asker, path, *messaging().port());
}

void NodeInternals::fail_leave(Error why) const {
    ServiceState& state = daemon_->services();
    const std::scoped_lock lock{state.mutex};
    if (!state.leave_error) state.leave_error = std::move(why);
}

std::shared_ptr<const FormerCluster> NodeInternals::former_cluster() const {
    return daemon_->former_cluster();
}

bool NodeInternals::is_downed_by_operator() const { return daemon_->removals().is_downed_by_operator(); }

detail::LeaveSteps& NodeInternals::leave_steps() const noexcept { return daemon_->departure(); }

bool NodeInternals::has_leave_failed() const {
    ServiceState& state = daemon_->services();
    const std::scoped_lock lock{state.mutex};
    return state.leave_error || !state.losses.empty();
}

void NodeInternals::on_exit(const std::string& name, UniqueFunction<void()> report) const {
    ServiceState& state = daemon_->services();
    const std::scoped_lock lock{state.mutex};
    if (report)
        state.exit_reports.insert_or_assign(name, std::move(report));
    else
        state.exit_reports.erase(name);
}

void NodeInternals::announce_exit() const { daemon_->services().announce_exit(); }

std::uint64_t NodeInternals::next_number() const {
    ServiceState& state = daemon_->services();
    const std::scoped_lock lock{state.mutex};
    return ++state.last_number;
}

std::shared_ptr<void> NodeInternals::find_or_make(std::string_view name,
                                                  const std::function<std::shared_ptr<void>()>& make) const {
    ServiceState& state = daemon_->services();
    const std::scoped_lock lock{state.mutex};
    const auto known = state.objects.find(name);
    std::shared_ptr<void> object = known == state.objects.end() ? nullptr : known->second.lock();
    if (object || !make) return object;
    object = make();
    state.objects.insert_or_assign(std::string{name}, object);
    return object;
}

NodeInternals::Messenger NodeInternals::messenger() const noexcept { return Messenger{messaging().port()}; }

wire::detail::ShapeCheck& NodeInternals::shapes() const noexcept { return *messaging().port()->shapes; }

std::span<net::Runtime* const> NodeInternals::workers() const noexcept { return messaging().workers(); }

std::size_t NodeInternals::current_loop() const noexcept { return messaging().current_loop().index(); }

TellResult NodeInternals::tell_in_order(const Address& to, const Tell& message) const {
    return messaging().tell(to, message);
}

void NodeInternals::ask_when_room(const ActorAddress& to, const Tell& question,
                                  std::chrono::milliseconds timeout, Asker asker) const {
    messaging().ask(to, question, timeout, std::move(asker), Messaging::Send::WhenRoom);
}

std::uint64_t NodeInternals::open_ask(AskMode mode, const ActorAddress& to, Instant deadline,
                                      Asker asker) const {
    return messaging().open_ask(to, deadline, std::move(asker),
                                mode.is_movable ? Asks::Kind::Movable : Asks::Kind::Plain, mode.is_local,
                                {std::move(mode.last_replied), mode.sequence});
}

std::string_view NodeInternals::ask_front() const noexcept { return messaging().port()->ask_front; }

std::size_t NodeInternals::loop_of_ask(std::uint64_t number) noexcept {
    return LoopMessaging::loop_of_ask(number);
}

std::pair<NodeInternals::Asker, Instant> NodeInternals::withdraw_ask(std::uint64_t number) const {
    return messaging().loops()[loop_of_ask(number)]->withdraw_ask(number);
}

void NodeInternals::fail_ask(std::uint64_t number, const ActorAddress& to, TellResult refusal) const {
    messaging().loops()[loop_of_ask(number)]->fail_ask(number, tell_error(refusal, to.to_string()));
}

result<void> NodeInternals::require_tells(std::string_view subject) const {
    return messaging().require_tells(subject);
}

// --- Messenger

const UniqueAddress& NodeInternals::Messenger::self(std::size_t loop) const {
    return port_->loops[loop]->self(port_->published);
}

std::span<const ReceivedTell> NodeInternals::Messenger::batch_from(const ReceivedTell& tell) const noexcept {
    const ReceivedTell* const end = std::to_address(port_->batch.end());
    const bool is_in_batch = !std::less{}(&tell, port_->batch.data()) && std::less{}(&tell, end);
    return {&tell, is_in_batch ? end : &tell + 1};
}

bool NodeInternals::Messenger::post(std::size_t loop, UniqueFunction<void()> action) const {
    return port_->loops[loop]->post(std::move(action));
}

const boost::asio::any_io_executor& NodeInternals::Messenger::executor(std::size_t loop) const noexcept {
    return port_->loops[loop]->executor();
}

const std::shared_ptr<mail::Inbox>& NodeInternals::Messenger::inbox(std::size_t loop) const noexcept {
    return port_->loops[loop]->inbox();
}

bool NodeInternals::Messenger::with_runtime(const SyncFunction<void(net::Runtime&)>& use) const {
    return port_->node.gate->pass(use);
}

mail::BacklogMonitor& NodeInternals::Messenger::backlogs() const noexcept { return *port_->backlogs; }

detail::FailedAsks& NodeInternals::Messenger::failed_asks() const noexcept { return *port_->failed_asks; }

std::size_t NodeInternals::Messenger::tell_bytes_max() const noexcept { return port_->tell_bytes_max; }

std::size_t NodeInternals::Messenger::association_bytes_max() const noexcept {
    return port_->association_bytes_max;
}

std::size_t NodeInternals::Messenger::priority_bytes_max() const noexcept {
    return port_->priority_bytes_max;
}

WaitTicket NodeInternals::Messenger::tell_when_room(const Address& to, const Tell& message,
                                                    UniqueFunction<void(result<void>)> done) const {
    const auto outcome_of = [](TellResult told, const Address& node) {
        return told == TellResult::Queued ? result<void>{} : tell_error(told, node.to_string());
    };
    WaitTicket ticket;
    port_->node.pass([&](net::Runtime&, const Sender& sender) {
        if (const auto told = sender.try_tell(to, message)) return done(outcome_of(*told, to));
        ticket = sender.tell_when_room(to, message,
                                       [outcome_of, to, done = std::move(done)](TellResult told) mutable {
                                           done(outcome_of(told, to));
                                       });
    });
    return ticket;
}

bool NodeInternals::Messenger::is_leaving(const Address& node) const {
    TellRoute route;
    port_->node.gate->pass([&](net::Runtime&) { route = port_->node.transport->route(node); });
    return transport::is_peer_leaving(route);
}

const mail::Origin& NodeInternals::Messenger::origin_of(const ReceivedTell& tell) const {
    return port_->origin_of(tell);
}

void NodeInternals::Messenger::dispatch(const ReceivedTell& tell) const noexcept {
    try {
        if (const auto handlers = port_->handlers.lock()) handlers->dispatch({&tell, 1});
    } catch (...) {
        port_->note_handler_failed(tell.target_path, what_of(std::current_exception()));
    }
}

} // namespace muster
