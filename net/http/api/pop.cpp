#include "net/http/api/pop.hpp"

#include "net/http/api/approximate.hpp"
#include "net/http/api/binary.hpp"
#include "net/http/api/caller.hpp"
#include "net/http/api/headers.hpp"
#include "net/http/api/replay_of.hpp"
#include "net/http/api/where.hpp"
#include "net/http/json/json_text.hpp"
#include "net/http/json/json_writer.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr uint32_t timeout_ms_max = 60000;
constexpr uint32_t partitions_max = 64;
// What the broker claims at once for a client that leaves the choice to it:
// enough that a queue of many small partitions does not cost a call each.
constexpr uint32_t autopilot_partitions = 16;

void read_subscription(query_reader& in, domain::pop& out) {
  using domain::subscription_mode;
  if (auto mode = in.text("subscriptionMode")) {
    if (*mode == "new")
      out.mode = subscription_mode::from_new;
    else if (*mode == "all" || *mode == "from_beginning")
      out.mode = subscription_mode::all;
    else
      in.fail("subscriptionMode must be new, all or from_beginning");
  }
  if (in.text("subscriptionFrom") == "now") {
    out.mode = subscription_mode::from_new;
  } else if (auto at = in.time("subscriptionFrom")) {
    out.mode = subscription_mode::timestamp;
    out.from = *at;
  }
}

/// A filter belongs to a group on a queue.
result<void> read_filter(query_reader& in, domain::pop& out) {
  auto where = read_where(in);
  if (!where)
    return where.reason();
  if (!where->everything() && !out.queue)
    in.fail("where needs a queue in the path");
  if (!where->everything() && out.group == domain::queue_mode_group)
    in.fail("where needs a consumerGroup");
  out.where = where->text();
  return {};
}

void read_size(query_reader& in, domain::pop& out) {
  out.batch = static_cast<uint32_t>(
    in.integer("batch", 1, UINT32_MAX).value_or(out.batch));
  auto partitions = in.integer("partitions", 1, partitions_max);
  bool chosen = in.boolean("autopilot").value_or(false);
  if (out.partition)
    return; // that one only
  out.autopilot = chosen && !partitions;
  if (out.autopilot)
    out.partitions = autopilot_partitions;
  else
    out.partitions = static_cast<uint32_t>(partitions.value_or(1));
}

void read_timing(query_reader& in, domain::pop& out) {
  out.wait = in.boolean("wait").value_or(false);
  // A longer wait than the broker grants ends sooner; no client needs to know.
  auto timeout = in.integer("timeout", 0, INT64_MAX, "milliseconds");
  out.timeout_ms = static_cast<uint32_t>(
    std::min<int64_t>(timeout.value_or(out.timeout_ms), timeout_ms_max));
  if (auto seconds = in.integer("leaseSeconds", 1, seconds_max))
    out.lease_seconds = static_cast<uint32_t>(*seconds);
}

/// Of a call that says whether it wants conflation.
rendered render_conflating(const domain::command& asked,
                           const domain::reply& given) {
  auto& pop = std::get<domain::pop>(asked);
  auto reply = std::get_if<domain::pop_reply>(&given);
  if (!reply)
    return render_any_pop(asked, given);
  bool conflict = reply->conflates && *reply->conflates != pop.conflation;
  return render_pop(pop, *reply, conflict);
}

void read_delivery(const http_call& call, query_reader& in, domain::pop& out) {
  auto auto_ack = in.boolean("autoAck");
  auto alias = in.boolean("commitOnDelivery");
  out.auto_ack = auto_ack.value_or(alias.value_or(false));
  auto conflation = in.boolean("conflation");
  out.conflation = conflation.value_or(false);
  if (conflation)
    call.answer_as = &render_conflating;
  if (out.conflation && out.group == domain::queue_mode_group)
    in.fail("conflation needs a consumerGroup");
  if (out.conflation && out.auto_ack)
    in.fail("conflation cannot be combined with autoAck");
}

