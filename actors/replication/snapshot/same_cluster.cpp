#include "actors/replication/snapshot/same_cluster.hpp"

#include "actors/replication/applier/applier_state.hpp"

namespace queen::actors {

namespace {

// At most this many queues are compared.
constexpr size_t queues_compared_max = 1000;

/// Empty if the queue was deleted or never existed.
result<std::optional<domain::queue_record>>
find_queue(persistence::store& store, domain::queue_id id) {
  auto address_row = store.get(domain::key::queue_by_id(id));
  if (!address_row)
    return std::optional<domain::queue_record>{};
  auto address = TRY(domain::decode_queue_address(*address_row));
  auto row = store.get(domain::key::queue(address.tenant, address.name));
  if (!row)
    return std::optional<domain::queue_record>{};
  auto record = TRY(domain::decode_queue(*row));
  return std::optional{std::move(record)};
}

/// False if the stores have queue ids in common, but none of them is the same
/// queue in both.
result<bool> shares_queues(persistence::store& local,
                           persistence::store& snapshot) {
  auto prefix = domain::key::all_queues();
  auto rows = local.scan(prefix, domain::key::prefix_end(prefix));
  size_t compared = 0;
  for (rows->seek(prefix); rows->valid() && compared < queues_compared_max;
       rows->next()) {
    auto local_queue = TRY(domain::decode_queue(rows->value()));
    auto snapshot_queue = TRY(find_queue(snapshot, local_queue.id));
    if (!snapshot_queue)
      continue;
    ++compared;
    if (snapshot_queue->name == local_queue.name &&
        snapshot_queue->created_at == local_queue.created_at)
      return true;
  }
  return compared == 0;
}

} // namespace

error foreign_cluster_error() {
  return {errc::bad_setting,
          "the data directory belongs to a different cluster than the nodes in "
          "QUEEN_RAFT_PEERS. Nothing was changed. Start this node with the "
          "peers of its own cluster. To join these peers instead, give it "
          "another, empty QUEEN_RAFT_DIR, and keep this one: if they have lost "
          "their disks, it may be the last copy (docs/backups.md)"};
}

result<void> check_same_cluster(persistence::store& local,
                                persistence::store& snapshot) {
  applier_state local_state{local}, snapshot_state{snapshot};
  TRY(local_state.load());
  TRY(snapshot_state.load());
  // This node has caught up from the log, so the snapshot will not be used.
  if (snapshot_state.applied_index() <= local_state.applied_index())
    return {};
  auto local_id = cluster_of(local), snapshot_id = cluster_of(snapshot);
  if (!local_id || !snapshot_id)
    return (local_id ? snapshot_id : local_id).reason();
  if (!local_id->nil())
    return *local_id == *snapshot_id ? result<void>{} : foreign_cluster_error();
  auto shared = TRY(shares_queues(local, snapshot));
  if (shared && snapshot_state.last_stamp() >= local_state.last_stamp() &&
      snapshot_state.next_queue_id() >= local_state.next_queue_id() &&
      snapshot_state.next_partition_id() >= local_state.next_partition_id())
    return {};
  return foreign_cluster_error();
}

} // namespace queen::actors
