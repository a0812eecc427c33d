// Annotations that applications attach to messages.

#pragma once

#include "actors/domain/ids.hpp"

#include <string>
#include <vector>

namespace queen::domain {

/// An application's annotation of a message.
struct trace {
  uuid id;
  partition_id partition = 0;
  std::string transaction_id;
  std::string group{queue_mode_group};
  std::string event_type{"info"};
  std::vector<std::string> names;
  slice data; // JSON text
  // Their names when the trace was added.
  std::string queue, partition_name;
};
struct add_trace {
  uuid tenant;
  trace record;
  std::string principal = {};
};
template <class Codec>
void describe(Codec& field, add_trace& x) {
  field(x.tenant);
  field(x.record);
  field.since(9, x.principal);
}

} // namespace queen::domain
