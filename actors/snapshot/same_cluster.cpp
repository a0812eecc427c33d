#include "actors/snapshot/same_cluster.hpp"

#include "actors/applier/applier_state.hpp"

namespace queen::actors {

namespace {

// As many queues of this node are looked for in the copy.
constexpr size_t queues_compared_max = 1000;

/// The queue that has this id there; none: it was deleted, or never was.
result<std::optional<domain::queue_record>> queue_of(persistence::store& there,
                                                     domain::queue_id id) {
  auto place = there.get(domain::key::queue_by_id(id));
  if (!place)
    return std::optional<domain::queue_record>{};
  auto address = domain::decode_queue_address(*place);
  if (!address)
    return address.reason();
  auto row = there.get(domain::key::queue(address->tenant, address->name));
  if (!row)
    return std::optional<domain::queue_record>{};
  auto record = domain::decode_queue(*row);
  if (!record)
    return record.reason();
  return std::optional{std::move(*record)};
}

/// False when queues have the same ids in both and none is the same queue.
result<bool> shares_queues(persistence::store& mine, persistence::store& copy) {
  auto all = domain::key::all_queues();
  auto at = mine.scan(all, domain::key::prefix_end(all));
  size_t compared = 0;
  for (at->seek(all); at->valid() && compared < queues_compared_max;
       at->next()) {
    auto here = domain::decode_queue(at->value());
    if (!here)
      return here.reason();
    auto there = queue_of(copy, here->id);
    if (!there)
      return there.reason();
    if (!*there)
      continue;
    ++compared;
    if ((*there)->name == here->name &&
        (*there)->created_at == here->created_at)
      return true;
  }
  return compared == 0;
}

} // namespace

error other_cluster() {
  return {errc::bad_setting,
          "this node holds the data of another cluster than the nodes in "
          "QUEEN_RAFT_PEERS. Nothing was changed here: start it with the peers "
          "of its own cluster, or on an empty QUEEN_RAFT_DIR"};
}

result<void> check_same_cluster(persistence::store& mine,
                                persistence::store& copy) {
  applier_state here{mine}, there{copy};
  if (auto loaded = here.load(); !loaded)
    return loaded;
  if (auto loaded = there.load(); !loaded)
    return loaded;
  // This node got there by the log meanwhile: the copy is of no use.
  if (there.applied_index() <= here.applied_index())
    return {};
  auto ours = cluster_of(mine), theirs = cluster_of(copy);
  if (!ours || !theirs)
    return (ours ? theirs : ours).reason();
  if (!ours->nil())
    return *ours == *theirs ? result<void>{} : other_cluster();
  auto shared = shares_queues(mine, copy);
  if (!shared)
    return shared.reason();
  if (*shared && there.last_stamp() >= here.last_stamp() &&
      there.next_queue_id() >= here.next_queue_id() &&
      there.next_partition_id() >= here.next_partition_id())
    return {};
  return other_cluster();
}

} // namespace queen::actors
