#include "net/http/api/transaction.hpp"

#include "net/http/api/ack.hpp"
#include "net/http/api/binary.hpp"
#include "net/http/api/kv_ops.hpp"
#include "net/http/api/push.hpp"
#include "net/http/api/refusals.hpp"
#include "net/http/api/timer_ops.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr size_t kv_ops_max = 64;
constexpr size_t kv_keys_max = 256;
constexpr std::string_view rolled_back = "transaction rolled back";

/// Every rollback's text ends so: published clients tell it by that.
std::string rollback_text(std::string_view why) {
  std::string out{why};
  if (!out.ends_with(rolled_back))
    out.append(out.empty() ? "" : "; ").append(rolled_back);
  return out;
}

void begin_refusal(json_writer& out, const domain::uuid& id,
                   std::string_view reason, std::string_view message) {
  out.begin_object()
    .id("transactionId", id)
    .boolean("success", false)
    .text("reason", reason)
    .text("error", message);
}

void end_refusal(json_writer& out) {
  out.key("results").begin_array().end_array().end_object();
}

bool says(json_value value, std::string_view word) {
  auto plain = value.plain_text();
  return plain ? *plain == word : value.text() == word;
}

/// Reads the parts one after the other; the first problem is the answer.
class transaction_reader {
public:
  transaction_reader(const http_call& call, const limits& bounds,
                     id_source& ids, std::vector<domain::push_item> packed = {})
    : call_(call), bounds_(bounds), ids_(ids), packed_(std::move(packed)) {
    out_.request_id = ids.next();
    out_.tenant = call.tenant;
    out_.kind = domain::call_kind::transaction;
  }

  parsed<domain::transaction> read() {
    query_reader query{call_.query};
    out_.explain = query.boolean("explain").value_or(false);
    if (query.failed())
      return refused("bad_request", query.problem());
    auto body = read_object(call_);
    if (!body.problem.empty())
      return refused("bad_request", body.problem);
    auto root = body.document->root();
    auto operations = read_objects(root, "operations");
    auto kv = read_objects(root, "kv");
    auto timers = read_objects(root, "timers");
    for (const auto* list : {&operations, &kv, &timers})
      if (!list->problem.empty())
        return refused("bad_request", list->problem);
    if (operations.elements.empty() && kv.elements.empty() &&
        timers.elements.empty() && packed_.empty())
      return refused("bad_request",
                     "one of operations, kv and timers must not be empty");
    if (!check_types(operations.elements) || !read_leases(root) ||
        !read_operations(operations.elements) || !read_kv(kv.elements) ||
        !read_timers(timers.elements))
      return std::move(*answer_);
    if (out_.pushes.empty())
      out_.pushes.swap(packed_);
    std::move(packed_.begin(), packed_.end(), std::back_inserter(out_.pushes));
    return std::move(out_);
  }

  rendered refused(const error& why) {
    return refused(why.code == errc::payload_too_large ? "payload_too_large"
                                                       : "bad_request",
                   why.detail, status_of(why.code));
  }

private:
  rendered refused(std::string_view reason, std::string_view message,
                   unsigned status = 400) {
    json_writer out;
    begin_refusal(out, out_.request_id, reason,
                  status == 200 ? rollback_text(message)
                                : std::string{message});
    if (status != 200)
      out.text("code", reason);
    end_refusal(out);
    return {status, out.take(), {}};
  }

  bool refuse(std::string_view reason, std::string_view message,
              unsigned status = 400) {
    answer_ = refused(reason, message, status);
    return false;
  }

  bool refuse(const problem& why) {
    return why.what == problem::kind::name_too_long
             ? refuse("name_too_long", why.message, 200)
             : refuse("bad_request", why.message);
  }

  /// Before anything else is looked at (spec: HTTP 400, nothing written).
  bool check_types(const std::vector<json_value>& operations) {
    for (const auto& operation : operations) {
      auto type = operation.find("type");
      if (!type || !(says(*type, "ack") || says(*type, "push")))
        return refuse("bad_request",
                      "transaction supports only push and ack operations");
    }
    return true;
  }

  bool read_leases(json_value root) {
    auto leases = root.find("requiredLeases");
    if (!leases || leases->is(json_kind::null))
      return true;
    if (!leases->is(json_kind::array))
      return refuse("bad_request", "requiredLeases must be an array, not " +
                                     std::string{article_of(leases->kind())});
    return leases->each([&](json_value element) {
      auto lease = element.text();
      if (!lease)
        return refuse("bad_request",
                      indexed("requiredLeases", out_.required_leases.size()) +
                        " must be a string");
      out_.required_leases.push_back(std::move(*lease));
      return true;
    });
  }

