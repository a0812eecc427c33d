#include "actors/replication/applier/version_gap.hpp"

#include "actors/domain/meta_rows.hpp"

namespace queen::actors {

namespace {

// Keeps a gap even if versions are already above `from`, as after an earlier
// recovery under a wall clock that was ahead.
constexpr domain::version_t version_gap_min = 1'000'000'000;

using table_rows = std::vector<std::pair<std::string, std::string>>;

table_rows rows_of_table(const pending_rows& rows, const std::string& any_key) {
  table_rows found;
  rows.for_each(any_key.substr(0, 1),
                [&](auto key, auto value) { found.emplace_back(key, value); });
  return found;
}

} // namespace

result<void> leave_version_gap(pending_rows& rows, domain::version_t from,
                               format_level level) {
  auto versions = rows_of_table(rows, domain::key::kv_version({}));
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
