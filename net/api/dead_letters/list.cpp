// Lists dead letters.

#include "actors/query/dead_letters.hpp"
#include "net/api/messages/headers.hpp"
#include "net/api/messages/replay_of.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

namespace queen::net {

namespace {

namespace queries = actors::queries;

void write_dead_letter(json_writer& out,
                       const queries::dead_letter_page::letter& entry,
                       bool with_payload) {
  auto& row = entry.row;
  out.begin_object()
    .id("id", row.id)
    .id_or_null("messageId", row.message_id)
    .text("transactionId", row.transaction_id)
    .text("queue", entry.queue)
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
  if (with_payload)
    out.raw("data", row.payload).raw("payload", row.payload);
  write_headers(out, row.headers);
  write_replay_of(out, row.replay_of);
  out.end_object();
}

http_response render_dead_letter_page(const queries::dead_letter_page& page,
                                      const queries::dead_letter_filter& filter,
                                      bool with_payload) {
  for (auto& entry : page.letters)
    if (with_payload && !entry.readable)
      return error_response(errc::internal,
                            "cannot decrypt dead letter " +
                              to_string(entry.row.id) +
                              ": QUEEN_ENCRYPTION_KEY is missing or wrong");
  size_t bytes = 256;
  for (auto& entry : page.letters)
    bytes += 600 + 2 * entry.row.payload.size() + entry.row.error.size();
  json_writer out{bytes};
  out.begin_object().key("messages").begin_array();
  for (auto& entry : page.letters)
    write_dead_letter(out, entry, with_payload);
  out.end_array()
    .key("pagination")
    .begin_object()
    .number("limit", filter.limit)
    .number("offset", filter.offset);
  // A page ends before its limit if it would exceed the size bound.
  auto next = filter.offset + page.letters.size();
  if (page.letters.size() < filter.limit && next < page.total)
    out.number("nextOffset", next);
  out.end_object().number("total", page.total).end_object();
  return {200, out.take(), {}};
}

parsed<local_query> list_dead_letters(const request_context& request) {
  query_reader in{request.query};
  queries::dead_letter_filter filter;
  filter.queue = in.text("queue");
  filter.group = in.text("consumerGroup");
  filter.partition = in.text("partition");
  filter.signature = in.text("signature");
  bool with_payload = in.boolean("payload").value_or(true);
  filter.from = in.time("from").value_or(filter.from);
  filter.to = in.time("to").value_or(filter.to);
  filter.limit =
    static_cast<size_t>(in.integer("limit", 1, 1000).value_or(100));
  filter.offset =
    static_cast<size_t>(in.integer("offset", 0, UINT32_MAX).value_or(0));
  TRY(in.status());
  filter.scope = scope_of(request);
  TRY(require_filter(filter.scope, filter.queue, filter.group));
  return [tenant = request.tenant, filter,
          with_payload](const persistence::store& store, domain::time_us) {
    auto page = queries::list_dead_letter_page(store, tenant, filter);
    for (auto& entry : page.letters)
      hide_replay_group(filter.scope, entry.row.replay_of);
    return render_dead_letter_page(page, filter, with_payload);
  };
}

constexpr std::string_view dead_letter_list_schemas = R"(
DeadLetter = {
  id: uuid "the dead letter's id"
  messageId: uuid
  transactionId: text
  queue: text
  partition: text
  partitionId: digits
  offset: int | null
  consumerGroup: text
  errorMessage: text | null
  retryCount: int
  createdAt: time
  failedAt: time
  traceId: uuid | null
  replayOf?: ReplayOf
  data?: any
  payload?: any
  headers: Headers | null
}
)";

constexpr route dead_letter_list_routes[] = {
  {"GET",
   "/api/v1/dlq",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_dead_letters>,
   {.id = "listDeadLetters",
    .summary = "Lists dead letters, newest failure first",
    .query = R"({
     queue?: text "selects only this queue"
     consumerGroup?: text
     partition?: text "selects only this partition"
     signature?: text "an error signature"
     from?: text "earliest failure time"
     to?: text "latest failure time"
     payload?: bool "whether to include payloads"
     limit?: int "default 100, at most 1000"
     offset?: int "the number of results to skip"})",
    .responses = R"(200: {
     messages: [DeadLetter] "dead letters, newest failure first"
     pagination: Page
     total: int "number of matches on all pages"
     nextOffset?: int | null})"}},
};

} // namespace

resource dead_letter_list_resource() {
  return {dead_letter_list_routes, dead_letter_list_schemas};
}

} // namespace queen::net
