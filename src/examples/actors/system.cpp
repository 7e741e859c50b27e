// SPDX-License-Identifier: Apache-2.0
#include "system.hpp"

#include "cell.hpp"

namespace actors {

void Sink::deliver_batch(std::span<const muster::ReceivedTell> tells) {
    if (!system) return;

    std::size_t failed = 0;
    std::string_view first_target;
    std::string first_error;
    for (const muster::ReceivedTell& tell : tells) {
        try {
            system->deliver(muster::Delivery::of(tell));
        } catch (const std::exception& error) { // the other tells must still arrive
            if (++failed > 1) continue;
            first_target = tell.target_path;
            first_error = error.what();
        }
    }
    if (failed > 0) throw muster::TellsFailed{failed, first_target, first_error};
}

std::shared_ptr<muster::ActorLife> Sink::life_of(std::string_view path) {
    return system ? system->life_of(path) : nullptr;
}

System::System(muster::Node& node, Sink& sink, boost::asio::any_io_executor executor)
    : node_(node), sink_(sink), services_(node), executor_(std::move(executor)) {
    sink.system = this;
    node.on_member_up([this] { start_actors(); }); // until then, the node's uid may change
    node.add_shutdown_task(muster::ShutdownPhase::ServiceStop, "actors",
                           [this](muster::UniqueFunction<void()> done) { stop_actors(std::move(done)); });
}

System::~System() { sink_.system = nullptr; }

muster::result<std::string> System::spawn(std::unique_ptr<Actor> actor, std::string path) {
    const std::scoped_lock lock{mutex_};
    if (path.empty()) path = "/user/$" + std::to_string(++spawned_);
    if (const auto address = ActorAddress::of_incarnation(node_.unique_address(), path); !address)
        return address.error();
    if (is_leaving_) return muster::Error{muster::Errc::closed, path, "the node is leaving"};
    if (cells_.contains(path))
        return muster::Error{muster::Errc::invalid_argument, path, "another actor has this path"};

    const auto cell = std::make_shared<Cell>(*this, path, std::move(actor));
    cells_.emplace(path, cell);
    if (has_started_) cell->start();
    return path;
}

ActorAddress System::address_of(std::string_view path) const {
    return ActorAddress::of_incarnation(node_.unique_address(), path).value();
}

std::shared_ptr<Cell> System::find(std::string_view path) {
    const std::scoped_lock lock{mutex_};
    const auto found = cells_.find(path);
    return found == cells_.end() ? nullptr : found->second;
}

void System::deliver(const muster::Delivery& delivery) {
    if (delivery.is_question())
        delivery.fail("these actors accept only tells");
    else if (const auto cell = find(delivery.path()))
        cell->deliver(delivery);
    else
        count("actors.dropped.no_actor");
}

std::shared_ptr<muster::ActorLife> System::life_of(std::string_view path) {
    if (const auto cell = find(path)) return cell->life();
    const std::scoped_lock lock{mutex_};
    for (const auto& [ended_path, life] : ended_)
        if (ended_path == path) return life;
    return nullptr; // the watcher gets NoHandler
}

void System::remove(const std::string& path) {
    const std::scoped_lock lock{mutex_};
    ended_.emplace_front(path, cells_.extract(path).mapped()->life());
    if (ended_.size() > ended_max) ended_.pop_back();
    if (is_leaving_ && cells_.empty()) services_.post(std::move(resume_leave_));
}

void System::start_actors() {
    const std::scoped_lock lock{mutex_};
    if (is_leaving_) return;
    has_started_ = true;
    for (const auto& [path, cell] : cells_) cell->start();
}

void System::stop_actors(muster::UniqueFunction<void()> done) {
    const std::scoped_lock lock{mutex_};
    is_leaving_ = true;
    resume_leave_ = std::move(done);
    for (const auto& [path, cell] : cells_) cell->stop();
    if (!has_started_ || cells_.empty()) services_.post(std::move(resume_leave_));
}

} // namespace actors
