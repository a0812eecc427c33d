#include "actors/tenant_group/job_names.hpp"

#include "actors/domain/recurrence.hpp"

namespace queen::actors {

namespace {

bool is_unordered(queue_table& queues, const domain::uuid& tenant,
                  std::string_view name) {
  const auto* queue = queues.find(tenant, name);
  return queue && queue->record.options.unordered;
}

} // namespace

transaction_ptr with_job_partitions(const domain::transaction& command,
                                    queue_table& queues) {
  std::shared_ptr<domain::transaction> copy;
  bool unordered = false;
  for (size_t i = 0; i < command.pushes.size(); ++i) {
    const auto& push = command.pushes[i];
    if (i == 0 || push.queue != command.pushes[i - 1].queue)
      unordered = is_unordered(queues, command.tenant, push.queue);
    if (!unordered || push.exact_partition)
      continue;
    if (!copy)
      copy = std::make_shared<domain::transaction>(command);
    copy->pushes[i].partition =
      push.has_generated_id()
        ? domain::job_partition(push.partition,
                                view_of(text_of(push.message_id)))
        : domain::job_partition(push.partition, push.transaction_id);
  }
  return copy;
}

std::optional<uint32_t> find_overlong_timer(const domain::transaction& command,
                                            queue_table& queues) {
  for (uint32_t i = 0; i < command.timers.size(); ++i) {
    const auto& op = command.timers[i];
    if (op.fire || op.manual || op.kind == domain::timer_op_kind::cancel ||
        !is_unordered(queues, command.tenant, op.queue))
      continue;
    auto id = op.txn.empty() ? to_string(op.message_id) : op.txn;
    if (op.recurs)
      id = domain::run_transaction_id(id, 1); // all times are equally long
    if (domain::job_partition(op.partition, id).size() > domain::name_bytes_max)
      return i;
  }
  return std::nullopt;
}

} // namespace queen::actors
