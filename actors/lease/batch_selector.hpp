// Chooses the messages of a claim's batch among the blocks that the partition
// has read: applies the byte limit, the group's filter and conflation, and
// keeps the transaction ids of a leased batch distinct. It changes no cursor
// and sends no message.

#pragma once

#include "actors/lease/lease_state.hpp"
#include "actors/partition/batch.hpp"
#include "actors/partition/group_filter.hpp"

#include <memory>
#include <variant>

namespace queen::actors {

/// What a claim asks for.
struct batch_terms {
  const domain::group_record* subscription = nullptr; // null: default group
  lease_state::claim_range range = {};
  uint64_t bytes = UINT64_MAX; // of payloads; one message may be larger
  bool leased = true;          // false: autoAck
};

/// The batch spans [from, end). `messages` omits what the group does not
/// accept.
struct selected_batch {
  std::vector<domain::block_ptr> blocks;
  domain::offset_t from = 0, end = 0;
  std::vector<domain::message_view> messages;
};
/// The group accepts nothing below `offset`: move its cursor and claim again.
struct skip_messages {
  domain::offset_t offset = 0;
  bool for_removed = false; // see selection::skipped_for_removed
};
struct nothing_deliverable {};
using batch_choice =
  std::variant<selected_batch, skip_messages, nothing_deliverable>;

/// The offsets and limits to read from the partition for these terms.
batch_request plan_read(const batch_terms& terms);

/// One per lease, because it caches the group's parsed filter.
class batch_selector {
public:
  /// `stored` must outlive the selector. `key` decrypts payloads for filters.
  batch_selector(std::string group, const block_reader& stored,
                 persistence::payload_key_ptr key = nullptr)
    : group_(std::move(group)), stored_(stored), key_(std::move(key)) {}

  /// Errors: internal or damaged, if the filter cannot evaluate the next
  /// message.
  result<batch_choice> select(const batch_terms& terms, const batch_read& read,
                              const filter_scope& scope);

private:
  struct cached_filter {
    std::optional<domain::group_record> source;
    group_filter filter;
  };

  const group_filter& filter_of(const domain::group_record* subscription);
  result<batch_choice> select_filtered(const batch_terms& terms,
                                       std::vector<domain::block_ptr> blocks,
                                       domain::offset_t from,
                                       domain::offset_t deliverable_end,
                                       const filter_scope& scope);

  std::string group_;
  const block_reader& stored_;
  persistence::payload_key_ptr key_;
  std::unique_ptr<cached_filter> cached_; // most groups never need one
};

} // namespace queen::actors
