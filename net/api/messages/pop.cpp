#include "net/api/messages/pop.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/partition/response_messages.hpp"
#include "config/json/json_text.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/approximate.hpp"
#include "net/api/caller.hpp"
#include "net/api/kv/operations.hpp"
#include "net/api/messages/binary.hpp"
#include "net/api/messages/headers.hpp"
#include "net/api/messages/pop_hints.hpp"
#include "net/api/messages/replay_of.hpp"
#include "net/api/route.hpp"
#include "net/api/where.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr uint32_t pop_timeout_ms_max = 60000;
// How many partitions an autopilot pop claims: enough that a queue of many
// small partitions does not need one request for each.
constexpr uint32_t autopilot_partitions = 16;

void read_subscription(format_level level, const limits& bounds,
                       query_reader& in, domain::pop& out) {
  using domain::subscription_mode;
  if (auto mode = in.text("subscriptionMode")) {
    if (*mode == "new" || *mode == "new-only")
      out.mode = subscription_mode::from_new;
    else if (*mode == "all" || *mode == "from_beginning")
      out.mode = subscription_mode::all;
    else
      in.fail("subscriptionMode must be new, all or from_beginning");
  } else if (level >= feature::lossless_groups) {
    out.mode = subscription_mode::all;
    out.from = domain::default_start;
  } else {
    out.mode = bounds.default_mode;
    if (out.mode == subscription_mode::from_new)
      out.from = domain::default_start;
  }
  if (in.text("subscriptionFrom") == "now") {
    out.from = 0;
    out.mode = subscription_mode::from_new;
  } else if (auto since = in.time("subscriptionFrom")) {
    out.mode = subscription_mode::timestamp;
    out.from = *since;
  }
  if (level >= feature::nothing_ignored && out.mode != subscription_mode::all &&
      out.group == domain::queue_mode_group)
    in.fail("the default group starts at the oldest message; to use "
            "subscriptionMode=new or subscriptionFrom, name a consumerGroup");
}

http_response render_pop_error(const error& failure) {
  json_writer out;
  write_pop_error(out, failure);
  http_response response{status_of(failure.code), out.take(), {}};
  add_retry_after(response, failure.code);
  return response;
}

/// A filter belongs to one consumer group on one queue.
result<void> read_filter(format_level level, query_reader& in,
                         domain::pop& out) {
  out.requires_no_filter =
    level >= feature::lossless_groups && in.text("where") == "none";
  if (out.requires_no_filter)
    return {};
  auto where = TRY(read_where(in));
  if (!where.matches_everything() && !out.queue)
    in.fail("where needs a queue in the path");
  if (!where.matches_everything() && out.group == domain::queue_mode_group)
    in.fail("where needs a consumerGroup");
  out.where = where.text();
  return {};
}

void read_batch_size(format_level level, query_reader& in, domain::pop& out) {
  const auto batch_max = level >= feature::nothing_ignored
                           ? actors::response_messages_max
                           : UINT32_MAX;
  out.batch = static_cast<uint32_t>(
    in.integer("batch", 1, batch_max).value_or(out.batch));
  out.per_partition = static_cast<uint32_t>(
    in.integer("perPartition", 1, UINT32_MAX).value_or(0));
  auto partitions = in.integer("partitions", 1, domain::pop_partitions_max);
  bool autopilot = in.boolean("autopilot").value_or(false);
  if (out.partition)
    return; // the path names the only partition
  out.autopilot = autopilot && !partitions;
  if (out.autopilot)
    out.partitions = autopilot_partitions;
  else
    out.partitions = static_cast<uint32_t>(partitions.value_or(1));
}

void read_state_namespace(query_reader& in, domain::pop& out) {
  auto name = in.text("state");
  if (!name)
    return;
  if (auto invalid = check_kv_namespace(*name, "state"))
    in.fail(std::move(invalid->detail));
  out.state_namespace = std::move(*name);
}

void read_timing(const request_context& request, query_reader& in,
                 domain::pop& out) {
  out.wait = in.boolean("wait").value_or(false);
  auto timeout = in.integer(
    "timeout", 0, accepted_max(request, pop_timeout_ms_max), "milliseconds");
  out.timeout_ms = static_cast<uint32_t>(
    std::min<int64_t>(timeout.value_or(out.timeout_ms), pop_timeout_ms_max));
  if (auto seconds = in.integer("leaseSeconds", 1, seconds_max))
    out.lease_seconds = static_cast<uint32_t>(*seconds);
}

