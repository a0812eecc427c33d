#include "net/api/caller.hpp"

#include "actors/domain/text.hpp"

namespace queen::net {

namespace {

struct subject_setter {
  const std::string& subject;

  template <class Command>
  void operator()([[maybe_unused]] Command& command) const {
    if constexpr (requires { command.principal; })
      command.principal = subject;
  }
  void operator()(domain::pop& pop) const {
    if (pop.auto_ack)
      pop.principal = subject;
    if (pop.worker.empty())
      pop.worker =
        subject.substr(0, domain::utf8_prefix_size(subject, worker_bytes_max));
  }
  void operator()(domain::commit_steps& command) const {
    for (auto& step : command.steps)
      step.body.principal = subject;
    if (command.next)
      (*this)(*command.next);
  }
};

} // namespace

void add_caller(domain::command& command, const std::string& subject) {
  if (!subject.empty())
    std::visit(subject_setter{subject}, command);
}

} // namespace queen::net
