// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LibraryCallback: marks the callback of a subscription that muster makes for itself. The event bus does not
/// warn if that subscription ends at once, because the program holds no handle that it could have kept.
#include <functional>

namespace muster {

template <class Event>
struct LibraryCallback {
    void operator()(const Event& event) const { call(event); }

    std::function<void(const Event&)> call;
};

} // namespace muster