[[gnu::flatten]] void write_messages(json_writer& out,
                                     const domain::popped_partition& partition,
                                     std::string_view lease,
                                     const domain::pop& command) {
  json_writer shared;
  shared.digits("partitionId", partition.id)
    .text("partition", partition.partition)
    .text("queue", partition.queue);
  if (partition.timeline)
    shared.digits("timeline", *partition.timeline);
  if (partition.cursor_epoch != 0)
    shared.digits("cursorEpoch", partition.cursor_epoch);
  const auto partition_fields = shared.take();
  const bool is_for_worker = partition.timeline || !command.worker.empty();
  for (const auto& message : partition.messages) {
    bool redelivered = message.offset < partition.seen_below;
    out.begin_object()
      .id("id", message.message_id)
      .text("transactionId", message.transaction_id)
      .key("traceId");
    if (message.trace_id)
      out.id(*message.trace_id);
    else
      out.null();
    out.raw("data", message.payload);
    write_headers(out, message.headers);
    write_replay_of(out, message.replay_of);
    out.text_or_null("producerSub", message.producer_sub)
      .time("createdAt", message.created_at)
      .members(partition_fields)
      .number("offset", message.offset)
      .members(lease)
      .number("deliveryAttempt", redelivered ? partition.attempt : 1);
    if (partition.retries)
      out.number("retryCount", &message == &partition.messages.front()
                                 ? *partition.retries
                                 : 0);
    if (partition.after_expiry)
      out.boolean("afterExpiry", true);
    // The runs of two tenants' timers can have one id, which ends with a time.
    if ((is_for_worker || message.transaction_id.ends_with('Z') ||
         !message.replay_of.empty()) &&
        command.tenant != domain::default_tenant())
      out.id("tenant", command.tenant);
    out.end_object();
  }
}

/// Reads the client's name from the Queen-Worker header.
void read_worker(const request_context& request, query_reader& in,
                 domain::pop& out) {
  auto worker = request.header("queen-worker");
  if (!worker)
    return;
  if (worker->size() > worker_bytes_max || !is_utf8(*worker))
    in.fail("the header Queen-Worker must be UTF-8 text of at most " +
            std::to_string(worker_bytes_max) + " bytes");
  out.worker = std::move(*worker);
}

// Existing clients assume that the broker cannot conflate or filter if the
// response lacks the flag.
struct pop_flags {
  bool conflates, filters, conflict;

  void write(json_writer& out) const {
    if (conflates)
      out.boolean("conflation", true);
    if (conflict)
      out.boolean("conflationConflict", true);
    if (filters)
      out.boolean("filtered", true);
  }
};

pop_flags flags_of(const domain::pop& command, const domain::pop_reply& reply,
                   bool conflict) {
  return {command.conflation || reply.conflates.value_or(false),
          reply.filters || !command.where.empty(), conflict};
}

void write_partition_state(json_writer& out, const domain::pop_reply& reply) {
  out.key("state").begin_array();
  for (size_t i = 0; i < reply.state.size(); ++i)
    out.begin_object()
      .digits("partitionId", reply.partitions[i].id)
      .text("key", reply.partitions[i].partition)
      .boolean("found", reply.state[i].version != 0)
      .raw("value", reply.state[i].value)
      .number("version", reply.state[i].version)
      .end_object();
  out.end_array();
}

void write_markers(json_writer& out, const domain::pop_reply& reply) {
  if (reply.markers.empty())
    return;
  out.key("markers").begin_array();
  for (const auto& marker : reply.markers)
    out.begin_object()
      .text("key", marker.key)
      .number("version", marker.version)
      .end_object();
  out.end_array();
}

/// Frames have no field for it, so it is listed by partition if any is not 0.
void write_retry_counts(json_writer& out, const domain::pop_reply& reply) {
  auto has_retries = [](auto& popped) {
    return popped.retries.value_or(0) > 0;
  };
  if (std::none_of(reply.partitions.begin(), reply.partitions.end(),
                   has_retries))
    return;
  out.key("retryCounts").begin_array();
  for (auto& popped : reply.partitions)
    out.number(popped.retries.value_or(0));
  out.end_array();
}

/// For frames, like the retry counts.
void write_expiry_marks(json_writer& out, const domain::pop_reply& reply) {
  if (std::none_of(reply.partitions.begin(), reply.partitions.end(),
                   [](auto& popped) { return popped.after_expiry; }))
    return;
  out.key("afterExpiry").begin_array();
  for (auto& popped : reply.partitions)
    out.boolean(popped.after_expiry);
  out.end_array();
}

