#include "net/http/api/locks.hpp"

#include "net/http/api/operation_names.hpp"

#include "actors/kv/kv_locks.hpp"
#include "net/http/api/fields.hpp"
#include "net/http/api/refusals.hpp"
#include "net/http/json/json_writer.hpp"

#include <algorithm>
#include <set>

namespace queen::net {

namespace {

using domain::lock_kind;

constexpr size_t ops_max = 64;
constexpr size_t text_bytes_max = 256;
constexpr int64_t limit_max = 1024;
// What a `get` counts among the permits that a call may look at.
constexpr uint32_t permits_of_get = 1000;

struct lock_refusal {
  std::string reason, detail;
};

constexpr std::pair<std::string_view, lock_kind> kinds[] = {
  {"acquire", lock_kind::acquire},
  {"renew", lock_kind::renew},
  {"release", lock_kind::release},
  {"get", lock_kind::get}};

/// Reads one operation; the first rule that it breaks is kept.
class lock_reader {
public:
  lock_reader(json_value object, std::string where)
    : object_(object), where_(std::move(where)) {}

  std::optional<lock_refusal> read(domain::kv_op& out) {
    auto& lock = out.lock.emplace();
    read_kind(lock.kind);
    out.ns = actors::lock_space;
    out.key = text("name", "locks_bad_name").value_or("");
    if (!good(out.key) || out.key.find('#') != std::string::npos)
      refuse("locks_bad_name", "name",
             "must have 1 to 256 bytes, no # and no control characters");
    bool takes_time =
      lock.kind == lock_kind::acquire || lock.kind == lock_kind::renew;
    if (takes_time) {
      read_owner(lock);
      read_ttl(lock);
    }
    if (lock.kind == lock_kind::acquire)
      lock.limit =
        number<uint32_t>("limit", 1, limit_max, "locks_bad_limit").value_or(1);
    if (lock.kind == lock_kind::renew || lock.kind == lock_kind::release) {
      if (!object_.present("token"))
        refuse("locks_token_required", "token", "is required");
      lock.token =
        number<domain::version_t>("token", 1, INT64_MAX, "locks_bad_token")
          .value_or(0);
      lock.slot = number<uint32_t>("slot", 0, limit_max - 1, "locks_bad_slot");
    }
    return std::move(refusal_);
  }

private:
  void refuse(std::string_view reason, std::string_view member,
              std::string_view message) {
    if (!refusal_)
      refusal_ =
        lock_refusal{std::string{reason}, where_ + "." + std::string{member} +
                                            " " + std::string{message}};
  }

  std::optional<std::string> text(std::string_view name,
                                  std::string_view reason) {
    auto value = object_.present(name);
    if (!value)
      return std::nullopt;
    auto text = value->text();
    if (!text)
      refuse(reason, name, "must be a string");
    return text;
  }

  template <class Number>
  std::optional<Number> number(std::string_view name, int64_t min, int64_t max,
                               std::string_view reason) {
    auto value = object_.present(name);
    if (!value)
      return std::nullopt;
    auto whole = value->integer();
    if (whole && *whole >= min && *whole <= max)
      return static_cast<Number>(*whole);
    refuse(reason, name,
           "must be a whole number from " + std::to_string(min) + " to " +
             std::to_string(max));
    return std::nullopt;
  }

  static bool good(const std::string& text) {
    return !text.empty() && text.size() <= text_bytes_max &&
           std::none_of(text.begin(), text.end(), [](char c) {
             return static_cast<unsigned char>(c) < ' ' || c == '\x7f';
           });
  }

  void read_kind(lock_kind& out) {
    auto word = text("op", "locks_unknown_op");
    for (const auto& [name, kind] : kinds)
      if (word && *word == name) {
        out = kind;
        return;
      }
    refuse("locks_unknown_op", "op", "must be acquire, renew, release or get");
  }

  void read_owner(domain::lock_request& out) {
    auto owner = text("owner", "locks_bad_owner");
    if (owner && !good(*owner))
      refuse("locks_bad_owner", "owner",
             "must have 1 to 256 bytes and no control characters");
    out.owner = owner.value_or("");
  }

  void read_ttl(domain::lock_request& out) {
    if (!object_.present("ttlSeconds"))
      return refuse("locks_ttl_required", "ttlSeconds", "is required");
    out.ttl_seconds =
      number<uint32_t>("ttlSeconds", 1, UINT32_MAX, "locks_bad_ttl")
        .value_or(1);
  }

