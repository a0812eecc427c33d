// Seeks, pauses, resubscribes and deletes consumer groups.

#include "config/json/json_writer.hpp"
#include "net/api/bulk_write.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"
#include "net/api/where.hpp"

#include <fmt/format.h>

namespace queen::net {

namespace {

using domain::group_target;

http_response render_widened_seek(const domain::command& command,
                                  const domain::reply& reply);

// The path parameters are group, queue and optionally partition.
parsed<domain::move_group> parse_seek(const request_context& request) {
  auto body = TRY(read_body(request, true));
  fields in{body, {}};
  domain::move_group out;
  out.tenant = request.tenant;
  out.group = request.path.at(0);
  out.queue = request.path.at(1);
  if (request.path.size() > 2)
    out.partition = request.path[2];
  auto to_end = in.optional_boolean("toEnd");
  auto timestamp = in.optional_time("timestamp");
  auto offset = in.optional_integer("offset", 0, INT64_MAX, "messages");
  if (offset && !out.partition)
    in.fail("offset", "is of one partition: name it in the path");
  if (offset && (timestamp || to_end.value_or(false)))
    in.fail("offset", "excludes timestamp and toEnd");
  if (timestamp && to_end.value_or(false) && refuses_unused(request))
    in.fail("timestamp", "excludes toEnd; send one of them");
  out.dry_run = in.optional_boolean("dryRun").value_or(false);
  TRY(check_stated(request, {"offset", "timestamp", "toEnd"}));
  TRY(in.status());
  if (out.partition && !offset && !timestamp && to_end != true &&
      refuses_unused(request))
    return error{errc::bad_request,
                 R"(send an offset, a timestamp or "toEnd": true)"};
  if (offset) {
    out.offset = static_cast<domain::offset_t>(*offset);
  } else if (timestamp) {
    out.to = group_target::time;
    out.at = *timestamp;
  } else if (!to_end.value_or(out.partition.has_value())) {
    return error_response(errc::bad_request,
                          "Must specify toEnd=true or a timestamp");
  } else if (!to_end && has_null(request, {"offset", "timestamp"})) {
    request.renderer = &render_widened_seek;
  }
  TRY(check_bulk_write(request));
  return out;
}

http_response seek_target_not_found(const domain::move_group& command) {
  json_writer out;
  out.begin_object()
    .boolean("success", false)
    .text("error", command.partition ? "Partition not found"
                                     : "Queue not found or has no partitions")
    .text("code", to_string(errc::not_found))
    .text("consumerGroup", command.group)
    .text("queueName", *command.queue)
    .number("partitionsUpdated", 0)
    .end_object();
  return {404, out.take(), {}};
}

void write_target(json_writer& out, const domain::move_group& command) {
  out.boolean("seekToEnd", command.to == group_target::end && !command.offset)
    .time("targetTimestamp", command.to == group_target::time ? command.at : 0);
  if (command.offset)
    out.number("targetOffset", *command.offset);
}

void write_gaps(json_writer& out, const domain::move_group& command,
                const std::optional<domain::seek_gaps>& gaps) {
  if (command.to != group_target::time && !command.offset)
    return;
  std::vector<std::string> warnings;
  const auto warn = [&](std::string_view verb, const std::string& reason) {
    warnings.push_back(fmt::format("the range of this seek in \"{}\" {} "
                                   "incomplete: {}",
                                   *command.queue, verb, reason));
  };
  // The times are those of the whole queue.
  const auto* certainty = command.partition ? "may be" : "is";
  const auto known = gaps.value_or(domain::seek_gaps{});
  if (known.first_offset != 0)
    warn("is", fmt::format("the messages before offset {} were deleted by "
                           "retention or cancelled",
                           known.first_offset));
  if (known.deleted_until != 0)
    warn(certainty,
         "retention has deleted messages, the newest of which was pushed at " +
           domain::to_iso(known.deleted_until));
  if (known.cancelled_until != 0)
    warn(certainty, "cancelled jobs are not delivered, the newest of which was "
                    "pushed at " +
                      domain::to_iso(known.cancelled_until));
  if (known.recorded_since != 0)
    warn("may be", "the broker has no record of what retention and "
                   "cancellations removed before " +
                     domain::to_iso(known.recorded_since));
  if (warnings.empty())
    return;
  out.key("warnings").begin_array();
  for (const auto& warning : warnings)
    out.text(warning);
  out.end_array();
}

http_response render_seek_preview(const domain::move_group& command,
                                  const domain::seek_preview_reply& reply) {
  if (reply.partitions == 0)
    return seek_target_not_found(command);
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .boolean("dryRun", true)
    .text("consumerGroup", command.group)
    .text("queueName", *command.queue);
  if (command.partition)
    out.text("partitionName", *command.partition);
  write_target(out, command);
  out.number("again", reply.redelivered).number("skipped", reply.skipped);
  write_gaps(out, command, reply.gaps);
  out.end_object();
  return {200, out.take(), {}};
}

http_response render_seek(const domain::move_group& command,
                          const domain::count_reply& reply) {
  if (reply.count == 0)
    return seek_target_not_found(command);
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .text("consumerGroup", command.group)
    .text("queueName", *command.queue);
  if (command.partition)
    out.text("partitionName", *command.partition);
  write_target(out, command);
  if (command.partition)
    out.boolean("updated", true);
  else
    out.number("partitionsUpdated", reply.count);
  write_gaps(out, command, reply.gaps);
  out.end_object();
  return {200, out.take(), {}};
}

http_response render_any_seek(const domain::command& command,
                              const domain::reply& reply) {
  if (auto failure = std::get_if<error>(&reply))
    return render_error(*failure);
  const auto& seek = std::get<domain::move_group>(command);
  if (auto preview = std::get_if<domain::seek_preview_reply>(&reply))
    return render_seek_preview(seek, *preview);
  return render_seek(seek, std::get<domain::count_reply>(reply));
}

http_response render_widened_seek(const domain::command& command,
                                  const domain::reply& reply) {
  return with_warning(
    render_any_seek(command, reply),
    "a null position skips the whole partition; send \"toEnd\": true if that "
    "is meant, or false to reject such a request");
}

parsed<domain::subscribe_group>
parse_subscription(const request_context& request) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  domain::subscribe_group out;
  out.tenant = request.tenant;
  out.group = request.path.at(0);
  TRY(check_stated(request, {"subscriptionTimestamp", "queue", "where"}));
  auto where = read_where(in);
  if (!where)
    return where.reason();
  if (!where->matches_everything()) {
    out.queue = in.required_text("queue");
    out.where = where->text();
  } else if (auto from = in.optional_time("subscriptionTimestamp")) {
    if (lacks_admin_role(request))
      return error{errc::forbidden,
                   "changing the start of a consumer group is a seek, which "
                   "needs the role admin"};
    out.from = *from;
  } else {
    in.fail("subscriptionTimestamp", "is required, or queue and where");
  }
  TRY(in.status());
  if (!out.queue)
    TRY(check_bulk_write(request));
  return out;
}

http_response render_filter(const domain::subscribe_group& command,
                            const domain::count_reply& reply) {
  if (!reply.found)
    return error_response(errc::not_found,
                          "the consumer group has no filter on this queue");
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .text("consumerGroup", command.group)
    .text("queueName", *command.queue)
    .text("where", command.where)
    .end_object();
  return {200, out.take(), {}};
}

http_response render_subscription(const domain::subscribe_group& command,
                                  const domain::count_reply& reply) {
  if (command.queue)
    return render_filter(command, reply);
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .text("consumerGroup", command.group)
    .time("newTimestamp", command.from)
    .number("rowsUpdated", reply.count)
    .end_object();
  return {200, out.take(), {}};
}

parsed<domain::pause_group> parse_pause(const request_context& request) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  domain::pause_group out;
  out.tenant = request.tenant;
  out.group = request.path.at(0);
  out.queue = request.path.at(1);
  auto paused = in.optional_boolean("paused");
  if (!paused)
    in.fail("paused", "is required: true or false");
  TRY(in.status());
  TRY(check_bulk_write(request));
  out.paused = *paused;
  return out;
}

