// Consumer groups: their lag, and where they read on.

#include "net/client/ctl/commands/seeking.hpp"
#include "net/client/ctl/text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

constexpr std::string_view queue_mode = "__QUEUE_MODE__";

/// The queues that a group subscribes to. Its description would leave out those
/// in which it has no cursor yet.
static std::vector<std::string> queues_of(job& j, const std::string& group) {
  auto groups = j.get("/api/v1/consumer-groups");
  std::vector<std::string> queues;
  for (auto& row : groups.body.GetArray())
    if (client::text_at(row, "name") == group)
      queues.push_back(client::text_at(row, "queueName"));
  return queues;
}

bool group_exists(job& j, const std::string& group, const std::string& queue) {
  auto queues = queues_of(j, group);
  return std::find(queues.begin(), queues.end(), queue) != queues.end();
}

int seek(job& j, const cursor& which, std::string_view flag) {
  auto to = j.when(flag);
  if (!to)
    throw stop{exit_code::mistake,
               fmt::format("--{} says where to: {}.", flag, accepted_moments)};
  std::string group{which.group.empty() ? queue_mode : which.group};
  auto target =
    client::path({"/api/v1/consumer-groups/", group, "/queues/", which.queue});
  if (!which.partition.empty())
    target += client::path({"/partitions/", which.partition});
  target += "/seek";
  auto place = to->end ? std::string{R"("toEnd":true)"}
                       : fmt::format(R"("timestamp":"{}")", to->iso());
  auto where =
    which.partition.empty()
      ? fmt::format("\"{}\"", which.queue)
      : fmt::format("\"{}\", partition \"{}\"", which.queue, which.partition);
  auto dry = j.in.on("dry-run");
  // Also with --quiet: the name may be misspelt.
  auto report_new_group = [&, is_new = !group_exists(j, group, which.queue)] {
    if (is_new)
      j.out.warn(
        fmt::format("\"{}\" had no group \"{}\": this seek {} a new group.",
                    which.queue, group, dry ? "would create" : "created"));
  };
  j.note_server();
  if (dry || j.out.can_ask()) {
    auto got = j.post(target, "{" + place + ",\"dryRun\":true}");
    auto again = client::text_at(got.body, "again");
    auto what = fmt::format("{} on {}: {} again, {} passed over.", group, where,
                            counted(again, "message") +
                              (again == "1" ? " comes" : " come"),
                            client::text_at(got.body, "skipped"));
    if (dry) {
      report_new_group();
      j.out.outcome("[dry-run] " + what, got.body);
      return 0;
    }
    j.out.note(what);
  }
  auto got = j.post(target, "{" + place + "}");
  report_new_group();
  j.out.outcome(fmt::format("moved {} on {} to {}", group, where,
                            to->end       ? "the end"
                            : to->at == 0 ? "the beginning"
                                          : to->iso()),
                got.body);
  return 0;
}

