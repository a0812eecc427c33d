#include "actors/node/level_upgrade.hpp"

#include "actors/tenant_group/reply_hooks.hpp"

#include <fmt/format.h>

namespace queen::actors {

namespace {

constexpr int64_t raise_request_interval_us = 500'000;

} // namespace

// No older release opens a directory that has reached the serving level.
std::optional<std::string> level_upgrade::older_member() const {
  return directory_.level() < serving_level ? formats_->describe_older_member()
                                            : std::nullopt;
}

std::optional<std::string> level_upgrade::obstacle() const {
  if (auto older = older_member())
    return older;
  const std::lock_guard lock{mutex_};
  return refusal_;
}

void level_upgrade::tick(std::span<const raft_group> groups, int64_t steady_us,
                         const logger& warn) {
  std::vector<raft_group> led_by_previous;
  if (!is_among_older_nodes())
    for (const auto& group : groups)
      if (!group.status->leads &&
          formats_->last_announced_level(group.status->leader) == serving_level)
        led_by_previous.push_back(group);
  auto current = groups.empty() ? std::nullopt : obstacle();
  if (current)
    current = "this node serves no client, because " + *current;
  else if (const auto stranded = formats_->member_below(directory_.level()))
    current = fmt::format("node {} gets no log entries, because it runs a "
                          "release before {}: upgrade it",
                          *stranded, version_reading(directory_.level()));
  {
    const std::lock_guard lock{mutex_};
    if (std::exchange(logged_, current) != current && current)
      warn(*current);
    if (led_by_previous.empty())
      refusal_.reset();
    if (open_requests_ != 0 || steady_us < ask_at_us_ ||
        led_by_previous.empty())
      return;
    open_requests_ = led_by_previous.size();
    ask_at_us_ = steady_us + raise_request_interval_us;
  }
  for (const auto& group : led_by_previous)
    ask_leader(group);
}

void level_upgrade::ask_leader(const raft_group& group) {
  domain::raise_format command;
  command.level = serving_level;
  submit batch;
  batch.requests.push_back(
    {std::make_shared<const domain::command>(command),
     on_reply([self = shared_from_this()](const domain::reply& reply) {
       self->on_leader_reply(reply);
     })});
  caf::anon_send(group.tenants, std::move(batch));
}

void level_upgrade::on_leader_reply(const domain::reply& reply) {
  const std::lock_guard lock{mutex_};
  --open_requests_;
  refusal_.reset();
  const auto* failure = std::get_if<error>(&reply);
  if (failure && (failure->code == errc::cluster_version ||
                  failure->code == errc::timeout))
    refusal_ = fmt::format("the leader, which runs {}, cannot raise the format "
                           "level to {} ({}): start or remove that node",
                           version_reading(serving_level),
                           unsigned{serving_level}, failure->detail);
}

} // namespace queen::actors