http_response render_pause(const domain::pause_group& command,
                           const domain::count_reply& reply) {
  if (!reply.found)
    return error_response(errc::not_found,
                          "the consumer group does not read this queue");
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .boolean("paused", command.paused)
    .end_object();
  return {200, out.take(), {}};
}

parsed<domain::move_group> parse_delete_group(const request_context& request) {
  query_reader in{request.query};
  domain::move_group out;
  out.tenant = request.tenant;
  out.to = group_target::nowhere;
  out.group = request.path.at(0);
  if (request.path.size() > 1)
    out.queue = request.path[1];
  out.keeps_subscription = !in.boolean("deleteMetadata").value_or(true);
  TRY(in.status());
  TRY(check_bulk_write(request));
  return out;
}

http_response render_delete_group(const domain::move_group& command,
                                  const domain::count_reply& reply) {
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .text("consumerGroup", command.group);
  if (command.queue)
    out.text("queueName", *command.queue);
  out.number("deletedPartitions", reply.count)
    .boolean("metadataDeleted", !command.keeps_subscription)
    .end_object();
  return {200, out.take(), {}};
}

constexpr std::string_view group_changes_schemas = R"(
Seek = {
  toEnd?: bool
  timestamp?: text | int "seeks to the first message at or after this time"
  offset?: 0.. "only when seeking in one partition"
  dryRun?: bool | null "reports the effect without seeking"
}
Moved = {
  success: bool
  dryRun?: bool
  consumerGroup: text
  queueName: text
  partitionName?: text
  seekToEnd?: bool
  warnings?: [text] "present if the range lacks messages that were deleted or cancelled"
  targetTimestamp?: time | null
  targetOffset?: int
  partitionsUpdated?: int
  updated?: bool
  again?: int "messages that would be redelivered"
  skipped?: int "messages that would be skipped"
}
GroupError = {
  success?: bool
  error: text
  code?: text
  consumerGroup?: text
  queueName?: text
  partitionsUpdated?: int
}
GroupDeleted = {
  success: bool
  consumerGroup: text
  queueName?: text
  deletedPartitions: int
  metadataDeleted: bool
}
)";

