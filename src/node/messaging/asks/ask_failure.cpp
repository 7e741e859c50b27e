// SPDX-License-Identifier: Apache-2.0
#include "ask_failure.hpp"

#include "base/ask_verdict.hpp"
#include "base/utf8.hpp"
#include <charconv>
#include <optional>

namespace muster {
namespace {

constexpr std::size_t failure_cause_bytes_max = 200;
constexpr std::size_t failure_advice_bytes_max = 4096;
/// The code is text, so that an older asker shows it too.
constexpr std::string_view application_code_front = "error ";
constexpr std::string_view application_code_back = ": ";

bool is_known_errc(int number) noexcept {
    return number >= static_cast<int>(Errc::end_of_stream) && number <= static_cast<int>(Errc::overloaded);
}

std::string cut_advice(std::string_view advice) {
    return std::string{utf8_front(advice, failure_advice_bytes_max)};
}

std::optional<Error> read_application_failure(std::string_view text) {
    if (!text.starts_with(application_code_front)) return std::nullopt;
    text.remove_prefix(application_code_front.size());
    int code = 0;
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), code);
    text.remove_prefix(static_cast<std::size_t>(parsed.ptr - text.data()));
    if (parsed.ec != std::errc{} || !text.starts_with(application_code_back)) return std::nullopt;
    return application_error(code, cut_advice(text.substr(application_code_back.size())));
}

Error read_failure(std::uint8_t kind, std::string_view text) {
    if (const int code = kind - static_cast<int>(AskFailure::Coded); is_known_errc(code))
        return {static_cast<Errc>(code), {}, cut_advice(text)};
    const std::string cause{text.substr(0, failure_cause_bytes_max)};
    switch (static_cast<AskFailure>(kind)) {
    case AskFailure::NoRecipient:
        return {Errc::not_found, {}, "no handler is registered at this path; the ask has not run"};
    case AskFailure::TooLarge: return {Errc::too_large, {}, cause};
    case AskFailure::LimitReached: return {Errc::limit_reached, {}, cause};
    case AskFailure::TimedOut: return {Errc::timed_out, {}, cause};
    case AskFailure::Application:
        if (auto error = read_application_failure(text)) return *std::move(error);
        break;
    case AskFailure::Failed:
    case AskFailure::Coded: break;
    }
    return {Errc::closed, {}, "the ask failed on the target node: " + cause};
}

} // namespace

std::string ask_failure_payload(AskFailure failure, std::string_view cause) {
    return std::string(1, static_cast<char>(failure)) + std::string{cause};
}

std::string ask_failure_payload(const Error& why) {
    // Only a refusal is made in place of the handler's call. An error that is passed on has a subject.
    const bool is_refusal = why == Errc::overloaded && why.subject.empty();
    const Error said = is_refusal ? why : weaken_verdict(why);
    std::string text = cut_advice(said.advice);
    if (const auto code = why.application_code()) {
        text.insert(
            0,
            std::string{application_code_front}.append(std::to_string(*code)).append(application_code_back));
        return ask_failure_payload(AskFailure::Application, text);
    }
    const int code = static_cast<int>(said.code);
    if (!is_known_errc(code)) return ask_failure_payload(AskFailure::Failed, text);
    return text.insert(0, 1, static_cast<char>(static_cast<int>(AskFailure::Coded) + code));
}

std::string ask_refusal_payload(Errc code, std::string_view advice) {
    const auto kind = static_cast<char>(static_cast<int>(AskFailure::Coded) + static_cast<int>(code));
    return std::string(1, kind).append(advice).append("; the ask has not run");
}

Error read_ask_failure(std::string_view payload, std::string asked) {
    Error error = payload.empty()
                      ? Error{Errc::malformed, {}, "the failure reply is empty"}
                      : read_failure(static_cast<std::uint8_t>(payload.front()), payload.substr(1));
    error.subject = std::move(asked);
    return error;
}

} // namespace muster
