#include "net/api/required_queues.hpp"

#include "net/http/url.hpp"

#include <algorithm>
#include <set>

namespace queen::net {

namespace {

// A proxy joins repeated headers with a comma and a space.
std::set<std::string> parse_required_queues(std::string_view list) {
  std::set<std::string> names;
  constexpr auto separators = ", \t";
  for (auto start = list.find_first_not_of(separators); start < list.size();) {
    const auto end =
      std::min(list.find_first_of(separators, start), list.size());
    names.insert(percent_decode(list.substr(start, end - start)));
    start = list.find_first_not_of(separators, end);
  }
  return names;
}

void require_written_queues(const std::set<std::string>& listed,
                            domain::transaction& command) {
  std::set<std::string_view> added;
  const auto add = [&](const std::string& queue) {
    if (listed.contains(queue) && added.insert(queue).second)
      command.required_queues.push_back(queue);
  };
  for (const auto& push : command.pushes)
    add(push.queue);
  for (const auto& timer : command.timers)
    if (timer.kind != domain::timer_op_kind::cancel)
      add(timer.queue);
}

} // namespace

void add_required_queues(const request_context& request,
                         domain::command& command) {
  const auto header = request.header("queen-require-queues");
  if (!header)
    return;
  const auto listed = parse_required_queues(*header);
  if (auto* transaction = std::get_if<domain::transaction>(&command))
    require_written_queues(listed, *transaction);
  else if (auto* pop = std::get_if<domain::pop>(&command))
    pop->requires_queue = pop->queue && listed.contains(*pop->queue);
  else if (auto* steps = std::get_if<domain::commit_steps>(&command))
    for (auto& step : steps->steps)
      require_written_queues(listed, step.body);
}

} // namespace queen::net
