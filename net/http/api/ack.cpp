#include "net/http/api/ack.hpp"

#include "actors/domain/ack_rejections.hpp"
#include "net/http/api/refusals.hpp"
#include "net/http/json/json_text.hpp"
#include "net/http/json/json_writer.hpp"

#include <charconv>

namespace queen::net {

namespace {

/// Every text that is not a known word is a failure: a message
/// is not lost because a client misspelled.
domain::ack_status read_status(fields& in) {
  using domain::ack_status;
  auto word = in.optional_text("status");
  if (!word)
    return ack_status::completed;
  for (auto complete : {"completed", "success", "acked", "ok"})
    if (is_word(*word, complete))
      return ack_status::completed;
  if (is_word(*word, "retry"))
    return ack_status::retry;
  if (is_word(*word, "dlq"))
    return ack_status::dlq;
  return ack_status::failed;
}

// A dead letter keeps so much of why it failed.
constexpr size_t error_bytes_max = 65536;

/// At the end of a character.
void cut(std::string& text, size_t bytes_max) {
  if (text.size() <= bytes_max)
    return;
  while (bytes_max > 0 && (text[bytes_max] & 0xC0) == 0x80)
    --bytes_max;
  text.resize(bytes_max);
}

/// Only what brings messages back can delay them.
void read_delay(fields& in, domain::ack_item& out) {
  constexpr int64_t week_ms = 7ll * 86400 * 1000;
  auto delay = in.optional_integer("delayMs", 0, week_ms);
  if (delay && (out.status == domain::ack_status::failed ||
                out.status == domain::ack_status::retry))
    out.delay_ms = static_cast<uint32_t>(*delay);
}

/// 0 for a text that cannot be one: an unknown partition, not a bad request.
domain::partition_id read_partition(const std::string& text) {
  domain::partition_id id = 0;
  const char* end = text.data() + text.size();
  auto [stop, code] = std::from_chars(text.data(), end, id);
  bool canonical = code == std::errc{} && stop == end && text[0] != '0';
  return canonical ? id : 0;
}

/// `"answer":"counts"`: four numbers in place of a list.
rendered render_counts(const domain::command& asked,
                       const domain::reply& given) {
  if (auto failed = std::get_if<error>(&given))
    return render_error(*failed);
  auto& acks = std::get<domain::transaction>(asked).acks;
  auto reply = std::get_if<domain::transaction_reply>(&given);
  if (!reply || reply->reason == domain::refusal::internal)
    return plain_error(errc::internal, "the engine gave no answer to the acks");
  bool whole =
    reply->reason == domain::refusal::none && reply->acks.size() == acks.size();
  uint64_t done = 0, also_completed = 0;
  std::string_view first = whole ? std::string_view{} : refusal_text(*reply);
  for (size_t i = 0; whole && i < acks.size(); ++i) {
    done += reply->acks[i].success;
    also_completed += reply->acks[i].also_completed;
    if (!reply->acks[i].success && first.empty())
      first = reply->acks[i].error;
  }
  json_writer out;
  out.begin_object()
    .number("count", acks.size())
    .number("success", done)
    .number("failed", acks.size() - done)
    .number("alsoCompleted", also_completed)
    .text_or_null("error", first);
  if (done != acks.size())
    out.text("code", whole ? domain::ack_rejection::code_of(first)
                           : to_string(reply->reason));
  out.end_object();
  return {200, out.take(), {}};
}

void read_answer(fields& in, const http_call& call) {
  auto answer = in.optional_text("answer").value_or("list");
  if (answer == "counts")
    call.answer_as = &render_counts;
  else if (answer != "list")
    in.fail("answer", "must be counts, or left out");
}

domain::transaction empty_call(const http_call& call, id_source& ids) {
  domain::transaction out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.kind = domain::call_kind::ack;
  return out;
}

} // namespace

domain::ack_item read_ack(json_value item, const place& where,
                          const std::string& group, const limits& bounds,
                          problem& why) {
  fields in{item, where};
  domain::ack_item out;
  out.transaction_id = in.required_text("transactionId");
  if (out.transaction_id.empty())
    in.fail("transactionId", "must not be empty");
  in.bound_text("transactionId", out.transaction_id, transaction_id_bytes_max);
  auto partition = in.required_text("partitionId");
  if (partition.empty())
    in.fail("partitionId", "must not be empty");
  out.partition = read_partition(partition);
  if (auto own = in.optional_id("consumerGroup"))
    out.group = std::move(*own);
  else
    out.group = group;
  in.bound_name("consumerGroup", out.group, bounds.name_bytes_max);
  out.lease_id = in.optional_id("leaseId");
  out.status = read_status(in);
  read_delay(in, out);
  out.error = in.free_text("error");
  cut(out.error, error_bytes_max);
  if (in.failed())
    why = in.why();
  return out;
}

parsed<domain::transaction> parse_ack(const http_call& call,
                                      const limits& bounds, id_source& ids) {
  auto body = read_object(call);
  if (!body.problem.empty())
    return plain_error(errc::bad_body, body.problem);
  auto out = empty_call(call, ids);
  problem why;
  out.acks.push_back(read_ack(body.document->root(), {},
                              std::string{domain::queue_mode_group}, bounds,
                              why));
  fields top{body.document->root(), {}};
  read_answer(top, call);
  if (why.message.empty() && top.failed())
    why = top.why();
  if (!why.message.empty())
    return plain_error(errc::bad_request, why.message);
  return out;
}

parsed<domain::transaction>
parse_ack_batch(const http_call& call, const limits& bounds, id_source& ids) {
  auto body = read_object(call);
  if (!body.problem.empty())
    return plain_error(errc::bad_body, body.problem);
  auto root = body.document->root();
  auto list = read_objects(root, "acknowledgments");
  if (!list.present)
    return plain_error(errc::bad_request, "acknowledgments is required");
  if (!list.problem.empty())
    return plain_error(errc::bad_request, list.problem);
  fields top{root, {}};
  read_answer(top, call);
  auto group = top.optional_text("consumerGroup").value_or(std::string{});
  if (top.failed())
    return plain_error(errc::bad_request, top.why().message);
  if (group.empty())
    group = domain::queue_mode_group;
  if (list.elements.empty() && call.answer_as)
    return render_counts(domain::transaction{}, domain::transaction_reply{});
  if (list.elements.empty())
    return rendered{200, "[]", {}};
  auto out = empty_call(call, ids);
  out.acks.reserve(list.elements.size());
  problem why;
  for (size_t i = 0; i < list.elements.size(); ++i) {
    out.acks.push_back(
      read_ack(list.elements[i], {"acknowledgments", i}, group, bounds, why));
    if (!why.message.empty())
      return plain_error(errc::bad_request, why.message);
  }
  return out;
}

[[gnu::flatten]] rendered render_ack(const domain::transaction& asked,
                                     const domain::transaction_reply& reply) {
  if (reply.reason == domain::refusal::internal)
    return refused_call(reply);
  // A call that was refused as a whole (an entry too large) acked nothing.
  domain::ack_result refused;
  refused.error = refusal_text(reply);
  bool whole = reply.reason == domain::refusal::none &&
               reply.acks.size() == asked.acks.size();
  json_writer out{asked.acks.size() * 160 + 16};
  out.begin_array();
  for (size_t i = 0; i < asked.acks.size(); ++i) {
    const auto& result = whole ? reply.acks[i] : refused;
    out.begin_object()
      .number("index", i)
      .text("transactionId", asked.acks[i].transaction_id)
      .boolean("success", result.success)
      .text_or_null("error", result.error);
    if (!result.success)
      out.text("code", whole ? domain::ack_rejection::code_of(result.error)
                             : to_string(reply.reason));
    out.boolean("leaseReleased", result.lease_released)
      .boolean("dlq", result.dlq)
      .boolean("noop", result.noop)
      .number("alsoCompleted", result.also_completed)
      .end_object();
  }
  out.end_array();
  return {200, out.take(), {}};
}

} // namespace queen::net