  json_value object_;
  std::string where_;
  std::optional<lock_refusal> refusal_;
};

uint32_t looks_at(const domain::lock_request& what) {
  if (what.kind == lock_kind::get)
    return permits_of_get;
  return what.kind == lock_kind::acquire ? what.limit : 1;
}

std::optional<lock_refusal> read_ops(const std::vector<json_value>& elements,
                                     std::vector<domain::kv_op>& out) {
  if (elements.size() > ops_max)
    return lock_refusal{"locks_too_many_ops", std::to_string(elements.size()) +
                                                " operations, at most 64 a "
                                                "call"};
  std::set<std::string> named;
  uint32_t permits = 0;
  for (const auto& element : elements) {
    auto where = indexed("operations", out.size());
    domain::kv_op op;
    if (auto wrong = lock_reader{element, where}.read(op))
      return wrong;
    if (!named.insert(op.key).second)
      return lock_refusal{"locks_duplicate_in_call",
                          where + " names a lock that this call already names"};
    permits += looks_at(*op.lock);
    if (permits > actors::permits_max)
      return lock_refusal{"locks_too_many_keys",
                          "the operations look at more than 4096 slots"};
    out.push_back(std::move(op));
  }
  return std::nullopt;
}

rendered refused(const lock_refusal& why) {
  json_writer out;
  out.begin_object()
    .text("error", to_string(errc::locks_bad_request))
    .text("reason", why.reason)
    .text("detail", why.detail)
    .text("code", to_string(errc::locks_bad_request))
    .end_object();
  return {400, out.take(), {}};
}

void write_holders(json_writer& out, const domain::lock_result& result) {
  out.key("holders").begin_array();
  for (const auto& one : result.holders)
    out.begin_object()
      .number("slot", one.slot)
      .text_or_null("owner", one.owner)
      .number("token", one.token)
      .time("since", one.since)
      .time("renewedAt", one.renewed_at)
      .time("expiresAt", one.expires_at)
      .end_object();
  out.end_array();
}

/// For the `kv` of a transaction.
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

std::string_view done_word(lock_kind kind) {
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

void write_result(json_writer& out, const std::string& name,
                  const domain::lock_request& asked,
                  const domain::lock_result& result) {
  out.text("op", name_of(asked.kind))
    .text("name", name)
    .boolean(done_word(asked.kind), result.done);
  if (asked.kind == lock_kind::get)
    return write_holders(out, result);
  if (!result.done) {
    out.text("reason", asked.kind == lock_kind::acquire ? "held" : "lost");
    if (asked.slot)
      out.number("slot", *asked.slot);
    return write_holders(out, result);
  }
  out.number("slot", result.permit.slot);
  if (asked.kind == lock_kind::release)
    return;
  out.number("token", result.permit.token);
  // Missing for a permit that a client put as a key without a TTL, and while a
  // leader of an older version grants it.
  if (result.permit.expires_at != 0)
    out.time("expiresAt", result.permit.expires_at);
  if (asked.kind == lock_kind::acquire)
    out.text_or_null("owner", result.permit.owner);
  if (result.already)
    out.boolean("already", true);
  write_guard(out, name, result.permit);
}

} // namespace

parsed<domain::transaction> parse_locks(const http_call& call, const limits&,
                                        id_source& ids) {
  auto body = read_object(call);
  if (!body.problem.empty())
    return refused({"locks_bad_body", body.problem});
  auto list = read_objects(body.document->root(), "operations");
  if (!list.present)
    return refused({"locks_bad_body", "operations is required"});
  if (!list.problem.empty())
    return refused({"locks_bad_body", list.problem});
  if (list.elements.empty())
    return rendered{200, R"({"results":[]})", {}};
  domain::transaction out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.kind = domain::call_kind::kv;
  if (auto wrong = read_ops(list.elements, out.kv))
    return refused(*wrong);
  return out;
}

rendered render_locks(const domain::transaction& asked,
                      const domain::transaction_reply& reply) {
  if (reply.reason != domain::refusal::none ||
      reply.kv.size() != asked.kv.size())
    return refused_operation(reply);
  json_writer out;
  out.begin_object().key("results").begin_array();
  for (size_t i = 0; i < reply.kv.size(); ++i) {
    const auto& op = asked.kv[i];
    out.begin_object().number("index", i);
    write_result(out, op.key, op.lock.value_or(domain::lock_request{}),
                 reply.kv[i].lock.value_or(domain::lock_result{}));
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

std::string_view name_of(lock_kind kind) {
  for (const auto& [name, known] : kinds)
    if (known == kind)
      return name;
  return "";
}

} // namespace queen::net
