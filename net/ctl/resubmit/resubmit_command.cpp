#include "net/ctl/resubmit/resubmit_command.hpp"

#include "net/ctl/resubmit/executor.hpp"
#include "net/ctl/terminal_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>

namespace queen::ctl::resubmit {

namespace {

entry_indexes read_restored_entries(command_context& ctx) {
  entry_indexes out;
  for (const auto& entry : ctx.args.texts("restored")) {
    const auto colon = entry.find(':');
    const auto text = entry.substr(colon + 1);
    const auto index =
      client::is_json(text) ? client::json_view{text}.integer() : std::nullopt;
    if (colon == std::string::npos || !index || *index < 0 ||
        !out.emplace(entry.substr(0, colon), *index).second)
      throw command_error{
        exit_code::usage_error,
        "--restored must be GROUP:INDEX, once for each group"};
  }
  if (out.empty())
    ctx.out.warn("without --restored, timers and deleted messages from before "
                 "the restored moment cannot be recognized, and would repeat");
  return out;
}

/// The broker refuses a request that names another tenant than its token does.
bool may_name_tenant(command_context& ctx, std::string_view tenant) {
  client::request request{
    "GET", fmt::format("/api/v1/kv/{}/tenant", progress_namespace)};
  request.headers.emplace("x-queen-tenant", tenant);
  const auto response = ctx.server().call(std::move(request));
  if (response.status == 403)
    return false;
  ctx.check_response(response);
  return true;
}

void check_tenant(command_context& ctx) {
  const auto tenant = ctx.args.has("tenant") ? ctx.args.text("tenant")
                                             : std::string{default_tenant};
  if (!may_name_tenant(ctx, tenant))
    throw command_error{
      exit_code::usage_error,
      "nothing was submitted; use an admin token of the history's tenant, " +
        tenant};
  if (tenant != default_tenant && may_name_tenant(ctx, default_tenant))
    ctx.out.warn("--tenant cannot be checked, because the token names no "
                 "tenant or a proxy replaces x-queen-tenant; the writes go to "
                 "the tenant that \"queenctl queue list\" shows");
}

plan read_plan(command_context& ctx) {
  line_reader input{ctx.args.positional(0)};
  planner builder{ctx.args.text("tenant"), read_restored_entries(ctx),
                  ctx.args.text("mistake"),
                  ctx.args.text("cancellations") == "report"
                    ? cancellation_policy::report
                    : cancellation_policy::repeat};
  try {
    for (std::string line; input.next(line);)
      builder.add_line(line);
    return builder.finish();
  } catch (const std::invalid_argument& problem) {
    throw command_error{
      exit_code::usage_error,
      fmt::format("line {}: {}", input.number(), problem.what())};
  }
}

void print_counts(command_context& ctx, const plan& planned,
                  const std::set<std::string>& skipped_queues) {
  std::map<std::string, size_t> counts;
  for (const auto& next : planned.actions)
    if (adds_message(next))
      ++counts[next.source["queue"].string()];
  for (const auto& queue : skipped_queues)
    if (!counts.contains(queue))
      throw command_error{
        exit_code::usage_error,
        fmt::format("--skip-queue: no message would go to \"{}\"", queue)};
  for (const auto& [queue, count] : counts)
    ctx.out.note(fmt::format("{}: {} to {}", queue,
                             pluralize(std::to_string(count), "message"),
                             skipped_queues.contains(queue) ? "skip" : "push"));
  for (const auto& [queue, count] : planned.cancellations)
    ctx.out.note(fmt::format("{}: {}", queue,
                             pluralize(std::to_string(count), "cancellation")));
}

void refuse_unless_dry_run(command_context& ctx, const std::string& question) {
  if (!ctx.args.enabled("dry-run"))
    throw command_error{exit_code::usage_error, question};
  ctx.out.warn(question);
}

// One request can cancel many jobs, each in a log entry of its own.
void require_cancellation_policy(command_context& ctx, const plan& planned) {
  if (planned.cancels_restored && !ctx.args.has("cancellations"))
    refuse_unless_dry_run(
      ctx,
      "nothing was submitted. The history cancels jobs or timers that the "
      "restore has brought back. Add --cancellations=report if the mistake "
      "was a cancellation, and --cancellations=repeat otherwise");
}

// The log does not record who acked, so no push can be tied to a worker.
void require_decision(command_context& ctx, const plan& planned,
                      const std::set<std::string>& skipped_queues) {
  const auto is_pushed = [&](const action& next) {
    return adds_message(next) &&
           !skipped_queues.contains(next.source["queue"].string());
  };
  if (!planned.has_steps || ctx.args.enabled("push-rest") ||
      std::ranges::none_of(planned.actions, is_pushed))
    return;
  refuse_unless_dry_run(
    ctx,
    "nothing was submitted. The history has acks, and pushes outside their "
    "transactions. If a worker made such a push, or acked out of order without "
    "strict, it will push again; name its output queue with --skip-queue. Then "
    "add --push-rest");
}

} // namespace

int run_command(command_context& ctx) {
  ctx.reject_empty({"tenant"});
  const auto planned = read_plan(ctx);
  if (planned.cluster.empty() && ctx.args.has("tenant"))
    return ctx.nothing_to_do("the history has no entry of this tenant");
  check_tenant(ctx);
  size_t reported = 0;
  const auto report = [&](const change& source, std::string_view reason) {
    ++reported;
    ctx.out.json_line(fmt::format(R"({{"entry":{},"reason":{},"change":{}}})",
                                  client::quoted(source.entry),
                                  client::quoted(reason), source.item));
    ctx.out.flush();
  };
  const auto names = ctx.args.texts("skip-queue");
  const std::set<std::string> skipped_queues{names.begin(), names.end()};
  if (ctx.args.enabled("held-timers")) {
    executor{ctx, planned, skipped_queues, report}.report_held_timers();
    if (reported != 0)
      throw command_error{exit_code::failure,
                          "check these timers before you release them"};
    return 0;
  }
  print_counts(ctx, planned, skipped_queues);
  require_decision(ctx, planned, skipped_queues);
  require_cancellation_policy(ctx, planned);
  ctx.out.warn(
    "if workers use the inbox without a business key, fill "
    "queen.inbox_lost before you start them (docs/restore.md, step 6); "
    "otherwise joins and messages with new ids may be applied twice");
  if (planned.has_steps)
    ctx.out.warn(
      "the history omits pushes that were dropped as duplicates; if repeated "
      "steps rely on that, raise the dedup windows that the restore has listed "
      "before you start workers (docs/restore.md, step 4)");
  if (planned.has_steps)
    ctx.out.warn(
      "the history cannot tell an operator's ack from a worker's if it names "
      "the lease, or, in data written below format level 10 by an earlier "
      "release, if the message was leased; if an operator discarded a message "
      "in that way, ack it again before you start workers");
  for (const auto& [source, reason] : planned.findings)
    report(source, reason);
  if (ctx.args.enabled("dry-run"))
    return 0;
  ctx.print_server_once();
  const auto submitted = executor{ctx, planned, skipped_queues, report}.run();
  ctx.out.note("finished after " +
               pluralize(std::to_string(submitted), "write"));
  if (reported != 0)
    throw command_error{
      exit_code::failure,
      fmt::format("the output lists {} that could not be repeated exactly; "
                  "review it before you start workers",
                  pluralize(std::to_string(reported), "change"))};
  return 0;
}

} // namespace queen::ctl::resubmit
