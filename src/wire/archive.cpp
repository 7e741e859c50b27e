// SPDX-License-Identifier: Apache-2.0
#include <muster/wire/archive.hpp>

#include <boost/nowide/utf/utf.hpp>
#include <exception>
#include <fmt/format.h>
#include <iterator>
#include <muster/actor_address.hpp>

namespace muster::wire::detail {

namespace {
std::string place(std::size_t offset) { return fmt::format("byte {}", offset); }
} // namespace

void refuse(std::size_t offset, std::string_view why) {
    fail(Errc::malformed, place(offset), std::string{why});
}

void serialize_actor_address(OArchive& ar, const ActorAddress& address) { ar.put_text(address.text()); }

void serialize_actor_address(IArchive& ar, ActorAddress& address) {
    const std::size_t at = ar.offset();
    const std::string_view text = ar.get_text();
    // As if it were the first address of its node, so that the outcome depends on the bytes alone.
    constexpr std::size_t node_bytes = 1024;
    if (!text.empty()) ar.charge(node_bytes + 4 * text.size());
    auto parsed = text.empty() ? result<ActorAddress>{ActorAddress{}} : ActorAddress::parse(text);
    if (!parsed) refuse(at, "this is not the address of an actor: " + parsed.error().message());
    address = *std::move(parsed);
}

void refuse_count(std::size_t offset, std::uint64_t count, std::size_t remaining) {
    fail(Errc::malformed, place(offset),
         fmt::format("the count {} cannot be held by the {} bytes that follow", count, remaining));
}

void refuse_end(std::size_t offset, std::size_t need, std::size_t remaining, bool is_evolving) {
    fail(
        Errc::malformed, place(offset),
        fmt::format("{} bytes are needed here and {} are left{}", need, remaining,
                    is_evolving ? "; read an appended field only from the class version that added it" : ""));
}

void refuse_unread(std::size_t offset, std::size_t unread, std::uint32_t written, std::uint32_t known) {
    fail(Errc::malformed, place(offset),
         fmt::format("serialize() of class version {} left {} bytes of an object of version {} unread; raise "
                     "BOOST_CLASS_VERSION when you append a field, and remove none",
                     known, unread, written));
}

std::byte* put_long_header(std::byte* end, std::size_t length, std::uint64_t header) noexcept {
    std::byte* const fields = end - length;
    std::memmove(fields - 1 + varint_bytes(header), fields, length);
    return put_varint(fields - 1, header) + length;
}

void refuse_save(std::string_view what, std::string_view why) {
    fail(Errc::invalid_argument, std::string{what}, std::string{why});
}

Error error_of_current_exception(Errc otherwise, std::string_view subject) {
    try {
        throw;
    } catch (Failure& failure) {
        return std::move(failure.error());
    } catch (const std::bad_alloc&) {
        return Error{.code = Errc::no_memory, .subject = std::string{subject}, .advice = "free some memory"};
    } catch (const std::exception& e) {
        return Error{.code = otherwise,
                     .subject = std::string{subject},
                     .advice = fmt::format("its serialize() threw: {}", e.what())};
    } catch (...) {
        return Error{.code = otherwise,
                     .subject = std::string{subject},
                     .advice = "its serialize() threw an exception that is not a std::exception"};
    }
}

namespace utf = boost::nowide::utf;

void CharCodec::save(OArchive& ar, char32_t value) {
    const auto code = static_cast<std::uint32_t>(value);
    if (!utf::is_valid_codepoint(code))
        refuse_save(fmt::format("the character U+{:04X}", code), "use a Unicode scalar value");
    std::string bytes;
    utf::utf_traits<char>::encode(code, std::back_inserter(bytes));
    for (const char byte : bytes) ar.put_byte(static_cast<std::uint8_t>(byte));
}

void CharCodec::load(IArchive& ar, char32_t& value) {
    const auto at = ar.offset();
    std::string bytes(1, static_cast<char>(ar.get_byte()));
    for (int left = utf::utf_traits<char>::trail_length(bytes[0]); left > 0; --left)
        bytes += static_cast<char>(ar.get_byte());
    auto next = bytes.cbegin();
    const utf::code_point code = utf::utf_traits<char>::decode(next, bytes.cend());
    if (!utf::is_valid_codepoint(code)) refuse(at, "this character is not UTF-8");
    value = static_cast<char32_t>(code);
}

} // namespace muster::wire::detail
