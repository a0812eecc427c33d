#include "actors/tenant_group/reused_name_log.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/timer_wheel/cancelled_names.hpp"
#include "config/json/json_writer.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

bool schedules_job(const domain::timer_op& op) {
  return op.kind != domain::timer_op_kind::cancel && !op.fire && !op.recurs &&
         names_job(op.timer_key, op.txn);
}

} // namespace

bool reused_name_log::concerns(const domain::transaction& command,
                               bool pushes_jobs) {
  const auto has_id = [](const auto& push) { return !push.has_generated_id(); };
  return !command.explain && !command.is_replay() &&
         ((pushes_jobs && std::ranges::any_of(command.pushes, has_id)) ||
          std::ranges::any_of(command.timers, schedules_job));
}

void reused_name_log::report(const group_context& context,
                             const domain::transaction& command,
                             const domain::transaction_reply& reply) {
  for (size_t i = 0; i < command.pushes.size(); ++i) {
    const auto& push = command.pushes[i];
    // A short reply has no results, but a duplicate would have rolled it back.
    const auto* result = command.short_reply ? nullptr : &reply.pushes.at(i);
    if ((result && result->duplicate) ||
        !names_job(push.partition, push.transaction_id))
      continue;
    report_cancelled(context, command, push.queue, push.partition);
    if (!result || result->offset != 0)
      report_dead(context, command.tenant, push.queue, push.partition, 1);
  }
  for (size_t i = 0; i < reply.timers.size(); ++i) {
    const auto& op = command.timers.at(i);
    if (reply.timers[i].status != domain::timer_status::scheduled ||
        !schedules_job(op))
      continue;
    report_cancelled(context, command, op.queue, op.timer_key);
    report_dead(context, command.tenant, op.queue, op.timer_key, 0);
  }
}

void reused_name_log::report_cancelled(const group_context& context,
                                       const domain::transaction& command,
                                       const std::string& queue,
                                       const std::string& name) {
  // A fire was reported when it was scheduled, and a transaction that cancels a
  // timer and pushes its job only runs it early.
  const auto ends_timer = [&](const domain::timer_op& op) {
    return (op.fire || op.kind == domain::timer_op_kind::cancel) &&
           op.timer_key == name && op.queue == queue;
  };
  if (is_cancelled_name(*context.store, command.tenant, queue, name,
                        context.now()) &&
      std::ranges::none_of(command.timers, ends_timer))
    cancelled_lines_.log(
      context, queue, name,
      "pushed again after its cancellation, so it will run; if that was a "
      "waiting outbox row, a producer's retry or a repeated step, cancel it "
      "again");
}

void reused_name_log::report_dead(const group_context& context,
                                  const domain::uuid& tenant,
                                  const std::string& queue_name,
                                  const std::string& name,
                                  domain::offset_t new_messages) {
  const auto& store = *context.store;
  const auto queue = domain::read_row<domain::queue_record>(
    store, domain::key::queue(tenant, queue_name));
  if (!queue || !queue->options.unordered)
    return;
  const auto partition = domain::read_row<uint64_t>(
    store, domain::key::partition_by_name(queue->id, name));
  const auto row = partition
                     ? domain::read_row<domain::partition_row>(
                         store, domain::key::partition(queue->id, *partition))
                     : std::nullopt;
  if (!row || row->next <= new_messages) // the name has had no other job
    return;
  for (const auto& [group, subscription] : readers_of(store, *queue)) {
    const auto cursor = domain::read_row<domain::cursor_record>(
      store, domain::key::cursor(queue->id, group, *partition));
    if (cursor && cursor->end &&
        cursor->end->status == domain::job_status::dead)
      return dead_lines_.log(
        context, queue_name, name,
        "pushed again after it died in group " +
          json_writer{}.text(group).take() +
          ", so it is no longer listed or retried as dead; if the new job is "
          "other work, such as a late outbox row, replay the dead letter");
  }
}

void reused_name_log::line_limit::log(const group_context& context,
                                      std::string_view queue,
                                      std::string_view name,
                                      std::string_view text) {
  constexpr uint64_t lines_per_minute = 100;
  const auto now = context.now();
  uint64_t line = 0;
  {
    const std::lock_guard lock{mutex_};
    if (now >= minute_end_) {
      minute_end_ = now + 60 * domain::second_us;
      lines_ = 0;
    }
    line = ++lines_;
  }
  if (line <= lines_per_minute)
    context.notice("queue " + json_writer{}.text(queue).take() + ", job " +
                   json_writer{}.text(name).take() + ": " + std::string{text} +
                   (line == lines_per_minute
                      ? "; similar lines are suppressed for up to a minute"
                      : ""));
}

} // namespace queen::actors
