// The messages of a batch that a partition has read, without any filter.

#pragma once

#include "actors/partition/batch.hpp"

namespace queen::actors {

/// Whether any block holds the copy of a dead letter.
bool has_replays(const batch_read& batch);

/// Where [from, end) has to end to have at most `bytes` of payloads. The first
/// message may be larger.
domain::offset_t end_within(uint64_t bytes, const batch_read& batch,
                            domain::offset_t from, domain::offset_t end);

std::vector<domain::message_view> messages_of(const batch_read& batch,
                                              domain::offset_t from,
                                              domain::offset_t end);

} // namespace queen::actors
