// SPDX-License-Identifier: Apache-2.0
// Calls of deleted functions. tests/wire/refused/run compiles this once for each `CASE`.
#include <muster/sharding/actors.hpp>

namespace misused {

enum class Case { none, misnamed, sliced, sliced_singleton };
#ifndef CASE
#define CASE none
#endif
#define IS(name) (Case::CASE == Case::name)

struct Named : muster::Actor<Named> {
    using Actor::save;
    long state = 0;
};
struct Misnamed : muster::Actor<Misnamed> {
    using Actor::save;
    long cents = 0;
};

template <class Good, class Bad>
void use(muster::ClusterDaemonHandle& node, muster::SingletonRef<Good>& lone, Good& good, Bad& bad) {
    if constexpr (IS(misnamed)) // expect: no public member named `state`
        bad.save().valid();
    else if constexpr (IS(sliced)) // expect: this stops the type at once
        const muster::ActorsRef<Good> ref = muster::Actors<Good>::start(node, {}).value();
    else if constexpr (IS(sliced_singleton)) // expect: this stops the type at once
        lone = muster::SingletonActor<Good>::start(node, {}).value();
    else
        good.save().valid();
}
template void use<Named, Misnamed>(muster::ClusterDaemonHandle&, muster::SingletonRef<Named>&, Named&,
                                   Misnamed&);

} // namespace misused
