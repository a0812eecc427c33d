// Queues, their partitions and labels.

#include "net/client/ctl/commands/seeking.hpp"
#include "net/client/ctl/text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

const columns queue_columns{
  {"NAME", "name"},
  {"NAMESPACE", "namespace"},
  {"TASK", "task"},
  {"PARTITIONS", "partitions", column::number},
  {"PENDING", "messages.pending", column::number},
  {"PROCESSING", "messages.processing", column::number},
  {"DEAD", "messages.deadLetter", column::number},
  {"COMPLETED", "messages.completed", column::number, true},
  {"TOTAL", "messages.total", column::number, true},
  {"BYTES", "retainedBytes", column::bytes, true},
  {"CREATED", "createdAt", column::time, true}};

std::string queue_path(const std::string& queue) {
  return client::path({"/api/v1/resources/queues/", queue});
}

int list_queues(job& j) {
  auto got = j.get("/api/v1/resources/queues");
  auto space = j.in.text("namespace");
  auto task = j.in.text("task");
  auto skip = j.in.number("offset");
  auto left = j.in.given("limit") ? j.in.number("limit") : INT64_MAX;
  json rows{rapidjson::kArrayType};
  for (auto& each : client::list_at(got.body, "queues").GetArray()) {
    if ((!space.empty() && client::text_at(each, "namespace") != space) ||
        (!task.empty() && client::text_at(each, "task") != task) || skip-- > 0)
      continue;
    if (left-- <= 0)
      break;
    rows.PushBack(client::copy(each, rows.GetAllocator()), rows.GetAllocator());
  }
  j.out.list(rows, queue_columns, got.text);
  return 0;
}

int describe_queue(job& j) {
  auto got = j.get(queue_path(j.in.word(0)));
  j.out.one(got.body,
            {{"Name", "name"},
             {"Namespace", "namespace"},
             {"Task", "task"},
             {"Created", "createdAt", column::time},
             {"Partitions", "partitionCount", column::number},
             {"Pending", "totals.pending", column::number},
             {"Processing", "totals.processing", column::number},
             {"Completed", "totals.completed", column::number},
             {"Dead letters", "totals.deadLetter", column::number},
             {"Kept", "retainedBytes", column::bytes}},
            got.text);
  auto options = client::find(got.body, "options");
  if (!j.out.for_people() || !options || !options->IsObject())
    return 0;
  json rows{rapidjson::kArrayType};
  auto& room = rows.GetAllocator();
  for (auto& each : options->GetObject()) {
    json_value row{rapidjson::kObjectType};
    client::set(row, "option", client::text_of(each.name), room);
    client::set(row, "value", client::copy(each.value, room), room);
    rows.PushBack(row, room);
  }
  j.out.line("");
  j.out.list(rows, {{"OPTION", "option"}, {"VALUE", "value"}});
  return 0;
}

int show_depth(job& j) {
  client::query target{queue_path(j.in.word(0)) + "/depth"};
  auto got = j.get(target.add("group", j.in.text("group")));
  j.out.one(got.body,
            {{"Queue", "queue"},
             {"Group", "group"},
             {"Pending", "pending", column::number},
             {"Processing", "processing", column::number},
             {"Ready", "ready", column::number},
             {"Partitions pending", "partitionsPending", column::number},
             {"Partitions ready", "partitionsReady", column::number},
             {"Unread", "unread", column::number},
             {"Conflation", "conflation"}},
            got.text);
  return 0;
}

int delete_queue(job& j) {
  auto queue = j.in.word(0);
  auto found = j.server().call({"GET", queue_path(queue)});
  if (found.status == 404)
    return j.nothing_to_do(
      fmt::format("There is no queue \"{}\" on {}.", queue, j.server_name()));
  auto there = j.accept(found);
  auto count = [&](const char* what) {
    return client::text_at(there.body, what);
  };
  auto what = fmt::format(
    "Deletes \"{}\" with {} in {}, its consumer groups, {} and its timers.",
    queue, counted(count("totals.total"), "message"),
    counted(count("partitionCount"), "partition"),
    counted(count("totals.deadLetter"), "dead letter"));
  if (j.in.on("dry-run")) {
    j.note_server();
    j.out.line("[dry-run] " + what);
    return 0;
  }
  j.confirm(what);
  auto got = j.remove(queue_path(queue));
  j.out.outcome(fmt::format("deleted \"{}\"", queue), got.body);
  return 0;
}

