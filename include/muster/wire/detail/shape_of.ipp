// SPDX-License-Identifier: Apache-2.0
#pragma once
/// shape_of<T>(): the text that says what the evolving format writes for a T (internals/wire.md, Shapes).
///
/// It reads types alone: it constructs no T and calls none of its functions. So it does not look into a
/// serialize(), which may exist only for OArchive and IArchive, and may write other fields for other values.
#include <boost/core/typeinfo.hpp>
#include <muster/wire/detail/shape_check.hpp>
#include <muster/wire/serializer.hpp>

namespace muster::wire::detail {

// --- names, from the signatures that the compiler prints

struct ShapeName {
    /// A longer name is cut to its end.
    static constexpr std::size_t bytes_max = 63;
    char text[bytes_max + 1]{};
};

/// The identifier before `end`, which may be empty.
consteval ShapeName name_before(const char* signature, std::size_t end) {
    std::size_t begin = end;
    while (end - begin < ShapeName::bytes_max && is_identifier_byte(signature[begin - 1])) --begin;
    ShapeName name;
    for (std::size_t i = begin; i < end; ++i) name.text[i - begin] = signature[i];
    return name;
}

/// From "[T = bank::Paid]". The instance of a template has no name, and compilers spell its arguments apart.
template <class T>
consteval ShapeName name_of_type() {
    return name_before(__PRETTY_FUNCTION__, sizeof(__PRETTY_FUNCTION__) - 2);
}

/// From "[value = Status::Paid]" or "[value = FieldAddress{&unborn<T>.object.cents}]".
template <auto value>
consteval ShapeName name_of_value() {
    std::size_t end = sizeof(__PRETTY_FUNCTION__) - 1;
    while (!is_identifier_byte(__PRETTY_FUNCTION__[end - 1])) --end;
    return name_before(__PRETTY_FUNCTION__, end);
}

/// Gives the fields of a T addresses without constructing it. Unlike an `extern T`, it takes a local type.
template <class T>
union Unborn {
    constexpr Unborn() noexcept : nothing() {}
    constexpr ~Unborn() {}
    char nothing;
    T object;
};
template <class T>
inline Unborn<T> unborn;

/// clang 16 takes the address of a field as a template argument only inside a class.
template <class Field>
struct FieldAddress {
    const Field* address;
};

template <class T>
constexpr auto unborn_fields() noexcept {
    return boost::pfr::detail::tie_as_tuple(unborn<T>.object,
                                            boost::pfr::detail::size_t_<count_fields<T>()>{});
}

template <class T, std::size_t place>
using FieldOf =
    std::remove_cvref_t<decltype(boost::pfr::detail::sequence_tuple::get<place>(unborn_fields<T>()))>;

/// False for a volatile field, and for a struct whose structured bindings call a get() that is not constexpr.
template <class T, std::size_t place>
concept HasFieldAddress = requires {
    name_of_value<FieldAddress<FieldOf<T, place>>{
        __builtin_addressof(boost::pfr::detail::sequence_tuple::get<place>(unborn_fields<T>()))}>();
};

// --- the text

class ShapeWriter {
public:
    template <class T>
    void node();
    std::string take() && { return std::move(text_); }
    std::uint64_t nested_fields() const noexcept { return nested_fields_; }

private:
    void open(std::string_view word) { text_.append(word).push_back('<'); }
    void close() { text_.push_back('>'); }
    void item(const ShapeName& name = {}) {
        if (text_.back() != '<') text_.push_back(',');
        if (name.text[0] != 0) text_.append(name.text).push_back(':');
    }
    template <class... Types>
    void nodes(std::string_view word) {
        open(word);
        ((item(), node<std::remove_cv_t<Types>>()), ...);
        close();
    }
    /// Opens a struct or variant at its first appearance, and writes its number at a later one.
    template <class T>
    bool define(std::string_view word) {
        static char identity = 0;
        return define(word, &identity);
    }
    bool define(std::string_view word, const void* identity) {
        for (std::size_t number = 0; number < defined_.size(); ++number)
            if (defined_[number] == identity) {
                text_.append("#").append(std::to_string(number));
                return false;
            }
        defined_.push_back(identity);
        open(word);
        return true;
    }

    template <class T>
    void scalar() {
        if constexpr (std::same_as<T, bool>)
            text_ += "bool";
        else if constexpr (OneOf<T, char, char8_t, std::byte>)
            text_ += "byte";
        else if constexpr (std::same_as<T, char32_t>)
            text_ += "char32";
        else if constexpr (Float<T>)
            text_ += sizeof(T) == 4 ? "f32" : "f64";
        else
            text_.append(T(-1) < T(0) ? "i" : "u").append(std::to_string(8 * sizeof(T)));
    }

