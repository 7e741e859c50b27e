// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The application: a source feeds a mapper on another node, which feeds a counter on the source's node.
#include "actor.hpp"
#include <functional>

namespace actors {

inline constexpr const char* mappers_path = "/user/mappers";

struct Load {
    std::size_t items = 100'000;
    std::size_t item_bytes = 100;
};
/// Gets the number of items that have arrived, and "done" or the reason why the pipeline has broken.
using Report = std::function<void(std::size_t counted, const std::string& outcome)>;

/// Stamps each item. It responds to "end", and exits at once.
class Mapper final : public Actor {
public:
    explicit Mapper(ActorAddress counter) : counter_(std::move(counter)) {}
    void on_start(Context& self) override { self.watch(counter_); }
    void on_message(Context& self, Message message) override {
        if (message.type == "end") {
            self.respond(message, "ended", {});
            return self.exit("normal");
        }
        message.body += " (mapped)";
        self.send(counter_, "item", std::move(message.body));
    }
    void on_exit(Context& self, const ActorAddress&, const std::string& reason) override {
        self.exit(reason);
    }

private:
    const ActorAddress counter_;
};

/// Runs on every node, at `mappers_path`. It gets a counter's address, and responds with a new mapper's.
class Mappers final : public Actor {
public:
    void on_message(Context& self, Message request) override {
        const auto counter = ActorAddress::parse(request.body);
        if (!counter) return self.respond(request, "error", counter.error().message());
        self.respond(request, "mapper", self.spawn(std::make_unique<Mapper>(*counter)).to_string());
    }
};

class Source final : public Actor {
public:
    Source(ActorAddress mapper, Load load) : mapper_(std::move(mapper)), load_(load) {}
    void on_start(Context& self) override { self.watch(mapper_); }
    bool on_idle(Context& self) override {
        if (sent_ > load_.items) return false;
        if (sent_++ < load_.items)
            self.send(mapper_, "item", std::string(load_.item_bytes, 'x'));
        else
            self.send(mapper_, "end", {});
        return true;
    }
    void on_message(Context& /*self*/, Message response) override { is_done_ = response.type == "ended"; }
    /// The mapper's exit follows its response, and its items to the counter.
    void on_exit(Context& self, const ActorAddress&, const std::string& reason) override {
        self.exit(is_done_ ? "done" : reason);
    }

private:
    const ActorAddress mapper_;
    const Load load_;
    std::size_t sent_ = 0;
    bool is_done_ = false;
};

/// Sets up one pipeline, and reports when its source has exited.
class Counter final : public Actor {
public:
    Counter(ActorAddress mappers, Load load, Report report)
        : mappers_(std::move(mappers)), load_(load), report_(std::move(report)) {}
    void on_start(Context& self) override {
        self.watch(mappers_);
        self.send(mappers_, "open", self.address().to_string());
    }
    void on_message(Context& self, Message message) override {
        if (message.type == "item") {
            ++counted_;
        } else if (message.type == "mapper") {
            source_ = self.spawn(std::make_unique<Source>(ActorAddress::parse(message.body).value(), load_));
            self.watch(source_);
        } else {
            end(self, message.body);
        }
    }
    void on_exit(Context& self, const ActorAddress& watched, const std::string& reason) override {
        if (watched == source_ || source_.is_nobody()) end(self, reason);
    }

private:
    void end(Context& self, const std::string& outcome) {
        report_(counted_, outcome);
        self.exit(outcome);
    }

    const ActorAddress mappers_;
    const Load load_;
    const Report report_;
    ActorAddress source_;
    std::size_t counted_ = 0;
};

} // namespace actors