[[gnu::flatten]] void write_messages(json_writer& out,
                                     const domain::popped_partition& from,
                                     std::string_view lease) {
  const auto place = json_writer{}
                       .digits("partitionId", from.id)
                       .text("partition", from.partition)
                       .text("queue", from.queue)
                       .take();
  for (const auto& message : from.messages) {
    bool again = message.offset < from.seen_below;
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
      .members(place)
      .number("offset", message.offset)
      .members(lease)
      .number("deliveryAttempt", again ? from.attempt : 1)
      .end_object();
  }
}

/// What the client calls itself.
void read_worker(const http_call& call, query_reader& in, domain::pop& out) {
  auto worker = call.header("queen-worker");
  if (!worker)
    return;
  if (worker->size() > worker_bytes_max || !is_utf8(*worker))
    in.fail("the header Queen-Worker must be UTF-8 text of at most " +
            std::to_string(worker_bytes_max) + " bytes");
  out.worker = std::move(*worker);
}

// Published clients take an answer without the flag for a broker that cannot
// conflate or filter.
struct pop_kind {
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

size_t expected_bytes(const domain::pop_reply& reply) {
  size_t bytes = 512;
  for (const auto& from : reply.partitions)
    for (const auto& message : from.messages)
      bytes += 440 + message.payload.size() + message.headers.size() +
               message.transaction_id.size() + from.queue.size() +
               from.partition.size() + reply.group.size();
  return bytes;
}

/// What the messages of an answer have in common.
void write_claim(json_writer& out, const domain::pop& asked,
                 const domain::pop_reply& reply) {
  const auto& first = reply.partitions.front();
  out.boolean("success", true)
    .text("queue", first.queue)
    .text("partition", first.partition)
    .digits("partitionId", first.id)
    .id_or_null("leaseId", reply.lease_id)
    .text("consumerGroup", reply.group)
    .number("partitionsClaimed", reply.partitions.size());
  if (asked.autopilot)
    out.key("autopilot")
      .begin_object()
      .number("partitions", asked.partitions)
      .number("batch", asked.batch)
      .number("waitMs", asked.wait ? asked.timeout_ms : 0)
      .end_object();
}

/// Of a call that reads frames; JSON where they cannot say all.
rendered render_frames(const domain::command& asked,
                       const domain::reply& given) {
  auto reply = std::get_if<domain::pop_reply>(&given);
  if (!reply || reply->partitions.empty())
    return render_any_pop(asked, given);
  json_writer about;
  about.begin_object().boolean("frames", true);
  write_claim(about, std::get<domain::pop>(asked), *reply);
  about.end_object();
  auto frames = pop_frames(*reply, about.take());
  if (!frames)
    return render_any_pop(asked, given);
  return {
    200, std::move(*frames), {{"Content-Type", "application/x-queen-pop"}}};
}

} // namespace

std::string_view word_of(domain::hold why) {
  switch (why) {
  case domain::hold::leased:
    return "leased";
  case domain::hold::retry_delay:
    return "retry delay";
  case domain::hold::paused:
    return "paused";
  case domain::hold::delayed:
    return "delayed";
  case domain::hold::window:
    return "window";
  case domain::hold::filtered:
    return "filtered";
  case domain::hold::ready:
    return "ready";
  case domain::hold::older:
    return "older";
  }
  return "";
}

