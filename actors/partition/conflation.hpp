// Finds the newest message for a conflating group when that need not be the
// partition's last: the group has a filter, or the partition ends with a
// replayed dead letter. Such a copy is as old as its original.

#pragma once

#include "actors/partition/group_filter.hpp"

namespace queen::actors {

/// The blocks that a group without a filter must search, oldest first: from the
/// last block without replays, or from `from`, up to `last`. If those exceed
/// the limits, the first blocks from `from` on instead.
std::vector<domain::block_ptr>
conflation_window(const block_reader& stored, const domain::block_ptr& last,
                  domain::offset_t from, size_t blocks_max, uint64_t bytes_max);

/// Where the search for the newest message in [from, until) must end. A copy
/// without its original's push time may be older or newer than what precedes
/// it, so the search ends before it, or after it if it is at `from`.
result<domain::offset_t>
comparable_end(const group_filter& filter, const block_reader& stored,
               const std::vector<domain::block_ptr>& blocks,
               const filter_scope& scope, domain::offset_t from,
               domain::offset_t until);

/// If the selected message is a copy and the group accepts a newer message
/// before it, selects that message and its block, or nothing if it lies before
/// `from`. The search is bounded; if it is inconclusive, the copy stays
/// selected.
result<void> prefer_newer(const group_filter& filter,
                          const block_reader& stored, const filter_scope& scope,
                          domain::offset_t from, selection& selected,
                          std::vector<domain::block_ptr>& blocks);

/// The first message in [from, until) that the group accepts and that is not a
/// copy, so it is newer than all before `from`. The search is bounded, and
/// finds nothing if it is inconclusive.
result<std::optional<domain::offset_t>> find_newer(const group_filter& filter,
                                                   const block_reader& stored,
                                                   const filter_scope& scope,
                                                   domain::offset_t from,
                                                   domain::offset_t until);

} // namespace queen::actors
