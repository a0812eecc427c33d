// Replays and deletes dead letters.

#include "actors/domain/feature_levels.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/bulk_write.hpp"
#include "net/api/idempotency.hpp"
#include "net/api/route.hpp"
#include "net/api/where.hpp"

#include <charconv>
#include <limits>

namespace queen::net {

namespace {

constexpr int64_t replays_max = 10'000;

// An invalid id maps to a partition that cannot exist.
domain::partition_id partition_id_or_unknown(std::string_view digits) {
  domain::partition_id out = 0;
  auto end = digits.data() + digits.size();
  auto read = std::from_chars(digits.data(), end, out);
  return read.ec == std::errc{} && read.ptr == end && out != 0
           ? out
           : std::numeric_limits<domain::partition_id>::max();
}

/// Whether the copy is delivered only to the dead letter's own consumer group.
template <class Reader>
bool read_deliver_to(const request_context& request, Reader& in,
                     const std::optional<std::string>& word) {
  if (word && *word != "all" && *word != "group")
    in.fail("deliverTo must be \"all\" or \"group\"");
  return word ? word == "group" : request.level >= feature::lossless_groups;
}

http_response render_replay(const domain::replay_dead_letter& command,
                            const domain::replay_reply& reply) {
  using result = domain::replay_reply::result;
  json_writer out;
  if (reply.outcome == result::gone) {
    out.begin_object().boolean("success", false).text("result", "gone");
    out.id_or_null("dlqId", command.id)
      .text("error", "Message not found")
      .text("code", to_string(errc::not_found))
      .end_object();
    return {404, out.take(), {}};
  }
  bool moved = reply.outcome == result::moved;
  out.begin_object()
    .boolean("success", true)
    .text("result", moved ? "moved" : "duplicate")
    .text("queue", reply.queue)
    .text("partition", reply.partition)
    .text("consumerGroup", reply.group)
    .id("dlqId", reply.id)
    .text("originalTransactionId", reply.transaction_id)
    .key("replayedAs")
    .begin_object()
    .number("index", 0)
    .id("message_id", reply.pushed.message_id)
    .text("transaction_id", "dlq:" + to_string(reply.id))
    .text("queueName", reply.queue)
    .text("status", moved ? "queued" : "duplicate")
    .number("offset", reply.pushed.offset)
    .end_object()
    .boolean("dlqRowRemoved", moved)
    .end_object();
  return {200, out.take(), {}};
}

parsed<domain::replay_dead_letter> parse_replay(const request_context& request,
                                                const limits& bounds,
                                                id_source& ids) {
  auto body = TRY(read_body(request, true));
  fields in{body, {}};
  domain::replay_dead_letter out;
  out.request_id = ids.next();
  out.tenant = request.tenant;
  out.to_queue = in.optional_text("queue");
  out.to_partition = in.optional_text("partition");
  const auto receivers = in.optional_text("deliverTo");
  const bool is_for_one_group = read_deliver_to(request, in, receivers);
  out.own_group_only = is_for_one_group && receivers;
  out.own_group_unless_moved = is_for_one_group && !receivers;
  for (auto& [name, value] : {std::pair{"queue", &out.to_queue},
                              std::pair{"partition", &out.to_partition}})
    if (*value) {
      in.check_name(name, **value, bounds.name_bytes_max);
      if ((*value)->empty())
        in.fail(name, "must not be empty");
    }
  TRY(in.status());
  auto id = domain::parse_uuid(request.path.at(0));
  if (!id || id->nil()) // no dead letter has this id
    return render_replay(out, {});
  out.id = *id;
  return out;
}

parsed<domain::replay_dead_letter> parse_retry(const request_context& request,
                                               id_source& ids) {
  domain::replay_dead_letter out;
  out.request_id = ids.next();
  out.tenant = request.tenant;
  out.partition = partition_id_or_unknown(request.path.at(0));
  out.transaction_id = request.path.at(1);
  query_reader in{request.query};
  out.own_group_only = read_deliver_to(request, in, in.text("deliverTo"));
  TRY(in.status());
  return out;
}

http_response render_replays(const domain::replay_dead_letters& command,
                             const domain::replays_reply& reply) {
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .boolean("dryRun", command.dry_run)
    .number("matched", reply.matched)
    .number("moved", reply.moved)
    .number("duplicate", reply.duplicate)
    .number("remaining", reply.remaining);
  if (!reply.other_groups.empty()) {
    out.key("otherGroups").begin_array();
    for (auto& group : reply.other_groups)
      out.text(group);
    out.end_array();
  }
  out.end_object();
  return {200, out.take(), {}};
}

http_response render_widened_replays(const domain::replay_dead_letters& command,
                                     const domain::replays_reply& reply) {
  return with_warning(render_replays(command, reply),
                      "a null filter selects everything; omit it, or send "
                      "\"strict\": true to reject such a request");
}

parsed<domain::replay_dead_letters>
parse_replays(const request_context& request, id_source& ids) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  domain::replay_dead_letters out;
  out.tenant = request.tenant;
  out.queue = in.required_text("queue");
  out.group = in.optional_text("consumerGroup");
  out.partition = in.optional_text("partition");
  out.signature = in.optional_text("signature");
  out.from = in.optional_time("from").value_or(0);
  out.to = in.optional_time("to").value_or(INT64_MAX);
  out.limit = static_cast<uint32_t>(
    in.optional_integer("limit", 1, replays_max).value_or(out.limit));
  out.own_group_only =
    read_deliver_to(request, in, in.optional_text("deliverTo"));
  out.dry_run = in.optional_boolean("dryRun").value_or(false);
  const auto strict = in.optional_boolean("strict");
  if (strict == false && refuses_unused(request))
    in.fail("strict", "must not be false; omit a filter to select everything");
  auto where = read_where(in);
  TRY(in.status());
  if (!where)
    return where.reason();
  out.where = where->text();
  const std::initializer_list<std::string_view> filters{
    "consumerGroup", "partition", "signature", "where", "from", "to"};
  TRY(check_stated(request,
                   {"consumerGroup", "partition", "where", "from", "to"}));
  if (!out.signature) // "" is the signature of dead letters without an error
    TRY(check_stated(request, {"signature"}));
  TRY(strict == true ? check_bulk_write(request, filters)
                     : check_bulk_write(request));
  if (has_null(request, filters))
    request.renderer = handler<&parse_replays, &render_widened_replays>.render;
  out.replay_id = replay_id_of(request, ids);
  return out;
}

parsed<domain::remove_dead_letters>
parse_purge(const request_context& request) {
  query_reader in{request.query};
  domain::remove_dead_letters out;
  out.tenant = request.tenant;
  out.queue = in.text("queue");
  out.group = in.text("consumerGroup");
  out.signature = in.text("signature");
  out.to = in.time("to");
  // The list route filters by these. Ignoring them here would delete dead
  // letters that the client meant to keep.
  for (auto filter : {"partition", "from", "where"})
    if (in.text(filter))
      in.fail(std::string{filter} +
              " is not supported as a purge filter; purge by queue, "
              "consumerGroup, signature or to");
  TRY(in.status());
  if (!out.queue)
    return error_response(errc::bad_request, "queue is required");
  TRY(check_bulk_write(request, {"consumerGroup", "signature", "partition",
                                 "from", "to", "where"}));
  return out;
}

http_response render_purge(const domain::remove_dead_letters& command,
                           const domain::count_reply& reply) {
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .number("deleted", reply.count)
    .text("queue", *command.queue)
    .text_or_null("consumerGroup", command.group.value_or(""))
    .end_object();
  return {200, out.take(), {}};
}

parsed<domain::remove_dead_letters>
parse_remove_dead_letters(const request_context& request) {
  domain::remove_dead_letters out;
  out.tenant = request.tenant;
  out.partition = partition_id_or_unknown(request.path.at(0));
  out.transaction_id = request.path.at(1);
  TRY(check_bulk_write(request));
  return out;
}

http_response
render_remove_dead_letters(const domain::remove_dead_letters& command,
                           const domain::count_reply& reply) {
  bool found = reply.count > 0;
  json_writer out;
  out.begin_object().boolean("success", found);
  if (!found)
    out.text("error", "Message not found")
      .text("code", to_string(errc::not_found));
  out.text("partitionId", std::to_string(command.partition))
    .text("transactionId", command.transaction_id);
  if (found)
    out.text("message", "removed " + std::to_string(reply.count) +
                          " dead letters of this message");
  out.end_object();
  return {found ? 200u : 404u, out.take(), {}};
}

constexpr std::string_view dead_letter_changes_schemas = R"(
Replayed = {
  success: bool
  result: 'moved' | 'duplicate'
  queue: text
  partition: text
  consumerGroup: text
  dlqId: uuid
  originalTransactionId: text
  replayedAs: {
    index: int
    message_id: uuid
    transaction_id: text
    queueName: text
    status: 'queued' | 'duplicate' "whether the message was stored"
    offset: int
  }
  dlqRowRemoved: bool
}
ReplayError = {
  success?: bool
  result?: 'gone'
  dlqId?: text | null
  error: text
  code?: text
  dlqRowRemoved?: bool | null
}
)";

