// Base class for asynchronous inspections of a node's actors. Each task runs in
// its own actor: it sends requests, continues when all replies have arrived or
// its timeout expires, and exits after reporting the result. No thread blocks.

#pragma once

#include "actors/runtime/inspection.hpp"
#include "actors/runtime/live_actor.hpp"

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

/// An actor and its status. Without a status the actor did not reply in time
/// and is reported as `busy`.
struct inspected_actor {
  live_actor actor;
  std::optional<actor_status> status;

  std::string_view state() const {
    return !status ? "busy" : status->active ? "active" : "idle";
  }
};

class inspection_task : public std::enable_shared_from_this<inspection_task> {
public:
  virtual ~inspection_task() = default;

  /// Runs the task until it calls `end`. `on_timeout` is called after
  /// `timeout`.
  static void launch(caf::actor_system& system,
                     std::shared_ptr<inspection_task> task,
                     std::chrono::milliseconds timeout);

  struct step {
    std::function<void()> run;
  };

protected:
  virtual void start() = 0;
  /// Called after the current round has been completed with the replies
  /// received so far.
  virtual void on_timeout() = 0;
  void end();
  bool timed_out() const { return timed_out_; }

  /// Returns a callback for any thread that runs `handler` in this task's
  /// actor.
  template <class Reply, class Handler>
  std::function<void(Reply)> bind_to_task(Handler handler) {
    return [self = caf::actor{self_}, handler](Reply reply) {
      caf::anon_send(self, step{[handler, reply = std::move(reply)]() mutable {
                       handler(std::move(reply));
                     }});
    };
  }

  /// Receives the actors that are still alive, in the order of the request.
  using inspection_handler = std::function<void(std::vector<inspected_actor>)>;
  void inspect(std::vector<live_actor> actors, bool detailed,
               inspection_handler on_done);
  /// Asks the actor to leave memory if it is idle.
  void request_passivation(const live_actor& actor,
                           inspect_port::listener on_reply);
  void run_after(std::chrono::milliseconds delay,
                 std::function<void()> callback);

  caf::event_based_actor* self_ = nullptr;

private:
  struct inspection_round {
    std::vector<inspected_actor> actors;
    std::vector<bool> exited;
    size_t outstanding = 0;
    inspection_handler on_done;
  };
  void send_inspect_request(const live_actor& actor, bool detailed,
                            bool passivate, inspect_port::listener on_reply);
  void finish_round();

  std::shared_ptr<inspection_round>
    round_; // null unless replies are outstanding
  bool timed_out_ = false, ended_ = false;
};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::inspection_task::step)
