#include "net/ctl/commands/format_level.hpp"

#include "net/ctl/resubmit/planner.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

/// A node lists a worker for this long after it has responded to its pop.
constexpr int worker_memory_s = 600;

struct raise_preview {
  /// One line for each worker that would get no more messages.
  std::vector<std::string> workers;
  /// The reasons why there may be more such workers.
  std::vector<std::string> gaps;
};

/// Nothing if no node reports it. An unhealthy node does, so it is not awaited.
std::optional<int64_t> current_level(command_context& ctx) {
  client::request request{"GET", "/health"};
  request.retried = false;
  request.patience = milliseconds{5000};
  return client::level_of(ctx.server().call(std::move(request)));
}

void add_older_workers(command_context& ctx, raise_preview& preview) {
  const auto response = ctx.server().get("/api/v1/workers?limit=1000");
  if (response.status == 403) {
    preview.gaps.emplace_back("this token may not list workers");
    return;
  }
  const auto list = ctx.check_response(response).body;
  const auto& workers = client::list_at(list, "workers");
  bool has_unknown_sdk = false;
  for (const auto& worker : workers.GetArray()) {
    if (!client::find(worker, "olderSdk"))
      has_unknown_sdk = true;
    else if (client::flag_at(worker, "olderSdk"))
      preview.workers.push_back(fmt::format(
        R"(would stop worker "{}" at {}, of group "{}" on queue "{}")",
        client::text_at(worker, "name"), client::text_at(worker, "address"),
        client::text_at(worker, "group"), client::text_at(worker, "queue")));
  }
  if (has_unknown_sdk)
    preview.gaps.emplace_back(
      "the broker does not report which workers have an older SDK");
  if (const auto& missing = client::list_at(list, "nodesMissing");
      !missing.Empty())
    preview.gaps.push_back(
      fmt::format("the nodes {} did not respond", client::write_json(missing)));
  if (client::flag_at(list, "truncated") ||
      client::number_at(list, "total") > workers.Size())
    preview.gaps.emplace_back("there are more workers than the broker lists");
}

/// A node of 0.11 does not record a worker's SDK, so an upgraded node lists its
/// workers as current. No earlier release can be a member at format level 10.
void add_older_nodes(command_context& ctx, raise_preview& preview) {
  const auto response = ctx.server().get("/api/v1/raft/members");
  if (response.status == 403) {
    preview.gaps.emplace_back("this token may not list nodes");
    return;
  }
  const auto cluster = ctx.check_response(response).body;
  for (const auto& member : client::list_at(cluster, "members").GetArray()) {
    const auto id = client::text_at(member, "nodeId");
    const auto version = client::text_at(member, "version");
    if (version.starts_with("0.11."))
      preview.gaps.push_back(fmt::format(
        "node {} runs {}, which does not detect older SDKs; upgrade it first",
        id, version));
    else if (client::find(member, "uptimeSeconds") &&
             client::number_at(member, "uptimeSeconds") < worker_memory_s)
      preview.gaps.push_back(fmt::format(
        "node {} started less than ten minutes ago, and lists no worker that "
        "has been waiting or working since then",
        id));
  }
}

/// A token sees the workers of its own tenant only, but the level is the
/// cluster's.
void add_other_tenants(command_context& ctx, raise_preview& preview) {
  const auto response = ctx.server().get("/api/v1/admin/groups");
  if (response.status == 403) {
    preview.gaps.emplace_back("this token may not list tenants");
    return;
  }
  const auto groups = ctx.check_response(response).body;
  bool has_others = false;
  for (const auto& group : client::list_at(groups, "groups").GetArray())
    for (const auto& tenant : client::list_at(group, "tenants").GetArray())
      has_others |= client::text_of(tenant) != resubmit::default_tenant;
  if (has_others)
    preview.gaps.emplace_back(
      "the cluster has other tenants; with each tenant's token, check the "
      "column OLDER SDK of `queenctl workers`");
}

std::vector<std::string> describe_stopped_workers(command_context& ctx) {
  raise_preview preview;
  add_older_workers(ctx, preview);
  add_older_nodes(ctx, preview);
  add_other_tenants(ctx, preview);
  auto lines = std::move(preview.workers);
  if (lines.empty())
    lines.emplace_back("found no worker with an older SDK");
  for (const auto& gap : preview.gaps)
    lines.push_back("the list of workers is incomplete: " + gap);
  return lines;
}

} // namespace

int raise_format(command_context& ctx, int64_t level) {
  const bool is_dry_run = ctx.args.enabled("dry-run");
  const auto current = current_level(ctx);
  ctx.print_server_once();
  std::vector<std::string> preview;
  auto summary = fmt::format("Raise the format level to {}. This is "
                             "irreversible: no node can be downgraded to a "
                             "release without that level.",
                             level);
  if (current >= level) {
    summary = fmt::format("The cluster is at format level {}.", *current);
  } else if (level == client::required_level) {
    preview = describe_stopped_workers(ctx);
    summary += " Workers with an SDK older than 0.12.0 get no more messages.";
  }
  if (is_dry_run) {
    for (const auto& line : preview)
      ctx.out.line("[dry-run] " + line);
    ctx.out.line("[dry-run] " + summary);
    return 0;
  }
  for (const auto& line : preview)
    ctx.out.warn(line);
  // Repeating a raise changes nothing, so it needs no confirmation.
  if (current < level)
    ctx.confirm(summary);
  const auto response =
    ctx.post("/api/v1/admin/format", fmt::format(R"({{"level":{}}})", level));
  ctx.out.outcome(fmt::format("the format level is {}",
                              client::text_at(response.body, "level")),
                  response.body);
  return 0;
}

void warn_if_level_is_low(command_context& ctx) {
  if (const auto level = current_level(ctx);
      level && *level < client::required_level)
    ctx.out.warn(fmt::format(
      "the cluster is at format level {0}, and the SDKs need level {1}; once "
      "every node runs 0.12.0, run `queenctl cluster format {1}`",
      *level, client::required_level));
}

} // namespace queen::ctl
