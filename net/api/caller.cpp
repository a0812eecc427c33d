#include "net/api/caller.hpp"

#include "actors/domain/text.hpp"
#include "actors/node/node.hpp"

#include <algorithm>

namespace queen::net {

namespace {

// The first format level whose commands have a field for the caller.
constexpr format_level caller_format_level = 5;

struct subject_setter {
  const std::string& subject;
  bool at_level; // the Raft group has reached that level

  template <class Command>
  void operator()([[maybe_unused]] Command& command) const {
    if constexpr (requires { command.principal; })
      command.principal = subject;
  }
  void operator()(domain::transaction& command) const {
    if (std::any_of(command.timers.begin(), command.timers.end(),
                    [](auto& op) { return op.manual; }))
      command.principal = subject;
  }
  void operator()(domain::pop& command) const {
    if (at_level)
      name_worker(command);
  }
  void operator()(domain::commit_steps& command) const {
    if (command.next)
      name_worker(*command.next);
  }

private:
  void name_worker(domain::pop& pop) const {
    if (pop.worker.empty())
      pop.worker =
        subject.substr(0, domain::utf8_prefix_size(subject, worker_bytes_max));
  }
};

} // namespace

void add_caller(domain::command& command, const std::string& subject,
                const actors::node& node, uint32_t group) {
  auto pop = std::get_if<domain::pop>(&command);
  if (subject.empty() && (!pop || pop->worker.empty()))
    return;
  const bool at_level = node.status(group).level.load() >= caller_format_level;
  const bool readable =
    at_level || node.members_support(group, caller_format_level);
  if (readable && !subject.empty())
    std::visit(subject_setter{subject, at_level}, command);
  if (!readable && pop)
    pop->worker.clear();
}

} // namespace queen::net
