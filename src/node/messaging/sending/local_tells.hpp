// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LocalTells delivers the tells that one worker sends to its own node, so that most of those tells avoid the
/// transport and the node's loop (internals/workers.md, Local tells).
#include "base/ask_reserve.hpp"
#include "send_port.hpp"
#include <boost/unordered/unordered_flat_map.hpp>
#include <memory>
#include <string>
#include <vector>

namespace muster {

/// A tell to a mailbox on a loop goes straight to that loop's Inbox. Any other tell goes to a mailbox on the
/// node's loop, which passes the tell to the Dispatcher. Use the class on the worker's thread.
class LocalTells {
public:
    LocalTells(std::shared_ptr<SendPort> port, std::shared_ptr<mail::RoomWaker> waker);

    /// Nothing for a tell that has a lane of its own in the transport: a priority tell, or an answer that no
    /// worker waits for.
    std::optional<TellResult> tell(const Tell& tell);
    bool is_ordinary(const Tell& tell) const noexcept;
    /// For an ordinary tell that was refused: whether the queue to the node's loop is full, and not the
    /// recipient's mailbox.
    bool waits_for_node_loop(const Tell& tell);
    /// Whether an ordinary tell may get another answer than Full now. If not, the waker is woken when it may.
    /// Arm the waker first.
    bool has_room_or_wakes(const Tell& tell);
    /// Keeps `token` until the node's loop has dispatched the earlier tells.
    void keep_until_dispatched(mail::Token token);
    void flush();

private:
    class ViaLoop;
    struct Route {
        std::shared_ptr<mail::Mailbox> mailbox; ///< null if no mailbox on a loop serves the path
        mail::LetterBatch* batch = nullptr;
        bool is_exact = false;
        std::uint64_t handlers_added = 0; ///< at the look-up
        std::uint64_t last_via_loop = 0;  ///< the number of the last tell that may have gone that way
    };
    struct PathHash {
        using is_transparent = void;
        std::size_t operator()(std::string_view path) const noexcept {
            return std::hash<std::string_view>{}(path);
        }
    };

    Route& route_to(std::string_view path);
    bool is_direct(const Route& route) const noexcept;
    bool is_refused_for_leave(std::string_view path) const noexcept;
    mail::LetterBatch& batch_of(std::size_t loop);
    void update_origins();
    /// Whether `tell` is a small ask for which `path` has a share on top of via_loop_. If so, it is charged.
    bool take_reserve(const Tell& tell, std::string_view path);
    TellResult offer(mail::Mailbox& mailbox, mail::LetterBatch& batch, const Tell& tell,
                     const mail::Origin& origin);

    const std::shared_ptr<SendPort> port_;
    const std::shared_ptr<mail::RoomWaker> waker_;
    const std::shared_ptr<ViaLoop> via_loop_;
    const std::shared_ptr<std::atomic<std::uint64_t>> dispatched_; ///< of sent_via_loop_
    std::shared_ptr<const mail::Origin> origin_;
    std::shared_ptr<const mail::Origin> origin_via_loop_;
    std::uint64_t membership_version_ = 0;
    std::vector<std::unique_ptr<mail::LetterBatch>> batches_; ///< by loop

    /// Cleared when it reaches its limit of bytes.
    boost::unordered_flat_map<std::string, Route, PathHash, std::equal_to<>> routes_;
    std::size_t route_bytes_ = 0;
    AskReserve asks_via_loop_; ///< by the numbers of sent_via_loop_
    std::uint64_t sent_via_loop_ = 0;
    std::uint64_t marked_via_loop_ = 0;    ///< at the last flush
    std::uint64_t forgotten_via_loop_ = 0; ///< when routes_ was cleared
    std::uint64_t awaited_via_loop_ = 0;   ///< the waker is woken once this one is dispatched
};

} // namespace muster
