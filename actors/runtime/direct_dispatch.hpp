// Direct dispatch. A sender may invoke the receiver's handler synchronously if
// its thread owns the receiver's lane (lanes.hpp), the receiver is not running,
// and its mailbox is empty. These conditions preserve message order, and the
// data stays in the CPU cache. The choice is made only here, so actors run the
// same code either way; the simulator tests both.

#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <caf/execution_unit.hpp>
#include <caf/scheduled_actor.hpp>

#include <memory>
#include <mutex>
#include <vector>

namespace queen::actors {

struct applied;
struct decided;
struct prepare;
struct vote;
struct begin_transaction;
struct end_series;
struct claim;
struct claim_reply;
struct read_batch;
struct serve_pop;
struct lease_identity;
struct partition_identity;
template <class Identity>
struct bind_actor;

class direct_receiver;

/// The direct receivers of one lane. Every message needs a lookup, which misses
/// the CPU cache when there are many partitions, so this is a flat hash table.
class direct_dispatch_table {
public:
  /// Returns null if the message must go through the mailbox.
  direct_receiver* find_idle(caf::actor_id id) const;
  size_t size() const { return receivers_.size(); }

private:
  friend direct_receiver;
  friend struct lane_tables;
  direct_receiver* find(caf::actor_id id) const;
  /// Thread-safe. All other functions are for the thread that owns the lane.
  void erase_later(caf::actor_id id);
  void erase_unreachable();

  boost::unordered_flat_map<caf::actor_id, direct_receiver*> receivers_;
  const struct lane_tables* all_lanes_ = nullptr;
  std::mutex unreachable_mutex_;
  std::vector<caf::actor_id> unreachable_;
};

/// The dispatch tables of all lanes.
struct lane_tables {
  explicit lane_tables(size_t count) : lanes(count) {
    for (auto& table : lanes)
      table.all_lanes_ = this;
  }
  lane_tables(const lane_tables&) = delete;

  std::vector<direct_dispatch_table> lanes;
  /// Set while one thread owns all lanes. Only that thread reads it.
  bool single_threaded = false;
};
using dispatch_table_ptr = std::shared_ptr<direct_dispatch_table>;

/// Base class of an actor's implementation. An actor must not quit inside
/// `take`; it sends itself a message to do so.
class direct_receiver {
public:
  direct_receiver(dispatch_table_ptr table, caf::scheduled_actor* self);
  virtual ~direct_receiver();
  direct_receiver(const direct_receiver&) = delete;
  direct_receiver& operator=(const direct_receiver&) = delete;

  // A receiver must override these for the messages that it accepts. The
  // defaults abort, because they would otherwise drop a message.
  virtual void take(begin_transaction&) { unhandled_message(); }
  virtual void take(end_series&) { unhandled_message(); }
  virtual void take(prepare&) { unhandled_message(); }
  virtual void take(vote&) { unhandled_message(); }
  virtual void take(const decided&) { unhandled_message(); }
  virtual void take(const applied&) { unhandled_message(); }
  virtual void take(serve_pop&) { unhandled_message(); }
  virtual void take(claim&) { unhandled_message(); }
  virtual void take(claim_reply&) { unhandled_message(); }
  virtual void take(bind_actor<lease_identity>&) { unhandled_message(); }
  virtual void take(bind_actor<partition_identity>&) { unhandled_message(); }
  virtual void take(read_batch&) { unhandled_message(); }

  /// Runs `handler` as an activation of this actor, on the caller's thread.
  template <class Handler>
  void call(caf::execution_unit* unit, Handler handler) {
    running_ = true;
    ++depth_;
    self_->context(unit);
    try {
      handler();
    } catch (...) {
      fail(std::current_exception());
    }
    --depth_;
    running_ = false;
  }

protected:
  const dispatch_table_ptr& dispatch_table() const { return table_; }

private:
  friend direct_dispatch_table;
  static void unhandled_message();
  void fail(const std::exception_ptr& exception);

  // A decision can release a vote that completes the next transaction, and so
  // on. Beyond this depth the chain continues through a mailbox.
  static constexpr unsigned depth_max = 8;
  static inline thread_local unsigned depth_ = 0; // of nested calls

  dispatch_table_ptr table_; // null: direct dispatch is off
  caf::scheduled_actor* self_;
  const caf::actor_control_block* block_; // of `self_`; outlives the actor
  bool running_ = false;
};

/// Invokes the handler of `to` directly. Returns false if that is not possible.
template <class Self, class Handle, class Message>
bool try_call(const dispatch_table_ptr& table, Self* self, const Handle& to,
              Message& message) {
  auto receiver = table ? table->find_idle(to.id()) : nullptr;
  if (receiver)
    receiver->call(self->context(), [&] { receiver->take(message); });
  return receiver != nullptr;
}

/// Invokes the handler of `to` directly if possible, otherwise sends a message.
template <class Self, class Handle, class Message>
requires(!std::is_reference_v<Message>) void send_or_call(
  const dispatch_table_ptr& table, Self* self, const Handle& to,
  Message&& message) {
  if (!try_call(table, self, to, message))
    self->send(to, std::forward<Message>(message));
}

} // namespace queen::actors
