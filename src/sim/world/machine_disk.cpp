// SPDX-License-Identifier: Apache-2.0
#include "machine_disk.hpp"

#include "base/ensure.hpp"
#include "wire/stored_note.hpp"
#include <algorithm>
#include <cerrno>
#include <utility>

namespace muster::sim {

class MachineDisk::File final : public NoteFile {
public:
    File(std::shared_ptr<MachineDisk> disk, net::Runtime& process)
        : disk_(std::move(disk)), process_(process) {}

    void read(UniqueFunction<void(Outcome)> done) override {
        begin([disk = disk_.get()] { return disk->read(); }, std::move(done));
    }
    void write(const ElectorNote& note, UniqueFunction<void(result<void>)> done) override {
        begin([disk = disk_.get(), note] { return disk->write(note); }, without_note(std::move(done)));
    }
    void erase(UniqueFunction<void(result<void>)> done) override {
        begin([disk = disk_.get()] { return disk->erase(); }, without_note(std::move(done)));
    }

private:
    using Done = UniqueFunction<void(Outcome)>;

    static Done without_note(UniqueFunction<void(result<void>)> done) {
        return [done = std::move(done)](const Outcome& outcome) mutable {
            done(outcome ? result<void>{} : result<void>{outcome.error()});
        };
    }

    void begin(UniqueFunction<Outcome()> apply, Done done) {
        *done_ = std::move(done);
        const auto report = [&process = process_, waiting = std::weak_ptr{done_}](Outcome outcome) {
            process.post([waiting, outcome = std::move(outcome)]() mutable {
                if (const auto callback = waiting.lock()) std::exchange(*callback, {})(std::move(outcome));
            });
        };
        disk_->begin({std::move(apply), report});
    }

    std::shared_ptr<MachineDisk> disk_;
    net::Runtime& process_;
    std::shared_ptr<Done> done_ = std::make_shared<Done>();
};

MachineDisk::MachineDisk(Network& network, const std::string& machine, std::uint64_t seed)
    : network_(network), subject_("note on the disk of " + machine), random_(seed) {}

std::unique_ptr<NoteFile> MachineDisk::open(net::Runtime& process) {
    return std::make_unique<File>(shared_from_this(), process);
}

void MachineDisk::interrupt() {
    auto operation = std::exchange(under_way_, std::nullopt);
    if (operation && state_ != DiskState::Hung && random_.chance(1, 2)) static_cast<void>(operation->apply());
}

void MachineDisk::set_state(DiskState state) {
    state_ = state;
    finish_if_due();
}

void MachineDisk::set_delay(Duration delay) noexcept {
    constexpr Duration delay_max = std::chrono::hours{24 * 365}; // a longer one could overflow an Instant
    delay_ = std::clamp(delay, Duration::zero(), delay_max);
}

void MachineDisk::begin(Operation operation) {
    MUSTER_ENSURE(!under_way_, "an operation on the note begins after the last one has ended");
    under_way_ = std::move(operation);
    network_.at(network_.now() + delay_, [this, number = ++operations_begun_] {
        if (!under_way_ || number != operations_begun_) return;
        under_way_->is_due = true;
        finish_if_due();
    });
}

void MachineDisk::finish_if_due() {
    if (!under_way_ || !under_way_->is_due || state_ == DiskState::Hung) return;
    auto operation = std::exchange(under_way_, std::nullopt);
    operation->report(operation->apply());
}

MachineDisk::Outcome MachineDisk::read() const {
    if (!bytes_) return std::optional<ElectorNote>{};
    auto stored = wire::decode_stored_note(*bytes_);
    if (!stored) return Error{stored.error().code, subject_, stored.error().advice, {}};
    return std::optional{std::move(stored->note)};
}

MachineDisk::Outcome MachineDisk::write(const ElectorNote& note) {
    if (state_ != DiskState::Healthy)
        return from_errno(state_ == DiskState::Full ? ENOSPC : EROFS, "writing the " + subject_);
    bytes_ = wire::encode_stored_note({.note = note});
    return std::optional<ElectorNote>{};
}

MachineDisk::Outcome MachineDisk::erase() {
    if (bytes_ && state_ == DiskState::ReadOnly) return from_errno(EROFS, "erasing the " + subject_);
    bytes_.reset();
    return std::optional<ElectorNote>{};
}

} // namespace muster::sim
