#include "tests/sim/accounts.hpp"

#include "actors/domain/stored_rows.hpp"
#include "config/ensure.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/tallies.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

using namespace domain;

class queue_recount {
public:
  queue_recount(const persistence::store& store, queue_record queue)
    : store_(store), queue_(std::move(queue)) {}

  complaints check() {
    const auto accounts =
      read_row<queue_accounts>(store_, key::accounts(queue_.id));
    const auto& options = queue_.options;
    if ((options.max_stored_bytes != 0 &&
         !(accounts && accounts->knows_bytes())) ||
        (options.idle_partition_seconds != 0 &&
         !(accounts && accounts->lists_idle)) ||
        (accounts && accounts->needs_survey()))
      return {"the accounts of queue " + queue_.name + " are incomplete"};
    if (!accounts)
      return {};
    read_partitions();
    count_messages();
    count_dead_letters();
    read_indexes();
    read_references();
    compare(*accounts);
    return std::move(failures_);
  }

private:
  struct recounted {
    partition_row row;
    uint64_t bytes = 0, dead_letters = 0, idle_entries = 0;
  };

  template <class Visit>
  void scan(const std::string& prefix, Visit visit) const {
    const auto rows = store_.scan(prefix, key::prefix_end(prefix));
    for (rows->seek(prefix); rows->valid(); rows->next())
      visit(rows->key(), rows->value());
  }

  /// Reports a row of the kind `referrer` if its partition does not exist.
  recounted* partition_of(const char* referrer, partition_id id) {
    const auto found = partitions_.find(id);
    if (found != partitions_.end())
      return &found->second;
    failures_.push_back("queue " + queue_.name + " has " + referrer +
                        " of the removed partition " + std::to_string(id));
    return nullptr;
  }

  void expect(const std::string& subject, uint64_t stored, uint64_t counted) {
    if (stored != counted)
      failures_.push_back(subject + " in queue " + queue_.name + " is " +
                          std::to_string(stored) + ", but a recount gives " +
                          std::to_string(counted));
  }

  void read_partitions() {
    scan(key::partitions_of(queue_.id), [&](auto row_key, auto value) {
      queue_id queue = 0;
      partition_id id = 0;
      ENSURE(key::parse_partition(row_key, queue, id));
      partitions_[id].row = stored_row<partition_row>(value);
    });
  }

  void count_messages() {
    scan(key::appends_of_queue(queue_.id), [&](auto row_key, auto value) {
      queue_id queue = 0;
      partition_id id = 0;
      offset_t first = 0;
      ENSURE(key::parse_append(row_key, queue, id, first));
      const auto block =
        append_block::parse(persistence::shared_row{std::string{value}}, first);
      ENSURE(block);
      auto* partition = partition_of("messages", id);
      for (uint32_t i = 0; partition && i < (*block)->count(); ++i) {
        const auto message = append_block::view(*block, i);
        partition->bytes += message.payload.size() +
                            message.transaction_id.size() +
                            message.headers.size();
      }
    });
  }

  // The dead letter of a timer has no offset and belongs to no partition.
  void count_dead_letters() {
    scan(key::dead_letters_of(queue_.id), [&](auto, auto value) {
      const auto letter = stored_row<dead_letter_row>(value);
      if (letter.offset)
        if (auto* partition = partition_of("a dead letter", letter.partition))
          ++partition->dead_letters;
    });
  }

  void read_indexes() {
    queue_id queue = 0;
    time_us time = 0;
    partition_id id = 0;
    scan(key::idle_index_of(queue_.id), [&](auto row_key, auto) {
      ENSURE(key::parse_idle_index(row_key, queue, time, id));
      if (auto* partition = partition_of("an idle index entry", id)) {
        ++partition->idle_entries;
        expect("the idle time of " + partition->row.name,
               static_cast<uint64_t>(time),
               static_cast<uint64_t>(partition->row.last_at));
      }
    });
    scan(key::retention_index_of(queue_.id), [&](auto row_key, auto) {
      ENSURE(key::parse_retention_index(row_key, queue, time, id));
      partition_of("a retention index entry", id);
    });
  }

  void read_references() {
    uint64_t names = 0;
    scan(key::partition_names_of(queue_.id), [&](auto, auto value) {
      partition_of("the name", stored_row<uint64_t>(value));
      ++names;
    });
    expect("the number of partition names", names, partitions_.size());
    uint64_t owned = 0;
    scan(key::owner(0).substr(0, 1), [&](auto, auto value) {
      owned += stored_row<uint64_t>(value) == queue_.id ? 1 : 0;
    });
    expect("the number of owner rows", owned, partitions_.size());
    scan(key::cursors_of_queue(queue_.id), [&](auto row_key, auto) {
      queue_id queue = 0;
      partition_id id = 0;
      std::string group;
      ENSURE(key::parse_cursor(row_key, queue, group, id));
      if (id != no_partition)
        partition_of("a cursor", id);
    });
  }

  void compare(const queue_accounts& accounts) {
    uint64_t bytes = 0;
    for (const auto& [id, partition] : partitions_) {
      const auto& row = partition.row;
      bytes += partition.bytes;
      if (accounts.counts_bytes)
        expect("stored_bytes of " + row.name, row.stored_bytes,
               partition.bytes);
      if (!accounts.lists_idle)
        continue;
      const bool idle = partition.bytes == 0 && partition.dead_letters == 0;
      expect("dead_letters of " + row.name, row.dead_letters,
             partition.dead_letters);
      expect("listed_idle of " + row.name, row.listed_idle, idle);
      expect("the number of idle index entries of " + row.name,
             partition.idle_entries, idle);
    }
    if (accounts.counts_bytes)
      expect("stored_bytes", accounts.stored_bytes, bytes);
  }

  const persistence::store& store_;
  const queue_record queue_;
  std::map<partition_id, recounted> partitions_;
  complaints failures_;
};

} // namespace

complaints check_accounts(world& cluster) {
  complaints out;
  for (uint32_t group = 0; group < cluster.groups(); ++group) {
    auto* leader = cluster.leader_of(group);
    if (!leader)
      continue;
    const auto& store = leader->node()->store(group);
    for (auto rows = scan_prefix(store, key::all_queues()); rows->valid();
         rows->next()) {
      const auto queue = stored_row<queue_record>(rows->value());
      add(out, queue_recount{store, queue}.check());
      add(out, check_tally(store, queue));
    }
  }
  return out;
}

} // namespace queen::sim
