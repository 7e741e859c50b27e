// SPDX-License-Identifier: Apache-2.0
#include "ask_diagnosis.hpp"

#include "base/dial_back_advice.hpp"
#include "base/utf8.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

std::string printable_cause(std::string_view cause) {
    std::string text = to_utf8(utf8_front(cause, AskDiagnosis::cause_bytes_max));
    std::ranges::replace_if(
        text, [](unsigned char c) { return c < ' ' || c == 0x7f; }, '?');
    return text;
}

bool ends_process(LinkEvent event) {
    return event == LinkEvent::GoodbyeStopping || event == LinkEvent::OtherIncarnation ||
           event == LinkEvent::ProcessEnded;
}

std::string advice_on_silent_peer(const Address& self) {
    return ": either its handler is slow, or that node " + cannot_reach_text(self) + "; " +
           dial_back_advice(self);
}

} // namespace

void AskDiagnosis::set_has_other_members(bool has_others) {
    const std::scoped_lock lock{mutex_};
    has_other_members_ = has_others;
    if (!has_others || silent_peers_ == 0) return;
    std::erase_if(findings_, [](const auto& entry) { return awaits_reply(entry.second.kind); });
    silent_peers_ = 0;
    has_silent_peers_ = false;
}

void AskDiagnosis::on_handshake_failed(const Address& peer, std::string_view cause) {
    const bool is_denial = is_address_denial(cause);
    std::string failure =
        is_denial ? "; that node denied this node's address: " : "; the last handshake failed: ";
    failure += printable_cause(cause);
    const std::scoped_lock lock{mutex_};
    // On a member no finding waits for a reply, so that its replies take no lock.
    const Kind kind = is_denial && !has_other_members_ ? Kind::AddressDenied : Kind::HandshakeFailed;
    put(peer, kind, std::move(failure));
}

void AskDiagnosis::on_link(const Address& peer, LinkEvent event) {
    if (event == LinkEvent::Accepted) return on_reached_by(peer);
    if (event == LinkEvent::GoodbyeLink) return; // as after an idle time, which changes no finding
    const std::scoped_lock lock{mutex_};
    const std::optional<Kind> known = kind_of(peer);
    const bool has_answered = event == LinkEvent::Established || event == LinkEvent::Answered;
    if (event == LinkEvent::Established && !has_other_members_) {
        if (known != Kind::Reached && known != Kind::AddressDenied) put(peer, Kind::Silent);
    } else if (known == (has_answered ? Kind::HandshakeFailed : Kind::Silent)) {
        erase(peer); // the handshake works again, or the silence has another cause
    } else if (known == Kind::AddressDenied && ends_process(event)) {
        erase(peer);
    }
}

void AskDiagnosis::forget(const Address& peer) {
    const std::scoped_lock lock{mutex_};
    erase(peer);
}

void AskDiagnosis::note_reached(const Address& peer) {
    const std::scoped_lock lock{mutex_};
    if (const auto known = kind_of(peer); known && awaits_reply(*known)) put(peer, Kind::Reached);
}

std::optional<AskDiagnosis::Kind> AskDiagnosis::kind_of(const Address& peer) const {
    const auto found = findings_.find(peer);
    return found == findings_.end() ? std::nullopt : std::optional{found->second.kind};
}

void AskDiagnosis::put(const Address& peer, Kind kind, std::string handshake_failure) {
    erase(peer);
    if (findings_.size() == addresses_max) {
        const auto order_of = [](const auto& entry) { return entry.second.order; };
        erase(std::ranges::min_element(findings_, {}, order_of)->first);
    }
    findings_.emplace(peer, Finding{kind, std::move(handshake_failure), next_order_++});
    if (awaits_reply(kind)) has_silent_peers_ = ++silent_peers_ != 0;
}

void AskDiagnosis::erase(const Address& peer) {
    const auto found = findings_.find(peer);
    if (found == findings_.end()) return;
    if (awaits_reply(found->second.kind)) has_silent_peers_ = --silent_peers_ != 0;
    findings_.erase(found);
}

void AskDiagnosis::explain(const Address& peer, Error& why) const {
    if (why != Errc::timed_out && why != Errc::unreachable && why != Errc::reset) return;
    const std::scoped_lock lock{mutex_};
    const auto found = findings_.find(peer);
    if (found == findings_.end()) return;
    if (!found->second.handshake_failure.empty())
        why.advice += found->second.handshake_failure;
    else if (found->second.kind == Kind::Silent && why == Errc::timed_out)
        why.advice += advice_on_silent_peer(self_);
}

} // namespace muster
