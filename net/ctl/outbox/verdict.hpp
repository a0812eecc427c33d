// Classifies the broker's response to a batch. A pure function.

#pragma once

#include "net/sdk/cpp/connection.hpp"

#include <set>

namespace queen::ctl::outbox {

struct verdict {
  enum kind : uint8_t {
    committed,
    fenced, // the checkpoint has changed
    duplicate,
    queue_full,
    queue_missing, // and the token may not create it as defined
    scope_denied,  // for a queue, or for the checkpoint
    invalid,       // a row, the checkpoint, or the size of the request
    proxy_refusal, // a 400 or 413 that is not the broker's own
    failed         // anything else; the batch may have committed
  };
  kind outcome = failed;
  int64_t version = 0; // of the committed checkpoint
  std::optional<int64_t> failed_index = {};
  std::string queue = {}; // the full one
  /// The committed timer operations that scheduled nothing, because their job
  /// is already in its queue.
  std::set<int64_t> duplicate_timers = {};
};

verdict verdict_of(const client::response& response);

} // namespace queen::ctl::outbox
