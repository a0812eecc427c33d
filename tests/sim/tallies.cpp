#include "tests/sim/tallies.hpp"

#include "actors/query/tally_view.hpp"

#include <set>

namespace queen::sim {

complaints check_tally(const persistence::store& store,
                       const domain::queue_record& queue) {
  using namespace domain;
  const auto stored = read_row<queue_tally>(store, key::tally(queue.id));
  if (!stored || stored->phase != tally_phase::complete)
    return {};
  const auto subject = "the tally of " + queue.name;
  auto readers = actors::readers_of(store, queue);
  if (!actors::queries::tally_view::open(store, 0, queue.id, readers))
    return {subject + " has other readers than the queue"};

  queue_tally counted;
  counted.queue = queue;
  counted.phase = stored->phase;
  counted.has_readers = stored->has_readers;
  for (const auto& reader : stored->readers)
    counted.readers.push_back({reader.group, reader.start});
  std::set<std::string> index;
  for (auto rows = scan_prefix(store, key::partitions_of(queue.id));
       rows->valid(); rows->next()) {
    queue_id owner = 0;
    partition_id id = 0;
    require_key(key::parse_partition(rows->key(), owner, id));
    const actors::stored_blocks blocks{store, owner, id};
    auto row = stored_row<partition_row>(rows->value());
    std::vector<reader_mark> marks;
    for (const auto& reader : stored->readers) {
      auto mark = actors::mark_of_reader(
        readers[reader.group],
        read_row<cursor_record>(store, key::cursor(owner, reader.group, id)),
        queue.options, row, blocks);
      mark.pending_since = tallied_mark(row, marks.size()).pending_since;
      const auto oldest = blocks.holding(first_pending(row, mark.consumed));
      if (oldest && oldest->created_at() < mark.pending_since)
        return {subject + " understates the age of " + row.name};
      marks.push_back(mark);
    }
    row.marks.assign(marks.begin(), marks.end());
    counted.add(row, 1);
    for (const auto& entry : entries_of(counted, row))
      index.insert(key::tally_index(owner, entry.section, entry.at, id));
  }
  if (counted != *stored)
    return {subject + " differs from a recount"};
  for (auto rows = scan_prefix(store, key::tally_index_of(queue.id));
       rows->valid(); rows->next())
    if (index.erase(std::string{rows->key()}) == 0)
      return {subject + " has a stale index row"};
  return index.empty() ? complaints{}
                       : complaints{subject + " lacks an index row"};
}

} // namespace queen::sim
