// SPDX-License-Identifier: Apache-2.0
// The steps for stored types that no longer compile, against bytes and shapes that 0.14.0 has written.
#include "hex.hpp"
#include "upgraded_types.hpp"
#include "wire/shape_fit.hpp"

#include <gtest/gtest.h>
#include <muster/wire/detail/shape_of.ipp>

namespace muster::upgraded {
namespace {

using namespace std::chrono_literals;

template <class T>
T opened(const std::string& bytes) {
    T value;
    Serializer<T>::decode(value, wire::unhex(bytes)).value();
    return value;
}
template <class T>
std::string written(const T& value) {
    wire::PayloadSink sink;
    Serializer<T>::encode(value, sink).value();
    return wire::hex(sink.finish().bytes());
}

TEST(UpgradeSteps, OpenAClassThatInheritedItsSerialize) {
    const std::string of_0_14 = "ff0803742d31"; // Pay{{"t-1"}, 500}
    EXPECT_EQ(written(OldPay{{"t-1"}}), of_0_14);
    EXPECT_TRUE(wire::check_fit_of_texts("class", wire::detail::shape_of<Pay>(), "pay"));
    EXPECT_EQ(opened<Pay>(of_0_14).trace, "t-1");
    EXPECT_EQ(opened<Pay>(of_0_14).cents, 0);

    const std::string newer = written(Pay{{"t-2"}, 500});
    EXPECT_EQ(opened<Pay>(newer).cents, 500);
    EXPECT_EQ(opened<OldPay>(newer).trace, "t-2");
}

TEST(UpgradeSteps, OpenAStructWithATimeOfTheSteadyClock) {
    const std::string of_0_14 = "ff190212fd000c7742030000000a"; // until 7 s, and 5 cents
    const std::string shape = "struct<until:time_point<1/1000000000,i64>,cents:i64>";
    EXPECT_EQ(written(OldLock{UptimeClock::time_point{7s}, 5}), of_0_14);
    EXPECT_EQ(wire::detail::shape_of<OldLock>(), shape);
    EXPECT_TRUE(wire::check_fit_of_texts(shape, wire::detail::shape_of<Lock>(), "lock"));
    EXPECT_TRUE(wire::check_fit_of_texts(wire::detail::shape_of<Lock>(), shape, "lock"));

    const auto lock = opened<Lock>(of_0_14);
    EXPECT_EQ(lock.old_until.time_since_epoch(), 7s);
    EXPECT_EQ(lock.cents, 5);
    EXPECT_EQ(opened<OldLock>(written(lock)).until.time_since_epoch(), 7s);
}

} // namespace
} // namespace muster::upgraded
