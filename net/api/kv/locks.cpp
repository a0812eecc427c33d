// Locks and semaphores. A permit is a key, so each request becomes a
// transaction of KV operations.

#include "net/metrics/operation_names.hpp"

#include "actors/kv/kv_locks.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/abort_reasons.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"

#include <algorithm>
#include <set>

namespace queen::net {

namespace {

using domain::lock_kind;

constexpr size_t lock_ops_max = 64;
constexpr size_t lock_text_bytes_max = 256;
constexpr int64_t limit_max = 1024;
// What a `get` counts toward the limit on permits that one request may read.
constexpr uint32_t permits_of_get = 1000;

struct lock_error {
  std::string reason, detail;
};

/// Reads one operation and records the first problem.
class lock_reader {
public:
  lock_reader(json_value object, std::string path)
    : object_(object), path_(std::move(path)) {}

  std::optional<lock_error> read(domain::kv_op& out) {
    auto& lock = out.lock.emplace();
    read_kind(lock.kind);
    out.ns = actors::lock_space;
    out.key = text("name", "locks_bad_name").value_or("");
    if (!is_valid_text(out.key) || out.key.contains('#'))
      reject("locks_bad_name", "name",
             "must have 1 to 256 bytes, no # and no control characters");
    bool has_ttl =
      lock.kind == lock_kind::acquire || lock.kind == lock_kind::renew;
    if (has_ttl) {
      read_owner(lock);
      read_ttl(lock);
    }
    if (lock.kind == lock_kind::acquire)
      lock.limit =
        number<uint32_t>("limit", 1, limit_max, "locks_bad_limit").value_or(1);
    if (lock.kind == lock_kind::renew || lock.kind == lock_kind::release) {
      if (!object_.present("token"))
        reject("locks_token_required", "token", "is required");
      lock.token =
        number<domain::version_t>("token", 1, INT64_MAX, "locks_bad_token")
          .value_or(0);
      lock.slot = number<uint32_t>("slot", 0, limit_max - 1, "locks_bad_slot");
    }
    return std::move(failure_);
  }

private:
  void reject(std::string_view reason, std::string_view member,
              std::string_view message) {
    if (!failure_)
      failure_ =
        lock_error{std::string{reason}, path_ + "." + std::string{member} +
                                          " " + std::string{message}};
  }

  std::optional<std::string> text(std::string_view name,
                                  std::string_view reason) {
    auto value = object_.present(name);
    if (!value)
      return std::nullopt;
    auto text = value->text();
    if (!text)
      reject(reason, name, "must be a string");
    return text;
  }

  template <class Number>
  std::optional<Number> number(std::string_view name, int64_t min, int64_t max,
                               std::string_view reason) {
    auto value = object_.present(name);
    if (!value)
      return std::nullopt;
    auto integer = value->integer();
    if (integer && *integer >= min && *integer <= max)
      return static_cast<Number>(*integer);
    reject(reason, name,
           "must be a whole number from " + std::to_string(min) + " to " +
             std::to_string(max));
    return std::nullopt;
  }

  static bool is_valid_text(const std::string& text) {
    return !text.empty() && text.size() <= lock_text_bytes_max &&
           std::none_of(text.begin(), text.end(), [](char c) {
             return static_cast<unsigned char>(c) < ' ' || c == '\x7f';
           });
  }

  void read_kind(lock_kind& out) {
    auto word = text("op", "locks_unknown_op");
    for (const auto& [name, kind] : lock_op_names)
      if (word && *word == name) {
        out = kind;
        return;
      }
    reject("locks_unknown_op", "op", "must be acquire, renew, release or get");
  }

  void read_owner(domain::lock_request& out) {
    auto owner = text("owner", "locks_bad_owner");
    if (owner && !is_valid_text(*owner))
      reject("locks_bad_owner", "owner",
             "must have 1 to 256 bytes and no control characters");
    out.owner = owner.value_or("");
  }

  void read_ttl(domain::lock_request& out) {
    if (!object_.present("ttlSeconds"))
      return reject("locks_ttl_required", "ttlSeconds", "is required");
    out.ttl_seconds =
      number<uint32_t>("ttlSeconds", 1, UINT32_MAX, "locks_bad_ttl")
        .value_or(1);
  }

