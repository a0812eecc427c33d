// Enforces a consumer group's flow policy on the leader: which deliverable
// partition a pop may claim next, and for how many messages
// (docs/design/runtime.md). Pure, except that it looks up partition names.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/flow/key_table.hpp"
#include "actors/flow/lease_slots.hpp"

#include <functional>

namespace queen::actors {

class flow_control {
public:
  using pop_id = uint64_t;
  using name_lookup = std::function<std::string(domain::partition_id)>;

  /// Without `empty_at`, buckets start full.
  flow_control(const domain::flow_policy& policy,
               std::optional<domain::time_us> empty_at, name_lookup name_of,
               size_t candidates_max);

  const domain::flow_policy& policy() const { return keys_.policy(); }
  /// Returns true if the keys have changed, so that partitions which are not in
  /// memory must be found by a new scan of the queue.
  bool change(const domain::flow_policy& policy, domain::time_us now);

  /// Call before asking for a decision.
  void advance(domain::time_us now) { keys_.advance(now); }
  /// When a limit may open, or a lease must be probed; 0: never.
  domain::time_us next_wakeup() const;
  /// Whether a new instance whose buckets were empty at `empty_at` would make
  /// the same decisions.
  bool is_disposable(domain::time_us empty_at) const;

  // -- candidates -------------------------------------------------------------
  void add_candidate(domain::partition_id partition, domain::time_us since);
  void remove_candidate(domain::partition_id partition);
  /// Leaves a deliverable partition to its key's scan, if older ones of that
  /// key are not in memory either.
  bool defer(domain::partition_id partition);

  struct eviction {
    std::vector<domain::partition_id> partitions;
    /// The lowest id of those that only a scan of the queue finds again.
    std::optional<domain::partition_id> rescan_from;
  };
  /// Chooses candidates to drop, so that `target` remain: the newest of the
  /// keys that have most. The caller must remove them.
  eviction evict(size_t target);

  struct key_scan {
    std::string key, from; // `from` is a partition's name
    size_t rows_max = 0;
  };
  /// The next slice to read for a key that is running out of candidates.
  std::optional<key_scan> next_key_scan() const;
  bool needs_key_scan() const { return keys_.next_refill() != nullptr; }
  /// `found` candidates were added; `next`: none at the end of the key.
  void key_scanned(const std::string& key, std::optional<std::string> next,
                   size_t found);

  // -- decisions --------------------------------------------------------------
  struct choice {
    domain::partition_id partition = 0;
    uint32_t messages_max = 0;
    int64_t priority = 0;
  };
  /// `leases`: the pop takes a lease, and so needs a slot.
  std::optional<choice> choose(bool leases) const;
  /// For a pop of one partition. Precondition: it is a candidate.
  uint32_t allowance(domain::partition_id partition, bool leases) const;
  bool group_is_held() const { return group_allowance(true) == 0; }
  /// The limit that holds back candidates; `ready` if none does.
  domain::hold_reason hold() const;
  domain::flow_reply report(const domain::describe_flow& request);

  // -- claims -----------------------------------------------------------------
  void begin_claim(pop_id pop, domain::partition_id partition,
                   uint32_t messages_max, bool leases);
  /// The result of the pop's last claim; 0: it was declined.
  void end_claim(pop_id pop, uint32_t messages);
  /// The pop's entry is proposed, and takes its tokens.
  void commit(pop_id pop);
  /// The pop's entry has applied, or its claims are rolled back.
  void close(pop_id pop);
  uint64_t last_claim() const { return last_claim_; }
  /// Whether a claim up to that one may still give back slots or tokens.
  bool has_open_claim(uint64_t up_to) const {
    return !open_claims_.empty() && *open_claims_.begin() <= up_to;
  }

  // -- leases -----------------------------------------------------------------
  void on_cursor(domain::partition_id partition,
                 const domain::cursor_record& cursor);
  /// An entry that ends this lease precedes all later claims in the log.
  void on_lease_ended(domain::partition_id partition,
                      const domain::uuid& lease);
  std::vector<domain::partition_id> take_probes() {
    return leases_.take_probes(keys_.now());
  }
  /// `until`: the end of the partition's lease; 0: it has ended.
  void on_probed(domain::partition_id partition, domain::time_us until);
  bool knows_slots() const { return leases_.is_certain(keys_.now()); }

private:
  /// A partition that is deliverable, claimed or leased.
  struct member {
    flow_key* key = nullptr;
    std::optional<domain::time_us> ready_since = std::nullopt;
    uint32_t claims = 0, leasing_claims = 0;
    uint64_t reserved = 0;
    bool leased = false;

    uint64_t slots() const { return leased || leasing_claims > 0 ? 1 : 0; }
  };
  struct claim {
    uint64_t number = 0;
    domain::partition_id partition = 0;
    uint32_t reserved = 0; // tokens
    bool leases = false;
  };

  template <class Change>
  void update(domain::partition_id partition, Change change);
  void attach(domain::partition_id partition, const member& added);
  void detach(domain::partition_id partition, const member& removed);
  void release(const claim& ended);
  void set_leased(domain::partition_id partition, bool leased);
  uint32_t group_allowance(bool leases) const;
  void spill_newest(flow_key& key, size_t kept, eviction& out) const;

  key_table keys_;
  flow_gate group_;
  name_lookup name_of_;
  std::unordered_map<domain::partition_id, member> members_;
  size_t candidates_ = 0;
  lease_slots leases_;
  std::unordered_map<pop_id, std::vector<claim>> claims_;
  std::set<uint64_t> open_claims_; // not yet proposed
  uint64_t last_claim_ = 0;
};

} // namespace queen::actors
