// SPDX-License-Identifier: Apache-2.0
// What must not compile, and with which words. tests/wire/refused/run compiles this file once per case, with
// -DCASE=name, and looks for the text behind `expect:` among the compiler's errors. CASE=none compiles.
// With `expect only:` there must be no other error.
#define CASE_none 1
#define CASE_raw_pointer 2
#define CASE_register_type 3
#define CASE_get_helper 4
#define CASE_wide_character 5
#define CASE_utf16_character 6
#define CASE_wide_string 7
#define CASE_long_double 8
#define CASE_polymorphic_base_object 9
#define CASE_track_always 10
#define CASE_const_member 11
#define CASE_no_serialize 12
#define CASE_string_view 13
#define CASE_bit_field 14
#define CASE_polymorphic_pointer 15
#define CASE_array_pointer 16
#define CASE_custom_deleter 17
#define CASE_weak_pointer 18
#define CASE_bitset 19
#define CASE_enum_order 20
#define CASE_no_serializer 22
#define CASE_awaiting_handler 23
#define CASE_aggregate_base 25
#define CASE_aggregate_array 26
#define CASE_aggregate_long_array 27
#define CASE_aggregate_reference 28
#define CASE_aggregate_bit_field 29
#define CASE_inherited_serialize 30
#define CASE_steady_time 31
#define CASE_monotonic_time 32
#define CASE_thread_id 33
#define CASE_returned_reply 34
#define CASE_returned_reply_of_shard 35
#define CASE_nested_comparator 36
#define JOIN(a, b) a##b
#define VALUE_OF(name) JOIN(CASE_, name)
#define IS(name) (VALUE_OF(CASE) == CASE_##name)

// Boost's headers come first: what is refused must not depend on the order.
#include <boost/serialization/base_object.hpp>
#include <boost/serialization/tracking.hpp>
#include <muster/time.hpp>
#include <muster/wire/archive.hpp>

namespace wire = muster::wire;

struct Polymorphic {
    virtual ~Polymorphic() = default;
    template <class Archive>
    void serialize(Archive&, unsigned) {}
};
struct Pod {
    int value = 0;
    template <class Archive>
    void serialize(Archive& ar, unsigned) {
        ar& value;
    }
};
struct Tracked : Pod {};
#if IS(track_always)
BOOST_CLASS_TRACKING(Tracked, boost::serialization::track_always)
#endif
struct Deleter {
    void operator()(int* p) const { delete p; }
};
enum class Sparse { One = 1, Five = 5 };
template <>
struct muster::wire::EnumOrder<Sparse> {
    static constexpr std::array values{Sparse::One, Sparse::One};
};