  json_value object_;
  std::string path_;
  std::optional<lock_error> failure_;
};

uint32_t permits_read_by(const domain::lock_request& lock) {
  if (lock.kind == lock_kind::get)
    return permits_of_get;
  return lock.kind == lock_kind::acquire ? lock.limit : 1;
}

std::optional<lock_error> read_lock_ops(const json_values& elements,
                                        std::vector<domain::kv_op>& out) {
  if (elements.size() > lock_ops_max)
    return lock_error{"locks_too_many_ops", std::to_string(elements.size()) +
                                              " operations, at most 64 a "
                                              "call"};
  std::set<std::string> seen_names;
  uint32_t permits = 0;
  for (const auto& element : elements) {
    auto path = indexed("operations", out.size());
    domain::kv_op op;
    if (auto failure = lock_reader{element, path}.read(op))
      return failure;
    if (!seen_names.insert(op.key).second)
      return lock_error{"locks_duplicate_in_call",
                        path + " names a lock that this request already names"};
    permits += permits_read_by(*op.lock);
    if (permits > actors::permits_max)
      return lock_error{"locks_too_many_keys",
                        "the operations read more than 4096 slots"};
    out.push_back(std::move(op));
  }
  return std::nullopt;
}

http_response render_lock_error(const lock_error& failure) {
  return operation_error(400, to_string(errc::locks_bad_request),
                         failure.reason, failure.detail);
}

void write_holders(json_writer& out, const domain::lock_result& result) {
  out.key("holders").begin_array();
  for (const auto& holder : result.holders)
    out.begin_object()
      .number("slot", holder.slot)
      .text_or_null("owner", holder.owner)
      .number("token", holder.token)
      .time("since", holder.since)
      .time("renewedAt", holder.renewed_at)
      .time("expiresAt", holder.expires_at)
      .end_object();
  out.end_array();
}

/// Writes a precondition that the client can put into the `kv` of a
/// transaction.
void write_guard(json_writer& out, const std::string& lock,
                 const domain::lock_holder& permit) {
  out.key("guard")
    .begin_object()
    .text("op", "check")
    .text("ns", actors::lock_space)
    .text("key", actors::permit_key(lock, permit.slot))
    .number("expect", permit.token)
    .boolean("required", true)
    .end_object();
}

std::string_view outcome_field(lock_kind kind) {
  switch (kind) {
  case lock_kind::acquire:
    return "acquired";
  case lock_kind::renew:
    return "renewed";
  case lock_kind::release:
    return "released";
  case lock_kind::get:
    return "held";
  }
  return "";
}

void write_lock_result(json_writer& out, const std::string& name,
                       const domain::lock_request& operation,
                       const domain::lock_result& result) {
  out.text("op", name_of(operation.kind))
    .text("name", name)
    .boolean(outcome_field(operation.kind), result.done);
  if (operation.kind == lock_kind::get)
    return write_holders(out, result);
  if (!result.done) {
    out.text("reason", operation.kind == lock_kind::acquire ? "held" : "lost");
    if (operation.slot)
      out.number("slot", *operation.slot);
    return write_holders(out, result);
  }
  out.number("slot", result.permit.slot);
  if (operation.kind == lock_kind::release)
    return;
  out.number("token", result.permit.token);
  // Missing for a permit that a client put as a key without a TTL.
  if (result.permit.expires_at != 0)
    out.time("expiresAt", result.permit.expires_at);
  if (operation.kind == lock_kind::acquire)
    out.text_or_null("owner", result.permit.owner);
  if (result.already)
    out.boolean("already", true);
  write_guard(out, name, result.permit);
}

parsed<domain::transaction> parse_locks(const request_context& request,
                                        id_source& ids) {
  auto body = read_body(request);
  if (!body)
    return render_lock_error({"locks_bad_body", body.reason().detail});
  auto operations = required_objects(*body, "operations");
  if (!operations)
    return render_lock_error({"locks_bad_body", operations.reason().detail});
  if (operations->empty())
    return http_response{200, R"({"results":[]})", {}};
  auto out = new_transaction(domain::request_kind::kv, request, ids);
  if (auto failure = read_lock_ops(*operations, out.kv))
    return render_lock_error(*failure);
  return out;
}

http_response render_locks(const domain::transaction& command,
                           const domain::transaction_reply& reply) {
  if (reply.reason != domain::abort_reason::none ||
      reply.kv.size() != command.kv.size())
    return render_operation_abort(reply);
  json_writer out;
  out.begin_object().key("results").begin_array();
  for (size_t i = 0; i < reply.kv.size(); ++i) {
    const auto& op = command.kv[i];
    out.begin_object().number("index", i);
    write_lock_result(out, op.key, op.lock.value_or(domain::lock_request{}),
                      reply.kv[i].lock.value_or(domain::lock_result{}));
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

constexpr std::string_view locks_schemas = R"(
LockOperation = {
  op: 'acquire' | 'renew' | 'release' | 'get'
  name: text "the lock's name"
  ttlSeconds?: 1..
  owner?: text | null
  limit?: 1..1024 | null "maximum number of holders"
  token?: int
  slot?: 0.. | null
}
LockResult = {
  index: int
  op: text
  name: text "the lock's name"
  acquired?: bool
  renewed?: bool "whether the lock was renewed"
  released?: bool
  held?: bool
  already?: bool "the owner already held the lock"
  reason?: 'held' | 'lost'
  slot?: int
  token?: int
  owner?: text | null
  expiresAt?: time "when the permit expires"
  guard?: KvOperation "a precondition for the kv of a transaction"
  holders?: [{
    slot: int
    owner: text | null
    token: int
    since: time "when the permit was acquired"
    renewedAt: time
    expiresAt: time | null "when the permit expires"
  }]
}
)";

constexpr route locks_routes[] = {
  {"POST",
   "/api/v1/locks",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_locks, &render_locks, &render_operation_error>,
   {.id = "locks",
    .summary = "Acquires, renews and releases locks and semaphores",
    .body = "{operations: [LockOperation]}",
    .responses = "200: {results: [LockResult]}",
    .error_body = "OperationError",
    .idempotency_key = true}},
};

} // namespace

resource locks_resource() {
  return {locks_routes, locks_schemas};
}

} // namespace queen::net
