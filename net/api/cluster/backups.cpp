#include "net/api/cluster/backups.hpp"

#include "actors/node/backup/backup_actor.hpp"
#include "actors/node/node.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"
#include "net/metrics/node_metrics.hpp"
#include "persistence/backup/location.hpp"
#include "persistence/backup/ownership.hpp"
#include "persistence/disk/posix_reader.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <filesystem>

namespace queen::net {

namespace {

constexpr size_t path_bytes_max = 4000; // PATH_MAX, less space for file names

/// Returns why `target` is not an acceptable path, or an empty string.
std::string backup_path_problem(std::string_view target) {
  if (target.empty() || target.front() != '/')
    return "must be an absolute path, like /backup/monday";
  if (target.size() > path_bytes_max)
    return "is longer than " + std::to_string(path_bytes_max) + " bytes";
  if (target.contains('\0'))
    return "has a zero byte";
  return {};
}

/// Why a backup may not last at `target`, or an empty string.
std::string warning_for(const std::string& target, const std::string& archive) {
  return persistence::is_inside(target, archive)
           ? target + " lies in QUEEN_ARCHIVE_DIR, from which shipping removes "
                      "all files"
           : persistence::location_warning(target);
}

http_response render_backup(const std::string& target,
                            const std::string& archive, uint64_t node,
                            const actors::backup_report& report) {
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .text("to", target)
    .number("node", node)
    .number("bytes", report.bytes)
    .number("tookMs", static_cast<uint64_t>(report.took_us / 1000))
    .key("groups")
    .begin_array();
  for (size_t g = 0; g < report.groups.size(); ++g)
    out.begin_object()
      .number("group", g)
      .number("index", report.groups[g].index)
      .number("files", report.groups[g].files)
      .end_object();
  out.end_array();
  if (const auto warning = warning_for(target, archive); !warning.empty()) {
    spdlog::warn("backup: {}", warning);
    out.text("warning", warning);
  }
  return {200, out.end_object().take(), {}};
}

void back_up(const std::string& target, const node_services& services,
             response_callback respond) {
  actors::backup_request order;
  order.destination = target;
  order.check_directory =
    [data = services.settings.directory](const std::string& directory) {
      return persistence::check_backup_directory(directory, data);
    };
  order.free_space =
    [high_percent = static_cast<unsigned>(services.settings.disk_high_percent)](
      const std::string& directory) {
      return persistence::free_space_below(directory, high_percent);
    };
  auto& maintenance = services.metrics.maintenance();
  order.on_done = [target, archive = services.settings.archive_directory,
                   node = services.node.self(), &maintenance,
                   started = maintenance.now(), respond = std::move(respond)](
                    const result<actors::backup_report>& outcome) {
    if (!outcome)
      return respond(render_error(outcome.reason()));
    maintenance.update_backups(
      [&](backup_status& status) { status.last_success = started; });
    respond(render_backup(target, archive, node, *outcome));
  };
  services.node.back_up(std::move(order));
}

} // namespace

parsed<node_task> parse_backup(const request_context& request) {
  if (!request.auth_enabled && !request.is_loopback)
    return error_response(
      errc::forbidden,
      "without tokens only clients on the node's own machine may make it "
      "write a backup: call it at a loopback address, without a proxy");
  auto body = TRY(read_body(request));
  fields in{body, {}};
  auto target = in.required_text("to");
  if (auto problem = backup_path_problem(target);
      !in.failed() && !problem.empty())
    in.fail("to", problem);
  TRY(in.status());
  return node_task{[target = std::move(target)](const node_services& services,
                                                response_callback respond) {
    back_up(target, services, std::move(respond));
  }};
}

namespace {

struct backup_listing {
  std::vector<persistence::catalog_entry> backups;
  std::string cluster;
  persistence::backup_records records;
};

result<backup_listing> read_backup_listing(const node_services& services,
                                           const std::string& directory) {
  backup_listing out;
  out.backups = TRY(persistence::list_backups(services.disk, directory));
  out.cluster = TRY(actors::cluster_name(*services.node.rows(0)));
  out.records = TRY(persistence::load_backup_records(
    services.disk, services.settings.directory));
  return out;
}

void write_catalog(json_writer& out, const backup_listing& listing) {
  out.key("backups").begin_array();
  for (const auto& backup : listing.backups) {
    const auto& [name, manifest, owner] = backup;
    out.begin_object().text("name", name).boolean("complete", bool{manifest});
    if (manifest)
      out.text("at", manifest->created_at)
        .number("node", manifest->node)
        .text("version", manifest->version)
        .number("bytes", total_bytes(*manifest));
    else
      out.text("error", manifest.reason().detail);
    if (owner && !owner->cluster.empty())
      out.text("cluster", owner->cluster);
    out.boolean("foreign", is_foreign(backup, listing.cluster, listing.records))
      .end_object();
  }
  out.end_array();
}

/// Blocks on the backup directory.
http_response render_schedule(const node_services& services) {
  const auto& settings = services.settings;
  const bool scheduled = !settings.backup_directory.empty();
  const auto directory =
    scheduled ? std::filesystem::absolute(settings.backup_directory).string()
              : "";
  backup_listing backups;
  if (scheduled) {
    auto listed = read_backup_listing(services, directory);
    if (!listed)
      return render_error(listed.reason());
    backups = std::move(*listed);
  }
  const auto status = services.metrics.maintenance().backups();
  json_writer out;
  out.begin_object()
    .number("node", services.node.self())
    .text_or_null("directory", directory)
    .text_or_null("cron", scheduled ? settings.backup_cron : "")
    .number("keep", settings.backup_keep)
    .time("lastSuccessAt", status.last_success)
    .time("dueAt", status.due)
    .text_or_null("lastError", status.last_error);
  write_catalog(out, backups);
  return {200, out.end_object().take(), {}};
}

node_task show_backup_schedule() {
  return [](const node_services& services, const response_callback& respond) {
    services.read([services, respond] { respond(render_schedule(services)); });
  };
}

node_task demand_archive_base() {
  return [](const node_services& services, const response_callback& respond) {
    services.read([&node = services.node, respond] {
      if (const auto recorded = node.demand_base(); !recorded)
        return respond(render_error(recorded.reason()));
      json_writer out;
      out.begin_object().number("node", node.self());
      respond({200, out.end_object().take(), {}});
    });
  };
}

constexpr route backups_routes[] = {
  {"POST",
   "/api/v1/admin/backups",
   access_level::cluster,
   scope_rule::denied,
   handler<&parse_backup>,
   {.id = "makeBackup",
    .summary = "Writes a backup of all Raft groups",
    .body = R"({to: text "an absolute path on the node"})",
    .responses = R"(200: {
     success: bool
     to: text "the backup's directory"
     node: int
     bytes: int
     tookMs: int
     groups: [{group: int "the Raft group's id",
       index: int "the last Raft log index in the backup", files: int}]
     warning?: text "why the backup may vanish from this directory"})"}},
  {"GET",
   "/api/v1/admin/backups/schedule",
   access_level::cluster,
   scope_rule::denied,
   handler<&show_backup_schedule>,
   {.id = "getBackupSchedule",
    .summary = "This node's backup schedule and the backups in its directory",
    .responses = R"(200: {
     node: int
     directory: text | null "null without a schedule"
     cron: text | null
     keep: int
     lastSuccessAt: time | null
     dueAt: time | null "the next run; in the past until it has succeeded"
     lastError: text | null
     backups: [{
       name: text "the backup's name"
       complete: bool
       at?: text "when the backup was made"
       node?: int
       version?: text "the broker's version"
       bytes?: int
       error?: text
       cluster?: text
       foreign: bool "of another or an unknown cluster or history; never pruned"}]})"}},
  {"POST",
   "/api/v1/admin/archive/base",
   access_level::cluster,
   scope_rule::denied,
   handler<&demand_archive_base>,
   {.id = "requestArchiveBase",
    .summary = "Makes this node take a base for its archive, in the background",
    .responses = "200: {node: int}"}},
};

} // namespace

resource backups_resource() {
  return {backups_routes};
}

} // namespace queen::net
