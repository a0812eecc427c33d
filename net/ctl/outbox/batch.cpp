#include "net/ctl/outbox/batch.hpp"

#include "net/sdk/cpp/json.hpp"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>
#include <unordered_map>

namespace queen::ctl::outbox {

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

size_t distinct_prefix_size(std::span<const outbox_row> rows) {
  std::set<std::array<std::string_view, 3>> seen;
  for (auto& row : rows)
    if (!seen.insert({row.transaction_id, row.partition, row.queue}).second)
      break;
  return seen.size();
}

bool mark_duplicate(std::span<outbox_row> rows, size_t index) {
  size_t item = 0;
  for (auto& row : rows)
    if (!row.is_duplicate && item++ == index) {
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

std::string transaction_body(std::span<const outbox_row> rows,
                             std::string_view name, const checkpoint& next,
                             expected_versions expected) {
  std::vector<std::string> pushes, uids;
  for (auto& row : rows)
    if (!row.is_duplicate)
      pushes.push_back(fmt::format(
        R"({{"type":"push","queue":{},"partition":{},"transactionId":{},)"
        R"("payload":{}{}{}}})",
        client::quoted(row.queue), client::quoted(row.partition),
        client::quoted(row.transaction_id), row.payload,
        row.headers.empty() ? "" : R"(,"headers":)", row.headers));
  for (auto& uid : next.uids)
    uids.push_back(client::quoted(uid));
  // The checkpoint comes first, because `verdict_of` takes the first version.
  return fmt::format(
    R"({{"answer":"short","operations":[{}],"kv":[{{"op":"put","ns":"{}",)"
    R"("key":{},"forever":true,"expect":{},"required":true,)"
    R"("value":{{"format":1,"source":{},"ids":[{}],"uids":[{}]}}}},{}]}})",
    fmt::join(pushes, ","), kv_namespace, client::quoted(name),
    expected.checkpoint, client::quoted(next.source), fmt::join(next.ids, ","),
    fmt::join(uids, ","), claim_operation(next.source, name, expected.claim));
}

} // namespace queen::ctl::outbox
