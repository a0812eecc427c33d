#include "net/ctl/outbox/batch.hpp"

#include "config/identity_patterns.hpp"
#include "net/sdk/cpp/json.hpp"

#include <absl/strings/numbers.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <map>
#include <unordered_map>
#include <utility>

namespace queen::ctl::outbox {

std::string timer_key(const outbox_row& row) {
  return row.partition + "/" + row.transaction_id;
}

void extract_delay(outbox_row& row, int64_t now_ms) {
  constexpr std::string_view due_header = "queen-deliver-at";
  // If the header stays, the broker rejects the row.
  if (!row.headers.contains(due_header) || !client::is_json(row.headers))
    return;
  const client::json_view headers{row.headers};
  const auto due_text = headers[due_header].string();
  int64_t due_ms = 0;
  if (!absl::SimpleAtoi(due_text, &due_ms))
    return;
  std::vector<std::string> others;
  for (auto& [name, value] : headers.members())
    if (name != due_header)
      others.push_back(
        fmt::format("{}:{}", client::quoted(name), value.text()));
  row.headers =
    others.empty() ? "" : fmt::format("{{{}}}", fmt::join(others, ","));
  row.due_at_ms = due_ms;
  row.delay_ms = std::max(due_ms, now_ms) - now_ms;
}

checkpoint checkpoint_of(std::string source, std::span<const outbox_row> rows) {
  checkpoint result{std::move(source)};
  for (auto& row : rows) {
    result.ids.push_back(row.id);
    result.uids.push_back(row.uid);
  }
  return result;
}

std::optional<checkpoint> parse_checkpoint(client::json_view value) {
  if (value["format"].integer() != 1 || !value["ids"].is_array() ||
      !value["uids"].is_array())
    return std::nullopt;
  checkpoint result{value["source"].string()};
  for (auto id : value["ids"].elements())
    result.ids.push_back(id.string());
  for (auto uid : value["uids"].elements())
    result.uids.push_back(uid.string());
  if (result.source.empty() || result.ids.size() != result.uids.size())
    return std::nullopt;
  return result;
}

bool contains_any(const checkpoint& published,
                  std::span<const outbox_row> rows) {
  std::unordered_map<std::string_view, std::string_view> uid_by_id;
  for (auto& row : rows)
    uid_by_id.emplace(row.id, row.uid);
  for (size_t i = 0; i < published.ids.size(); ++i)
    if (auto entry = uid_by_id.find(published.ids[i]);
        entry != uid_by_id.end() && entry->second == published.uids[i])
      return true;
  return false;
}

std::string claim_key(std::string_view source) {
  return fmt::format("source:{}", source);
}

std::optional<std::string> parse_claim(client::json_view value) {
  auto name = value["name"].string();
  if (value["format"].integer() != 1 || value["name"].is_null() || name.empty())
    return std::nullopt;
  return name;
}

using message_name = std::array<std::string_view, 3>;

static message_name name_of(const outbox_row& row) {
  return {row.transaction_id, row.partition, row.queue};
}

// The due time is rounded up and the creation time down, hence the 1.
static bool repeats_overdue_row(const outbox_row& row,
                                const outbox_row& first) {
  return row.delay_ms && first.delay_ms == 0 &&
         std::cmp_less(row.created_at_ms + 1, first.due_at_ms);
}

size_t publishable_prefix_size(std::span<const outbox_row> rows) {
  constexpr size_t timers_max = 256;
  size_t size = 0, timers = 0;
  std::map<message_name, const outbox_row*> first_rows;
  for (auto& row : rows) {
    const auto [first, is_new] = first_rows.emplace(name_of(row), &row);
    if (is_new ? row.delay_ms && ++timers > timers_max
               : !repeats_overdue_row(row, *first->second))
      break;
    ++size;
  }
  return size;
}

std::vector<timer_rows> timers_of(std::span<const outbox_row> rows) {
  std::vector<timer_rows> timers;
  std::map<message_name, size_t> indexes;
  for (auto& row : rows) {
    if (!row.delay_ms)
      continue;
    const auto [index, is_new] = indexes.emplace(name_of(row), timers.size());
    if (is_new)
      timers.push_back({&row, &row});
    else
      timers[index->second].last = &row;
  }
  return timers;
}

std::optional<std::string> repeating_queue(std::span<const outbox_row> rows) {
  const auto size = publishable_prefix_size(rows);
  if (size == rows.size())
    return std::nullopt;
  const auto& next = rows[size];
  for (auto& row : rows.first(size))
    if (name_of(row) == name_of(next))
      return next.queue;
  return std::nullopt;
}

bool mark_duplicate(std::span<outbox_row> rows, size_t index) {
  size_t item = 0;
  for (auto& row : rows)
    if (!row.is_duplicate && !row.delay_ms && item++ == index) {
      row.is_duplicate = true;
      return true;
    }
  return false;
}

static std::string claim_operation(std::string_view source,
                                   std::string_view name,
                                   int64_t expected_version) {
  auto condition = fmt::format(
    R"("ns":"{}","key":{},"expect":{},"required":true)", kv_namespace,
    client::quoted(claim_key(source)), expected_version);
  if (expected_version != 0)
    return fmt::format(R"({{"op":"check",{}}})", condition);
  return fmt::format(
    R"({{"op":"put",{},"forever":true,"value":{{"format":1,"name":{}}}}})",
    condition, client::quoted(name));
}

/// A named row's transaction id does not tell the row from a later one with
/// that name. Its message therefore gets an id that is the same if the row
/// reappears: a UUID of version 7, from the row's time and the random part of
/// its uid. A job may be pushed again under its own generated id, so the
/// ending tells the SDKs that such an id is only a name.
static std::string message_uuid(const outbox_row& row) {
  const auto& uid = row.uid;
  const auto ending = resembles_identity(row.transaction_id)
                        ? "6e616d65"
                        : uid.substr(4, 4) + uid.substr(9, 4);
  return fmt::format("{:08x}-{:04x}-7{}-8{}-{}{}", row.created_at_ms >> 16U,
                     row.created_at_ms & 0xffffU, uid.substr(15, 3),
                     uid.substr(20, 3), uid.substr(0, 4), ending);
}

static std::string message_fields(const outbox_row& row) {
  auto fields =
    fmt::format(R"("queue":{},"partition":{}{}{})", client::quoted(row.queue),
                client::quoted(row.partition),
                row.headers.empty() ? "" : R"(,"headers":)", row.headers);
  if (row.transaction_id != row.uid)
    fields += fmt::format(R"(,"messageUuid":"{}")", message_uuid(row));
  return fields;
}

static std::string push_operation(const outbox_row& row) {
  return fmt::format(R"({{"type":"push",{},"transactionId":{},"payload":{}}})",
                     message_fields(row), client::quoted(row.transaction_id),
                     row.payload);
}

/// A delayed row becomes the same timer as a delayed push of an SDK.
static std::string timer_operation(const outbox_row& first,
                                   const outbox_row& last) {
  return fmt::format(
    R"({{"op":"ensure",{},"timerKey":{},"txn":{},"dedupId":{},)"
    R"("delayMs":{},"data":{}}})",
    message_fields(first), client::quoted(timer_key(first)),
    client::quoted(first.transaction_id), client::quoted(last.uid),
    first.delay_ms.value_or(0), first.payload);
}

std::string transaction_body(std::span<const outbox_row> rows,
                             std::string_view name, const checkpoint& next,
                             expected_versions expected) {
  std::vector<std::string> pushes, timers, uids;
  for (auto& row : rows)
    if (!row.is_duplicate && !row.delay_ms)
      pushes.push_back(push_operation(row));
  for (const auto& [first, last] : timers_of(rows))
    timers.push_back(timer_operation(*first, *last));
  for (auto& uid : next.uids)
    uids.push_back(client::quoted(uid));
  // The checkpoint comes first, because `verdict_of` takes the first version.
  return fmt::format(
    R"({{"answer":"short","operations":[{}],"timers":[{}],)"
    R"("kv":[{{"op":"put","ns":"{}",)"
    R"("key":{},"forever":true,"expect":{},"required":true,)"
    R"("value":{{"format":1,"source":{},"ids":[{}],"uids":[{}]}}}},{}]}})",
    fmt::join(pushes, ","), fmt::join(timers, ","), kv_namespace,
    client::quoted(name), expected.checkpoint, client::quoted(next.source),
    fmt::join(next.ids, ","), fmt::join(uids, ","),
    claim_operation(next.source, name, expected.claim));
}

} // namespace queen::ctl::outbox
