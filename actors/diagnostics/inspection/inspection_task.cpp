#include "actors/diagnostics/inspection/inspection_task.hpp"

#include "actors/runtime/caf_internals/spawn_closure.hpp"

namespace queen::actors {

void inspection_task::launch(caf::actor_system& system,
                             std::shared_ptr<inspection_task> task,
                             std::chrono::milliseconds timeout) {
  spawn_closure(system,
                [task = std::move(task),
                 timeout](caf::event_based_actor* self) -> caf::behavior {
                  task->self_ = self;
                  self->send(self, step{[task] { task->start(); }});
                  self->delayed_send(self, timeout, step{[task] {
                                       if (task->ended_)
                                         return;
                                       task->timed_out_ = true;
                                       task->finish_round();
                                       if (!task->ended_)
                                         task->on_timeout();
                                     }});
                  return {[](const step& next) { next.run(); }};
                });
}

void inspection_task::end() {
  ended_ = true;
  self_->quit();
}

void inspection_task::run_after(std::chrono::milliseconds delay,
                                std::function<void()> callback) {
  self_->delayed_send(self_, delay, step{std::move(callback)});
}

void inspection_task::send_inspect_request(const live_actor& actor,
                                           bool detailed, bool passivate,
                                           inspect_port::listener on_reply) {
  caf::anon_send(
    actor.handle,
    inspect_request{std::make_shared<inspect_port>(
                      detailed, passivate,
                      bind_to_task<std::optional<actor_status>>(
                        [task = shared_from_this(),
                         on_reply = std::move(on_reply)](auto status) {
                          if (!task->ended_)
                            on_reply(std::move(status));
                        })),
                    actor.binding});
}

void inspection_task::request_passivation(const live_actor& actor,
                                          inspect_port::listener on_reply) {
  send_inspect_request(actor, false, true, std::move(on_reply));
}

void inspection_task::inspect(std::vector<live_actor> actors, bool detailed,
                              inspection_handler on_done) {
  auto round = std::make_shared<inspection_round>();
  round->outstanding = actors.size();
  round->exited.resize(actors.size());
  round->on_done = std::move(on_done);
  for (auto& actor : actors)
    round->actors.push_back({std::move(actor), std::nullopt});
  round_ = round;
  if (round->outstanding == 0)
    return finish_round();
  for (size_t i = 0; i < round->actors.size(); ++i)
    send_inspect_request(round->actors[i].actor, detailed, false,
                         [this, round, i](auto status) {
                           round->exited[i] = !status;
                           round->actors[i].status = std::move(status);
                           if (--round->outstanding == 0 && round_ == round)
                             finish_round();
                         });
}

void inspection_task::finish_round() {
  auto round = std::exchange(round_, nullptr);
  if (!round)
    return;
  std::vector<inspected_actor> inspected;
  for (size_t i = 0; i < round->actors.size(); ++i)
    if (!round->exited[i])
      inspected.push_back(std::move(round->actors[i]));
  round->on_done(std::move(inspected));
}

} // namespace queen::actors
