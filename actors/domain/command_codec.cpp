// The encoding of a command between nodes:
//
//   format level (1)  number (1; operations.def)  fields
//
// Most field lists are beside their structs. Those here have a format level
// that depends on values.

#include "actors/domain/call_codec.hpp"
#include "actors/domain/cron.hpp"

namespace queen::domain {

template <class Codec>
void describe(Codec& field, timer_op& x) {
  field.choice(x.kind, timer_op_kind::cancel);
  field(x.queue);
  field(x.timer_key);
  field(x.partition);
  field(x.delay_us);
  field(x.txn);
  field(x.message_id);
  field(x.payload);
  field(x.beyond_horizon);
  field(x.payload_too_large);
  field(x.fire);
  field.since(3, x.headers);
  field.since(4, x.recurs);
  field.since(4, x.manual);
  field.since(4, x.next_id);
  field.since(7, x.ensure);
  field.since(7, x.skip);
  field.since(10, x.dedup_id);
  // Whichever node leads later has to parse the stored line.
  if constexpr (std::is_same_v<Codec, level_finder>)
    if (x.recurs && !x.recurs->cron.empty())
      if (auto line = cron_line::parse(x.recurs->cron);
          line && line->uses_extended_syntax())
        field.require(7);
}

template <class Codec>
void describe(Codec& field, option_change& x) {
  field(x.name);
  field(x.reset);
  field(x.number);
  field.since(6, x.text);
  field.since(7, x.real);
}

// What it leaves in the queue's record has to be readable, too.
static void describe(level_finder& finder, option_change& x) {
  if (x.name == "deliveryLimit" && x.number != 0)
    finder.require(3);
  if (x.name == "encryptionEnabled" && x.number != 0)
    finder.require(4); // as what is then pushed
  if (!x.text.empty() || (x.name == "maxQueueSize" && x.number != 0) ||
      (x.name == "retentionSinkHoldMaxSeconds" && x.number != week_seconds &&
       !x.reset))
    finder.require(6);
  const queue_options defaults;
  const std::pair<std::string_view, double> job_options[] = {
    {"unordered", defaults.unordered},
    {"idlePartitionSeconds", defaults.idle_partition_seconds},
    {"retryBackoff", defaults.retry_backoff},
    {"retryDelayMax", defaults.retry_delay_max},
    {"retryJitter", defaults.retry_jitter},
    {"maxStoredBytes", static_cast<double>(defaults.max_stored_bytes)}};
  for (const auto& [name, standard] : job_options)
    if (x.name == name && !x.reset && x.value() != standard)
      finder.require(7);
  finder.since(7, x.real);
}

template <class Codec>
void describe(Codec& field, command& x) {
  field.leveled(x, [&] { field.alternative(x); });
}

template void describe(field_writer&, command&);
template void describe(field_counter&, command&);
template void describe(field_reader&, command&);
template void describe(level_finder&, command&);

format_level level_needed(const command& what) {
  return level_needed<command>(what);
}

std::string encode(const command& what) {
  return encode_whole(what);
}

} // namespace queen::domain
