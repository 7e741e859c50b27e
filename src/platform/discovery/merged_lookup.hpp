// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MergedLookup asks two blocking sources at once, and lists what either of them finds.
///
/// A slow source hardly delays the answer of the other. Its call goes on, and serves the next lookup. Its
/// last answer stands in meanwhile, so that the list does not change from one lookup to the next.
#include "platform/support/blocking_call.hpp"
#include <array>
#include <functional>
#include <muster/node/discovery.hpp>
#include <string>

namespace muster::platform {

/// Runtime's thread only; one run() at a time.
class MergedLookup {
public:
    /// Each blocks, and must own what it uses.
    using Functions = std::array<std::function<Discovery::Nodes()>, 2>;

    /// `subject` names the lookup in errors.
    MergedLookup(net::Runtime& runtime, const std::string& subject);

    /// Each host once. If there is none, the error of the first source that has failed, or timed_out.
    net::Task<Discovery::Nodes> run(Functions functions, std::string own_host, Instant deadline);

private:
    /// Tells an error of the source from one of the wait for it.
    struct Outcome {
        explicit Outcome(const Functions::value_type& function) : nodes(function()) {}

        Discovery::Nodes nodes;
    };
    struct Source {
        Source(net::Runtime& runtime, const std::string& subject)
            : call(runtime, "muster-dns", subject, LateOutcome::Keep) {}

        bool has_nodes() const { return last && *last && !(*last)->empty(); }

        BlockingCall<Outcome> call;
        std::optional<Discovery::Nodes> last;
        Instant ended_at{};
        bool has_ended = false; ///< during this run()
    };

    net::Task<result<void>> poll(Source& source, std::function<Discovery::Nodes()> function,
                                 Instant deadline);
    static Instant patience_ends_at(const Source& source, const std::string& own_host, Instant deadline);
    Discovery::Nodes merged() const;

    net::Runtime& runtime_;
    std::string subject_;
    std::array<Source, 2> sources_;
};

} // namespace muster::platform
