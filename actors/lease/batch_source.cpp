#include "actors/lease/batch_source.hpp"

#include "actors/partition/partition_state.hpp"

namespace queen::actors {

std::optional<batch_read> read_for_claim(lease_actor::pointer self,
                                         const dispatch_table_ptr& table,
                                         const partition_lease& lease,
                                         pinned<reader_actor> partition,
                                         claim_read&& plan) {
  if (!partition) {
    partition_state stored{
      {lease.identity.queue_id, lease.identity.partition, {}, {}, true},
      lease.stored,
      lease.context.tails};
    if (plan.row)
      stored.set_row(std::move(*plan.row));
    return stored.read(plan.request);
  }
  read_batch request{std::move(plan.request), self};
  const auto reader = std::move(partition).address(request);
  // Only a direct call leaves the request, and the result in it, here.
  if (!try_call(table, self, reader, request))
    self->send(reader, std::move(request));
  else if (request.result)
    return std::move(request.result);
  return std::nullopt;
}

} // namespace queen::actors