constexpr route dead_letter_changes_routes[] = {
  {"DELETE",
   "/api/v1/dlq",
   access_level::admin,
   scope_rule::command,
   handler<&parse_purge, &render_purge>,
   {.id = "purgeDeadLetters",
    .summary = "Deletes the dead letters of a queue",
    .query = R"({
     queue: text
     consumerGroup?: text
     signature?: text
     to?: text "latest failure time"})",
    .responses =
      R"(200: {
         success: bool, deleted: int "dead letters removed", queue: text,
         consumerGroup: text | null})"}},
  {"POST",
   "/api/v1/dlq/:id/replay",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_replay, &render_replay>,
   {.id = "replayDeadLetter",
    .summary = "Pushes a dead letter again and deletes it",
    .body = R"(? {
         queue?: text | null "the destination; by default the original
         queue", partition?: text | null "the destination partition",
         deliverTo?: 'all' | 'group' | null})",
    .responses = "200: Replayed",
    .error_body = "ReplayError"}},
  {"POST",
   "/api/v1/messages/:partitionId/:transactionId/retry",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_retry, &render_replay>,
   {.id = "retryMessage",
    .summary = "Replays the newest dead letter of a message",
    .query = "{deliverTo?: 'all' | 'group'}",
    .responses = "200: Replayed",
    .error_body = "ReplayError"}},
  {"POST",
   "/api/v1/dlq/replay",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_replays, &render_replays>,
   {.id = "replayDeadLetters",
    .summary = "Replays many dead letters of a queue",
    .body = R"({
     queue: text
     consumerGroup?: text
       partition?: text "selects only this partition"
       signature?: text
       where?: any
       from?: text | int "earliest failure time"
       to?: text | int "latest failure time"
     limit?: 1..10000 | null "the most to replay; default 1000"
     deliverTo?: 'all' | 'group' | null
     strict?: bool | null "if present, must be true: a null filter is always rejected"
     dryRun?: bool | null "counts without replaying"})",
    .responses = R"(200: {
     success: bool
     dryRun: bool
     matched: int "dead letters that match"
     moved: int
     duplicate: int
     otherGroups?: [text] "in a dry run with deliverTo all, the groups that would receive a message again"
     warnings?: [text] "at format level 10, if a filter was null"
     remaining: int "matches that this request did not replay"})",
    .idempotency_key = true}},
  {"DELETE",
   "/api/v1/messages/:partitionId/*transactionId",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_remove_dead_letters, &render_remove_dead_letters>,
   {.id = "removeDeadLetters",
    .summary = "Deletes the dead letters of a message, but not the message",
    .responses =
      "200: {success: bool, partitionId: digits, transactionId: text, "
      "message: text}",
    .error_body = R"({
     success?: bool
     error: text
     code?: text
     partitionId?: text
     transactionId?: text})"}},
};

} // namespace

resource dead_letter_changes_resource() {
  return {dead_letter_changes_routes, dead_letter_changes_schemas};
}

} // namespace queen::net