parsed<domain::pop> parse_pop(const http_call& call, const limits& bounds,
                              id_source& ids) {
  domain::pop out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.mode = bounds.default_mode;
  query_reader in{call.query};
  if (!call.path.empty())
    out.queue = call.path[0];
  if (call.path.size() > 1)
    out.partition = call.path[1];
  for (const auto& name : call.path) {
    auto wrong = path_problem(&name == &call.path[0] ? "queue" : "partition",
                              name, bounds);
    if (!wrong.empty())
      in.fail(std::move(wrong));
  }
  if (!out.queue) {
    out.name_space = in.text("namespace").value_or(std::string{});
    out.task = in.text("task").value_or(std::string{});
    if (out.name_space.empty() && out.task.empty())
      in.fail("namespace or task is required");
  }
  if (auto group = in.text("consumerGroup"))
    out.group = std::move(*group);
  if (is_lost_in_paths(out.group))
    in.fail("consumerGroup " + std::string{lost_in_paths});
  if (out.group.size() > bounds.name_bytes_max)
    in.fail("consumerGroup is longer than " +
            std::to_string(bounds.name_bytes_max) + " bytes");
  read_size(in, out);
  read_timing(in, out);
  read_subscription(in, out);
  read_delivery(call, in, out);
  read_worker(call, in, out);
  out.explain = in.boolean("explain").value_or(false);
  if (in.boolean("frames").value_or(false) && !call.answer_as)
    call.answer_as = &render_frames;
  auto filter = read_filter(in, out);
  if (in.failed())
    return refuse_pop({errc::bad_request, in.problem()});
  if (!filter)
    return refuse_pop(filter.reason());
  return out;
}

rendered refuse_pop(const error& why) {
  json_writer out;
  out.begin_object()
    .boolean("success", false)
    .text("error",
          why.detail.empty() ? meaning(why.code) : std::string_view{why.detail})
    .text("code", to_string(why.code))
    .key("messages")
    .begin_array()
    .end_array()
    .end_object();
  rendered answer{status_of(why.code), out.take(), {}};
  add_retry_after(answer, why.code);
  return answer;
}

rendered render_any_pop(const domain::command& asked,
                        const domain::reply& given) {
  if (auto explained = std::get_if<domain::explain_reply>(&given))
    return render_explained_pop(*explained);
  if (auto failed = std::get_if<error>(&given))
    return refuse_pop(*failed);
  auto reply = std::get_if<domain::pop_reply>(&given);
  return reply ? render_pop(std::get<domain::pop>(asked), *reply)
               : refuse_pop({errc::internal, "the engine gave no batch"});
}

rendered render_pop(const domain::pop& asked, const domain::pop_reply& reply,
                    bool conflict) {
  bool any = std::any_of(reply.partitions.begin(), reply.partitions.end(),
                         [](const auto& p) { return !p.messages.empty(); });
  pop_kind kind{asked.conflation || reply.conflates.value_or(false),
                reply.filters || !asked.where.empty(), conflict};
  if (!any && !kind.conflates && !kind.filters)
    return {204, {}, {}};
  if (!any) {
    json_writer out;
    out.begin_object().boolean("success", true);
    kind.write(out);
    out.key("messages").begin_array().end_array().end_object();
    return {200, out.take(), {}};
  }
  json_writer out{expected_bytes(reply)};
  out.begin_object();
  write_claim(out, asked, reply);
  kind.write(out);
  out.key("messages").begin_array();
  const auto lease = json_writer{}
                       .id_or_null("leaseId", reply.lease_id)
                       .text("consumerGroup", reply.group)
                       .take();
  for (const auto& from : reply.partitions)
    write_messages(out, from, lease);
  out.end_array().end_object();
  return {200, out.take(), {}};
}

rendered render_explained_pop(const domain::explain_reply& reply) {
  json_writer out{128 + reply.partitions.size() * 160};
  out.begin_object()
    .boolean("success", true)
    .boolean("explain", true)
    .key("messages")
    .begin_array()
    .end_array()
    .key("partitions")
    .begin_array();
  for (const auto& one : reply.partitions) {
    out.begin_object()
      .text("queue", one.queue)
      .text("partition", one.partition)
      .digits("partitionId", one.id)
      .number("pending", one.pending)
      .text("state", word_of(one.why))
      .time("until", one.until)
      .id_or_null("leaseId", one.lease_id);
    write_approximate(out, one.approximate).end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

} // namespace queen::net
