// What a committed transaction did, reduced to what the counters add. A run is
// a sequence of consecutive items with the same target.

#pragma once

#include "actors/domain/replies.hpp"

#include <boost/container/small_vector.hpp>

namespace queen::net {

struct push_run {
  std::string queue;
  uint64_t stored = 0; // without duplicates
};

struct timer_run {
  std::string queue;
  uint64_t scheduled = 0;
  uint64_t fired = 0; // by the client, which pushed their messages
};

struct ack_run {
  domain::partition_id partition = 0;
  /// The command does not name it, so `facts_of` leaves it empty.
  std::string queue;
  std::string group;
  std::optional<domain::uuid> lease;
  uint64_t acked = 0, failed = 0, dead_letters = 0;
  std::optional<std::string> last_error; // truncated
  bool released = false;                 // never known for a short reply
};

struct transaction_facts {
  domain::uuid tenant;
  bool is_transaction = false; // and not a plain push or ack
  bool has_writes = false;     // and does not only read keys or locks
  boost::container::small_vector<push_run, 2> pushes;
  boost::container::small_vector<timer_run, 1> timers;
  boost::container::small_vector<ack_run, 1> acks;

  size_t runs() const { return pushes.size() + timers.size() + acks.size(); }
};

/// Empty unless this request committed the transaction. Short replies have only
/// totals, which are attributed to the first ack.
std::optional<transaction_facts>
facts_of(const domain::transaction& command,
         const domain::transaction_reply& reply);

} // namespace queen::net
