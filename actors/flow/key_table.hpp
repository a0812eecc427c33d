// The keys of a flow policy that are in use, indexed by what each waits for.
// Those that may deliver are ordered by priority, then by the service that they
// have received in proportion to their weight. Pure.

#pragma once

#include "actors/flow/flow_gate.hpp"
#include "actors/flow/scan_cursor.hpp"

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <unordered_map>

namespace queen::actors {

/// After changing a key, call `key_table::refresh`.
struct flow_key {
  enum class standing : uint8_t { idle, open, no_slot, no_token, no_bucket };
  /// Negated priority, service, the oldest candidate's time, serial.
  using rank = std::tuple<int64_t, double, domain::time_us, uint64_t>;

  flow_gate gate;
  /// Deliverable partitions, by how long they have waited.
  std::set<std::pair<domain::time_us, domain::partition_id>> ready = {};
  size_t partitions = 0; // that are deliverable, claimed or leased
  /// The names of further deliverable partitions, which did not fit in memory.
  scan_cursor<std::string> spilled = {};
  uint64_t spilled_estimate = 0;

  // -- maintained by the table ------------------------------------------------
  std::string_view name = {};
  uint64_t serial = 0;
  bool named = false; // by the policy; such a key is never dropped
  uint32_t weight = 1;
  int64_t priority = 0;
  double service = 0;     // messages divided by weight, in virtual time
  bool refilling = false; // its bucket has been drawn from and is not full
  standing state = standing::idle;
  rank position = {};
  domain::time_us wake_at = 0;
};

class key_table {
public:
  /// While this many buckets are refilling, further keys wait.
  static constexpr size_t default_buckets_max = 100'000;

  /// Without `empty_at`, buckets start full.
  key_table(domain::flow_policy policy, std::optional<domain::time_us> empty_at,
            size_t candidates_max, size_t buckets_max = default_buckets_max);
  key_table(const key_table&) = delete;
  key_table& operator=(const key_table&) = delete;

  const domain::flow_policy& policy() const { return policy_; }
  void change(domain::flow_policy policy);

  domain::time_us now() const { return now_; }
  void advance(domain::time_us now);
  /// When a token accrues that a key waits for, or a bucket is full; 0: never.
  domain::time_us next_wakeup() const {
    return timers_.empty() ? 0 : timers_.begin()->first.first;
  }

  /// Creates the key if it is not in use.
  flow_key& at(std::string_view name);
  flow_key* find(std::string_view name);
  /// Destroys the key if nothing of it has to be remembered.
  void refresh(flow_key& key);
  /// The visitor must not create or refresh keys.
  template <class Visitor>
  void for_each(Visitor visit) {
    for (auto& [name, key] : keys_)
      visit(key);
  }

  /// The key whose turn it is, or null. `leases`: the pop needs a slot.
  flow_key* first(bool leases) const;
  /// The messages that the key's own limits allow now.
  uint32_t allowance(const flow_key& key, bool leases) const;
  /// Accounts deliveries to the key's share; negative: takes them back.
  void charge(flow_key& key, int64_t messages);
  void take_tokens(flow_key& key, uint32_t count);
  /// A limit that holds back some key's candidates; `ready` if none does.
  domain::hold_reason any_hold() const;
  /// Whether no bucket differs from one that is rebuilt from nothing.
  bool buckets_are_full() const;

  bool has_spilled() const { return !spilled_.empty(); }
  /// The spilled key of the highest priority that is running out of candidates.
  flow_key* next_refill() const {
    return refills_.empty() ? nullptr : refills_.begin()->second;
  }
  /// The candidates that every key may keep, however many the others have.
  size_t share() const;

private:
  using ranking = std::map<flow_key::rank, flow_key*>;
  /// The keys of one priority share a virtual clock. It advances as if all open
  /// keys were served at once, and a key that was idle starts there.
  struct priority_level {
    double clock = 0;
    uint64_t open_weight = 0;
  };

  void configure(flow_key& key) const;
  void unlist(flow_key& key);
  void list(flow_key& key);
  flow_key::standing standing_of(const flow_key& key) const;
  bool lacks_bucket(const flow_key& key) const;
  /// When the key's bucket no longer has to be remembered.
  domain::time_us refilled_at(const flow_key& key) const;
  ranking* ranking_of(flow_key::standing state);
  void admit_waiting_for_bucket();

  domain::flow_policy policy_;
  flow_gate unused_gate_; // of any key that is not in the table
  size_t candidates_max_, buckets_max_;
  domain::time_us now_ = 0;
  std::unordered_map<std::string, flow_key> keys_;
  uint64_t last_serial_ = 0;
  ranking open_, no_slot_, no_token_, no_bucket_;
  std::map<int64_t, priority_level> levels_;
  std::map<std::pair<domain::time_us, uint64_t>, flow_key*> timers_;
  std::map<std::pair<int64_t, uint64_t>, flow_key*> refills_;
  std::set<uint64_t> spilled_; // serials
  size_t refilling_ = 0;
};

} // namespace queen::actors
