// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The disk of a machine in a World. It holds the bytes of one note, and serves one operation at a time. An
/// operation takes effect at its end, under the state that the disk has then, even while its process is
/// paused. An unused disk adds no event to the run.
#include "node/note/note_file.hpp"
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/sim/random.hpp>
#include <muster/sim/world.hpp>
#include <optional>
#include <string>
#include <vector>

namespace muster::sim {

class MachineDisk : public std::enable_shared_from_this<MachineDisk> {
public:
    MachineDisk(Network& network, const std::string& machine, std::uint64_t seed);

    /// For a node in `process`. Call interrupt() when that process has ended.
    std::unique_ptr<NoteFile> open(net::Runtime& process);
    /// The operation under way takes effect or not, by chance. On a hung disk it does not.
    void interrupt();

    void wipe() noexcept { bytes_.reset(); }
    void set_state(DiskState state);
    void set_delay(Duration delay) noexcept;
    bool has_note() const noexcept { return bytes_.has_value(); }

private:
    class File;
    /// The note is that of a read.
    using Outcome = result<std::optional<ElectorNote>>;
    struct Operation {
        UniqueFunction<Outcome()> apply;
        UniqueFunction<void(Outcome)> report;
        bool is_due = false; ///< only a hung disk holds it up
    };

    void begin(Operation operation);
    void finish_if_due();
    Outcome read() const;
    Outcome write(const ElectorNote& note);
    Outcome erase();

    Network& network_;
    std::string subject_; ///< of errors
    Random random_;
    std::optional<std::vector<std::byte>> bytes_;
    DiskState state_ = DiskState::Healthy;
    Duration delay_ = std::chrono::milliseconds{2};
    std::optional<Operation> under_way_;
    std::uint64_t operations_begun_ = 0;
};

} // namespace muster::sim
