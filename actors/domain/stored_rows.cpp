#include "actors/domain/stored_rows.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/tally.hpp"

namespace queen::domain {

#define STORED_ROW(Row, decode)                                                \
  template <>                                                                  \
  Row stored_row<Row>(std::string_view bytes) {                                \
    auto decoded = decode(bytes);                                              \
    if (!decoded)                                                              \
      throw persistence::read_failure{decoded.reason()};                       \
    return std::move(*decoded);                                                \
  }

STORED_ROW(queue_record, decode_queue)
STORED_ROW(partition_row, decode_partition)
STORED_ROW(cursor_record, decode_cursor)
STORED_ROW(group_record, decode_group)
STORED_ROW(dead_letter_row, decode_dead_letter)
STORED_ROW(kv_row, decode_kv)
STORED_ROW(timer_record, decode_timer)
STORED_ROW(namespace_row, decode_namespace)
STORED_ROW(trace_row, decode_trace)
STORED_ROW(trace_location, decode_trace_location)
STORED_ROW(outcome_row, decode_outcome)
STORED_ROW(fence_row, decode_fence)
STORED_ROW(lease_row, decode_lease)
STORED_ROW(queue_address, decode_queue_address)
STORED_ROW(queue_accounts, decode_accounts)
STORED_ROW(flow_policy, decode_flow)
STORED_ROW(rewrite_progress, decode_rewrite_progress)
STORED_ROW(queue_tally, decode_tally)
STORED_ROW(uint64_t, decode_number)

#undef STORED_ROW

void decrypt_texts(cursor_record& row, const persistence::store& store) {
  decrypt_error_text(row.last_error, store.payload_key);
  if (row.end)
    decrypt_error_text(row.end->error, store.payload_key);
}

void decrypt_texts(dead_letter_row& row, const persistence::store& store) {
  decrypt_error_text(row.error, store.payload_key);
  decrypt_payload(row.headers, store.payload_key);
}

void decrypt_texts(timer_record& row, const persistence::store& store) {
  decrypt_error_text(row.last_error, store.payload_key);
  decrypt_payload(row.headers, store.payload_key);
}

} // namespace queen::domain