    // --- enums

    template <auto value>
    void enumerator(std::optional<std::size_t> index) {
        using Number = EnumNumber<decltype(value)>;
        if constexpr (!std::same_as<Number, bool> && sizeof(Number) <= 8 && has_name<value>()) {
            item(name_of_value<value>());
            text_ += std::to_string(+static_cast<Number>(value));
            if (index) text_.append("@").append(std::to_string(*index));
        }
    }
    template <class Enum, std::size_t place>
    void enumerator_in() {
        if constexpr (HasEnumOrder<Enum>) {
            enumerator<EnumOrder<Enum>::values[place]>(place);
        } else {
            constexpr int number = named_numbers<Enum>.numbers[place];
            constexpr bool has_index = HasFixedUnderlyingType<Enum> && number == int{place};
            enumerator<static_cast<Enum>(static_cast<std::underlying_type_t<Enum>>(number))>(
                has_index ? std::optional{place} : std::nullopt);
        }
    }
    template <class Enum, std::size_t... place>
    void enumerators(std::index_sequence<place...> /*places*/) {
        open("enum");
        (enumerator_in<Enum, place>(), ...);
        close();
    }
    template <class Enum>
    static consteval std::size_t enumerator_places() {
        // clang expands a fold to at most 256 operands.
        if constexpr (HasEnumOrder<Enum>)
            return std::min<std::size_t>(EnumOrder<Enum>::values.size(), 256);
        else
            return named_numbers<Enum>.count;
    }

    // --- classes

    template <class Duration>
    void with_unit(std::string_view word) {
        open(word);
        text_.append(std::to_string(Duration::period::num)).append("/");
        text_.append(std::to_string(Duration::period::den));
        item();
        node<typename Duration::rep>();
        close();
    }
    template <class T>
    void chrono() {
        if constexpr (is_instance<T, std::chrono::duration>)
            with_unit<T>("duration");
        else if constexpr (is_instance<T, std::chrono::time_point>)
            with_unit<typename T::duration>("time_point");
        else if constexpr (is_instance<T, std::chrono::hh_mm_ss>)
            with_unit<typename T::precision>("hh_mm_ss");
        else
            text_.append(name_of_type<T>().text);
    }

    template <class T, std::size_t place, bool is_named>
    void field() {
        using boost::pfr::detail::sequence_tuple::get;
        using Field = FieldOf<T, place>;
        if constexpr (is_named)
            item(name_of_value<FieldAddress<Field>{__builtin_addressof(get<place>(unborn_fields<T>()))}>());
        else
            item();
        node<Field>();
    }
    template <class T, std::size_t... place>
    void fields(std::index_sequence<place...> /*places*/) {
        if (!text_.empty()) nested_fields_ += sizeof...(place);
        if (!define<T>("struct")) return;
        // All or none, since compilers differ in which neighbours of a volatile field have an address.
        [[maybe_unused]] constexpr bool are_named = (HasFieldAddress<T, place> && ...);
        (field<T, place, are_named>(), ...);
        close();
    }
    template <class T>
    void opaque_class() {
        if (!text_.empty()) nested_fields_ += boost::serialization::version<T>::value;
        text_ += "class";
    }
    template <class T>
    void object() {
        if constexpr (is_wrapper<T>) text_ += "unknown";
        // Before the test for a constructor: a nested struct with initializers fails that for good, once an
        // optional or variant has made it inside the enclosing class.
        else if constexpr (PlainAggregate<T>)
            fields<T>(std::make_index_sequence<count_fields<T>()>{});
        else if constexpr (has_serialize<OArchive, T>() || has_serialize<IArchive, T>() || BoostUuid<T> ||
                           !std::is_default_constructible_v<T>)
            opaque_class<T>();
        else if constexpr (is_actor_address<T>)
            text_ += "actor_address";
        else if constexpr (is_chrono<T>)
            chrono<T>();
        else
            fields<T>(std::index_sequence<>{});
    }

    // --- the types of standard_types.ipp