size_t pop_response_bytes(const domain::pop_reply& reply) {
  size_t bytes = 512;
  for (const auto& partition : reply.partitions)
    for (const auto& message : partition.messages)
      bytes += (partition.timeline ? 560 : 440) + message.payload.size() +
               message.headers.size() + message.transaction_id.size() +
               partition.queue.size() + partition.partition.size() +
               reply.group.size();
  return bytes;
}

/// Writes the fields that all messages of a response share.
void write_pop_fields(json_writer& out, const domain::pop& command,
                      const domain::pop_reply& reply) {
  const auto& first = reply.partitions.front();
  out.boolean("success", true)
    .text("queue", first.queue)
    .text("partition", first.partition)
    .digits("partitionId", first.id)
    .id_or_null("leaseId", reply.lease_id)
    .text("consumerGroup", reply.group)
    .number("partitionsClaimed", reply.partitions.size());
  if (command.autopilot)
    out.key("autopilot")
      .begin_object()
      .number("partitions", reply.partitions_max != 0 ? reply.partitions_max
                                                      : command.partitions)
      .number("batch", command.batch)
      .number("waitMs", command.wait ? command.timeout_ms : 0)
      .end_object();
  if (!command.state_namespace.empty())
    write_partition_state(out, reply);
  write_markers(out, reply);
}