int configure_queue(job& j) {
  json options{rapidjson::kObjectType};
  auto& room = options.GetAllocator();
  auto put = [&](std::string_view name, json_value value) {
    client::set(options, name, std::move(value), room);
  };
  for (auto name : {"namespace", "task"})
    if (j.in.given(name))
      client::set(options, name, j.in.text(name), room);
  for (auto [flag, option] : {std::pair{"retry-limit", "retryLimit"},
                              {"delivery-limit", "deliveryLimit"}})
    if (j.in.given(flag))
      put(option, json_value{j.in.number(flag)});
  for (auto [flag, option] :
       {std::pair{"lease-time", "leaseTime"},
        {"delayed-processing", "delayedProcessing"},
        {"window-buffer", "windowBuffer"},
        {"dedup-window", "dedupWindowSeconds"},
        {"retention", "retentionSeconds"},
        {"completed-retention", "completedRetentionSeconds"}})
    if (j.in.given(flag))
      put(option, json_value{j.in.whole_seconds(flag)});
  if (j.in.given("retry-delay"))
    put("retryDelay",
        json_value{int64_t{j.in.duration("retry-delay").count()}});
  if (j.in.given("retention") && j.in.duration("retention").count() > 0)
    put("retentionEnabled", json_value{true});
  if (j.in.given("retention-enabled"))
    put("retentionEnabled", json_value{j.in.on("retention-enabled")});
  if (j.in.given("encrypt"))
    put("encryptionEnabled", json_value{j.in.on("encrypt")});
  if (j.in.given("dlq"))
    for (auto option : {"deadLetterQueue", "dlqAfterMaxRetries"})
      put(option, json_value{j.in.on("dlq")});
  json body{rapidjson::kObjectType, &room};
  client::set(body, "queue", j.in.word(0), room);
  client::set(body, "options", std::move(options), room);
  auto got = j.post("/api/v1/configure", body);
  if (!client::find(got.body, "warnings") &&
      client::number_at(got.body, "options.completedRetentionSeconds") > 0 &&
      !client::flag_at(got.body, "options.retentionEnabled"))
    j.out.warn("--completed-retention has no effect until --retention-enabled "
               "or a --retention above 0 switches retention on.");
  j.out.outcome(fmt::format("configured \"{}\"", j.in.word(0)), got.body);
  return 0;
}

// -- partitions ---------------------------------------------------------------

int list_partitions(job& j) {
  client::query target{"/api/v1/resources/partitions"};
  target.add("queue", j.in.word(0)).add("limit", j.in.text("limit"));
  auto got = j.get(target);
  j.out.list(client::list_at(got.body, "partitions"),
             {{"PARTITION", "partition"},
              {"ID", "id"},
              {"PENDING", "pending", column::number},
              {"PROCESSING", "processing", column::number},
              {"LAG", "lagSeconds", column::seconds}},
             got.text);
  return 0;
}

/// Its own row, wherever it stands among a million of them.
json_value find_partition(job& j, const std::string& queue,
                          const std::string& name, json::AllocatorType& room) {
  auto whole = j.get(queue_path(queue));
  for (auto& each : client::list_at(whole.body, "partitions").GetArray())
    if (client::text_at(each, "name") == name)
      return client::copy(each, room);
  std::string after;
  do {
    client::query target{"/api/v1/resources/partitions"};
    target.add("queue", queue)
      .add("q", name)
      .add("limit", 1000)
      .add("after", after);
    auto page = j.get(target);
    for (auto& each : client::list_at(page.body, "partitions").GetArray())
      if (client::text_at(each, "partition") == name)
        return client::copy(each, room);
    after = client::text_at(page.body, "nextAfter");
  } while (!after.empty());
  throw stop{exit_code::mistake,
             fmt::format("\"{}\" has no partition \"{}\".", queue, name)};
}

int describe_partition(job& j) {
  auto queue = j.in.word(0);
  auto name = j.in.word(1);
  json out{rapidjson::kObjectType};
  auto& room = out.GetAllocator();
  static_cast<json_value&>(out) = find_partition(j, queue, name, room);
  json_value groups{rapidjson::kArrayType};
  auto all = j.get("/api/v1/consumer-groups");
  for (auto& each : all.body.GetArray()) {
    if (client::text_at(each, "queueName") != queue)
      continue;
    client::query target{
      client::path({"/api/v1/pop/queue/", queue, "/partition/", name})};
    auto group = client::text_at(each, "name");
    auto why = j.get(target.add("consumerGroup", group).add("explain", "true"));
    json_value row{rapidjson::kObjectType};
    client::set(row, "group", group, room);
    auto& found = client::list_at(why.body, "partitions");
    if (found.Empty())
      client::set(row, "state", "up to date", room);
    else
      for (auto field : {"pending", "state", "until", "leaseId"})
        if (auto there = client::find(found[0], field))
          client::set(row, field, client::copy(*there, room), room);
    groups.PushBack(row, room);
  }
  client::set(out, "groups", std::move(groups), room);
  j.out.one(out, {{"Partition", "partition"},
                  {"Id", "id"},
                  {"First offset", "offsets.start", column::number},
                  {"Next offset", "offsets.next", column::number},
                  {"Pending", "pending", column::number},
                  {"Processing", "processing", column::number},
                  {"Completed", "completed", column::number},
                  {"Oldest message", "oldestMessage", column::time},
                  {"Newest message", "newestMessage", column::time}});
  auto& rows = client::list_at(out, "groups");
  if (j.out.for_people() && !rows.Empty()) {
    j.out.line("");
    j.out.list(rows, {{"CG", "group"},
                      {"STATE", "state", column::state},
                      {"PENDING", "pending", column::number},
                      {"UNTIL", "until", column::time},
                      {"LEASE", "leaseId", column::text, true}});
  }
  return 0;
}

