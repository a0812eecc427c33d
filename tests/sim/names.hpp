// What kind of actor is ready, and what a trace calls it and the message that
// it is about to handle.

#pragma once

#include <caf/resumable.hpp>

#include <string>

namespace queen::sim {

enum class actor_kind : uint8_t {
  other, // also what is no actor
  tenant_group,
  transaction,
  partition,
  lease,
  consumer_group,
  kv,
  timer_wheel,
  raft,
  log_writer,
  applier,
  query,
  peer_link,
  janitor,
  dead_letter
};
const char* name_of(actor_kind kind);
actor_kind kind_of(const caf::resumable& ready);

/// "raft            run_core"
std::string name_of(caf::resumable& ready);

/// One that a leader loads when it is needed.
bool can_be_loaded_again(actor_kind kind);

/// Whether it reads or writes the rows that requests are planned from.
bool uses_shared_rows(actor_kind kind);

} // namespace queen::sim
