// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rules of a type's ShapeRecord, without I/O (internals/actors.md, Shapes). A shape is *recorded* before
/// the first state is tagged with it. A row without a tag counts as the first recorded shape, which is only
/// *assumed* unless an operator has named it.
#include "entities/runtime/common/records.hpp"
#include <muster/sharding/entity_store.hpp>

namespace muster::sharding {

KeyClaim shape_row_of(const StoreScope& scope);
/// Error: malformed.
result<ShapeRecord> decode_shape_row(const StoredState& row, const StoreScope& scope);

/// Null if it is not recorded.
const std::string* find_shape(const ShapeRecord& record, std::uint64_t tag);
/// Null if untagged rows are not checked.
const std::string* untagged_shape(const ShapeRecord& record) noexcept;
bool is_untagged_shape_assumed(const ShapeRecord& record);

// Each of these changes nothing when it is repeated.
/// A full record drops its oldest shapes, except the first.
void add_shape(ShapeRecord& record, const std::string& shape);
/// For one that the database may have lost. It stays out if it was forgotten, or if the record is full.
void restore_shape(ShapeRecord& record, const std::string& shape);
void forget_shape(ShapeRecord& record, std::uint64_t tag);
void name_untagged_shape(ShapeRecord& record, const std::string& shape);

/// Why rows do not fit a program, by their tag; 0 stands for untagged rows.
using ShapeMisfits = std::map<std::uint64_t, Error>;
/// The rows whose existence keeps a host with the state `own` from taking shards. None if `own` is recorded,
/// so that a rollback is never refused.
ShapeMisfits blocking_misfits(const ShapeRecord& record, const std::string& own);
/// One of `misfits` that has rows, and a tagged one if there is any. Null if none has.
const Error* misfit_with_rows(const ShapeMisfits& misfits, const StateShapePage& page);
/// The same after a search that was cut short, where each may have rows.
const Error* misfit_without_counts(const ShapeMisfits& misfits) noexcept;
/// Adds that the written shape is an assumption, and how to correct it.
Error as_assumed(Error misfit);
/// What such a host reports.
Error host_refusal(const std::string& type, const Error& misfit);

} // namespace muster::sharding
