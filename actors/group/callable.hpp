// Mail without a mailbox. Who sends may call a receiver in the same lane
// (lanes.hpp), or in any while one thread has them all, as long as the receiver
// neither runs nor has other mail: it sees the same messages in the same order,
// while what they are about is still near the processor. Which of the two it is
// is decided here alone, so that what actors do is the same code in both
// shapes; the simulator runs both.

#pragma once

#include "actors/group/vote_messages.hpp"

#include <caf/execution_unit.hpp>
#include <caf/scheduled_actor.hpp>

#include <memory>
#include <mutex>
#include <vector>

namespace queen::actors {

struct begin_transaction;
struct claim;
struct claim_answer;
struct read_batch;
struct batch_read;
struct serve_pop;

class callable;

/// The callable actors of a lane. Each message looks one up, and with many
/// partitions it is in no cache: so they are in one flat table.
class callables {
public:
  /// Null: it needs mail.
  callable* free(caf::actor_id who) const;
  size_t size() const { return count_; }

private:
  friend callable;
  friend struct lane_tables;
  struct entry {
    caf::actor_id id = caf::invalid_actor_id;
    callable* who = nullptr;
  };
  callable* find(caf::actor_id who) const;
  // Spread, since ids count up: one that is not here would be looked for among
  // all its neighbours.
  size_t home(caf::actor_id id) const {
    return static_cast<size_t>((id * uint64_t{0x9e3779b97f4a7c15}) >> 32) &
           (all_.size() - 1);
  }
  size_t next(size_t at) const { return (at + 1) & (all_.size() - 1); }
  void add(entry what);
  void erase(caf::actor_id id);
  /// From any thread; all else is for the one that has the lane.
  void erase_later(caf::actor_id id);
  void erase_unreachable();

  // A power of two of them, at most half taken; found by linear probing.
  std::vector<entry> all_ = std::vector<entry>(16);
  size_t count_ = 0;
  const struct lane_tables* beside_ = nullptr;
  std::mutex unreachable_mutex_;
  std::vector<caf::actor_id> unreachable_;
};

/// Those of all lanes.
struct lane_tables {
  explicit lane_tables(size_t count) : lanes(count) {
    for (auto& one : lanes)
      one.beside_ = this;
  }
  lane_tables(const lane_tables&) = delete;

  std::vector<callables> lanes;
  /// One thread has all lanes now, and only that one reads this.
  bool together = false;
};
using callables_ptr = std::shared_ptr<callables>;

/// What runs an actor's messages. It must not end in `take`, but by mail to
/// itself.
class callable {
public:
  callable(callables_ptr among, caf::scheduled_actor* self);
  virtual ~callable();
  callable(const callable&) = delete;
  callable& operator=(const callable&) = delete;

  // Those that it has a message for.
  virtual void take(begin_transaction&) {}
  virtual void take(prepare&) {}
  virtual void take(vote&) {}
  virtual void take(const applied&) {}
  virtual void take(serve_pop&) {}
  virtual void take(claim&) {}
  virtual void take(claim_answer&) {}
  virtual void read_now(const read_batch&, batch_read&) {}

  /// `turn` is one of the receiver's, on the caller's thread.
  template <class Turn>
  void call(caf::execution_unit* here, Turn turn) {
    running_ = true;
    self_->context(here);
    try {
      turn();
    } catch (...) {
      fail(std::current_exception());
    }
    running_ = false;
  }

protected:
  const callables_ptr& among() const { return among_; }

private:
  friend callables;
  void fail(const std::exception_ptr& thrown);

  callables_ptr among_; // null: everybody sends
  caf::scheduled_actor* self_;
  const caf::actor_control_block* block_; // of `self_`, which it outlives
  bool running_ = false;
};

/// Calls `to` if it can be called now, else sends.
template <class Self, class Handle, class Message>
void hand(const callables_ptr& among, Self* self, const Handle& to,
          Message what) {
  auto there = among ? among->free(to.id()) : nullptr;
  if (there)
    there->call(self->context(), [&] { there->take(what); });
  else
    self->send(to, std::move(what));
}

} // namespace queen::actors
