// Names what a lock of the tenant group protects. Keys of different kinds are
// never equal. Names are hashed, and a collision only causes waiting.

#pragma once

#include "actors/domain/resources/timers.hpp"

#include <string_view>
#include <tuple>

namespace queen::actors {

class lock_key {
public:
  lock_key() = default; // protects nothing

  /// An idempotency key, which the attempt in flight holds alone.
  static lock_key request(const domain::uuid& key_id) {
    return {kind::request, key_id};
  }
  /// Pinned by a purge. A replay has the letter's id as its idempotency key.
  static lock_key dead_letter(const domain::uuid& id) { return request(id); }
  /// Pinned by the attempt in flight of a named pop.
  static lock_key pop_name(const domain::uuid& name) {
    return {kind::pop_name, name};
  }
  /// Pinned by the extensions, the release and the takeover of a lease.
  static lock_key lease(const domain::uuid& id) { return {kind::lease, id}; }
  /// The timers, dead letters and subscriptions of a queue. Exclusive for its
  /// deletion.
  static lock_key queue(const domain::uuid& tenant, std::string_view name) {
    return {kind::queue, tenant, domain::id_hash(name)};
  }
  /// The contents of a timer, which `ensure` pins. Exclusive for a fire.
  static lock_key timer(const domain::uuid& tenant,
                        const domain::timer_op& op) {
    return {kind::timer, tenant, domain::id_hash(op.queue, op.timer_key)};
  }
  /// Pinned by a subscription in flight that may reach back to stored messages.
  /// `source` is the name of a queue or of a label selector.
  static lock_key subscription(const domain::uuid& tenant,
                               std::string_view source) {
    return {kind::subscription, tenant, domain::id_hash(source)};
  }
  /// Exclusive for a change of a consumer group, which reads the subscription
  /// and writes all of it back.
  static lock_key group_change(const domain::uuid& tenant,
                               std::string_view group) {
    return {kind::group_change, tenant, domain::id_hash(group)};
  }
  /// Pinned by a consumer group's claims in flight, in one queue and in all.
  /// Exclusive for the deletion of the group, which finds only stored cursors.
  /// The key has the queue's name, because a deletion outlasts a queue's id.
  static lock_key claims(const domain::uuid& tenant,
                         std::string_view queue_name, std::string_view group) {
    return {kind::claims, tenant, domain::id_hash(queue_name, group)};
  }
  static lock_key all_claims(const domain::uuid& tenant,
                             std::string_view group) {
    return {kind::all_claims, tenant, domain::id_hash(group)};
  }
  /// The two kinds of work on a job's name: see job_locks.hpp.
  static lock_key job_push(const domain::uuid& tenant,
                           std::string_view queue_name, std::string_view name) {
    return {kind::job_push, tenant, domain::id_hash(queue_name, name)};
  }
  static lock_key job_control(const domain::uuid& tenant,
                              std::string_view queue_name,
                              std::string_view name) {
    return {kind::job_control, tenant, domain::id_hash(queue_name, name)};
  }
  /// Pinned by the cancellation of a job, which no group may claim meanwhile.
  static lock_key cancellation(domain::partition_id job) {
    return {kind::cancellation, {}, job};
  }
  /// Locked while a `configure` waits for the pushes that have planned its
  /// queue.
  static lock_key creation(domain::queue_id id) {
    return {kind::creation, {}, id};
  }
  /// Pinned by every transaction that uses KV or timers, or pushes an id. A
  /// sweep or trim follows those that preceded it.
  static lock_key expiry() { return {kind::expiry, {}}; }
  /// Pinned by seeks, changes of subscriptions and new change indexes.
  /// Exclusive for the janitor's entry.
  static lock_key cleanup() { return {kind::cleanup, {}}; }

  bool operator==(const lock_key&) const = default;
  bool operator<(const lock_key& other) const {
    return std::tie(kind_, number_, id_.bytes) <
           std::tie(other.kind_, other.number_, other.id_.bytes);
  }
  friend size_t hash_value(const lock_key& key) {
    const std::string_view id{
      reinterpret_cast<const char*>(key.id_.bytes.data()),
      key.id_.bytes.size()};
    return domain::id_hash(id) + key.number_ + static_cast<size_t>(key.kind_);
  }

private:
  enum class kind : uint8_t {
    none,
    request,
    pop_name,
    lease,
    queue,
    timer,
    subscription,
    group_change,
    claims,
    all_claims,
    job_push,
    job_control,
    cancellation,
    creation,
    expiry,
    cleanup
  };
  lock_key(kind locked, const domain::uuid& id, uint64_t number = 0)
    : kind_(locked), id_(id), number_(number) {}

  kind kind_ = kind::none;
  domain::uuid id_;
  uint64_t number_ = 0;
};

} // namespace queen::actors
