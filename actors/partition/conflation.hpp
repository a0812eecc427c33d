// Which message is the newest for a conflating group when the last one of the
// partition is the copy of a dead letter. A copy is as old as its original.

#pragma once

#include "actors/partition/group_filter.hpp"

namespace queen::actors {

/// The blocks among which a group without a filter finds its message, oldest
/// first: from the last ordinary one, or from `from`, up to `last`. If those
/// exceed the limits, the first ones from `from` on instead.
std::vector<domain::block_ptr>
conflation_window(const block_reader& stored, const domain::block_ptr& last,
                  domain::offset_t from, size_t blocks_max, uint64_t bytes_max);

/// If the selected message is a copy and the group takes a newer message before
/// it, selects that one and its block, or nothing if it is before `from`. The
/// search is bounded, and in doubt lets the copy be delivered.
result<void> prefer_newer(const group_filter& filter,
                          const block_reader& stored, const filter_scope& scope,
                          domain::offset_t from, selection& found,
                          std::vector<domain::block_ptr>& blocks);

} // namespace queen::actors
