// The raft entry:
//
//   format level (1)  stamp (8)  request id (16)  principal (from level 9)
//   effect count  [0xff  clock offset (8); from level 10]
//   each effect: its number (1; operations.def), its fields

#include "actors/domain/effects.hpp"

#include "actors/domain/entry_header.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/record_codec.hpp"

#include <algorithm>

namespace queen::domain {

// Not in the unnamed namespace: write_fields finds them by their argument.
template <class Codec>
void describe(Codec& field, put_queue& x) {
  describe(field, x.queue);
  field(x.ensure);
}

template <class Codec>
void describe(Codec& field, ensure_partition& x) {
  field(x.queue);
  field(x.partition);
  field(x.name);
}

[[gnu::flatten]] static void describe(field_writer& out, append& x) {
  out(x.queue);
  out(x.partition);
  out.number(x.messages.size());
  for (const auto& message : x.messages)
    write_message(out, message, !message.transaction_id.empty());
}

static void describe(field_reader& in, append& x) {
  in(x.queue);
  in(x.partition);
  uint64_t count = in.number();
  if (count > in.left() / message_bytes_min)
    return in.fail();
  x.messages.resize(count);
  for (auto& message : x.messages) {
    message_fields read = read_message(in);
    // An id that is there is not empty: empty means minted.
    if ((read.flags & message_flag::transaction_id) &&
        read.transaction_id.empty())
      in.fail();
    message.message_id = read.message_id;
    message.transaction_id = read.transaction_id;
    message.trace_id = read.trace_id;
    message.producer_sub = read.producer_sub;
    message.payload = in.share(read.payload);
    message.headers = read.headers;
    message.replay_of = read.replay_of;
  }
}

static void describe(level_finder& finder, append& x) {
  for (const auto& message : x.messages) {
    if (!message.headers.empty())
      finder.require(3);
    if (!message.replay_of.empty())
      finder.require(7);
  }
}

template <class Codec>
void describe(Codec& field, put_cursor& x) {
  field(x.queue);
  field(x.partition);
  field(x.group);
  describe(field, x.cursor);
  field(x.closed_lease);
  field.since(10, x.unfenced);
}

template <class Codec>
void describe(Codec& field, file_dead_letter& x) {
  field(x.id);
  field(x.queue);
  field(x.partition);
  field(x.group);
  field(x.offset);
  field(x.retries);
  field(x.error);
  field.since(7, x.keeps_origin);
}

template <class Codec>
void describe(Codec& field, put_group& x) {
  field(x.tenant);
  describe(field, x.group);
}

template <class Codec>
void describe(Codec& field, put_kv& x) {
  field(x.tenant);
  field(x.ns);
  field(x.key);
  field(x.value);
  field(x.version);
  field(x.expires_at);
  field.since(3, x.renewed);
}

template <class Codec>
void describe(Codec& field, erase_kv& x) {
  field(x.tenant);
  field(x.ns);
  field(x.key);
  field(x.version);
}

template <class Codec>
void describe(Codec& field, put_timer& x) {
  field(x.tenant);
  describe(field, x.timer);
}

template <class Codec>
void describe(Codec& field, erase_timer& x) {
  field(x.tenant);
  field(x.queue);
  field(x.timer_key);
}

template <class Codec>
void describe(Codec& field, file_timer_dead_letter& x) {
  field(x.tenant);
  field(x.id);
  field(x.queue);
  describe(field, x.timer);
}

template <class Codec>
void describe(Codec& field, erase_queue& x) {
  field(x.tenant);
  field(x.queue);
  field(x.name);
  field.since(11, x.keeps_groups);
}

template <class Codec>
void describe(Codec& field, trim_partition& x) {
  field(x.queue);
  field(x.partition);
  field(x.upto);
  field(x.rows_from);
  field(x.next);
  field(x.list_at);
  field.since(7, x.erased_bytes);
  field.since(10, x.newest_at);
}

template <class Codec>
void describe(Codec& field, end_rows& x) {
  field(x.limit);
}

template <class Codec>
void describe(Codec& field, end_lease& x) {
  field(x.lease);
  field(x.partition);
}

template <class Codec>
void describe(Codec& field, put_outcome& x) {
  field(x.encoded_reply);
  field(x.appends);
  field.since(2, x.fingerprint);
  field.since(4, x.ends_at);
  field.since(9, x.key);
}

// The answer was written before, at a level of its own.
static void describe(level_finder& finder, put_outcome& x) {
  if (!x.encoded_reply.view.empty())
    finder.require(static_cast<format_level>(x.encoded_reply.view.front()));
  finder.since(2, x.fingerprint);
  finder.since(4, x.ends_at);
  finder.since(9, x.key);
}

template <class Codec>
void describe(Codec& field, erase_cursor& x) {
  field(x.queue);
  field(x.partition);
  field(x.group);
  field(x.closed_lease);
}

template <class Codec>
void describe(Codec& field, change_group& x) {
  field(x.tenant);
  field(x.group);
  field(x.erased);
}

template <class Codec>
void describe(Codec& field, erase_dead_letters& x) {
  field(x.dead_letters);
}

template <class Codec>
void describe(Codec& field, put_trace& x) {
  field(x.tenant);
  field(x.record);
  field(x.ends_at);
}

template <class Codec>
void describe(Codec& field, watch_space& x) {
  field(x.tenant);
  field(x.ns);
  field(x.version);
  field(x.forgotten);
  field(x.until);
  field(x.limit);
  field(x.deleted);
}

template <class Codec>
void describe(Codec& field, check_payload_key& x) {
  field(x.sealed);
}

template <class Codec>
void describe(Codec&, encrypt_all&) {}

template <class Codec>
void describe(Codec& field, rewritten_value& x) {
  field(x.row_key);
  field(x.version);
  field(x.value);
}

template <class Codec>
void describe(Codec& field, rewrite_values& x) {
  field(x.values);
  field(x.progress);
}

template <class Codec>
void describe(Codec&, expire_outcomes&) {}

template <class Codec>
void describe(Codec& field, raise_fence& x) {
  field(x.id);
  field(x.scope);
  field(x.rank);
  field(x.ends_at);
}

template <class Codec>
void describe(Codec& field, record_clock_lag& x) {
  field(x.lag_us);
}

template <class Codec>
void describe(Codec& field, skip_versions& x) {
  field(x.from);
  field.since(10, x.cluster);
  field.since(10, x.recovery);
}

template <class Codec>
void describe(Codec& field, put_flow& x) {
  field(x.queue);
  field(x.group);
  field(x.policy);
}

template <class Codec>
void describe(Codec& field, survey_queue& x) {
  field(x.queue);
}

template <class Codec>
void describe(Codec& field, tally_queue& x) {
  field(x.queue);
}

template <class Codec>
void describe(Codec& field, cancel_messages& x) {
  field(x.queue);
  field(x.partition);
  field(x.end);
}

template <class Codec>
void describe(Codec& field, idle_partition& x) {
  field(x.id);
  field(x.name);
  field(x.next);
}

template <class Codec>
void describe(Codec& field, erase_partitions& x) {
  field(x.tenant);
  field(x.queue);
  field(x.partitions);
}

template <class Codec>
void describe(Codec& field, name_cluster& x) {
  field(x.id);
}

namespace {

// Precedes a clock offset, before the first effect. No effect has this number.
constexpr uint8_t clock_offset_tag = 0xff;

int64_t read_clock_offset(field_reader& in, std::string_view bytes) {
  if (in.level() < entry_header::clock_offset_level || in.left() == 0 ||
      static_cast<uint8_t>(bytes[in.position()]) != clock_offset_tag)
    return 0;
  in.byte();
  return in.fixed<int64_t>();
}

size_t expected_bytes(const effect& what) {
  if (auto* messages = std::get_if<append>(&what)) {
    size_t bytes = 32;
    for (const auto& message : messages->messages)
      bytes += message_bytes_max(message);
    return bytes;
  }
  if (auto* kv = std::get_if<put_kv>(&what))
    return 64 + kv->ns.size() + kv->key.size() + kv->value.view.size();
  if (auto* timer = std::get_if<put_timer>(&what))
    return 256 + timer->timer.payload.view.size();
  return 160;
}

} // namespace

format_level level_needed(const log_entry& what) {
  level_finder finder;
  for (const auto& one : what.effects)
    finder.alternative(one);
  return finder.required_level();
}

std::string encode(const log_entry& entry) {
  return encode_with_offset(entry, 0);
}

std::string encode_with_offset(const log_entry& entry,
                               int64_t clock_offset_us) {
  size_t bytes = 64 + entry.principal.size();
  for (const auto& what : entry.effects)
    bytes += expected_bytes(what);
  // The estimate is generous, so a smaller entry usually fits inline.
  constexpr size_t inline_estimate_max = 2048;
  field_writer out{bytes > inline_estimate_max ? bytes : 0, entry.level};
  out.byte(entry.level);
  out(entry.stamp);
  out.id(entry.request_id);
  out.since(applies_from::principal, entry.principal);
  out.number(entry.effects.size());
  if (clock_offset_us != 0 && entry.level >= entry_header::clock_offset_level) {
    out.byte(clock_offset_tag);
    out.fixed(clock_offset_us);
  }
  for (const auto& what : entry.effects)
    out.alternative(what);
  return out.done();
}

result<entry_header> decode_entry_header(std::string_view bytes) {
  field_reader in{bytes};
  in.read_level();
  entry_header header;
  header.level = in.level();
  in(header.stamp);
  in.id();
  if (header.level >= applies_from::principal)
    in.text();
  in.number();
  header.clock_offset_us = read_clock_offset(in, bytes);
  if (!in.good())
    return error{errc::damaged, "an entry of the log is invalid"};
  return header;
}

result<log_entry> decode_entry(std::shared_ptr<const std::string> bytes) {
  field_reader in{*bytes, bytes};
  in.read_level();
  if (in.newer())
    return error{errc::format_newer,
                 "raft entry of format level " + std::to_string(in.level())};
  auto damaged = [&] {
    return error{errc::damaged,
                 "raft entry of " + std::to_string(bytes->size()) +
                   " bytes, near byte " + std::to_string(in.position())};
  };
  log_entry entry;
  entry.level = in.level();
  in(entry.stamp);
  in(entry.request_id);
  in.since(applies_from::principal, entry.principal);
  uint64_t count = in.number();
  read_clock_offset(in, *bytes);
  if (!in.good() || count > in.left())
    return damaged();
  // An effect takes a hundred times more memory than its shortest encoding, so
  // a count is not believed beyond what entries usually hold.
  entry.effects.reserve(std::min<uint64_t>(count, 256));
  for (uint64_t i = 0; i < count && in.good(); ++i)
    in.alternative(entry.effects.emplace_back());
  if (!in.done())
    return damaged();
  return entry;
}

} // namespace queen::domain
