// Reads by offset, which need no consumer group.

#pragma once

#include "actors/domain/resources/messages.hpp"

#include <string>
#include <vector>

namespace queen::domain {

struct fetch_entry {
  std::string queue, partition;
  offset_t offset = 0;
  uint32_t max_bytes = 1 << 20;
};
template <class Codec>
void describe(Codec& field, fetch_entry& x) {
  field(x.queue);
  field(x.partition);
  field(x.offset);
  field(x.max_bytes);
}

struct fetch {
  static constexpr bool repeatable_read = true;
  static constexpr bool read_only = true;
  uuid tenant;
  std::vector<fetch_entry> entries;
  uint32_t max_wait_ms = 0;
  uint32_t min_bytes = 1;

  uint32_t wait_ms() const { return max_wait_ms; }
  void set_wait_ms(uint32_t ms) { max_wait_ms = ms; }
};
template <class Codec>
void describe(Codec& field, fetch& x) {
  field(x.tenant);
  field(x.entries);
  field(x.max_wait_ms);
  field(x.min_bytes);
}

struct fetched_entry {
  std::string queue, partition;
  std::vector<message_view> records;
  offset_t high_watermark = 0, log_start = 0;
  std::string error; // empty: none
};
template <class Codec>
void describe(Codec& field, fetched_entry& x) {
  field(x.queue);
  field(x.partition);
  field(x.records);
  field(x.high_watermark);
  field(x.log_start);
  field(x.error);
}

struct fetch_reply {
  std::vector<fetched_entry> entries;
};
template <class Codec>
void describe(Codec& field, fetch_reply& x) {
  field(x.entries);
}

struct fetch_offset_entry {
  std::string queue, partition;
  time_us at = 0;
};
template <class Codec>
void describe(Codec& field, fetch_offset_entry& x) {
  field(x.queue);
  field(x.partition);
  field(x.at);
}

struct fetch_offsets {
  static constexpr bool read_only = true;
  uuid tenant;
  std::vector<fetch_offset_entry> entries;
};
template <class Codec>
void describe(Codec& field, fetch_offsets& x) {
  field(x.tenant);
  field(x.entries);
}

struct fetched_offset {
  std::string queue, partition;
  offset_t offset = 0;
  std::string error;
};
template <class Codec>
void describe(Codec& field, fetched_offset& x) {
  field(x.queue);
  field(x.partition);
  field(x.offset);
  field(x.error);
}

struct fetch_offsets_reply {
  std::vector<fetched_offset> entries;
};
template <class Codec>
void describe(Codec& field, fetch_offsets_reply& x) {
  field(x.entries);
}

} // namespace queen::domain
