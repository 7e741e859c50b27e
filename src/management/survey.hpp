// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Survey: a route whose reply is made of one report from each member.
#include "cluster/core/data_center_outage.hpp"
#include "cluster/state/credibility.hpp"
#include "routes.hpp"
#include <optional>

namespace muster::management {

struct MemberReport {
    Member member;
    std::optional<std::string> text; ///< absent without an answer, and empty from a node without the path
};

/// Requests share one survey and its result, so their rate does not multiply the asks. The server's
/// connection limit and request timeout bound the requests that wait. Runs on the Runtime's thread.
class Survey : public std::enable_shared_from_this<Survey> {
public:
    using Merge = boost::json::object (*)(const Address& self, const std::vector<MemberReport>& reports);

    Survey(net::Runtime& runtime, std::string_view path, Merge merge) noexcept
        : runtime_(runtime), path_(path), merge_(merge) {}

    void answer(ClusterDaemonHandle& daemon, Responder responder) {
        if (made_at_ && runtime_.monotonic_now() - *made_at_ < fresh_for) return responder(response_);
        if (waiting_.size() == waiting_max)
            return responder(message(503, "too many requests are waiting for shard reports"));
        waiting_.push_back(std::move(responder));
        if (waiting_.size() == 1) ask_members(daemon);
    }

private:
    static constexpr std::chrono::milliseconds fresh_for{250};
    static constexpr std::chrono::seconds report_timeout{2};
    static constexpr std::size_t waiting_max = 1024;

    void ask_members(ClusterDaemonHandle& daemon) {
        const DaemonSnapshot cluster = daemon.snapshot();
        self_ = cluster.self().address();
        const std::set<UniqueAddress> out = members_in_outages(*cluster.state);
        for (const Member& member : cluster.members()) {
            reports_.push_back({member, std::nullopt});
            if (out.contains(member.unique_address()) ||
                is_credibly_accused(*cluster.state, member.unique_address()))
                continue;
            ++missing_;
            daemon.async_ask(
                member.address(), {.target_path = path_, .priority = true}, report_timeout,
                [weak = weak_from_this(), at = reports_.size() - 1](const result<Answer>& report) {
                    if (const auto self = weak.lock()) self->on_report(at, report);
                });
        }
        if (missing_ == 0) finish();
    }
    void on_report(std::size_t at, const result<Answer>& report) {
        if (report)
            reports_[at].text = report->payload.text();
        else if (report.error() == Errc::not_found)
            reports_[at].text.emplace();
        if (--missing_ == 0) finish();
    }
    void finish() {
        response_ = json_response(merge_(self_, std::exchange(reports_, {})));
        made_at_ = runtime_.monotonic_now();
        for (Responder& responder : std::exchange(waiting_, {})) responder(response_);
    }

    net::Runtime& runtime_;
    const std::string_view path_;
    const Merge merge_;
    Address self_;
    std::vector<MemberReport> reports_;
    std::size_t missing_ = 0;
    std::vector<Responder> waiting_;
    Response response_;
    std::optional<Instant> made_at_;
};

} // namespace muster::management