namespace {

const columns group_columns{
  {"CG", "name"},
  {"QUEUE", "queueName"},
  {"MESSAGES", "totalLag", column::number},
  {"LAG", "maxTimeLag", column::seconds},
  {"CONFLATION", "conflation"},
  {"PARTITIONS", "partitionCursors", column::number, true},
  {"SUBSCRIBED", "subscriptionCreatedAt", column::time, true}};

int list_groups(job& j) {
  auto got = j.get("/api/v1/consumer-groups");
  j.out.list(got.body, group_columns, got.text);
  return 0;
}

/// The furthest behind first.
int lag(job& j) {
  auto got = j.get("/api/v1/consumer-groups");
  auto least = static_cast<double>(j.in.number("min-seconds"));
  std::vector<const json_value*> behind;
  for (auto& each : got.body.GetArray())
    if (client::number_at(each, "maxTimeLag") >= least)
      behind.push_back(&each);
  std::stable_sort(behind.begin(), behind.end(), [](auto a, auto b) {
    return client::number_at(*a, "maxTimeLag") >
           client::number_at(*b, "maxTimeLag");
  });
  json rows{rapidjson::kArrayType};
  for (auto each : behind)
    rows.PushBack(client::copy(*each, rows.GetAllocator()),
                  rows.GetAllocator());
  j.out.list(rows, group_columns, got.text);
  return 0;
}

int describe_group(job& j) {
  auto got = j.get(client::path({"/api/v1/consumer-groups/", j.in.word(0)}));
  if (!got.body.IsObject() ||
      (got.body.ObjectEmpty() && queues_of(j, j.in.word(0)).empty()))
    throw stop{exit_code::mistake,
               fmt::format("There is no group \"{}\".", j.in.word(0))};
  if (!j.out.for_people()) {
    j.out.one(got.body, {}, got.text);
    return 0;
  }
  json rows{rapidjson::kArrayType};
  auto& room = rows.GetAllocator();
  for (auto& queue : got.body.GetObject())
    for (auto& each : client::list_at(queue.value, "partitions").GetArray()) {
      auto row = client::copy(each, room);
      client::set(row, "queue", client::text_of(queue.name), room);
      rows.PushBack(row, room);
    }
  j.out.list(rows, {{"QUEUE", "queue"},
                    {"PARTITION", "partition"},
                    {"MESSAGES", "offsetLag", column::number},
                    {"LAG", "timeLagSeconds", column::seconds},
                    {"STATE", "state", column::state},
                    {"UNTIL", "until", column::time},
                    {"WORKER", "worker"},
                    {"ATTEMPTS", "attempts", column::number, true},
                    {"LEASE", "workerId", column::text, true},
                    {"LAST ERROR", "lastError", column::prose, true}});
  return 0;
}

int lagging(job& j) {
  client::query target{"/api/v1/consumer-groups/lagging"};
  auto got = j.get(target.add("minLagSeconds", j.in.text("min-seconds")));
  j.out.list(got.body,
             {{"CG", "consumer_group"},
              {"QUEUE", "queue_name"},
              {"PARTITION", "partition_name"},
              {"MESSAGES", "offset_lag", column::number},
              {"LAG", "time_lag_seconds", column::seconds},
              {"STATE", "state", column::state},
              {"WORKER", "worker"},
              {"OLDEST", "oldest_unconsumed_at", column::time, true}},
             got.text);
  return 0;
}

int seek_group(job& j) {
  return seek(j, {j.in.word(0), j.in.word(1), ""}, "to");
}

int replay(job& j) {
  auto group = j.in.text("cg");
  if (!j.in.word(0).empty())
    return seek(j, {group, j.in.word(0), ""}, "to");
  if (group.empty())
    throw stop{exit_code::mistake,
               "replay needs a queue, or a --cg whose queues are meant."};
  auto queues = queues_of(j, group);
  for (auto& queue : queues)
    seek(j, {group, queue, ""}, "to");
  return queues.empty()
           ? j.nothing_to_do(fmt::format("There is no group \"{}\" on {}.",
                                         group, j.server_name()))
           : 0;
}

int delete_group(job& j) {
  j.reject_empty({"queue"});
  auto group = j.in.word(0);
  auto queue = j.in.text("queue");
  auto queues = queues_of(j, group);
  if (queue.empty()
        ? queues.empty()
        : std::find(queues.begin(), queues.end(), queue) == queues.end())
    return j.nothing_to_do(fmt::format(
      "There is no group \"{}\"{} on {}.", group,
      queue.empty() ? "" : " of \"" + queue + "\"", j.server_name()));
  j.confirm(fmt::format(
    "Deletes the cursors of \"{}\" on {}; the next pop of "
    "that name starts a new group.",
    group, queue.empty() ? fmt::format("{}", fmt::join(queues, ", ")) : queue));
  auto path = client::path({"/api/v1/consumer-groups/", group});
  if (!queue.empty())
    path += client::path({"/queues/", queue});
  client::query target{path};
  if (j.in.given("metadata"))
    target.add("deleteMetadata", j.in.on("metadata") ? "true" : "false");
  auto got = j.remove(target);
  j.out.outcome(fmt::format("deleted \"{}\"", group), got.body);
  return 0;
}

int refresh_stats(job& j) {
  auto got = j.post("/api/v1/stats/refresh", "{}");
  j.out.outcome("numbers are always up to date", got.body);
  return 0;
}

template <bool Paused>
int pause(job& j) {
  auto got = j.post(client::path({"/api/v1/consumer-groups/", j.in.word(0),
                                  "/queues/", j.in.word(1), "/pause"}),
                    fmt::format(R"({{"paused":{}}})", Paused));
  j.out.outcome(fmt::format("{} \"{}\" on \"{}\"",
                            Paused ? "paused" : "resumed", j.in.word(0),
                            j.in.word(1)),
                got.body);
  return 0;
}

} // namespace

std::vector<command> group_commands() {
  const flag to{"to", takes::time,
                "the place: now, beginning, \"5m ago\", a time"};
  const flag dry{"dry-run", takes::nothing,
                 "only says what would come again or be passed over"};
  return {
    {.name = "cg",
     .help = "Consumer groups",
     .also = "consumer-group consumer-groups groups"},
    {.name = "cg list",
     .help = "List consumer groups with their lag",
     .also = "ls",
     .run = &list_groups},
    {.name = "cg describe",
     .help = "Show a group's partitions, and what holds them back",
     .arguments = "<cg>",
     .also = "get show",
     .run = &describe_group},
    {.name = "cg lag",
     .help = "List the partitions that are furthest behind",
     .flags = {{"min-seconds", takes::number,
                "only those whose oldest message waits so long; 3600 without"}},
     .run = &lagging},
    {.name = "cg seek",
     .help = "Set where a group reads on",
     .arguments = "<cg> <queue>",
     .flags = {to, dry},
     .run = &seek_group},
    {.name = "cg pause",
     .help = "Give a group nothing more; what it holds can be acked",
     .arguments = "<cg> <queue>",
     .run = &pause<true>},
    {.name = "cg resume",
     .help = "End a pause",
     .arguments = "<cg> <queue>",
     .run = &pause<false>},
    {.name = "cg delete",
     .help = "Delete a group's cursors",
     .arguments = "<cg>",
     .also = "rm",
     .flags = {{"queue", takes::queue, "only on this queue"},
               {"metadata", takes::nothing,
                "also where it started; --metadata=false keeps that"},
               {"yes", takes::nothing, "does not ask"}},
     .run = &delete_group},
    {.name = "cg refresh-stats",
     .help = "Do nothing: the numbers are always up to date",
     .run = &refresh_stats},
    {.name = "lag",
     .help = "List consumer groups, the furthest behind first",
     .flags = {{"min-seconds", takes::number,
                "only those whose oldest message waits so long", "0"}},
     .run = &lag},
    {.name = "replay",
     .help = "Let a group read messages again",
     .arguments = "[queue]",
     .flags = {{"cg", takes::group,
                "the consumer group; without a queue, all that it reads"},
               to,
               dry},
     .run = &replay,
     .more = "queenctl replay orders --cg billing --to \"2h ago\" --dry-run"},
  };
}

} // namespace queen::ctl
