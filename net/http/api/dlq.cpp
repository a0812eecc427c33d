#include "net/http/api/dlq.hpp"

#include "actors/query/dead_letters.hpp"
#include "net/http/api/headers.hpp"
#include "net/http/api/replay_of.hpp"

namespace queen::net {

namespace {

namespace browse = actors::browse;

void write_letter(json_writer& out,
                  const browse::dead_letter_page::letter& letter,
                  bool payload) {
  auto& row = letter.row;
  out.begin_object()
    .id("id", row.id)
    .id_or_null("messageId", row.message_id)
    .text("transactionId", row.transaction_id)
    .text("queue", letter.queue)
    .text("partition", row.partition_name)
    .digits("partitionId", row.partition)
    .key("offset");
  if (row.offset)
    out.number(*row.offset);
  else
    out.null();
  out.text("consumerGroup", row.group)
    .text_or_null("errorMessage", row.error)
    .number("retryCount", row.retries)
    .time("createdAt", row.failed_at)
    .time("failedAt", row.failed_at);
  out.id_or_null("traceId", row.trace_id.value_or(domain::uuid{}));
  if (payload)
    out.raw("data", row.payload).raw("payload", row.payload);
  write_headers(out, row.headers);
  write_replay_of(out, row.replay_of);
  out.end_object();
}

rendered write_page(const browse::dead_letter_page& page,
                    const browse::dead_letter_filter& filter, bool payload) {
  for (auto& letter : page.letters)
    if (payload && !letter.readable)
      return plain_error(errc::internal,
                         "cannot decrypt dead letter " +
                           to_string(letter.row.id) +
                           ": QUEEN_ENCRYPTION_KEY is missing or wrong");
  size_t bytes = 256;
  for (auto& letter : page.letters)
    bytes += 600 + 2 * letter.row.payload.size() + letter.row.error.size();
  json_writer out{bytes};
  out.begin_object().key("messages").begin_array();
  for (auto& letter : page.letters)
    write_letter(out, letter, payload);
  out.end_array()
    .key("pagination")
    .begin_object()
    .number("limit", filter.limit)
    .number("offset", filter.offset);
  // A page that would be too large ends before its limit.
  auto next = filter.offset + page.letters.size();
  if (page.letters.size() < filter.limit && next < page.total)
    out.number("nextOffset", next);
  out.end_object().number("total", page.total).end_object();
  return {200, out.take(), {}};
}

} // namespace

parsed<look> list_dead_letters(const http_call& call) {
  query_reader in{call.query};
  browse::dead_letter_filter filter;
  filter.queue = in.text("queue");
  filter.group = in.text("consumerGroup");
  filter.partition = in.text("partition");
  filter.signature = in.text("signature");
  bool payload = in.boolean("payload").value_or(true);
  filter.from = in.time("from").value_or(filter.from);
  filter.to = in.time("to").value_or(filter.to);
  filter.limit =
    static_cast<size_t>(in.integer("limit", 1, 1000).value_or(100));
  filter.offset =
    static_cast<size_t>(in.integer("offset", 0, UINT32_MAX).value_or(0));
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  return [tenant = call.tenant, filter, payload](const persistence::store& rows,
                                                 domain::time_us) {
    return write_page(browse::dead_letters(rows, tenant, filter), filter,
                      payload);
  };
}

} // namespace queen::net