http_response render_explained_pop(const domain::explain_reply& reply) {
  json_writer out{128 + reply.partitions.size() * 160};
  out.begin_object()
    .boolean("success", true)
    .boolean("explain", true)
    .key("messages")
    .begin_array()
    .end_array()
    .key("partitions")
    .begin_array();
  for (const auto& partition : reply.partitions) {
    out.begin_object()
      .text("queue", partition.queue)
      .text("partition", partition.partition)
      .digits("partitionId", partition.id)
      .number("pending", partition.pending)
      .text("state", hold_name(partition.reason))
      .time("until", partition.until)
      .id_or_null("leaseId", partition.lease_id);
    write_approximate(out, partition.approximate).end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

/// Responds with 204 if there is nothing to deliver. `conflict` means that the
/// request's conflation differs from the group's.
http_response render_pop(const domain::pop& command,
                         const domain::pop_reply& reply,
                         bool conflict = false) {
  bool has_messages =
    std::any_of(reply.partitions.begin(), reply.partitions.end(),
                [](const auto& p) { return !p.messages.empty(); });
  const auto flags = flags_of(command, reply, conflict);
  if (!has_messages && !flags.conflates && !flags.filters)
    return {204, {}, {}};
  if (!has_messages) {
    json_writer out;
    out.begin_object().boolean("success", true);
    flags.write(out);
    out.key("messages").begin_array().end_array().end_object();
    return {200, out.take(), {}};
  }
  json_writer out{pop_response_bytes(reply)};
  write_batch(out, command, reply, conflict);
  return {200, out.take(), {}};
}

http_response render_any_pop(const domain::command& command,
                             const domain::reply& any_reply) {
  if (auto explained = std::get_if<domain::explain_reply>(&any_reply))
    return render_explained_pop(*explained);
  if (auto failure = std::get_if<error>(&any_reply))
    return render_pop_error(*failure);
  auto reply = std::get_if<domain::pop_reply>(&any_reply);
  return reply
           ? render_pop(std::get<domain::pop>(command), *reply)
           : render_pop_error({errc::internal, "the broker returned no batch"});
}

/// For a request with an explicit `conflation` parameter below format level 11.
http_response render_conflating(const domain::command& command,
                                const domain::reply& any_reply) {
  auto& pop = std::get<domain::pop>(command);
  auto reply = std::get_if<domain::pop_reply>(&any_reply);
  if (!reply)
    return render_any_pop(command, any_reply);
  bool conflict = reply->conflates && *reply->conflates != pop.conflation;
  return render_pop(pop, *reply, conflict);
}

/// For a request with `frames=true`. Falls back to JSON if frames cannot carry
/// the batch.
http_response render_frames(const domain::command& command,
                            const domain::reply& any_reply) {
  auto reply = std::get_if<domain::pop_reply>(&any_reply);
  if (!reply || reply->partitions.empty())
    return render_any_pop(command, any_reply);
  json_writer metadata;
  metadata.begin_object().boolean("frames", true);
  write_pop_fields(metadata, std::get<domain::pop>(command), *reply);
  write_retry_counts(metadata, *reply);
  write_expiry_marks(metadata, *reply);
  metadata.end_object();
  auto frames = encode_pop_frames(*reply, metadata.take());
  if (!frames)
    return render_any_pop(command, any_reply);
  return {
    200, std::move(*frames), {{"Content-Type", "application/x-queen-pop"}}};
}

void read_delivery(const request_context& request, query_reader& in,
                   domain::pop& out) {
  auto auto_ack = in.boolean("autoAck");
  auto alias = in.boolean("commitOnDelivery");
  out.auto_ack = auto_ack.value_or(alias.value_or(false));
  auto conflation = in.boolean("conflation");
  out.conflation = conflation.value_or(false);
  out.states_conflation =
    conflation && request.level >= feature::lossless_groups;
  if (conflation && !out.states_conflation)
    request.renderer = &render_conflating;
  if (out.conflation && out.group == domain::queue_mode_group)
    in.fail("conflation needs a consumerGroup");
  if (out.conflation && out.auto_ack)
    in.fail("conflation cannot be combined with autoAck");
}

parsed<domain::pop> parse_pop(const request_context& request,
                              const limits& bounds, id_source& ids) {
  return TRY(read_pop(request, bounds, ids));
}

constexpr std::string_view pop_schemas = R"(
Popped = {
  success: bool
  messages: [Message] "the delivered batch"
  queue?: text
  partition?: text
  partitionId?: digits
  leaseId?: uuid | null
  consumerGroup?: text
  partitionsClaimed?: int
  autopilot?: {partitions: int "the maximum number of partitions to lease",
    batch: int, waitMs: int} "the limits that this pop used"
  state?: [PartitionState] "one element per leased partition, if the pop names a namespace"
  markers?: [OnceMarker] "for some or all messages, if the pop has onceField"
  conflation?: bool
  conflationConflict?: bool
  filtered?: bool
  explain?: bool
  partitions?: [HeldBack] "with explain, the partitions that have messages"
}
OnceMarker = {
  key: text "the value of the payload's member"
  version: int "0 if the marker is not set"
}
PartitionState = {
  partitionId: digits
  key: text
  found: bool
  value: any
  version: int "0 if the key does not exist"
}
Message = {
  id: uuid "the message's id"
  transactionId: text
  traceId: uuid | null
  data: any
  headers: Headers | null
  producerSub: text | null
  createdAt: time
  partitionId: digits
  partition: text
  queue: text
  offset: int
  leaseId: uuid | null
  consumerGroup: text
  deliveryAttempt: int
  retryCount?: int "the retries that failed acks have spent on this message in this group"
  afterExpiry?: bool "true if an earlier lease on this message expired: it may have crashed its worker"
  replayOf?: ReplayOf "the original message, if this is a replayed dead letter"
  tenant?: uuid "present outside the default tenant, at least for a named worker, and in a recurring timer's runs and their replays"
  timeline?: digits "for a named worker: changes with each restore or forced recovery"
  cursorEpoch?: digits "with timeline, from format level 10: changes when the group is moved or deleted"
}
HeldBack = {
  queue: text
  partition: text
  partitionId: digits
  pending: int
  approximate?: bool "the filter was not applied to every message: pending may be too high"
  state: 'leased' | 'retry delay' | 'paused' | 'delayed' | 'window' | 'filtered' | 'ready' | 'older' | 'rate limit' | 'concurrency limit'
  until: time | null
  leaseId: uuid | null
}
PopError = {success?: bool, error: text, code?: text,
  messages?: [any] "always empty"}
)";

constexpr std::string_view pop_query = R"({
  consumerGroup?: text "default __QUEUE_MODE__"
  batch?: int "maximum number of messages in total; default 200, at most 25000"
  partitions?: 1..64 "maximum number of partitions to lease"
  perPartition?: int "maximum number of messages from one partition"
  state?: text "a KV namespace; returns the key that is named after each leased partition"
  onceField?: text "a member of the payloads; returns the step.once marker that it names"
  wait?: bool "waits for messages until the timeout"
  timeout?: int "milliseconds, at most 60000"
  leaseSeconds?: int "defaults to the queue's leaseTime"
  subscriptionMode?: text "where a new group starts: all (default) or new"
  subscriptionFrom?: text "starts a new group at the first message at or after this time"
  autoAck?: bool "commits on delivery, without a lease"
  commitOnDelivery?: bool "alias of autoAck"
  autopilot?: bool "the broker chooses the number of partitions, unless partitions is given"
  conflation?: bool "delivers only the newest message of each partition; must match an existing group"
  explain?: bool "consumes nothing and reports why messages are held back"
  frames?: bool "allows a binary response, see binary.md"
})";

constexpr std::string_view pop_responses =
  "200: Popped or 'application/x-queen-pop' 204";

