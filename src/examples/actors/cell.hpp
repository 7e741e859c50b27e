// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Cell: runs one actor, and keeps the actor's mailbox, outbox and watches. A full mailbox holds its senders,
/// and reports its progress to their gates, so a sender is paused only for messages that still wait.
///
/// Apart from the size of the mailbox and the holds, the state belongs to the cell's strand. Callbacks refer
/// to the cell only weakly, so muster may keep them for longer.
#include "outbox.hpp"
#include <boost/asio/strand.hpp>
#include <muster/node/actor_life.hpp>
#include <mutex>
#include <variant>

namespace actors {

class System;

class Cell final : public Context, public std::enable_shared_from_this<Cell> {
public:
    /// From either size on the mailbox holds a sender, until the actor has taken that sender's messages.
    static constexpr std::uint64_t mailbox_messages_full = 1000;
    static constexpr std::size_t mailbox_bytes_full = std::size_t{1} << 20;
    /// From this size on it drops the messages of senders that cannot be held.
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
    struct Received {
        Message message;
        muster::DeliveryGate* gate = nullptr; ///< only a key of holds_
    };
    using Event = std::variant<Start, Stop, Received, Exited>;
    struct Hold {
        std::shared_ptr<muster::DeliveryGate> gate;
        std::shared_ptr<void> token;
        std::uint64_t last_message = 0; ///< that found the mailbox full, as a value of arrived_
    };

    Outbox::Post poster();
    /// Counts a message that is about to enter the mailbox. False if it has to be dropped.
    bool admit(const Message& message, const std::shared_ptr<muster::DeliveryGate>& gate);
    void note_taken(const Received& taken);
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

    std::mutex mutex_;              ///< of the next four
    std::size_t mailbox_bytes_ = 0; ///< includes what is on its way to the strand
    std::uint64_t arrived_ = 0;     ///< messages since the start
    std::uint64_t taken_ = 0;
    std::unordered_map<muster::DeliveryGate*, Hold> holds_;

    std::unique_ptr<Actor> actor_; ///< null once it has ended
    ActorAddress address_;
    std::deque<Event> mailbox_;
    std::optional<Outbox> outbox_; ///< absent before the start
    std::unordered_map<ActorAddress, muster::Registration> watches_;
    std::optional<std::string> exit_reason_;
    bool is_scheduled_ = false;
};

} // namespace actors
