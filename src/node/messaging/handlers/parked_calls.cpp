// SPDX-License-Identifier: Apache-2.0
#include "parked_calls.hpp"

#include "coroutine_call.hpp"
#include <utility>

namespace muster {

mail::Token ParkedCalls::add(std::shared_ptr<CoroutineCall> call) {
    mail::Token token;
    if (!has_token_) token = {this, [self = shared_from_this()](void*) { self->clear(); }};
    has_token_ = true;
    calls_.push_back(std::move(call));
    return token;
}

void ParkedCalls::clear() noexcept {
    has_token_ = false;
    for (const std::shared_ptr<CoroutineCall>& call : std::exchange(calls_, {})) call->end_parked();
}

} // namespace muster
