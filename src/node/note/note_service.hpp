// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NoteService carries out the jobs of a node's NoteKeeper on its NoteFile (protocol.md §5.15).
#include "cluster/protocol/note_keeper.hpp"
#include "note_file.hpp"
#include <memory>
#include <muster/unique_function.hpp>

namespace muster {

/// Use it on the Runtime's thread.
class NoteService {
public:
    /// `on_job_ended` executes the effects, and lets the votes go on that have waited.
    NoteService(net::Runtime& runtime, const DaemonConfig& config,
                UniqueFunction<void(Effects&)> on_job_ended);

    /// Null if the node has no folder.
    const std::shared_ptr<NoteKeeper>& keeper() const noexcept { return keeper_; }
    /// Begins the next job, if one is due. Call it after each input of the node.
    void advance(Effects& out);
    /// Frees the folder. No job ends any more.
    void close() noexcept { file_.reset(); }

private:
    net::Runtime& runtime_;
    UniqueFunction<void(Effects&)> on_job_ended_;
    std::unique_ptr<NoteFile> file_;
    std::shared_ptr<NoteKeeper> keeper_;
};

} // namespace muster
