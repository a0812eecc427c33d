#include "actors/replication/applier/version_gap.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/protocol/events.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

using table_rows = std::vector<std::pair<std::string, std::string>>;

table_rows rows_of_table(const pending_rows& rows, const std::string& any_key) {
  table_rows found;
  rows.for_each(any_key.substr(0, 1),
                [&](auto key, auto value) { found.emplace_back(key, value); });
  return found;
}

} // namespace

bool is_event_version(std::string_view row_key) {
  domain::uuid tenant;
  const auto id = row_key.substr(1, tenant.bytes.size());
  std::copy(id.begin(), id.end(), tenant.bytes.begin());
  return events::is_storage_tenant(tenant);
}

domain::time_us restore_time(domain::time_us wall, domain::time_us last_stamp,
                             std::optional<uint64_t> previous) {
  const auto latest =
    std::max(last_stamp, static_cast<domain::time_us>(previous.value_or(0)));
  return std::max(wall, latest + 1000); // clients compare milliseconds
}

result<void> leave_version_gap(pending_rows& rows, domain::version_t from,
                               domain::time_us last_stamp, format_level level) {
  auto versions = rows_of_table(rows, domain::key::kv_version({}));
  if (level >= applies_from::restore_time) {
    std::erase_if(versions,
                  [](const auto& row) { return is_event_version(row.first); });
    const auto time_key = domain::key::meta(restored_at_row);
    const auto previous = TRY(rows.read(time_key, domain::decode_number));
    const auto time =
      restore_time(static_cast<domain::time_us>(from), last_stamp, previous);
    rows.put(time_key, domain::encode_number(static_cast<uint64_t>(time)));
  }
  auto spaces = rows_of_table(rows, domain::key::all_watched_namespaces());
  const auto base_key = domain::key::meta(versions_from_row);
  versions.emplace_back(base_key,
                        rows.get(base_key).value_or(domain::encode_number(0)));
  for (auto& [key, bytes] : versions) {
    auto last = TRY(domain::decode_number(bytes));
    from = std::max(from, last + version_gap_min);
  }
  for (auto& [key, bytes] : versions)
    rows.put(key, domain::encode_number(from));
  for (auto& [key, bytes] : spaces) {
    auto space = TRY(domain::decode_namespace(bytes));
    space.forgotten = from - 1;
    rows.put(key, encode(space, level));
  }
  return {};
}

} // namespace queen::actors
