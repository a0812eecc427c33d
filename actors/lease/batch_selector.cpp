#include "actors/lease/batch_selector.hpp"

#include "actors/partition/conflation.hpp"
#include "actors/partition/message_range.hpp"

#include <boost/container/small_vector.hpp>

#include <algorithm>

namespace queen::actors {

using domain::offset_t;

namespace {

// A filter evaluates at most this much per read, which takes a few
// milliseconds.
constexpr uint32_t filter_batch_messages = 1024;
constexpr uint64_t filter_batch_bytes = 1 << 20;

bool has_filter(const batch_terms& terms) {
  return terms.subscription && !terms.subscription->where.empty();
}

bool has_conflation(const batch_terms& terms) {
  return terms.subscription && terms.subscription->conflation;
}

bool has_replays(const batch_read& read) {
  return std::any_of(read.blocks.begin(), read.blocks.end(),
                     [](auto& block) { return block->has_replays(); });
}

batch_choice select_unfiltered(const batch_terms& terms, const batch_read& read,
                               offset_t from) {
  auto end = read.deliverable_end;
  bool newest_only = has_conflation(terms);
  if (newest_only && end > from)
    from = end - 1;
  else
    end = std::min<offset_t>(end, from + terms.range.messages);
  if (read.blocks.empty() || from >= end)
    return nothing_deliverable{};
  selected_batch out{read.blocks, from, from, {}};
  out.messages.reserve(end - from);
  uint64_t bytes = 0;
  for_each_message(read.blocks, from, end, [&](const block_message& stored) {
    auto message = stored.view();
    bytes += message.payload.size() + message.headers.size();
    if (bytes > terms.bytes && !out.messages.empty())
      return false;
    out.messages.push_back(std::move(message));
    out.end = stored.offset + 1;
    return true;
  });
  if (out.messages.empty())
    return nothing_deliverable{};
  return out;
}

// An ack names a message by its id and resolves to the id's first occurrence in
// the leased range. So the batch ends before any message whose id occurs
// earlier in that range, even on a message that the filter skipped. Hashes are
// enough: a collision only shortens the batch.
void end_before_repeated_id(selected_batch& batch) {
  auto& messages = batch.messages;
  if (messages.size() < 2)
    return;
  boost::container::small_vector<std::pair<uint64_t, offset_t>, 32> ids;
  for_each_message(batch.blocks, batch.from, batch.end,
                   [&](const block_message& message) {
                     ids.emplace_back(message.id_hash(), message.offset);
                     return true;
                   });
  std::sort(ids.begin(), ids.end());
  auto cut = messages.end();
  for (size_t i = 1; i < ids.size(); ++i) {
    if (ids[i].first != ids[i - 1].first)
      continue;
    const auto repeat = ids[i].second;
    auto delivered =
      std::partition_point(messages.begin(), cut, [repeat](auto& message) {
        return message.offset < repeat;
      });
    if (delivered != cut && delivered->offset == repeat)
      cut = delivered;
  }
  messages.erase(cut, messages.end());
  batch.end = messages.back().offset + 1;
}

} // namespace

batch_request plan_read(const batch_terms& terms) {
  batch_request out;
  out.from = terms.range.from;
  const bool filtered = has_filter(terms);
  out.messages = filtered ? filter_batch_messages : terms.range.messages;
  out.bytes = filtered ? filter_batch_bytes : terms.bytes;
  out.newest_only = !filtered && has_conflation(terms);
  return out;
}

result<batch_choice> batch_selector::select(const batch_terms& terms,
                                            const batch_read& read,
                                            const filter_scope& scope) {
  auto from = terms.range.from;
  const bool replays = has_replays(read);
  // Only the last block was read, and its copy may not be the newest message.
  if (replays && has_conflation(terms) && !has_filter(terms))
    return select_filtered(terms,
                           conflation_window(stored_, read.blocks.back(), from,
                                             filter_batch_messages,
                                             filter_batch_bytes),
                           from, read.deliverable_end, scope);
  if (!read.blocks.empty())
    from = std::max(from, read.blocks.front()->first());
  batch_choice choice = nothing_deliverable{};
  if (replays || has_filter(terms))
    choice = TRY(
      select_filtered(terms, read.blocks, from, read.deliverable_end, scope));
  else
    choice = select_unfiltered(terms, read, from);
  if (auto batch = std::get_if<selected_batch>(&choice); batch && terms.leased)
    end_before_repeated_id(*batch);
  return choice;
}

const group_filter&
batch_selector::filter_of(const domain::group_record* subscription) {
  if (!subscription && (!cached_ || cached_->source))
    cached_ = std::make_unique<cached_filter>(
      cached_filter{std::nullopt, group_filter{group_}});
  if (subscription && (!cached_ || cached_->source != *subscription))
    cached_ = std::make_unique<cached_filter>(
      cached_filter{*subscription, group_filter{*subscription, key_}});
  return cached_->filter;
}

// Messages that the group does not accept are skipped with the next batch, or
// by a separate entry if there is no batch.
result<batch_choice> batch_selector::select_filtered(
  const batch_terms& terms, std::vector<domain::block_ptr> blocks,
  offset_t from, offset_t deliverable_end, const filter_scope& scope) {
  auto& filter = filter_of(terms.subscription);
  selection_limits limits;
  limits.from = from;
  limits.newest_only = has_conflation(terms);
  limits.until = limits.newest_only
                   ? TRY(comparable_end(filter, stored_, blocks, scope, from,
                                        deliverable_end))
                   : std::min(deliverable_end, terms.range.until);
  limits.messages = terms.range.selected_max;
  limits.bytes = terms.bytes;
  auto selected = TRY(select_messages(filter, blocks, scope, limits));
  if (limits.newest_only)
    TRY(prefer_newer(filter, stored_, scope, from, selected, blocks));
  if (selected.messages.empty())
    return selected.scanned_end > from
             ? batch_choice{skip_messages{selected.scanned_end,
                                          selected.skipped_for_removed}}
             : batch_choice{nothing_deliverable{}};
  // A newer message may follow what was read.
  if (limits.newest_only && selected.scanned_end < deliverable_end) {
    if (selected.first > from)
      return batch_choice{skip_messages{selected.first}};
    auto newer = TRY(find_newer(filter, stored_, scope, selected.scanned_end,
                                deliverable_end));
    if (newer)
      return batch_choice{skip_messages{*newer}};
  }
  return batch_choice{selected_batch{std::move(blocks), selected.first,
                                     selected.end,
                                     std::move(selected.messages)}};
}

} // namespace queen::actors
