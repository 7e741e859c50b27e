// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One running actor: its mailbox, its outbox and its watches.
///
/// All its state belongs to its strand. Callbacks hold it only weakly, so muster may keep them for longer.
#include "outbox.hpp"
#include <atomic>
#include <boost/asio/strand.hpp>
#include <muster/node/actor_life.hpp>
#include <variant>

namespace actors {

class System;

class Cell final : public Context, public std::enable_shared_from_this<Cell> {
public:
    /// Further messages are dropped. Credit keeps a mailbox below this, unless hundreds of senders flood it.
    static constexpr std::size_t mailbox_bytes_max = std::size_t{256} << 20;

    Cell(System& system, std::string path, std::unique_ptr<Actor> actor);

    // Any thread. Messages wait until start().
    void start();
    void deliver(const muster::Delivery& delivery);
    /// The actor exits when it has handled what is in its mailbox now.
    void stop();
    const std::shared_ptr<muster::ActorLife>& life() const { return life_; }

    const ActorAddress& address() const override { return address_; }
    void send(const ActorAddress& to, std::string type, std::string body) override;
    void respond(const Message& request, std::string type, std::string body) override;
    void watch(const ActorAddress& other) override;
    ActorAddress spawn(std::unique_ptr<Actor> actor) override;
    void exit(std::string reason) override;

private:
    struct Start {};
    struct Stop {};
    struct Exited {
        ActorAddress actor;
        std::string reason;
    };
    /// A Responder is that of an ask for credit.
    using Event = std::variant<Start, Stop, Message, Exited, muster::Responder>;

    Outbox::Post poster();
    void enqueue(Event event);
    void schedule();
    void run();
    /// False if the actor has nothing to do.
    bool step();
    void handle(Event event);
    void discard(Event& event);
    void finish();

    System& system_;
    const std::string path_;
    const boost::asio::strand<boost::asio::any_io_executor> strand_;
    const std::shared_ptr<muster::ActorLife> life_ = std::make_shared<muster::ActorLife>();
    std::atomic<std::size_t> mailbox_bytes_{0}; ///< includes what is on its way to the strand

    std::unique_ptr<Actor> actor_; ///< null once it has ended
    ActorAddress address_;
    std::deque<Event> mailbox_;
    std::optional<Outbox> outbox_; ///< absent before the start
    std::unordered_map<ActorAddress, muster::Registration> watches_;
    std::optional<std::string> exit_reason_;
    bool is_scheduled_ = false;
};

} // namespace actors