constexpr route group_changes_routes[] = {
  {"POST",
   "/api/v1/consumer-groups/:group/queues/:queue/seek",
   access_level::admin,
   scope_rule::command,
   handler<&parse_seek, &render_any_seek>,
   {.id = "seek",
    .summary = "Resets a consumer group's offsets in all partitions of a queue",
    .body = "Seek",
    .responses = "200: Moved",
    .error_body = "GroupError"}},
  {"POST",
   "/api/v1/consumer-groups/:group/queues/:queue/partitions/:partition/seek",
   access_level::admin,
   scope_rule::command,
   handler<&parse_seek, &render_any_seek>,
   {.id = "seekPartition",
    .summary = "Resets a consumer group's offset in one partition",
    .body = "Seek",
    .responses = "200: Moved",
    .error_body = "GroupError"}},
  {"POST",
   "/api/v1/consumer-groups/:group/queues/:queue/pause",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_pause, &render_pause>,
   {.id = "pauseGroup",
    .summary = "Pauses or resumes a consumer group",
    .body = "{paused: bool}",
    .responses = "200: {success: bool, paused: bool}"}},
  {"POST",
   "/api/v1/consumer-groups/:group/subscription",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_subscription, &render_subscription>,
   {.id = "subscribeGroup",
    .summary = "Changes a consumer group's start time or filter",
    .body = R"({
     subscriptionTimestamp?: text | int
     queue?: text "required with where"
     where?: any})",
    .responses = R"(200: {
     success: bool
     consumerGroup: text
     newTimestamp?: time
     rowsUpdated?: int
     queueName?: text
     where?: text})"}},
  {"DELETE",
   "/api/v1/consumer-groups/:group",
   access_level::admin,
   scope_rule::command,
   handler<&parse_delete_group, &render_delete_group>,
   {.id = "deleteGroup",
    .summary = "Deletes a consumer group",
    .query = R"({deleteMetadata?: bool "false keeps the subscription"})",
    .responses = "200: GroupDeleted"}},
  {"DELETE",
   "/api/v1/consumer-groups/:group/queues/:queue",
   access_level::admin,
   scope_rule::command,
   handler<&parse_delete_group, &render_delete_group>,
   {.id = "deleteGroupInQueue",
    .summary = "Deletes a consumer group from one queue",
    .query = R"({deleteMetadata?: bool "false keeps the subscription"})",
    .responses = "200: GroupDeleted"}},
};

} // namespace

resource group_changes_resource() {
  return {group_changes_routes, group_changes_schemas};
}

} // namespace queen::net
