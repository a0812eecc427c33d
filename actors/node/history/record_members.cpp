#include "actors/node/history/record_members.hpp"

#include "actors/consumer_group/labels.hpp"
#include "actors/tenant_group/option_fields.hpp"

#include <fmt/format.h>

namespace queen::actors {

void write_timer_members(json_writer& out, const domain::timer_record& timer) {
  out.text("queue", timer.queue)
    .text("partition", timer.partition)
    .text("timerKey", timer.timer_key)
    .time("deliverAt", timer.deliver_at)
    .id("id", timer.message_id)
    .text("txn", timer.txn);
  if (!timer.runs)
    return;
  const auto& rule = timer.runs->rule;
  if (rule.every_us != 0)
    out.number("every", static_cast<uint64_t>(rule.every_us / 1000));
  else
    out.text("cron", rule.cron).text_or_null("timeZone", rule.time_zone);
  if (rule.until != 0)
    out.time("until", rule.until);
  if (rule.count != 0)
    out.number("count", rule.count);
  if (rule.catches_up || rule.skips_missed)
    out.text("catchUp", rule.catches_up ? "all" : "none");
  out.number("run", timer.runs->run).time("createdAt", timer.created_at);
}

void write_subscription_members(json_writer& out,
                                const domain::group_record& group) {
  using domain::subscription_mode;
  if (const auto selector = parse_label_name(group.queue))
    out.text_or_null("namespace", selector->name_space)
      .text_or_null("task", selector->task);
  else
    out.text("queue", group.queue);
  out.text("consumerGroup", group.group);
  // The group of a recreated queue starts after entry 1, so it reads
  // everything.
  const bool reads_all =
    group.mode == subscription_mode::all || group.since_index == 1;
  if (group.mode == subscription_mode::timestamp)
    out.text("subscriptionFrom", domain::to_iso(group.from));
  else if (reads_all || group.from != domain::default_start)
    out.text("subscriptionMode", reads_all ? "all" : "new");
  if (group.conflation)
    out.boolean("conflation", true);
}

void write_all_options(json_writer& out, const domain::queue_record& queue) {
  const auto& options = queue.options;
  out.begin_object()
    .text("namespace", queue.name_space)
    .text("task", queue.task);
  for (const auto& field : option_fields)
    if (field.flag)
      out.boolean(field.name, options.*field.flag);
    else if (field.real)
      out.raw(field.name, fmt::to_string(options.*field.real));
    else
      out.number(field.name,
                 field.size ? options.*field.size : options.*field.number);
  out.end_object();
}

} // namespace queen::actors
