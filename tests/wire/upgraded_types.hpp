// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Two types that 0.14.0 took and that do not compile, after their upgrade steps. Each has a stand-in
/// with the bytes and the shape that it had before.
#include <chrono>
#include <muster/wire/serializer.hpp>
#include <string>

namespace muster::upgraded {

class Envelope {
public:
    Envelope() = default;
    Envelope(const char* text) : trace(text) {} // NOLINT(google-explicit-constructor)
    std::string trace;

private:
    friend class boost::serialization::access;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& trace;
    }
};
/// It had `cents` too, which were never written.
struct OldPay : Envelope {};
struct Pay : Envelope {
    long cents = 0;
    template <class Archive>
    void serialize(Archive& archive, unsigned version) {
        boost::serialization::serialize(archive, static_cast<Envelope&>(*this), 0U);
        if (version >= 1) archive& cents;
    }
};

/// Stands for steady_clock.
struct UptimeClock {
    using duration = std::chrono::nanoseconds;
    using time_point = std::chrono::time_point<UptimeClock>;
};
struct OldLock {
    UptimeClock::time_point until{};
    long cents = 0;
};
struct Lock {
    std::chrono::sys_time<std::chrono::nanoseconds> old_until{};
    long cents = 0;
    std::chrono::sys_time<std::chrono::milliseconds> until{};
};

} // namespace muster::upgraded

BOOST_CLASS_VERSION(muster::upgraded::Pay, 1)