struct Subject : Polymorphic {
    int value = 0;
#if IS(raw_pointer) // expect: a raw pointer means nothing on another machine
    int* field = nullptr;
#elif IS(wide_character)       // expect: wchar_t and char16_t differ between platforms
    wchar_t field = 0;
#elif IS(utf16_character)      // expect: wchar_t and char16_t differ between platforms
    char16_t field = 0;
#elif IS(wide_string)          // expect: wide strings differ between platforms
    std::wstring field;
#elif IS(long_double)          // expect: long double differs between platforms
    long double field = 0;
#elif IS(track_always)         // expect: this class asks for object tracking (track_always)
    Tracked field;
#elif IS(const_member)         // expect: a const object cannot be loaded into
    const int field = 0;
#elif IS(no_serialize)         // expect: this class has no serialize()
    class Closed {
        int value_ = 0;
    } field;
#elif IS(aggregate_base)       // expect only: a struct with a base class needs a serialize()
    struct Derived : Deleter {
        int value;
    } field;
#elif IS(aggregate_array)      // expect only: a struct with a C array needs a serialize()
    struct Named {
        std::optional<std::string> title;
        char name[8];
    } field;
#elif IS(aggregate_long_array) // expect only: a C array or over 100 fields
    struct Named {
        char name[256];
    } field;
#elif IS(aggregate_reference)  // expect only: a field of this struct is a reference
    struct Referring {
        int& target;
    } field{value};
#elif IS(aggregate_bit_field)  // expect: bit-field
    struct Packed {
        unsigned bits : 3;
    } field;
#elif IS(string_view)          // expect: a string_view owns nothing
    std::string_view field;
#elif IS(bit_field)            // expect: bit-field
    unsigned field : 3 = 0;
#elif IS(polymorphic_pointer)  // expect: a pointer to a polymorphic class may point to any derived class
    std::unique_ptr<Polymorphic> field;
#elif IS(array_pointer)        // expect: a pointer to an array does not know its length
    std::unique_ptr<int[]> field;
#elif IS(custom_deleter)       // expect: a unique_ptr with a deleter of its own cannot be loaded
    std::unique_ptr<int, Deleter> field;
#elif IS(weak_pointer)         // expect: a weak_ptr refers to an object that the bytes do not contain
    std::weak_ptr<int> field;
#elif IS(nested_comparator)    // expect only: the state of a comparator is not written
    std::optional<std::set<int, bool (*)(int, int)>> field;
#elif IS(bitset)               // expect: std::bitset has no bincode form
    std::bitset<8> field;
#elif IS(enum_order)           // expect: EnumOrder must list each enumerator once
    Sparse field{};
#elif IS(inherited_serialize)  // expect: this class inherits its serialize(), which leaves out its own fields
    struct Pay : Pod {
        long cents = 0;
    } field;
#elif IS(steady_time)          // expect: a time of a steady clock
    std::vector<std::chrono::steady_clock::time_point> field;
#elif IS(monotonic_time)       // expect: a time of a steady clock
    muster::Now field;
#elif IS(thread_id)            // expect: a thread::id or type_index means nothing in another process
    std::thread::id field;
#else
    int field = 0;
#endif

    template <class Archive>
    void serialize(Archive& ar, unsigned) {
#if IS(polymorphic_base_object) // expect: base_object of a polymorphic base is not available
        ar& boost::serialization::base_object<Polymorphic>(*this);
#elif IS(register_type) // expect: register_type is for polymorphic pointers
        ar.template register_type<Polymorphic>();
#elif IS(get_helper)    // expect: archive helpers (get_helper) are not available
        ar.template get_helper<Pod>(nullptr);
#endif
        ar& value& field;
    }
};

#if IS(no_serializer) // expect only: this type has no serialize(); add template
#include <muster/wire/serializer.hpp>
class Bare {
    int value_ = 0;
};
bool send(muster::wire::PayloadSink& sink) { return muster::Serializer<Bare>::encode({}, sink).has_value(); }
#elif IS(awaiting_handler) // expect only: pass a coroutine of Asio to receive() or co_handler_for()
#include <boost/asio/awaitable.hpp>
#include <muster/node/typed.hpp>
bool serve(muster::TypedNode& node) {
    const auto handler = [](const Pod&) -> boost::asio::awaitable<void> { co_return; };
    return node.handler_for<Pod>(handler).has_value();
}
#elif IS(returned_reply) // expect only: what a handler of bytes returns is not sent
#include <muster/node/dispatcher.hpp>
const muster::Dispatcher::Handler replying = [](const muster::Delivery& ask) { return ask.reply({}); };
const muster::Dispatcher::Handler forwarding = [](const muster::Delivery& ask) { return ask.forward({}); };
const muster::Dispatcher::Handler returning = [](const muster::Delivery&) { return muster::text("hello"); };
#elif IS(returned_reply_of_shard) // expect only: what a handler of bytes returns is not sent
#include <muster/sharding/shard_group.hpp>
void serve(muster::ShardHost& host) {
    host.receive = [](std::size_t, std::string_view, const muster::Delivery&) { return 1; };
}
#endif

int main() {
    Subject subject;
    const auto bytes = wire::encode(subject);
    return wire::decode<Subject>(bytes->bytes()).has_value() ? 0 : 1;
}
