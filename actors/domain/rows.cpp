#include "actors/domain/rows.hpp"

#include "actors/domain/record_codec.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/domain/tally.hpp"

namespace queen::domain {

template <class Codec>
void describe(Codec& field, reader_mark& x) {
  field(x.consumed);
  field(x.delivered);
  field(x.has_cursor);
  field(x.has_released);
  field(x.has_lease);
  field.choice(x.outcome, job_status::skipped);
  field(x.held_until);
  field(x.pending_since);
}

template <class Codec>
void describe(Codec& field, tally_sums& x) {
  field(x.pending);
  field(x.behind);
  field(x.cursors);
  field(x.acked);
  field(x.leases);
  for (auto& count : x.jobs)
    field(count);
}

template <class Codec>
void describe(Codec& field, tally_reader& x) {
  field(x.group);
  field(x.start.mode);
  field(x.start.since_index);
  field(x.start.from);
  field(x.sums);
}

template <class Codec>
void describe(Codec& field, queue_tally& x) {
  field(x.queue);
  field.choice(x.phase, tally_phase::too_many_readers);
  field(x.uncounted_from);
  field(x.uncounted_end);
  field(x.has_readers);
  field(x.partitions);
  field(x.retained);
  field(x.removed);
  field(x.unread);
  field(x.slowest);
  field(x.readers);
}

template <class Codec>
void describe(Codec& field, partition_row& x) {
  field(x.name);
  field(x.log_start);
  field(x.rows_from);
  field(x.next);
  field(x.last_at);
  field(x.last_index);
  field(x.listed);
  field.since(7, x.stored_bytes);
  field.since(7, x.dead_letters);
  field.since(7, x.listed_idle);
  field.since(8, x.cancelled_end);
  if (x.cancelled_end != 0)
    field.since(8, x.cancelled_at);
  field.since(8, x.marks);
}

template <class Codec>
void describe(Codec& field, queue_accounts& x) {
  field(x.counts_bytes);
  field(x.stored_bytes);
  field(x.counted_from_index);
  field(x.surveyed_end);
  field(x.appends_from);
  field(x.lists_idle);
  field(x.dead_letters_from);
  field(x.partitions_from);
}

template <class Codec>
void describe(Codec& field, dead_letter_row& x) {
  field(x.id);
  field(x.partition);
  field(x.partition_name);
  field(x.group);
  field(x.transaction_id);
  field(x.error);
  field(x.message_id);
  field(x.retries);
  field(x.failed_at);
  field(x.payload);
  field.since(3, x.headers);
  field.since(3, x.offset);
  field.since(7, x.trace_id);
  field.since(7, x.pushed_at);
  field.since(7, x.replay_of);
}

template <class Codec>
void describe(Codec& field, replay_origin& x) {
  field(x.message_id);
  field(x.transaction_id);
  field(x.pushed_at);
  field(x.group);
  field(x.own_group_only);
  field(x.newer_from);
  field.since(inbox_conflict_level, x.inbox_conflict);
}

template <class Codec>
void describe(Codec& field, kv_row& x) {
  field(x.value);
  field(x.version);
  field(x.expires_at);
  field(x.created_at);
  field(x.updated_at);
  field.since(3, x.renewed);
}

template <class Codec>
void describe(Codec& field, namespace_row& x) {
  field(x.until);
  field(x.forgotten);
  field(x.next);
}

template <class Codec>
void describe(Codec& field, trace_row& x) {
  field(x.record);
  field(x.created_at);
}

template <class Codec>
void describe(Codec& field, trace_location& x) {
  field(x.partition);
  field(x.txn_hash);
}

template <class Codec>
void describe(Codec& field, lease_row& x) {
  field(x.queue);
  field(x.group);
  field(x.tenant);
}

template <class Codec>
void describe(Codec& field, outcome_row& x) {
  field(x.encoded_reply);
  field(x.appends);
  field(x.firsts);
  field.since(2, x.fingerprint);
}

template <class Codec>
void describe(Codec& field, fence_row& x) {
  field(x.rank);
  field(x.ends_at);
}

template <class Codec>
void describe(Codec& field, queue_address& x) {
  field(x.tenant);
  field(x.name);
}

namespace {

// The first byte of every row's value is the level at which it was written.
template <class Row>
std::string encode_row(const Row& row, format_level level, size_t expected) {
  field_writer out{expected, level};
  out.byte(level);
  write_fields(out, row);
  return out.done();
}

template <class Row>
result<Row> decode_row(std::string_view bytes, const char* what) {
  field_reader in{bytes};
  in.read_level();
  if (in.newer())
    return error{errc::format_newer, std::string{what} +
                                       " row of format level " +
                                       std::to_string(in.level())};
  Row row;
  describe(in, row);
  if (!in.done())
    return error{errc::damaged, std::string{what} + " row of " +
                                  std::to_string(bytes.size()) + " bytes"};
  return row;
}

} // namespace

template <class Row>
[[gnu::flatten]] persistence::row_buffer encode_inline(const Row& row,
                                                       format_level level) {
  field_writer out{0, level};
  out.byte(level);
  write_fields(out, row);
  return out.bytes();
}
template persistence::row_buffer encode_inline(const partition_row&,
                                               format_level);
template persistence::row_buffer encode_inline(const cursor_record&,
                                               format_level);
template persistence::row_buffer encode_inline(const lease_row&, format_level);
template persistence::row_buffer encode_inline(const kv_row&, format_level);
template persistence::row_buffer encode_inline(const timer_record&,
                                               format_level);

std::string encode(const queue_record& row, format_level level) {
  return encode_row(
    row, level, 96 + row.name.size() + row.name_space.size() + row.task.size());
}

std::string encode(const partition_row& row, format_level level) {
  return encode_row(row, level, 48 + row.name.size() + 32 * row.marks.size());
}

std::string encode(const cursor_record& row, format_level level) {
  return encode_row(row, level, 96);
}

std::string encode(const group_record& row, format_level level) {
  return encode_row(row, level, 48 + row.queue.size() + row.group.size());
}

std::string encode(const dead_letter_row& row, format_level level) {
  return encode_row(row, level,
                    96 + row.partition_name.size() + row.group.size() +
                      row.transaction_id.size() + row.error.size() +
                      row.payload.size() + row.headers.size());
}

std::string encode(const kv_row& row, format_level level) {
  return encode_row(row, level, 48 + row.value.size());
}

std::string encode(const timer_record& row, format_level level) {
  return encode_row(row, level,
                    96 + row.queue.size() + row.timer_key.size() +
                      row.partition.size() + row.txn.size() +
                      row.last_error.size() + row.payload.view.size() +
                      row.headers.size());
}

std::string encode(const namespace_row& row, format_level level) {
  return encode_row(row, level, 32);
}

std::string encode(const trace_row& row, format_level level) {
  return encode_row(row, level, 256 + row.record.data.view.size());
}

std::string encode(const trace_location& row, format_level level) {
  return encode_row(row, level, 24);
}

std::string encode(const lease_row& row, format_level level) {
  return encode_row(row, level, 48 + row.group.size());
}

std::string encode(const fence_row& row, format_level level) {
  return encode_row(row, level, 24);
}

std::string encode(const outcome_row& row, format_level level) {
  return encode_row(row, level,
                    32 + row.encoded_reply.size() + 2 * row.appends.size() +
                      4 * row.firsts.size());
}

std::string encode(const queue_address& row, format_level level) {
  return encode_row(row, level, 32 + row.name.size());
}

std::string encode(const queue_accounts& row, format_level level) {
  return encode_row(row, level, 96);
}

std::string encode(const flow_policy& row, format_level level) {
  return encode_row(row, level, 64 + 48 * row.keys.size());
}

std::string encode(const queue_tally& row, format_level level) {
  return encode_row(row, level, 256 + 96 * row.readers.size());
}

std::string encode(const rewrite_progress& row, format_level level) {
  return encode_row(row, level, 48 + row.next.size());
}

result<rewrite_progress> decode_rewrite_progress(std::string_view bytes) {
  return decode_row<rewrite_progress>(bytes, "rewrite progress");
}

result<queue_tally> decode_tally(std::string_view bytes) {
  return decode_row<queue_tally>(bytes, "queue tally");
}

result<queue_accounts> decode_accounts(std::string_view bytes) {
  return decode_row<queue_accounts>(bytes, "queue accounts");
}

result<flow_policy> decode_flow(std::string_view bytes) {
  return decode_row<flow_policy>(bytes, "flow policy");
}

result<queue_record> decode_queue(std::string_view bytes) {
  return decode_row<queue_record>(bytes, "queue");
}

result<partition_row> decode_partition(std::string_view bytes) {
  return decode_row<partition_row>(bytes, "partition");
}

result<cursor_record> decode_cursor(std::string_view bytes) {
  return decode_row<cursor_record>(bytes, "cursor");
}

result<group_record> decode_group(std::string_view bytes) {
  return decode_row<group_record>(bytes, "group");
}

result<dead_letter_row> decode_dead_letter(std::string_view bytes) {
  return decode_row<dead_letter_row>(bytes, "dead letter");
}

result<kv_row> decode_kv(std::string_view bytes) {
  return decode_row<kv_row>(bytes, "kv");
}

result<timer_record> decode_timer(std::string_view bytes) {
  return decode_row<timer_record>(bytes, "timer");
}

result<namespace_row> decode_namespace(std::string_view bytes) {
  return decode_row<namespace_row>(bytes, "space");
}

result<trace_row> decode_trace(std::string_view bytes) {
  return decode_row<trace_row>(bytes, "trace");
}

result<trace_location> decode_trace_location(std::string_view bytes) {
  return decode_row<trace_location>(bytes, "trace name");
}

result<lease_row> decode_lease(std::string_view bytes) {
  return decode_row<lease_row>(bytes, "lease");
}

result<fence_row> decode_fence(std::string_view bytes) {
  return decode_row<fence_row>(bytes, "fence");
}

result<outcome_row> decode_outcome(std::string_view bytes) {
  return decode_row<outcome_row>(bytes, "outcome");
}

result<queue_address> decode_queue_address(std::string_view bytes) {
  return decode_row<queue_address>(bytes, "queue address");
}

std::string encode(const replay_origin& origin) {
  return encode_row(
    origin, origin.inbox_conflict ? inbox_conflict_level : replay_origin_level,
    48 + origin.transaction_id.size() + origin.group.size());
}

result<replay_origin> decode_replay_origin(std::string_view bytes) {
  return decode_row<replay_origin>(bytes, "replay origin");
}

// The same at every level.
std::string encode_number(uint64_t value) {
  field_writer out{9};
  out.byte(first_level);
  out.fixed(value);
  return out.done();
}

result<uint64_t> decode_number(std::string_view bytes) {
  field_reader in{bytes};
  in.read_level();
  if (in.newer())
    return error{errc::format_newer,
                 "number row of format level " + std::to_string(in.level())};
  auto value = in.fixed<uint64_t>();
  if (!in.done())
    return error{errc::damaged,
                 "number row of " + std::to_string(bytes.size()) + " bytes"};
  return value;
}

} // namespace queen::domain
