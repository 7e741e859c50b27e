// SPDX-License-Identifier: Apache-2.0
#include <muster/wire/payload.hpp>

namespace muster {
namespace {

/// An application's memory as a Buffer, with the manifest of its tell. Nobody writes through data().
class ApplicationBuffer final : public Buffer { // NOLINT(cppcoreguidelines-virtual-class-destructor): final
public:
    ApplicationBuffer(std::string_view manifest, std::shared_ptr<const void> owner,
                      std::span<const std::byte> bytes)
        : Buffer(const_cast<std::byte*>(bytes.data()), bytes.size()), manifest_(manifest),
          owner_(std::move(owner)) {}

    std::string_view manifest() const noexcept { return manifest_; }

private:
    ~ApplicationBuffer() = default;
    void recycle() noexcept override { delete this; }

    const std::string manifest_;
    const std::shared_ptr<const void> owner_;
};

} // namespace

void detail::TextArgument::keep_copy() {
    const Slice copy = Slice::copy_of(text_);
    text_ = copy.text();
    hold_ = BufferHold{copy.owner()};
}

Tell detail::tell_sharing(std::string_view manifest, std::shared_ptr<const void> owner,
                          std::span<const std::byte> payload) {
    if (owner.use_count() == 0) {
        auto copy = std::make_shared<const std::vector<std::byte>>(payload.begin(), payload.end());
        payload = *copy;
        owner = std::move(copy);
    }
    auto* const buffer = new ApplicationBuffer{manifest, std::move(owner), payload};
    const Slice first_reference = Slice::adopt(buffer, payload);
    return {.manifest = buffer->manifest(),
            .payload = first_reference.bytes(),
            .payload_owner = buffer,
            .hold = BufferHold{buffer}};
}

Tell zero_copy_tell(std::string_view manifest, std::string&& payload) {
    const auto owner = std::make_shared<const std::string>(std::move(payload));
    return detail::tell_sharing(manifest, owner, payload_of(*owner));
}

Tell zero_copy_tell(std::string_view manifest, const Slice& payload) {
    if (payload.owner() == nullptr) return detail::tell_sharing(manifest, nullptr, payload.bytes());
    Tell tell = detail::tell_sharing(manifest, std::make_shared<const Slice>(payload), payload.bytes());
    // Queues share the Slice's own buffer, or each handler that passes it on would add a link to a chain.
    tell.payload_owner = payload.owner();
    return tell;
}

} // namespace muster
