// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds a class that inherits its serialize() and adds fields, which that function would leave out. Included
/// by type_codec.ipp only.
#include <boost/serialization/access.hpp>
#include <cstddef>
#include <type_traits>

namespace muster::wire::detail {

// --- the class that declares serialize()

template <class Owner, class Signature>
std::type_identity<Owner> owner_of_member(Signature Owner::*);
template <class Archive, class Owner, class Result, class Version>
std::type_identity<Owner> owner_of_overload(Result (Owner::*)(Archive&, Version));

// A serialize() is often private, with boost::serialization::access as a friend. So the lambda that looks at
// it stands in a specialisation of a function of that class, and ExportOwnerProbe passes its type on.
struct OwnerProbeKey {};
auto owner_probe(OwnerProbeKey);
template <class Probe>
struct ExportOwnerProbe {
    friend auto owner_probe(OwnerProbeKey) { return Probe{}; }
};

} // namespace muster::wire::detail

template <>
inline void boost::serialization::access::destroy(const muster::wire::detail::OwnerProbeKey* /*key*/) {
    namespace wire = muster::wire::detail;
    auto probe = []<class Archive, class T>(Archive* /*archive*/, T* /*value*/) {
        if constexpr (requires { wire::owner_of_member(&T::template serialize<Archive>); })
            return decltype(wire::owner_of_member(&T::template serialize<Archive>)){};
        else if constexpr (requires { wire::owner_of_member(&T::template serialize<Archive, unsigned>); })
            return decltype(wire::owner_of_member(&T::template serialize<Archive, unsigned>)){};
        else if constexpr (requires { wire::owner_of_overload<Archive>(&T::serialize); })
            return decltype(wire::owner_of_overload<Archive>(&T::serialize)){};
        else
            return std::type_identity<T>{};
    };
    static_cast<void>(wire::ExportOwnerProbe<decltype(probe)>{});
}

namespace muster::wire::detail {

/// T, or the base whose member serialize() it inherits.
template <class Archive, class T>
using SerializeOwner =
    typename std::invoke_result_t<decltype(owner_probe(OwnerProbeKey{})), Archive*, T*>::type;

// --- whether a derived class adds fields

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Winvalid-offsetof"
#pragma GCC diagnostic ignored "-Wnon-virtual-dtor"
template <class T>
struct ByteAfterBase : T {
    char after;
};
template <class T>
struct ByteAfterMember {
    [[no_unique_address]] T value;
    char after;
};
template <class T>
struct WithVirtualTable : T {
    virtual ~WithVirtualTable() = default;
};

/// The size of T without the padding at its end, in which a derived class may keep a field.
template <class T>
consteval std::size_t data_size() {
    using Probe = std::conditional_t<std::is_final_v<T>, ByteAfterMember<T>, ByteAfterBase<T>>;
    return offsetof(Probe, after);
}
#pragma GCC diagnostic pop

/// A base such as `Serializable<T>` may reach the fields of T through a static_cast.
template <class Base, class T>
inline constexpr bool is_argument_of = false;
template <template <class...> class Base, class... Arguments, class T>
inline constexpr bool is_argument_of<Base<Arguments...>, T> = (std::is_same_v<Arguments, T> || ...);

template <class Archive, class T>
consteval bool inherited_serialize_omits_fields() {
    using Owner = SerializeOwner<Archive, T>;
    if constexpr (std::is_same_v<Owner, T> || is_argument_of<Owner, T>)
        return false;
    else if constexpr (std::is_polymorphic_v<T> && !std::is_polymorphic_v<Owner>)
        return data_size<T>() > data_size<WithVirtualTable<Owner>>();
    else
        return data_size<T>() > data_size<Owner>();
}

} // namespace muster::wire::detail
