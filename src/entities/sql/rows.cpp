// SPDX-License-Identifier: Apache-2.0
#include "rows.hpp"

#include "base/byte_order.hpp"

namespace muster::store {
namespace {

Reply reply_to_write(const Request& request) {
    return request.checks() ? Reply{CommitVerdict::Applied} : Reply{};
}

/// A claim records the fence that it displaces, and how far that owner had written. This tells whether the
/// first attempt of a write came before the claim. It cannot come later, because the fence now refuses it.
Outcome outcome_of_repeated_write(const Request& request, const Row& row) {
    const std::string fence = fence_bytes(request.claim.fence);
    const bool is_reached = row.number >= static_cast<std::int64_t>(request.number);
    // A mere check leaves no trace, and the row has reached its version anyway.
    if (const CommitChecks* checks = request.checks(); checks && checks->base_version == request.number)
        return fenced_error();
    if (row.name == fence) return is_reached ? Outcome{reply_to_write(request)} : Outcome{fenced_error()};
    // The version tells nothing either, because a key whose row was pruned counts from 0 again.
    return Error{Errc::timed_out, "entity store",
                 "the outcome of the commit is unknown, and the key has changed its owner twice or was "
                 "deleted since"};
}

Outcome outcome_of_refusal(const Request& request, const Row& row, bool is_repeated) {
    for (const CommitVerdict verdict : {CommitVerdict::SendsChanged, CommitVerdict::RowBehind})
        if (request.checks() && row.time == static_cast<std::int64_t>(verdict)) return Reply{verdict};
    if (is_repeated && !claims_row(request.kind)) return outcome_of_repeated_write(request, row);
    return fenced_error();
}

std::uint64_t as_count(std::int64_t number) { return static_cast<std::uint64_t>(number); }

StoredReminder stored_row(std::string key, Row& row) {
    return {std::move(key), std::move(row.name), as_count(row.number), WallTime{row.time},
            std::move(row.value).value_or("")};
}

std::vector<StoredReminder> stored_rows(const Request& request, std::span<Row> rows) {
    std::vector<StoredReminder> stored;
    stored.reserve(rows.size());
    for (Row& row : rows) stored.push_back(stored_row(request.claim.key, row));
    return stored;
}

WaitingRowPage waiting_page(const Request& request, std::span<Row> rows) {
    WaitingRowPage page{stored_rows(request, rows)};
    std::uint64_t bytes = 0;
    for (const StoredReminder& row : page.rows) bytes += row.message.size();
    page.is_cut = bytes >= std::get<WaitingRowQuery>(request.details).bytes_max;
    return page;
}

UpcomingRowPage upcoming_page(std::span<Row> rows) {
    UpcomingRowPage page;
    for (; rows.size() >= 2; rows = rows.subspan(2))
        page.rows.push_back(stored_row(std::move(rows[0].name), rows[1]));
    if (!rows.empty())
        page.next = upcoming_cursor(WallTime{rows[0].time}, rows[0].value.value_or(""), rows[0].name);
    return page;
}

StoredKeyPage stored_key_page(const Request& request, std::span<Row> rows) {
    StoredKeyPage page;
    for (Row& row : rows) {
        if (row.number < 0 || page.keys.size() == request.number)
            return {std::move(page.keys), std::move(row.name)};
        page.keys.push_back({std::move(row.name), as_count(row.number), as_count(row.time)});
    }
    return page;
}

StateShapePage state_shape_page(std::span<Row> rows) {
    StateShapePage page;
    for (Row& row : rows)
        if (row.number < 0)
            page.next = std::move(row.name);
        else
            page.rows_by_shape[as_count(row.time)] = as_count(row.number);
    return page;
}

/// The floor that a release has set has no activation.
KeyFence fence_of_bytes(std::string bytes) {
    bytes.resize(32);
    const auto part = [&bytes](std::size_t index) {
        return read_big_endian<std::uint64_t>(bytes, 8 * index);
    };
    return {part(0), {part(1), part(2)}, part(3)};
}

ScanProgress scan_progress(const Request& request, std::span<Row> rows) {
    ScanProgress scan;
    ScanPosition last;
    for (Row& row : rows) {
        if (row.number == -2 && as_count(row.time) < last.size())
            last[as_count(row.time)] = std::move(row.name);
        if (row.number != -1) continue;
        scan.rows_read = as_count(row.time);
        scan.server = std::move(row.name);
    }
    if (scan.rows_read >= request.number) scan.next = scan_cursor(last);
    return scan;
}

UnusedRowPage unused_row_page(const Request& request, std::span<Row> rows) {
    UnusedRowPage page{.scan = scan_progress(request, rows)};
    auto& other_types = page.other_types.emplace();
    for (const Row& row : rows) {
        if (row.number < 0) continue;
        const std::string type = row.name.substr(0, as_count(row.time));
        (type == request.claim.scope->type ? page.rows : other_types[type])
            .push_back(
                {row.name.substr(type.size()), fence_of_bytes(row.value.value_or("")), as_count(row.number)});
    }
    return page;
}

WaitingSenderPage waiting_sender_page(const Request& request, std::span<Row> rows) {
    WaitingSenderPage page{.scan = scan_progress(request, rows)};
    for (Row& row : rows)
        if (row.number >= 0) page.senders.push_back(std::move(row.name));
    return page;
}

std::size_t rows_min(Kind kind) {
    if (kind == Kind::LoadRow || kind == Kind::CountWaiting) return 2;
    return kind == Kind::Generation || kind == Kind::Load || kind >= Kind::ListUnused ? 1 : 0;
}

} // namespace

std::string fence_bytes(const KeyFence& fence) {
    std::string bytes;
    bytes.reserve(32);
    for (const std::uint64_t part :
         {fence.generation, fence.token.epoch, fence.token.counter, fence.activation})
        append_big_endian<std::uint64_t>(bytes, part);
    return bytes;
}

std::string name_parameter(const Request& request) {
    return request.shard ? request.claim.scope->type + '/' + std::to_string(*request.shard) : request.name;
}

Outcome outcome_of(const Request& request, std::span<Row> rows, bool is_repeated) {
    if (!rows.empty() && rows[0].is_fenced) return outcome_of_refusal(request, rows[0], is_repeated);
    if (rows.size() < rows_min(request.kind))
        return Error{Errc::io, "entity store", "the database has returned no row"};
    switch (request.kind) {
    case Kind::Generation: return Reply{as_count(rows[0].number)};
    case Kind::Peek:
    case Kind::Load:
        return Reply{rows.empty() ? StoredState{}
                                  : StoredState{as_count(rows[0].number), std::move(rows[0].value)}};
    case Kind::LoadRow:
        return Reply{StoredEntityRow{{as_count(rows[0].number), std::move(rows[0].value)},
                                     as_count(rows[0].time),
                                     as_count(rows[1].number),
                                     rows[1].time != 0}};
    case Kind::CountWaiting:
        return Reply{WaitingRowCounts{as_count(rows[1].number), as_count(rows[0].number),
                                      as_count(rows[0].time), as_count(rows[1].time)}};
    case Kind::RecentReplies:
    case Kind::FindArchived: return Reply{stored_rows(request, rows)};
    case Kind::ReadWaiting: return Reply{waiting_page(request, rows)};
    case Kind::List: return Reply{stored_key_page(request, rows)};
    case Kind::CountShapes: return Reply{state_shape_page(rows)};
    case Kind::ListUnused: return Reply{unused_row_page(request, rows)};
    case Kind::ListSenders: return Reply{waiting_sender_page(request, rows)};
    case Kind::Prune: return Reply{PruneOutcome{as_count(rows[0].number), fence_of_bytes(rows[0].name)}};
    case Kind::ListUpcoming: return Reply{upcoming_page(rows)};
    case Kind::ListOverdue: {
        std::vector<OverdueEntityType> types;
        for (Row& row : rows) types.push_back({std::move(row.name), WallTime{row.time}});
        return Reply{std::move(types)};
    }
    case Kind::TakeDueRows: {
        std::vector<DueRowName> names;
        for (Row& row : rows) names.push_back({std::move(row.name), std::move(row.value).value_or("")});
        return Reply{std::move(names)};
    }
    default: return reply_to_write(request);
    }
}

} // namespace muster::store