    template <class T>
    void alternative() {
        if constexpr (has_class_codec<T> || (std::is_enum_v<T> && !RawByte<T>))
            item(name_of_type<T>());
        else
            item();
        node<T>();
    }
    template <class Types>
    void boost_alternatives() {
        if constexpr (!boost::mpl::empty<Types>::value) {
            alternative<std::remove_cv_t<typename boost::mpl::front<Types>::type>>();
            boost_alternatives<typename boost::mpl::pop_front<Types>::type>();
        }
    }
    template <class... Types>
    void standard(std::type_identity<std::variant<Types...>> /*type*/) {
        if (!define<std::variant<Types...>>("variant")) return;
        (alternative<std::remove_cv_t<Types>>(), ...);
        close();
    }
    template <class First, class... Rest>
    void standard(std::type_identity<boost::variant<First, Rest...>> /*type*/) {
        if (!define<boost::variant<First, Rest...>>("variant")) return;
        boost_alternatives<typename boost::variant<First, Rest...>::types>();
        close();
    }
    template <class... Types>
    void standard(std::type_identity<std::tuple<Types...>> /*type*/) {
        nodes<Types...>("tuple");
    }
    template <class T, std::size_t size>
    void standard(std::type_identity<std::array<T, size>> /*type*/) {
        open("array");
        text_ += std::to_string(size);
        item();
        node<std::remove_cv_t<T>>();
        close();
    }
    template <class T, template <class...> class... Templates>
    static constexpr bool is_any = (is_instance<T, Templates> || ...);
    template <class T>
    void standard(std::type_identity<T> /*type*/) {
        if constexpr (is_any<T, std::basic_string>)
            text_ += "string";
        else if constexpr (std::same_as<T, std::monostate>)
            nodes<>("tuple");
        else if constexpr (is_any<T, std::pair>)
            nodes<typename T::first_type, typename T::second_type>("tuple");
        else if constexpr (std::is_array_v<T>)
            node<std::array<std::remove_extent_t<T>, std::extent_v<T>>>();
        else if constexpr (is_any<T, std::optional, boost::optional>)
            nodes<typename T::value_type>("option");
        else if constexpr (is_any<T, std::unique_ptr, std::shared_ptr, boost::shared_ptr, boost::scoped_ptr>)
            nodes<typename T::element_type>("option");
        else if constexpr (is_any<T, std::set, std::unordered_set, boost::unordered_set>)
            nodes<typename T::value_type>("set");
        else if constexpr (is_any<T, std::map, std::unordered_map, boost::unordered_map>)
            nodes<typename T::key_type, typename T::mapped_type>("map");
        else if constexpr (is_any<T, std::vector, std::deque, std::list, std::forward_list, std::valarray,
                                  std::stack, std::queue, std::priority_queue, std::multiset,
                                  std::unordered_multiset, boost::unordered_multiset, std::multimap,
                                  std::unordered_multimap, boost::unordered_multimap>)
            nodes<typename T::value_type>("list");
        else
            text_ += "unknown";
    }

    std::string text_;
    std::vector<const void*> defined_;
    std::uint64_t nested_fields_ = 0;
};

template <class T>
void ShapeWriter::node() {
    if constexpr (std::same_as<T, bool> || std::same_as<T, char32_t> || RawByte<T> || WideInteger<T> ||
                  Float<T>)
        scalar<T>();
    else if constexpr (std::is_enum_v<T>)
        enumerators<T>(std::make_index_sequence<enumerator_places<T>()>{});
    else if constexpr (has_class_codec<T>)
        object<T>();
    else
        standard(std::type_identity<T>{});
}

/// A specialisation may inherit IsEvolvingFormat from the Serializer of another type, but not this encode().
template <class T>
concept HasDefaultSerializer =
    requires(result<void> (*encode)(const T&, PayloadSink&, const ArchiveLimits&)) {
        typename Serializer<T>::IsEvolvingFormat;
        encode = &Serializer<T>::encode;
    };

/// Any thread. A specialised Serializer has the shape "unknown".
template <class T>
std::string shape_of() {
    if constexpr (HasDefaultSerializer<T>) {
        ShapeWriter writer;
        writer.node<T>();
        return std::move(writer).take();
    } else {
        return "unknown";
    }
}

/// Counts the fields of the structs inside a T, and the versions of the classes there. So it is higher in a
/// build that has appended such a field.
template <class T>
std::uint64_t nested_fields_of() {
    ShapeWriter writer;
    if constexpr (HasDefaultSerializer<T>) writer.node<T>();
    return writer.nested_fields();
}

/// From the name in the ABI, on which compilers agree.
template <class T>
std::string qualified_name_of() {
    return boost::core::demangled_name(BOOST_CORE_TYPEID(T));
}

template <class T>
inline constinit MessageType message_type{&qualified_name_of<T>, &shape_of<T>};

} // namespace muster::wire::detail
