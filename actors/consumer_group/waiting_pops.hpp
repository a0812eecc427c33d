// The open pops of a consumer group, indexed by what each waits for, so that an
// event evaluates only the pops that it can serve. Pure.

#pragma once

#include "actors/domain/ids.hpp"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace queen::actors {

using ticket_id = uint64_t; // one pop in this consumer group

struct pop_limits {
  uint32_t batch = 1;                  // messages left in the pop's budget
  uint32_t partitions = 1;             // partitions that it may still claim
  uint64_t bytes = 1;                  // payload bytes left in its budget
  uint32_t per_partition = UINT32_MAX; // messages from one partition
  bool wait = false;
  bool leases = true;           // false: autoAck
  domain::time_us deadline = 0; // parked until then
  // For a pop of one partition: its name, and its id if it exists.
  std::optional<std::string> name;
  std::optional<domain::partition_id> only;

  bool is_full() const { return batch == 0 || partitions == 0 || bytes == 0; }
  bool awaits_creation() const { return name && !only; }
};

class waiting_pops {
public:
  enum class phase : uint8_t { seeking, claiming, ending };
  struct ticket {
    pop_limits limits;
    uint32_t granted = 0;
    uint32_t open_claims = 0;
    uint64_t claim_bytes_max = 1; // of those that were granted
    uint32_t skips = 0;           // that have not applied yet
    phase state = phase::claiming;
    /// The last claim that had begun when a limit first held this pop back.
    std::optional<uint64_t> held_after_claim = std::nullopt;
    std::set<domain::partition_id> found_busy = {}; // since its first grant
  };

  void add(ticket_id id, pop_limits limits);
  void remove(ticket_id id);
  /// Null if the pop is not open.
  ticket* find(ticket_id id);
  ticket& at(ticket_id id) { return tickets_.at(id); }
  /// Only seeking pops are indexed and evaluated.
  void set_phase(ticket_id id, phase next);
  bool is_parked(ticket_id id) const;
  size_t size() const { return tickets_.size(); }

  // -- pops of one partition --------------------------------------------------

  /// The partition with this name exists, perhaps after an earlier one was
  /// removed.
  void bind(const std::string& name, domain::partition_id partition);
  /// No partition exists any more.
  void unbind_all();
  std::vector<std::string> unknown_names() const;
  bool awaits(const std::string& name) const { return unknown_.contains(name); }
  bool is_named(const std::string& name) const { return named_.contains(name); }
  bool is_pinned(domain::partition_id id) const { return pinned_.contains(id); }

  // -- pops of any partition, oldest first ------------------------------------

  const std::set<ticket_id>& seekers() const { return seekers_; }
  const std::set<ticket_id>& auto_ack_seekers() const {
    return auto_ack_seekers_;
  }
  /// Whether any pop seeks among existing partitions.
  bool any_seeking() const { return !seekers_.empty() || !pinned_.empty(); }

  // -- evaluation -------------------------------------------------------------

  /// A held pop is evaluated whenever a flow limit may have opened.
  void set_held(ticket_id id, bool held);
  bool any_held() const { return !held_.empty(); }
  void reconsider(ticket_id id);
  void reconsider_pinned(domain::partition_id partition);
  /// The held pops, and those with a deadline up to `until`.
  void reconsider_due(domain::time_us until);
  void reconsider_all();
  std::optional<ticket_id> take_reconsidered();
  std::optional<domain::time_us> first_deadline() const;

private:
  void index(ticket_id id, const pop_limits& limits);
  void unindex(ticket_id id, const pop_limits& limits);
  void rebind(ticket_id id, std::optional<domain::partition_id> partition);

  std::map<ticket_id, ticket> tickets_;
  // A seeking pop is in exactly one of these three.
  std::set<ticket_id> seekers_;
  std::map<domain::partition_id, std::set<ticket_id>> pinned_;
  std::map<std::string, std::set<ticket_id>> unknown_;
  std::set<ticket_id> auto_ack_seekers_;             // a subset of `seekers_`
  std::map<std::string, std::set<ticket_id>> named_; // in any phase
  std::set<std::pair<domain::time_us, ticket_id>> deadlines_;
  std::set<ticket_id> held_, reconsidered_;
};

} // namespace queen::actors
