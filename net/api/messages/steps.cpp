// Commits many transactions and leases the next batch in one request.

#include "actors/domain/feature_levels.hpp"
#include "net/api/idempotency.hpp"
#include "net/api/messages/pop.hpp"
#include "net/api/messages/transaction.hpp"
#include "net/api/messages/transaction_body.hpp"
#include "net/api/route.hpp"

namespace queen::net {

namespace {

constexpr size_t steps_max = 256;
// Bounds the values that the leader reads for one request.
constexpr size_t steps_kv_keys_max = 4096;

/// The pop parameters that `next` accepts, besides `queue` and `partition`.
constexpr std::string_view next_parameters[] = {
  "consumerGroup", "batch",    "partitions",       "perPartition",
  "autopilot",     "state",    "leaseSeconds",     "subscriptionMode",
  "conflation",    "autoAck",  "commitOnDelivery", "subscriptionFrom",
  "where",         "onceField"};

/// Keeps the reason codes of the transaction route.
http_response reject_step(size_t index, const transaction_problem& problem) {
  json_writer out;
  out.begin_object()
    .text("error", indexed("steps", index) + ": " + problem.message)
    .text("code", problem.reason)
    .end_object();
  return {problem.status, out.take(), {}};
}

std::optional<transaction_problem>
read_step(json_value object, bool strict, const request_context& request,
          const limits& bounds, id_source& ids, domain::step& step) {
  domain::transaction empty;
  empty.request_id = ids.next();
  empty.tenant = request.tenant;
  empty.short_reply = true;
  if (auto key = object.present("idempotencyKey"))
    if (!set_step_key(empty, key->text().value_or(""), object.raw()))
      return transaction_problem{
        "bad_request",
        "idempotencyKey must have 1 to 255 printable characters"};
  step.body = empty;
  step.body.strict = strict;
  auto problem = read_transaction_body(object, request, bounds, ids, step.body);
  if (!problem || !problem->failed_index)
    return problem;
  step = {std::move(empty), problem->message, *problem->failed_index};
  return std::nullopt;
}

size_t kv_keys_of(const domain::transaction& body) {
  size_t keys = 0;
  for (auto& op : body.kv)
    keys += op.kind == domain::kv_op_kind::get_many ? op.keys.size() : 1;
  return keys;
}

void append_parameter(std::string& query, std::string_view name,
                      std::string_view value) {
  query.append(name).push_back('=');
  for (const char c : value) {
    if (c == '%')
      query += "%25";
    else if (c == '&')
      query += "%26";
    else if (c == '+')
      query += "%2B";
    else
      query += c;
  }
  query.push_back('&');
}

/// Translates `next` to a pop request, so that both follow the same rules.
result<domain::pop> read_next(json_value object, const request_context& request,
                              const limits& bounds, id_source& ids) {
  if (!object.is(json_kind::object))
    return error{errc::bad_request, "next must be an object"};
  request_context pop_request;
  pop_request.header = request.header;
  pop_request.level = request.level;
  pop_request.client_level = request.client_level;
  pop_request.tenant = request.tenant;
  pop_request.principal = request.principal;
  fields in{object, {"next"}};
  pop_request.path.push_back(in.required_text("queue"));
  if (pop_request.path.front().empty())
    in.fail("queue", "must not be empty");
  if (auto partition = in.optional_id("partition"))
    pop_request.path.push_back(std::move(*partition));
  if (in.optional_boolean("wait").value_or(false))
    in.fail("wait", "must not be true; long-poll with a pop instead");
  std::string query;
  for (auto name : next_parameters) {
    auto value = object.present(name);
    if (!value)
      continue;
    const bool is_text = name == "consumerGroup" || name == "state" ||
                         name == "where" || name == "onceField";
    if (is_text || value->is(json_kind::string))
      append_parameter(query, name, in.required_text(name));
    else
      append_parameter(query, name, value->raw());
  }
  TRY(in.status());
  query.resize(query.empty() ? 0 : query.size() - 1);
  pop_request.query = query_parameters{query};
  auto pop = read_pop(pop_request, bounds, ids);
  if (!pop)
    return error{pop.reason().code, "next: " + pop.reason().detail};
  return pop;
}

parsed<domain::commit_steps> parse_steps(const request_context& request,
                                         const limits& bounds, id_source& ids) {
  auto body = TRY(read_body(request));
  auto objects = TRY(required_objects(body, "steps"));
  if (objects.empty() || objects.size() > steps_max)
    return error{errc::bad_request, "steps must have 1 to " +
                                      std::to_string(steps_max) + " elements"};
  fields in{body, {}};
  const auto strict = in.optional_boolean("strict");
  TRY(in.status());
  if (strict == false && request.level >= feature::exact_effects)
    return error{errc::bad_request, std::string{strict_false_problem}};
  domain::commit_steps command;
  command.tenant = request.tenant;
  command.steps.resize(objects.size());
  size_t kv_keys = 0;
  for (size_t i = 0; i < objects.size(); ++i) {
    if (auto problem = read_step(objects[i], strict.value_or(false), request,
                                 bounds, ids, command.steps[i]))
      return reject_step(i, *problem);
    kv_keys += kv_keys_of(command.steps[i].body);
    if (kv_keys > steps_kv_keys_max)
      return reject_step(
        i, {"kv_too_many_keys", "the steps of a request may name at most " +
                                  std::to_string(steps_kv_keys_max) + " keys"});
  }
  if (auto next = body.present("next"))
    command.next = TRY(read_next(*next, request, bounds, ids));
  return command;
}

void write_next(json_writer& out, const domain::pop& pop,
                const domain::or_error<domain::pop_reply>& outcome) {
  if (auto failure = std::get_if<error>(&outcome))
    return write_pop_error(out, *failure);
  auto& batch = std::get<domain::pop_reply>(outcome);
  if (batch.partitions.empty())
    out.null();
  else
    write_batch(out, pop, batch, pop.conflation && batch.conflates == false);
}

http_response render_steps(const domain::commit_steps& command,
                           const domain::steps_reply& reply) {
  json_writer out{command.steps.size() * 512};
  out.begin_object().key("results").begin_array();
  for (size_t i = 0; i < reply.results.size(); ++i) {
    auto& body = command.steps[i].body;
    if (auto failure = std::get_if<error>(&reply.results[i]))
      write_step_error(out, body, *failure);
    else
      write_short_result(out, body,
                         std::get<domain::transaction_reply>(reply.results[i]));
  }
  out.end_array().key("next");
  if (command.next && reply.next)
    write_next(out, *command.next, *reply.next);
  else
    out.null();
  out.end_object();
  return {200, out.take(), {}};
}

constexpr std::string_view steps_schemas = R"(
Steps = {
  steps: [StepTransaction] "1 to 256; each is atomic, and they are decided in order"
  strict?: bool | null "the default for all steps; unlike a step's own, it may differ when a step is resent"
  next?: NextPop | null "a pop to run after the steps"
}
StepTransaction = {
  idempotencyKey?: text | null "a resent step that has committed gets its first result"
  operations?: [Step] | null "pushes and acks"
  requiredLeases?: [text] | null
  kv?: [KvOperation] | null
  timers?: [TimerOperation] | null "timer operations; at most 256"
  strict?: bool | null "true: an ack without effect also rolls back a step that has only acks"
}
NextPop = {
  queue: text
  partition?: text | null
  consumerGroup?: text | null
  batch?: int | null
  partitions?: 1..64 | null "the maximum number of partitions to lease"
  perPartition?: int | null
  autopilot?: bool | null "lets the broker choose the number of partitions"
  leaseSeconds?: int | null
  subscriptionMode?: text | null
  subscriptionFrom?: text | null
  autoAck?: bool | null
  commitOnDelivery?: bool | null
  conflation?: bool | null
  where?: text | null
  state?: text | null "a KV namespace from which to return each partition's
    state"
  onceField?: text | null
  wait?: bool | null "must not be true"
}
StepsResult = {
  results: [Verdict] "one short response per step"
  next: Popped | PopError | null "null if nothing is ready"
}
)";

constexpr route steps_routes[] = {
  {"POST",
   "/api/v1/steps",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_steps, &render_steps>,
   {.id = "commitSteps",
    .summary = "Commits many transactions and leases the next batch",
    .body = "Steps",
    .responses = "200: StepsResult",
    .worker_header = true}},
};

} // namespace

resource steps_resource() {
  return {steps_routes, steps_schemas};
}

} // namespace queen::net
