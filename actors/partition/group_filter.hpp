// Which messages a consumer group receives: those that match the filter that
// applied when they were pushed, and the replayed dead letters that are meant
// for it. The cursor skips all others.

#pragma once

#include "actors/domain/where.hpp"
#include "actors/partition/batch.hpp"
#include "actors/partition/block_reader.hpp"

#include <map>
#include <optional>
#include <vector>

namespace queen::actors {

/// `where::matches` for a payload as it is stored, which may be encrypted.
/// Errors: internal, when the payload cannot be decrypted or read.
result<bool> matches_stored(const domain::where& filter,
                            domain::where_subject message,
                            const persistence::payload_key_ptr& key);

/// The partition that is being filtered.
struct filter_scope {
  std::string_view queue, partition;
  uint64_t floor = 0; // see cursor_record::filter_floor
};

/// Not thread-safe: filters are parsed on first use.
class group_filter {
public:
  /// For a group without a subscription.
  explicit group_filter(std::string group) : group_(std::move(group)) {}
  /// `key` decrypts encrypted payloads.
  explicit group_filter(const domain::group_record& group,
                        persistence::payload_key_ptr key = nullptr);

  bool filters() const { return !history_.empty(); }
  /// Errors: internal or damaged, when the message or filter cannot be read.
  result<bool> accepts(const domain::append_block& block,
                       const domain::message_view& message,
                       const filter_scope& scope) const;

private:
  result<const domain::where*> filter_at(uint64_t index) const;

  std::string group_;
  std::vector<domain::past_filter> history_; // oldest first, the current last
  mutable std::map<uint64_t, domain::where> parsed_; // by `until`
  persistence::payload_key_ptr key_;
};

struct selection_limits {
  domain::offset_t from = 0, until = 0;
  uint32_t messages = 1;
  uint64_t bytes = UINT64_MAX; // one message may be larger
  bool newest_only = false;
};

/// The messages that a group accepts among the blocks that were read.
struct selection {
  std::vector<domain::message_view> messages;
  domain::offset_t first = 0, end = 0; // the range that the messages span
  domain::offset_t scanned_end = 0;
  /// Conflation dropped a copy for a message that retention has removed.
  bool skipped_for_removed = false;
};
/// Stops before a message that the filter cannot evaluate, and fails if that is
/// the first one. With `newest_only` it always fails, because that message may
/// be the newest.
result<selection> select_messages(const group_filter& filter,
                                  const std::vector<domain::block_ptr>& blocks,
                                  const filter_scope& scope,
                                  const selection_limits& limits);

/// How many messages in [from, to) a group accepts, and the first of them.
struct accepted_messages {
  uint64_t count = 0;
  std::optional<domain::offset_t> first;
  /// The scan stopped early; all messages that it did not reach are counted.
  bool approximate = false;
};
result<accepted_messages> count_accepted(const group_filter& filter,
                                         const block_reader& blocks,
                                         const filter_scope& scope,
                                         domain::offset_t from,
                                         domain::offset_t to);

} // namespace queen::actors
