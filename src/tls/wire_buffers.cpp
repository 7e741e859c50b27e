// SPDX-License-Identifier: Apache-2.0
#include "wire_buffers.hpp"

#include "base/ensure.hpp"
#include <algorithm>
#include <cstring>
#include <iterator>
#include <new>

namespace muster::tls {

WireBuffers::~WireBuffers() { drop_output(); }

const BIO_METHOD* WireBuffers::method() {
    static const BIO_METHOD* const made = [] {
        BIO_METHOD* const m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "muster");
        const bool complete = m != nullptr && BIO_meth_set_read(m, read) == 1 &&
                              BIO_meth_set_write(m, write) == 1 && BIO_meth_set_ctrl(m, control) == 1;
        MUSTER_ENSURE(complete, "OpenSSL can allocate a BIO_METHOD");
        return m; // for the whole life of the process
    }();
    return made;
}

OwnedBio WireBuffers::make_bio() {
    OwnedBio bio{BIO_new(method())};
    if (!bio) return nullptr;
    BIO_set_data(bio.get(), this);
    BIO_set_init(bio.get(), 1);
    return bio;
}

int WireBuffers::read(BIO* bio, char* out, int size) {
    auto& self = *static_cast<WireBuffers*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (self.input_.empty()) {
        BIO_set_retry_read(bio);
        return -1;
    }
    const std::size_t count = std::min(self.input_.size(), static_cast<std::size_t>(size));
    std::memcpy(out, self.input_.data(), count);
    self.input_.remove_prefix(count);
    if (self.input_.empty()) self.input_ = Slice{}; // lets go of the receive buffer
    return static_cast<int>(count);
}

int WireBuffers::write(BIO* bio, const char* bytes, int size) {
    auto& self = *static_cast<WireBuffers*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    try { // nothing may be thrown through OpenSSL
        self.append(std::as_bytes(std::span{bytes, static_cast<std::size_t>(size)}));
    } catch (const std::bad_alloc&) {
        self.out_of_memory_ = true;
        return -1;
    }
    return size;
}

long WireBuffers::control(BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

void WireBuffers::append(std::span<const std::byte> bytes) {
    while (!bytes.empty()) {
        if (chunk_ != nullptr && used_ == chunk_->size()) finish_chunk();
        if (chunk_ == nullptr) chunk_ = chunks_->take();
        const std::size_t count = std::min(bytes.size(), chunk_->size() - used_);
        std::memcpy(chunk_->data() + used_, bytes.data(), count);
        used_ += count;
        output_bytes_ += count;
        bytes = bytes.subspan(count);
    }
}

void WireBuffers::finish_chunk() {
    if (chunk_ == nullptr) return;
    output_.reserve(output_.size() + 1); // or the chunk would be nobody's
    output_.push_back(Slice::adopt(chunk_, std::span{chunk_->data(), used_}));
    chunk_ = nullptr;
    used_ = 0;
}

void WireBuffers::take_output(std::vector<Slice>& out) {
    finish_chunk();
    std::ranges::move(output_, std::back_inserter(out));
    output_.clear();
    output_bytes_ = 0;
}

void WireBuffers::drop_output() noexcept {
    output_.clear();
    output_bytes_ = used_ = 0;
    if (chunk_ != nullptr) chunk_->release();
    chunk_ = nullptr;
}

} // namespace muster::tls