int seek_partition(job& j) {
  if (j.in.word(1).empty()) // it would select the whole queue
    throw stop{exit_code::mistake, "The partition name is empty."};
  return seek(j, {j.in.text("cg"), j.in.word(0), j.in.word(1)}, "to");
}

// -- labels -------------------------------------------------------------------

template <const char* const& Label>
int list_labels(job& j) {
  std::string label = Label;
  auto got = j.get("/api/v1/resources/" + label + "s");
  j.out.list(client::list_at(got.body, label + "s"),
             {{label == "task" ? "TASK" : "NAMESPACE", label},
              {"QUEUES", "queues", column::number},
              {"PARTITIONS", "partitions", column::number},
              {"MESSAGES", "messages.total", column::number},
              {"PENDING", "messages.pending", column::number}},
             got.text);
  return 0;
}
constexpr const char* space_label = "namespace";
constexpr const char* task_label = "task";

} // namespace

std::vector<command> queue_commands() {
  const flag yes{"yes", takes::nothing, "does not ask"};
  const flag space{"namespace", takes::text, "only with this label"};
  const flag task{"task", takes::text, "only with this label"};
  return {
    {.name = "queue", .help = "Queues", .also = "queues q"},
    {.name = "queue list",
     .help = "List queues with what is in them",
     .also = "ls",
     .flags = {space,
               task,
               {"limit", takes::number, "at most so many"},
               {"offset", takes::number, "passes over so many", "0"}},
     .run = &list_queues},
    {.name = "queue describe",
     .help = "Show one queue and its options",
     .arguments = "<queue>",
     .also = "get show",
     .run = &describe_queue},
    {.name = "queue depth",
     .help = "Show how much is to be done, as autoscalers ask",
     .arguments = "<queue>",
     .flags = {{"group", takes::group, "what this group still owes", "", 0,
                "cg"}},
     .run = &show_depth},
    {.name = "queue stats",
     .help = "Show what went through a queue",
     .arguments = "[queue]",
     .flags = {space, task},
     .run = &queue_stats},
    {.name = "queue configure",
     .help = "Make a queue, or change its options; the others stay",
     .arguments = "<queue>",
     .also = "create",
     .flags =
       {{"namespace", takes::text, "a label"},
        {"task", takes::text, "a label"},
        {"lease-time", takes::duration, "how long popped messages are held"},
        {"retry-limit", takes::number, "failures before a message is given up"},
        {"retry-delay", takes::duration, "how long a failed message waits"},
        {"delivery-limit", takes::number,
         "leases that end without an ack before it is given up; 0: no limit"},
        {"delayed-processing", takes::duration,
         "how old a message must be to be delivered"},
        {"window-buffer", takes::duration,
         "messages wait so long, to come together"},
        {"dedup-window", takes::duration, "how long an id is known"},
        {"retention", takes::duration, "older messages go, read or not"},
        {"completed-retention", takes::duration,
         "older messages go when every group has passed them"},
        {"retention-enabled", takes::nothing,
         "switches both retention times on; a --retention above 0 implies it"},
        {"encrypt", takes::nothing, "payloads are encrypted on disk"},
        {"dlq", takes::nothing, "keeps messages that are given up"}},
     .run = &configure_queue,
     .more = "queenctl queue configure orders --lease-time 30s --dlq\n"
             "Durations without a unit are seconds."},
    {.name = "queue delete",
     .help = "Delete a queue with everything in it",
     .arguments = "<queue>",
     .also = "rm",
     .flags = {yes, {"dry-run", takes::nothing, "only says what would go"}},
     .run = &delete_queue},
    {.name = "partition",
     .help = "Partitions of a queue",
     .also = "partitions p"},
    {.name = "partition list",
     .help = "List partitions, the most pending first",
     .arguments = "<queue>",
     .also = "ls",
     .flags = {{"limit", takes::number, "at most so many", "100"}},
     .run = &list_partitions},
    {.name = "partition describe",
     .help = "Show one partition, and what holds it back for each group",
     .arguments = "<queue> <partition>",
     .also = "get show",
     .run = &describe_partition},
    {.name = "partition seek",
     .help = "Set where a group reads on in one partition",
     .arguments = "<queue> <partition>",
     .flags = {{"cg", takes::group, "the consumer group"},
               {"to", takes::time, "the place", "end"},
               {"dry-run", takes::nothing, "only says what would happen"}},
     .run = &seek_partition},
    {.name = "namespace",
     .help = "The label `namespace` of queues",
     .also = "ns"},
    {.name = "namespace list",
     .help = "List namespaces",
     .also = "ls",
     .run = &list_labels<space_label>},
    {.name = "task", .help = "The label `task` of queues"},
    {.name = "task list",
     .help = "List tasks",
     .also = "ls",
     .run = &list_labels<task_label>},
  };
}

} // namespace queen::ctl
