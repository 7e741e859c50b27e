// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The file in which a node keeps its ElectorNote (protocol.md §5.15).
#include "cluster/protocol/elector_note.hpp"
#include <memory>
#include <muster/error.hpp>
#include <muster/net/runtime.hpp>
#include <muster/node/daemon.hpp>
#include <muster/unique_function.hpp>
#include <optional>

namespace muster {

/// No call waits for the disk, nor does the destructor. The caller begins an operation only after the last
/// one has ended. A callback runs later on the Runtime's thread, and not after the destruction. With a hung
/// disk it never runs. An error names the path and the cause.
class NoteFile {
public:
    virtual ~NoteFile() = default;

    /// Nothing if there is no note. An error if the note is damaged or is a copy, or if another node uses the
    /// folder and does not end within 2 s.
    virtual void read(UniqueFunction<void(result<std::optional<ElectorNote>>)> done) = 0;
    /// After a success the note outlasts a power cut. Otherwise the disk has the old note or this one.
    virtual void write(const ElectorNote& note, UniqueFunction<void(result<void>)> done) = 0;
    /// After a success no note is left, even after a power cut. While another node uses the folder, this one
    /// has no note to erase, and succeeds. So nodes that inherit one $STATE_DIRECTORY still bootstrap.
    virtual void erase(UniqueFunction<void(result<void>)> done) = 0;
};

/// Null if the node has no folder. The node has its folder from its first operation until the NoteFile is
/// destroyed or `runtime` halts. A successor in the same process waits behind an operation that is under way.
std::unique_ptr<NoteFile> open_note_file(net::Runtime& runtime, const DaemonConfig& config);

/// For the simulator, which has no other disk: the next node with a folder on `runtime` gets `file`.
void provide_note_file(net::Runtime& runtime, std::unique_ptr<NoteFile> file);

} // namespace muster