  bool read_operations(const std::vector<json_value>& operations) {
    static const std::string queue_mode{domain::queue_mode_group};
    problem why;
    out_.acks.reserve(operations.size());
    for (size_t i = 0; i < operations.size(); ++i) {
      const auto& operation = operations[i];
      place where{"operations", i};
      if (says(*operation.find("type"), "ack")) {
        out_.acks.push_back(
          read_ack(operation, where, queue_mode, bounds_, why));
        if (!why.message.empty())
          return refuse(why);
      } else if (!read_push(operation, where)) {
        return false;
      }
    }
    return true;
  }

  bool read_push(json_value operation, const place& where) {
    auto items = read_objects(operation, "items");
    if (!items.problem.empty())
      return refuse("bad_request", where.text() + "." + items.problem);
    if (!items.present)
      return read_item(operation, where);
    if (out_.pushes.empty())
      out_.pushes.reserve(items.elements.size());
    for (size_t i = 0; i < items.elements.size(); ++i)
      if (!read_item(items.elements[i], {"items", i, &where}))
        return false;
    return true;
  }

  bool read_item(json_value item, const place& where) {
    problem why;
    out_.pushes.push_back(read_push_item(item, where, push_form::in_transaction,
                                         call_, bounds_, ids_, why));
    return why.message.empty() || refuse(why);
  }

  bool read_kv(const std::vector<json_value>& elements) {
    kv_rules rules;
    rules.ops_max = kv_ops_max;
    rules.keys_max = kv_keys_max;
    rules.in_transaction = true;
    auto wrong = read_kv_ops(elements, "kv", rules, bounds_, out_.kv);
    return !wrong ||
           refuse(wrong->reason, wrong->detail, wrong->too_large ? 413 : 400);
  }

  bool read_timers(const std::vector<json_value>& elements) {
    auto wrong =
      read_timer_ops(elements, "timers", bounds_, call_.now, ids_, out_.timers);
    if (!wrong)
      return true;
    return wrong->what == timer_refusal::kind::name_too_long
             ? refuse("name_too_long", wrong->detail, 200)
             : refuse(wrong->reason, wrong->detail);
  }

  const http_call& call_;
  const limits& bounds_;
  id_source& ids_;
  std::vector<domain::push_item> packed_; // of a binary body
  domain::transaction out_;
  std::optional<rendered> answer_;
};

rendered render_rollback(const domain::transaction& asked,
                         const domain::transaction_reply& reply) {
  json_writer out;
  begin_refusal(out, asked.request_id, to_string(reply.reason),
                rollback_text(refusal_text(reply)));
  if (reply.reason == domain::refusal::kv_precondition)
    out.boolean("ok", false)
      .number("failedIndex",
              asked.acks.size() + asked.pushes.size() + reply.failed_kv)
      .text("kvReason", to_string(reply.lost.reason))
      .number("version", reply.lost.version)
      .raw("value", reply.lost.value);
  end_refusal(out);
  return {200, out.take(), {}};
}

size_t expected_bytes(const domain::transaction& asked,
                      const domain::transaction_reply& reply) {
  size_t bytes = 256 + asked.acks.size() * 160 + asked.pushes.size() * 260 +
                 asked.timers.size() * 300;
  for (const auto& result : reply.kv)
    bytes += 160 + result.key.size() + result.value.size();
  return bytes;
}

[[gnu::flatten]] void write_ack(json_writer& out, const domain::ack_item& asked,
                                const domain::ack_result& result) {
  out.members(R"("type":"ack")")
    .boolean("success", result.success)
    .text("transactionId", asked.transaction_id)
    .text_or_null("error", result.error)
    .boolean("dlq", result.dlq)
    .number("alsoCompleted", result.also_completed);
}

[[gnu::flatten]] void write_push(json_writer& out,
                                 const domain::push_item& asked,
                                 const domain::push_result& result) {
  out.members(R"("type":"push","success":true)");
  if (result.duplicate)
    out.boolean("duplicate", true);
  write_transaction_id(out, "transactionId", asked);
  out.id("messageId", result.message_id)
    .text("queueName", asked.queue)
    .number("offset", result.offset);
}

} // namespace

static rendered render_counts(const domain::command& asked,
                              const domain::reply& given);

static parsed<domain::transaction>
parse_packed_transaction(const http_call& call, const limits& bounds,
                         id_source& ids) {
  auto read = read_binary_transaction(call, bounds, ids);
  if (!read)
    return transaction_reader{call, bounds, ids}.refused(read.reason());
  if (read->counts)
    call.answer_as = &render_counts;
  auto head = call;
  if (read->head.empty())
    read->head = "{}";
  head.body = std::make_shared<const std::string>(std::move(read->head));
  return transaction_reader{head, bounds, ids, std::move(read->pushes)}.read();
}

parsed<domain::transaction>
parse_transaction(const http_call& call, const limits& bounds, id_source& ids) {
  if (is_binary(call, binary_transaction))
    return parse_packed_transaction(call, bounds, ids);
  return transaction_reader{call, bounds, ids}.read();
}

