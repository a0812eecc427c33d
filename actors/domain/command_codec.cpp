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
