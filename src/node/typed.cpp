// SPDX-License-Identifier: Apache-2.0
#include <muster/node/typed.hpp>

#include "messaging/sender.hpp"

namespace muster {

Error detail::refused_tell(TellResult refusal, std::string_view to) {
    if (refusal != TellResult::Full) return tell_error(refusal, std::string{to});
    return {Errc::limit_reached, std::string{to}, "the receiver is behind; send less, or use async_tell", {}};
}

} // namespace muster
