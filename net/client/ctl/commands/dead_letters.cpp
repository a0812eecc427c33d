// Dead letters: looking at them, replaying and deleting them.

#include "net/client/ctl/commands/letters.hpp"

#include <fmt/format.h>

#include <set>

namespace queen::ctl {

namespace {

constexpr int nothing = static_cast<int>(exit_code::nothing);

int list_letters(job& j) {
  auto target = selection(j);
  target.add("limit", j.in.text("limit")).add("offset", j.in.text("offset"));
  auto got = j.get(target);
  auto& rows = client::list_at(got.body, "messages");
  if (rows.Empty())
    return nothing;
  j.out.list(rows,
             {{"ID", "id"},
              {"QUEUE", "queue"},
              {"PARTITION", "partition"},
              {"OFFSET", "offset", column::number},
              {"CG", "consumerGroup"},
              {"RETRIES", "retryCount", column::number},
              {"FAILED", "failedAt", column::time},
              {"ERROR", "errorMessage", column::prose},
              {"TRANSACTION", "transactionId", column::text, true},
              {"PAYLOAD", "payload", column::data, true}},
             got.text);
  auto total = client::number_at(got.body, "total");
  if (total > rows.Size() &&
      (j.out.for_people() || j.in.number("limit") > rows.Size()))
    j.out.note(fmt::format("{} of {:.0f}.", rows.Size(), total));
  return 0;
}

/// By its own id or its message's ones.
bool is_meant(const letter& each, const std::string& id) {
  return each.id == id || each.transaction == id;
}

int describe_letter(job& j) {
  constexpr size_t search_max = 100000;
  for (auto& each : find_letters(j, search_max).all) {
    if (!is_meant(each, j.in.word(0)))
      continue;
    // Its payload was left out of the search.
    client::query target{"/api/v1/dlq"};
    target.add("queue", each.queue)
      .add("partition", each.partition)
      .add("consumerGroup", each.group)
      .add("from", each.failed_at)
      .add("to", each.failed_at)
      .add("limit", 1000);
    auto got = j.get(target);
    for (auto& row : client::list_at(got.body, "messages").GetArray())
      if (client::text_at(row, "id") == each.id) {
        j.out.one(row, {{"Id", "id"},
                        {"Message", "messageId"},
                        {"Transaction", "transactionId"},
                        {"Queue", "queue"},
                        {"Partition", "partition"},
                        {"Partition id", "partitionId"},
                        {"Offset", "offset"},
                        {"Consumer group", "consumerGroup"},
                        {"Retries", "retryCount"},
                        {"Failed", "failedAt", column::time},
                        {"Error", "errorMessage"},
                        {"Headers", "headers", column::data},
                        {"Payload", "payload", column::data}});
        return 0;
      }
  }
  throw stop{exit_code::mistake,
             fmt::format("There is no dead letter \"{}\".", j.in.word(0))};
}

/// Who receives the copies. Groups that did not fail may already have processed
/// a message, so they are named.
std::string describe_recipients(job& j, const by_partition& letters) {
  if (j.in.text("deliver-to") == "group")
    return "Only the group of each dead letter receives it again.";
  std::map<std::string, std::set<std::string>> failed_groups; // by queue
  for (auto& [name, partition] : letters)
    for (auto& each : partition)
      failed_groups[each.queue].insert(each.group);
  std::set<std::string> others;
  auto groups = j.get("/api/v1/consumer-groups");
  for (auto& row : groups.body.GetArray()) {
    auto failed = failed_groups.find(client::text_at(row, "queueName"));
    auto group = client::text_at(row, "name");
    if (failed != failed_groups.end() && failed->second != std::set{group})
      others.insert(group);
  }
  if (others.empty())
    return "No other group reads these messages.";
  return fmt::format("Other groups receive them again too: {}. --deliver-to "
                     "group prevents that.",
                     fmt::join(others, ", "));
}

int report_no_letters(job& j) {
  return j.nothing_to_do(
    fmt::format("No dead letter on {} matches.", j.server_name()));
}

int replay_letters(job& j, found_letters found, size_t parallel) {
  auto count = found.all.size();
  auto letters = in_order(std::move(found.all));
  if (letters.empty())
    return report_no_letters(j);
  if (j.in.on("dry-run")) {
    j.note_server();
    j.out.note(describe_recipients(j, letters));
    show_dry_run(j, letters, "replay");
    return 0;
  }
  auto what =
    fmt::format("Replays {} of {} dead letters to the end of their {} "
                "partitions.",
                count, std::max<uint64_t>(found.total, count), letters.size());
  what += " " + describe_recipients(j, letters);
  if (j.in.on("yes"))
    j.out.note(what);
  j.confirm(what);
  return replay(j, letters, parallel);
}

int redrive_letters(job& j) {
  return replay_letters(
    j, find_letters(j, static_cast<size_t>(j.in.number("max"))),
    static_cast<size_t>(j.in.number("parallel")));
}

/// For the arguments <partitionId> <transactionId>.
found_letters newest_letter_of_message(job& j, size_t search_max) {
  for (auto& each : read_letters(j, selection(j), 0, search_max).all)
    if (each.partition_id == j.in.word(0) && each.transaction == j.in.word(1))
      return {{each}, 1};
  return {};
}

int retry_letters(job& j) {
  constexpr size_t page = 100;
  if (j.in.words().empty())
    return replay_letters(
      j, find_letters(j, j.in.given("limit") ? SIZE_MAX : page), 1);
  constexpr size_t search_max = 100000;
  if (j.in.words().size() == 2) {
    // The route for one message has no dry run, and reads no body.
    if (j.in.on("dry-run") || j.in.text("deliver-to") == "group")
      return replay_letters(j, newest_letter_of_message(j, search_max), 1);
    j.note_server();
    auto got = j.post(client::path({"/api/v1/messages/", j.in.word(0), "/",
                                    j.in.word(1), "/retry"}),
                      "");
    j.out.outcome(client::text_at(got.body, "result"), got.body);
    return client::text_at(got.body, "result") == "moved"
             ? 0
             : static_cast<int>(exit_code::failed);
  }
  auto found = find_letters(j, search_max);
  found_letters meant;
  for (auto& each : found.all)
    if (is_meant(each, j.in.word(0)))
      meant.all.push_back(each);
  return replay_letters(j, std::move(meant), 1);
}

/// The broker deletes by queue and group. A narrower selection goes message by
/// message, which takes the letters of every group: so there must be no others.
void refuse_others(job& j, const by_partition& letters) {
  for (auto& [name, ours] : letters) {
    std::set<std::string> messages;
    std::set<std::string> selected;
    for (auto& each : ours) {
      messages.insert(each.transaction);
      selected.insert(each.id);
    }
    client::query there{"/api/v1/dlq"};
    there.add("queue", ours.front().queue)
      .add("partition", ours.front().partition);
    for (auto& each : read_letters(j, there, 0, SIZE_MAX).all)
      if (messages.count(each.transaction) > 0 && selected.count(each.id) == 0)
        throw stop{
          exit_code::mistake,
          fmt::format("Nothing was deleted: \"{}\" is also a dead "
                      "letter of {}, and both would go. Select both, or "
                      "by --queue and --cg alone.",
                      each.transaction, each.group)};
  }
}

void delete_each(job& j, const by_partition& letters) {
  refuse_others(j, letters);
  size_t done = 0;
  for (auto& [name, all] : letters)
    for (auto& each : all) {
      if (job::interrupted)
        throw stop{exit_code::stopped, fmt::format("{} were deleted.", done)};
      auto got = j.server().call(
        {"DELETE", client::path({"/api/v1/messages/", each.partition_id, "/",
                                 each.transaction})});
      // Two groups' letters of one message went together.
      if (got.status != 404)
        j.accept(got);
      j.out.progress(fmt::format("{} deleted  (Ctrl-C stops)", ++done));
    }
}

int drain(job& j) {
  auto found = find_letters(j, SIZE_MAX);
  auto count = found.all.size();
  auto letters = in_order(std::move(found.all));
  if (letters.empty())
    return report_no_letters(j);
  if (j.in.on("dry-run")) {
    j.note_server();
    show_dry_run(j, letters, "delete");
    return 0;
  }
  j.confirm(fmt::format("Deletes {} dead letters of {} partitions for good.",
                        count, letters.size()));
  bool narrow = false;
  for (auto flag : {"partition", "from", "to", "limit", "offset"})
    narrow = narrow || j.in.given(flag);
  if (narrow || !j.in.given("queue")) {
    delete_each(j, letters);
  } else {
    auto got = j.remove(selection(j));
    count = static_cast<size_t>(client::number_at(got.body, "deleted"));
  }
  json done{rapidjson::kObjectType};
  client::set(done, "deleted", json_value{static_cast<uint64_t>(count)},
              done.GetAllocator());
  j.out.outcome(fmt::format("deleted={}", count), done);
  return 0;
}

int kinds(job& j) {
  client::query target{"/api/v1/analytics/dlq-signatures"};
  auto queue = j.in.text("queue");
  auto got = j.get(target.add("queue", queue.empty() ? "*" : queue)
                     .add("limit", j.in.text("limit")));
  auto& rows = client::list_at(got.body, "signatures");
  if (rows.Empty())
    return nothing;
  j.out.list(rows,
             {{"LETTERS", "n", column::number},
              {"QUEUE", "queue"},
              {"CG", "group"},
              {"NEWEST", "newest", column::time},
              {"ERROR", "text", column::prose}},
             got.text);
  return 0;
}

} // namespace

std::vector<command> dead_letter_commands() {
  const std::vector<flag> select{
    {"queue", takes::queue, "only of this queue"},
    {"cg", takes::group, "only those that this group gave up"},
    {"partition", takes::text, "only of this partition"},
    {"from", takes::time, "failed since"},
    {"to", takes::time, "failed until"},
    {"signature", takes::text, "only with this kind of error, see dlq kinds"},
    {"limit", takes::number, "at most so many"},
    {"offset", takes::number, "passes over so many of the newest", "0"},
    {"dry-run", takes::nothing, "only shows them"}};
  auto with = [&](std::vector<flag> more) {
    more.insert(more.end(), select.begin(), select.end());
    return more;
  };
  const flag yes{"yes", takes::nothing, "does not ask"};
  const flag deliver_to{"deliver-to",
                        takes::text,
                        "who receives the copy, every group of the queue or "
                        "only the one that failed",
                        "all",
                        0,
                        "",
                        "all group"};
  return {
    {.name = "dlq", .help = "Dead letters: messages that a group gave up"},
    {.name = "dlq list",
     .help = "List dead letters, the newest first",
     .also = "ls",
     .flags = select,
     .run = &list_letters},
    {.name = "dlq kinds",
     .help = "Fold the errors of dead letters into kinds",
     .flags = {{"queue", takes::queue, "only of this queue"},
               {"limit", takes::number, "how many of the newest to look at"}},
     .run = &kinds},
    {.name = "dlq describe",
     .help = "Show one dead letter with its payload",
     .arguments = "<id>",
     .also = "get",
     .flags = select,
     .run = &describe_letter},
    {.name = "dlq retry",
     .help = "Replay one dead letter, or the newest hundred that are selected",
     .arguments = "[id] [transactionId]",
     .also = "requeue replay",
     .flags = with({yes, deliver_to}),
     .run = &retry_letters,
     .more =
       "With two arguments they are a partition id and a transaction id."},
    {.name = "dlq redrive",
     .help = "Replay many dead letters, each partition's in their order",
     .flags = with({yes,
                    deliver_to,
                    {"max", takes::number, "at most so many", "10000"},
                    {"parallel", takes::number, "partitions at a time", "4"}}),
     .run = &redrive_letters,
     .more = "queenctl dlq redrive --queue payments --cg billing --dry-run"},
    {.name = "dlq drain",
     .help = "Delete dead letters for good",
     .flags = with({yes}),
     .run = &drain},
  };
}

} // namespace queen::ctl
