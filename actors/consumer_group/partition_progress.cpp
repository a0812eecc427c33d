#include "actors/consumer_group/partition_progress.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

using domain::partition_id;
using domain::queue_id;
namespace key = domain::key;

std::optional<partition_id>
progress_reader::find(queue_id queue, const std::string& name) const {
  if (queue == 0)
    return std::nullopt;
  return domain::read_row<uint64_t>(store_,
                                    key::partition_by_name(queue, name));
}

std::optional<partition_progress> progress_reader::read(queue_id queue,
                                                        partition_id id) const {
  auto row =
    domain::read_row<domain::partition_row>(store_, key::partition(queue, id));
  if (!row)
    return std::nullopt;
  partition_progress out{id, std::move(*row), std::nullopt};
  out.cursor = domain::read_row<domain::cursor_record>(
    store_, key::cursor(queue, group_, id));
  return out;
}

std::optional<partition_progress>
progress_reader::read_cached(queue_id queue, partition_id id) const {
  using persistence::cache_result;
  persistence::row_buffer row, cursor;
  if (store_.get_cached(key::partition(queue, id), row) != cache_result::found)
    return std::nullopt;
  const auto known = store_.get_cached(key::cursor(queue, group_, id), cursor);
  if (known == cache_result::unknown)
    return std::nullopt;
  partition_progress out{id, domain::stored_row<domain::partition_row>(row),
                         std::nullopt};
  if (known == cache_result::found)
    out.cursor = domain::stored_row<domain::cursor_record>(store_, cursor);
  return out;
}

// An iterator steps over every version of a row, and busy partitions have one
// in most files. It is needed only from the first gap in the ids or the cache.
progress_reader::scan_result progress_reader::scan(
  queue_id queue, partition_id from, int rows_max,
  const std::function<void(const partition_progress&)>& visit) const {
  for (; rows_max > 0; --rows_max, ++from) {
    const auto progress = read_cached(queue, from);
    if (!progress)
      return scan_stored(queue, from, rows_max, visit);
    visit(*progress);
  }
  return {from, false};
}

// Both tables are sorted by partition, so this is a merge join.
progress_reader::scan_result progress_reader::scan_stored(
  queue_id queue, partition_id from, int rows_max,
  const std::function<void(const partition_progress&)>& visit) const {
  auto partitions = store_.scan(key::partition(queue, from),
                                key::prefix_end(key::partitions_of(queue)));
  auto cursors = store_.scan(key::cursor(queue, group_, from),
                             key::prefix_end(key::cursors_of(queue, group_)));
  partitions->seek(key::partition(queue, from));
  cursors->seek(key::cursor(queue, group_, from));
  scan_result out{from, false};
  for (int rows = 0; rows < rows_max && partitions->valid();
       ++rows, partitions->next()) {
    queue_id parsed_queue = 0;
    partition_progress progress;
    auto row = domain::stored_row<domain::partition_row>(partitions->value());
    if (!key::parse_partition(partitions->key(), parsed_queue, progress.id))
      continue;
    progress.row = std::move(row);
    out.next = progress.id + 1;
    auto cursor_key = key::cursor(queue, group_, progress.id);
    while (cursors->valid() && cursors->key() < cursor_key)
      cursors->next();
    if (cursors->valid() && cursors->key() == cursor_key)
      progress.cursor =
        domain::stored_row<domain::cursor_record>(store_, cursors->value());
    visit(progress);
  }
  out.done = !partitions->valid();
  return out;
}

// A key's partitions are the one of its name, and a range of the name index.
std::optional<std::string> progress_reader::scan_key(
  queue_id queue, const std::string& key_name, const std::string& separator,
  const std::string& from, size_t rows_max,
  const std::function<void(const partition_progress&)>& visit) const {
  const auto visit_id = [&](std::optional<partition_id> id) {
    if (auto progress = id ? read(queue, *id) : std::nullopt)
      visit(*progress);
  };
  if (from <= key_name)
    visit_id(find(queue, key_name));
  if (separator.empty())
    return std::nullopt;
  const auto prefix = key::partition_by_name(queue, key_name + separator);
  const auto first = std::max(prefix, key::partition_by_name(queue, from));
  const auto names = store_.scan(prefix, key::prefix_end(prefix));
  for (names->seek(first); names->valid(); names->next()) {
    if (rows_max-- == 0)
      return std::string{
        names->key().substr(key::partition_names_of(queue).size())};
    visit_id(domain::stored_row<uint64_t>(names->value()));
  }
  return std::nullopt;
}

std::optional<std::string>
progress_reader::scan_leases(queue_id queue, const std::string& from,
                             int rows_max, const lease_visitor& visit) const {
  const auto prefix = key::all_leases();
  const auto leases = store_.scan_index(prefix, key::prefix_end(prefix));
  for (leases->seek(std::max(prefix, from)); leases->valid(); leases->next()) {
    if (rows_max-- == 0)
      return std::string{leases->key()};
    const auto row = domain::stored_row<domain::lease_row>(leases->value());
    domain::uuid lease;
    partition_id partition = 0;
    if (row.queue != queue || row.group != group_ ||
        !key::parse_lease(leases->key(), lease, partition))
      continue;
    if (auto cursor = domain::read_row<domain::cursor_record>(
          store_, key::cursor(queue, group_, partition)))
      visit(partition, *cursor);
  }
  return std::nullopt;
}

} // namespace queen::actors