static rendered render_votes(const domain::transaction& asked,
                             const domain::transaction_reply& reply) {
  using domain::refusal;
  json_writer out;
  out.begin_object()
    .id("transactionId", asked.request_id)
    .boolean("success", reply.reason == refusal::none)
    .boolean("explain", true);
  if (reply.reason != refusal::none)
    out.text("reason", to_string(reply.reason))
      .text("error", rollback_text(refusal_text(reply)));
  out.key("votes").begin_array();
  for (auto& vote : reply.votes)
    out.begin_object()
      .text("actor", vote.actor)
      .text("kind", vote.kind)
      .text("vote", vote.reason == refusal::none ? "yes" : "no")
      .text_or_null("reason", to_string(vote.reason))
      .number("tookUs", static_cast<uint64_t>(vote.took_us))
      .end_object();
  out.end_array().key("results").begin_array().end_array().end_object();
  return {200, out.take(), {}};
}

/// Keys and timers, behind `index` other results.
static void write_state_results(json_writer& out,
                                const domain::transaction& asked,
                                const domain::transaction_reply& reply,
                                size_t index) {
  for (size_t i = 0; i < reply.kv.size(); ++i) {
    out.begin_object()
      .number("index", index++)
      .text("type", "kv")
      .number("opIndex", i);
    write_kv_result(out, reply.kv[i]);
    out.end_object();
  }
  for (size_t i = 0; i < reply.timers.size(); ++i) {
    out.begin_object()
      .number("index", index++)
      .text("type", "timer")
      .number("opIndex", i);
    write_timer_result(out, asked.timers[i], reply.timers[i]);
    out.end_object();
  }
}

rendered render_transaction(const domain::transaction& asked,
                            const domain::transaction_reply& reply) {
  if (asked.explain)
    return render_votes(asked, reply);
  if (reply.reason != domain::refusal::none)
    return render_rollback(asked, reply);
  json_writer out{expected_bytes(asked, reply)};
  out.begin_object()
    .id("transactionId", asked.request_id)
    .boolean("success", true)
    .key("results")
    .begin_array();
  size_t index = 0;
  for (size_t i = 0; i < reply.acks.size(); ++i) {
    out.begin_object().number("index", index++);
    write_ack(out, asked.acks[i], reply.acks[i]);
    out.end_object();
  }
  for (size_t i = 0; i < reply.pushes.size(); ++i) {
    out.begin_object().number("index", index++);
    write_push(out, asked.pushes[i], reply.pushes[i]);
    out.end_object();
  }
  write_state_results(out, asked, reply, index);
  out.end_array().end_object();
  return {200, out.take(), {}};
}

/// Of a binary call that wants numbers in place of acks and pushes.
static rendered render_counts(const domain::command& asked,
                              const domain::reply& given) {
  auto& what = std::get<domain::transaction>(asked);
  if (auto failed = std::get_if<error>(&given))
    return render_transaction_error(what.request_id, *failed);
  auto& reply = std::get<domain::transaction_reply>(given);
  if (what.explain || reply.reason != domain::refusal::none)
    return render_transaction(what, reply);
  auto duplicate = static_cast<size_t>(
    std::count_if(reply.pushes.begin(), reply.pushes.end(),
                  [](auto& pushed) { return pushed.duplicate; }));
  json_writer out;
  out.begin_object()
    .id("transactionId", what.request_id)
    .boolean("success", true)
    .number("pushed", reply.pushes.size() - duplicate)
    .number("duplicate", duplicate)
    .number("acked", reply.acks.size())
    .key("results")
    .begin_array();
  write_state_results(out, what, reply, 0);
  out.end_array().end_object();
  return {200, out.take(), {}};
}

/// Clients branch on a closed set of reasons, smaller than that of errors.
static std::string_view reason_of(errc code) {
  for (auto known :
       {errc::payload_too_large, errc::idempotency_key_reused,
        errc::cluster_version, errc::overloaded, errc::internal, errc::retry,
        errc::no_leader, errc::timeout, errc::storage_full})
    if (code == known)
      return to_string(code);
  return status_of(code) < 500 ? "bad_request" : "retry";
}

rendered render_transaction_error(const domain::uuid& transaction_id,
                                  const error& reason) {
  // A fault of the broker is a verdict here: nothing was written, and the
  // reason is in the closed set.
  bool fault = reason.code == errc::internal;
  unsigned status = fault ? 200 : status_of(reason.code);
  auto word = reason_of(reason.code);
  json_writer out;
  begin_refusal(out, transaction_id, word,
                reason.detail.empty() ? meaning(reason.code)
                                      : std::string_view{reason.detail});
  if (status != 200)
    out.text("code", word);
  end_refusal(out);
  rendered answer{status, out.take(), {}};
  add_retry_after(answer, reason.code);
  return answer;
}

} // namespace queen::net
