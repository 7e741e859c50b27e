// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a thread keeps while it hands a batch of tells to handlers or to the application's sink.
#include "mailbox/direct_recipient.hpp"
#include <exception>
#include <muster/node/dispatcher.hpp>
#include <string>

namespace muster {

/// What went wrong in one batch: told to the transport at its end, which counts and logs it.
class BatchFailures {
public:
    /// Returns the text of what is being thrown. It fails all `tells` of the call, unless it is a
    /// TellsFailed.
    std::string note(std::string_view target, std::size_t tells = 1) {
        std::string what = "an exception that is not a std::exception";
        try {
            throw;
        } catch (const TellsFailed& several) {
            tells = several.failed();
            target = several.first_target();
            what = several.what();
        } catch (const std::exception& e) {
            what = e.what();
        } catch (...) { // NOLINT(bugprone-empty-catch): `what` says it
        }
        if (count_ == 0 || first_error_.empty()) {
            first_target_ = target;
            first_error_ = what;
        }
        count_ += tells;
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

/// While it exists, Delivery::of() and SinkMailbox::put() on this thread know the node that is delivering.
class Delivering {
public:
    /// Of a batch on an I/O loop.
    struct Lane {
        const mail::Origin* origin;
        const mail::InboxBatches* batches;
    };

    /// `of_io_loop` is null on the node's loop. A Dispatcher without a `node` may be the sink of one with a
    /// node, so it changes nothing.
    explicit Delivering(Delivery::Port* node, const Lane* of_io_loop = nullptr) noexcept : outer_(current) {
        if (node) current = {node, of_io_loop};
    }
    ~Delivering() { current = outer_; }
    Delivering(const Delivering&) = delete;
    Delivering& operator=(const Delivering&) = delete;

    static Delivery::Port* port() noexcept { return current.port; }
    static const Lane* lane() noexcept { return current.lane; }

private:
    struct State {
        Delivery::Port* port;
        const Lane* lane;
    };
    static inline thread_local State current{nullptr, nullptr};

    const State outer_;
};

} // namespace muster
