// Which calls of clients go on, which wait for room, and when one is over
// without an answer. Owns every call from its arrival until the engine's last
// word on it: a client that has gone, or was told to go, leaves its call here,
// so that what the call still gets can be given back. Pure: time is what it is
// told, and what it decides goes out through `world`. The HTTP edge and the
// simulator stand on it.

#pragma once

#include "actors/admission/request_room.hpp"
#include "actors/domain/commands.hpp"
#include "actors/domain/replies.hpp"

#include <map>
#include <set>
#include <unordered_map>

namespace queen::actors {

struct admission_limits {
  uint64_t bytes_max = 128ull << 20;
  int64_t hold_us = 1'000'000;    // a call waits so long for room
  int64_t answer_us = 30'000'000; // and so long for the engine
};

class admission {
public:
  /// Who serves clients derives from it what an answer needs.
  struct call {
    virtual ~call() = default;
    std::shared_ptr<const domain::command> what;
    uint32_t group = 0;
    uint64_t bytes = 0;       // of the request
    request_room::share room; // what it has already, if it came slowly
    int64_t answer_us = 0;    // it waits so long; 0: as long as all do
    // -- admission's own ------------------------------------------------------
    int64_t over_at = 0;
    enum class state : uint8_t { held, asked, left } at = state::held;
    bool may_wait = false;
  };

  class world {
  public:
    virtual ~world() = default;
    /// To the tenant group of its raft group. The engine's answer, which always
    /// comes, goes to `answered`.
    virtual void hand_over(uint64_t id, const call& what) = 0;
    /// Nobody waits for the answer any more: what the call took goes back, and
    /// what it would take stays free (forget_request). Once that is so, `done`
    /// has its answer.
    virtual void forget(const call& what, uint64_t done) = 0;
    /// The client gets this instead of an answer of the engine.
    virtual void refuse(call& what, const error& why) = 0;
    /// Whether the raft group has a leader that this node knows.
    virtual bool led(uint32_t group) const = 0;
  };

  /// `room`: shared with others; null: its own.
  admission(admission_limits limits, world& out,
            std::shared_ptr<request_room> room = nullptr);

  /// Returns the call's number. It may be refused before this returns.
  uint64_t ask(std::unique_ptr<call> what);
  /// The engine has answered. Null: there is no such call. One in state `left`
  /// has no client any more, and what the answer gives must be given back.
  std::unique_ptr<call> answered(uint64_t id);
  /// The call, if it is with the engine and its client still waits for it.
  const call* awaited(uint64_t id) const;
  /// The client has gone.
  void gone(uint64_t id);
  /// The client went after `answered`, and has not seen the answer.
  void unseen(std::shared_ptr<const domain::command> what, uint32_t group);
  /// Now and then, with the steady clock in microseconds.
  void tick(int64_t now_us);
  /// Calls that wait for something to happen are refused, now and from now on.
  void drain();

  /// How many are not over, but for those that wait for something to happen.
  size_t open() const { return calls_.size() - waiting_; }
  /// No call is left of which the engine has still something to say.
  bool settled() const { return calls_.empty(); }
  /// How many wait for something to happen, and how many had to wait for room.
  size_t waiting() const { return waiting_; }
  uint64_t held() const { return held_so_far_; }
  /// For bodies that still arrive.
  const std::shared_ptr<request_room>& room() const { return room_; }

private:
  using calls = std::unordered_map<uint64_t, std::unique_ptr<call>>;

  bool finds_room(call& what);
  int64_t time_for(const call& what) const;
  void let_in(uint64_t id, call& what);
  void let_in_held();
  /// It is over for its client; the engine may still have something to say.
  void leave(calls::iterator at, const error* why);
  void forget(const call& what);
  std::unique_ptr<call> take(calls::iterator at);

  admission_limits limits_;
  world& out_;
  std::shared_ptr<request_room> room_;
  calls calls_;
  std::set<uint64_t> held_; // in the order in which they came
  uint64_t held_so_far_ = 0;
  size_t waiting_ = 0; // for something to happen: pops, fetches, watches
  uint64_t last_id_ = 0;
  int64_t now_us_ = 0;
  int64_t next_end_us_ = INT64_MAX; // no call is over before
  bool draining_ = false;
};

/// How long the call wants to wait for something to happen, in milliseconds.
uint32_t patience_ms(const domain::command& what);

} // namespace queen::actors
