#include "net/http/api/dead_letter_changes.hpp"

#include "net/http/api/where.hpp"
#include "net/http/json/json_writer.hpp"

#include <charconv>
#include <limits>

namespace queen::net {

namespace {

constexpr int64_t replays_max = 10'000;

// What is no partition id names a partition that does not exist.
domain::partition_id partition_named(std::string_view digits) {
  domain::partition_id out = 0;
  auto end = digits.data() + digits.size();
  auto read = std::from_chars(digits.data(), end, out);
  return read.ec == std::errc{} && read.ptr == end && out != 0
           ? out
           : std::numeric_limits<domain::partition_id>::max();
}

/// Whether only the dead letter's own group is to get the copy.
template <class Reader>
bool read_deliver_to(Reader& in, const std::optional<std::string>& word) {
  if (word && *word != "all" && *word != "group")
    in.fail("deliverTo must be \"all\" or \"group\"");
  return word == "group";
}

} // namespace

parsed<domain::replay_dead_letter>
parse_replay(const http_call& call, const limits& bounds, id_source& ids) {
  auto body = read_object(call, true);
  if (!body.problem.empty())
    return plain_error(errc::bad_body, body.problem);
  fields in{body.document->root(), {}};
  domain::replay_dead_letter out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.to_queue = in.optional_text("queue");
  out.to_partition = in.optional_text("partition");
  out.own_group_only = read_deliver_to(in, in.optional_text("deliverTo"));
  for (auto& [name, value] : {std::pair{"queue", &out.to_queue},
                              std::pair{"partition", &out.to_partition}})
    if (*value) {
      in.bound_name(name, **value, bounds.name_bytes_max);
      if ((*value)->empty())
        in.fail(name, "must not be empty");
    }
  if (in.failed())
    return plain_error(errc::bad_request, in.why().message);
  auto id = domain::parse_uuid(call.path.at(0));
  if (!id || id->nil()) // no letter has it
    return render_replay(out, {});
  out.id = *id;
  return out;
}

parsed<domain::replay_dead_letter> parse_retry(const http_call& call,
                                               id_source& ids) {
  domain::replay_dead_letter out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.partition = partition_named(call.path.at(0));
  out.transaction_id = call.path.at(1);
  query_reader in{call.query};
  out.own_group_only = read_deliver_to(in, in.text("deliverTo"));
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  return out;
}

rendered render_replay(const domain::replay_dead_letter& asked,
                       const domain::replay_reply& reply) {
  using result = domain::replay_reply::result;
  json_writer out;
  if (reply.what == result::gone) {
    out.begin_object().boolean("success", false).text("result", "gone");
    out.id_or_null("dlqId", asked.id)
      .text("error", "Message not found")
      .text("code", to_string(errc::not_found))
      .end_object();
    return {404, out.take(), {}};
  }
  bool moved = reply.what == result::moved;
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

parsed<domain::replay_dead_letters> parse_replays(const http_call& call) {
  auto body = read_object(call);
  if (!body.problem.empty())
    return plain_error(errc::bad_body, body.problem);
  fields in{body.document->root(), {}};
  domain::replay_dead_letters out;
  out.tenant = call.tenant;
  out.queue = in.required_text("queue");
  out.group = in.optional_text("consumerGroup");
  out.partition = in.optional_text("partition");
  out.signature = in.optional_text("signature");
  out.from = in.optional_time("from").value_or(0);
  out.to = in.optional_time("to").value_or(INT64_MAX);
  out.limit = static_cast<uint32_t>(
    in.optional_integer("limit", 1, replays_max).value_or(out.limit));
  out.own_group_only = read_deliver_to(in, in.optional_text("deliverTo"));
  out.dry_run = in.optional_boolean("dryRun").value_or(false);
  auto where = read_where(in);
  if (in.failed())
    return plain_error(errc::bad_request, in.why().message);
  if (!where)
    return render_error(where.reason());
  out.where = where->text();
  return out;
}

rendered render_replays(const domain::replay_dead_letters& asked,
                        const domain::replays_reply& reply) {
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .boolean("dryRun", asked.dry_run)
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

parsed<domain::remove_dead_letters> parse_purge(const http_call& call) {
  query_reader in{call.query};
  domain::remove_dead_letters out;
  out.tenant = call.tenant;
  out.queue = in.text("queue");
  out.group = in.text("consumerGroup");
  out.signature = in.text("signature");
  // Lists select by these, too; a purge would remove what it was to spare.
  for (auto narrower : {"partition", "from", "to", "where"})
    if (in.text(narrower))
      in.fail(std::string{narrower} +
              " is not in this version: all of the queue would be removed");
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  if (!out.queue)
    return plain_error(errc::bad_request, "queue is required");
  return out;
}

rendered render_purge(const domain::remove_dead_letters& asked,
                      const domain::count_reply& reply) {
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .number("deleted", reply.count)
    .text("queue", *asked.queue)
    .text_or_null("consumerGroup", asked.group.value_or(""))
    .end_object();
  return {200, out.take(), {}};
}

parsed<domain::remove_dead_letters>
parse_remove_letters(const http_call& call) {
  domain::remove_dead_letters out;
  out.tenant = call.tenant;
  out.partition = partition_named(call.path.at(0));
  out.transaction_id = call.path.at(1);
  return out;
}

rendered render_remove_letters(const domain::remove_dead_letters& asked,
                               const domain::count_reply& reply) {
  bool found = reply.count > 0;
  json_writer out;
  out.begin_object().boolean("success", found);
  if (!found)
    out.text("error", "Message not found")
      .text("code", to_string(errc::not_found));
  out.text("partitionId", std::to_string(asked.partition))
    .text("transactionId", asked.transaction_id);
  if (found)
    out.text("message", "removed " + std::to_string(reply.count) +
                          " dead letters of this message");
  out.end_object();
  return {found ? 200u : 404u, out.take(), {}};
}

} // namespace queen::net