constexpr route pop_routes[] = {
  {"GET",
   "/api/v1/pop",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_pop, &render_any_pop, &render_pop_error>,
   {.id = "popByLabel",
    .summary =
      "Leases messages from any queue with the given namespace or task",
    .query = R"({
         namespace?: text "selects queues with this namespace label",
         task?: text "selects queues with this task label"})",
    .shared_query = pop_query,
    .responses = pop_responses,
    .error_body = "PopError",
    .worker_header = true}},
  {"GET",
   "/api/v1/pop/queue/:queue",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_pop, &render_any_pop, &render_pop_error>,
   {.id = "pop",
    .summary = "Leases messages from the partitions that have waited longest",
    .query =
      R"({where?: text "the group's filter, or none; must match an existing group"})",
    .shared_query = pop_query,
    .responses = pop_responses,
    .error_body = "PopError",
    .worker_header = true}},
  {"GET",
   "/api/v1/pop/queue/:queue/partition/:partition",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_pop, &render_any_pop, &render_pop_error>,
   {.id = "popPartition",
    .summary = "Leases messages from one partition",
    .query =
      R"({where?: text "the group's filter, or none; must match an existing group"})",
    .shared_query = pop_query,
    .responses = pop_responses,
    .error_body = "PopError",
    .worker_header = true}},
};

} // namespace

result<domain::pop> read_pop(const request_context& request,
                             const limits& bounds, id_source& ids) {
  domain::pop out;
  out.request_id = ids.next();
  out.tenant = request.tenant;
  query_reader in{request.query};
  if (!request.path.empty())
    out.queue = request.path[0];
  if (request.path.size() > 1)
    out.partition = request.path[1];
  for (const auto& name : request.path) {
    auto problem = path_name_problem(
      &name == &request.path[0] ? "queue" : "partition", name, bounds);
    if (!problem.empty())
      in.fail(std::move(problem));
  }
  if (!out.queue) {
    out.name_space = in.text("namespace").value_or(std::string{});
    out.task = in.text("task").value_or(std::string{});
    if (out.name_space.empty() && out.task.empty())
      in.fail("namespace or task is required");
  }
  if (auto group = in.text("consumerGroup"))
    out.group = std::move(*group);
  if (is_dot_segment(out.group))
    in.fail("consumerGroup " + std::string{dot_segment_message});
  if (out.group.size() > bounds.name_bytes_max)
    in.fail("consumerGroup is longer than " +
            std::to_string(bounds.name_bytes_max) + " bytes");
  read_batch_size(request.level, in, out);
  read_timing(request, in, out);
  read_state_namespace(in, out);
  read_subscription(request.level, bounds, in, out);
  read_delivery(request, in, out);
  read_worker(request, in, out);
  out.explain = in.boolean("explain").value_or(false);
  if (in.boolean("frames").value_or(false) && !request.renderer)
    request.renderer = &render_frames;
  auto filter = read_filter(request.level, in, out);
  auto hints = read_pop_hints(request, in.text("onceField"), out);
  TRY(in.status());
  TRY(filter);
  TRY(hints);
  return out;
}

void write_batch(json_writer& out, const domain::pop& command,
                 const domain::pop_reply& reply, bool conflict) {
  out.begin_object();
  write_pop_fields(out, command, reply);
  flags_of(command, reply, conflict).write(out);
  out.key("messages").begin_array();
  const auto lease = json_writer{}
                       .id_or_null("leaseId", reply.lease_id)
                       .text("consumerGroup", reply.group)
                       .take();
  for (const auto& partition : reply.partitions)
    write_messages(out, partition, lease, command);
  out.end_array().end_object();
}

void write_pop_error(json_writer& out, const error& failure) {
  out.begin_object()
    .boolean("success", false)
    .text("error", failure.detail.empty() ? meaning(failure.code)
                                          : std::string_view{failure.detail})
    .text("code", to_string(failure.code))
    .key("messages")
    .begin_array()
    .end_array()
    .end_object();
}

std::string_view hold_name(domain::hold_reason reason) {
  switch (reason) {
  case domain::hold_reason::leased:
    return "leased";
  case domain::hold_reason::retry_delay:
    return "retry delay";
  case domain::hold_reason::paused:
    return "paused";
  case domain::hold_reason::delayed:
    return "delayed";
  case domain::hold_reason::window:
    return "window";
  case domain::hold_reason::filtered:
    return "filtered";
  case domain::hold_reason::ready:
    return "ready";
  case domain::hold_reason::older:
    return "older";
  case domain::hold_reason::rate_limit:
    return "rate limit";
  case domain::hold_reason::concurrency_limit:
    return "concurrency limit";
  }
  return "";
}

resource pop_resource() {
  return {pop_routes, pop_schemas};
}

} // namespace queen::net
