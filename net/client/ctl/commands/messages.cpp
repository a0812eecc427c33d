// Daily work with messages: push, pop, tail, ack, tx, lease.

#include "net/client/ctl/commands/popping.hpp"
#include "net/client/ctl/commands/push.hpp"
#include "net/client/ctl/commands/tail.hpp"
#include "net/client/ctl/text.hpp"

#include <fmt/format.h>

#include <set>

namespace queen::ctl {

namespace {

constexpr int ok = 0;
constexpr int nothing = static_cast<int>(exit_code::nothing);
constexpr int failed = static_cast<int>(exit_code::failed);

// -- pop ----------------------------------------------------------------------

/// For people: a script has the exit code.
void tell_why_nothing(job& j) {
  auto group = j.in.text("cg"), queue = j.in.word(0);
  if (group.empty() || queue.empty() || j.in.given("from-mode") ||
      j.in.given("since"))
    return j.out.note("nothing came.");
  j.out.note("nothing came. A new group begins with what is pushed after its "
             "first pop; for all of it: queenctl cg seek " +
             group + " " + queue + " --to beginning");
}

int pop(job& j) {
  pop_call what;
  what.queue = j.in.word(0);
  what.partition = j.in.text("partition");
  what.space = j.in.text("namespace");
  what.task = j.in.text("task");
  if (what.queue.empty() && what.space.empty() && what.task.empty())
    throw stop{exit_code::mistake,
               "pop needs a queue, or --namespace or --task."};
  if (what.queue.empty() && !what.partition.empty())
    throw stop{exit_code::mistake, "--partition needs a queue."};
  what.group = j.in.text("cg");
  what.partitions = j.in.number("max-partitions");
  what.at_once = j.in.on("commit-on-delivery");
  what.conflation = j.in.on("conflation");
  what.start_mode = j.in.text("from-mode");
  what.start_from = since(j, "since");
  auto left = std::max<int64_t>(1, j.in.number("limit"));
  auto each =
    j.in.given("batch") ? std::max<int64_t>(1, j.in.number("batch")) : left;
  auto until = client::clock::now() +
               (j.in.on("wait") ? j.in.duration("timeout") : milliseconds{0});
  bool any = false;
  for (;;) {
    what.batch = std::min(left, each);
    // Only the first message is waited for.
    auto wait = any ? milliseconds{0}
                    : std::max(std::chrono::duration_cast<milliseconds>(
                                 until - client::clock::now()),
                               milliseconds{0});
    auto got = take(j, what, wait, j.server());
    if (client::flag_at(got.answer, "conflationConflict"))
      j.out.warn(what.conflation
                   ? "This group does not conflate: its first pop "
                     "has decided that."
                   : "This group conflates: its first pop has "
                     "decided that.");
    for (auto& line : got.lines)
      j.out.json_line(line);
    left -= static_cast<int64_t>(got.lines.size());
    any = any || !got.lines.empty();
    if (got.lines.empty() ? any || wait.count() == 0
                          : left <= 0 || !j.in.given("batch")) {
      if (!any && j.out.can_ask())
        tell_why_nothing(j);
      return any ? ok : nothing;
    }
  }
}

// -- ack ----------------------------------------------------------------------

/// What the flags say about every message.
void add_verdict(job& j, json_value& ack, json::AllocatorType& room) {
  if (j.in.on("failed") || j.in.given("error"))
    client::set(ack, "status", "failed", room);
  if (j.in.given("error"))
    client::set(ack, "error", j.in.text("error"), room);
  if (j.in.given("cg"))
    client::set(ack, "consumerGroup", j.in.text("cg"), room);
  if (j.in.given("lease-id"))
    client::set(ack, "leaseId", j.in.text("lease-id"), room);
}

struct acked {
  size_t good = 0, bad = 0, dead = 0;
};

void send_acks(job& j, json& acks, acked& count) {
  if (acks.Empty())
    return;
  json body{rapidjson::kObjectType, &acks.GetAllocator()};
  client::set(body, "acknowledgments", client::copy(acks, acks.GetAllocator()),
              acks.GetAllocator());
  auto got = j.post("/api/v1/ack/batch", body);
  for (auto& each : got.body.GetArray()) {
    if (client::flag_at(each, "success")) {
      ++count.good;
      count.dead += client::flag_at(each, "dlq") ? 1 : 0;
      continue;
    }
    ++count.bad;
    j.out.warn(client::text_at(each, "transactionId") + ": " +
               client::text_at(each, "error"));
  }
  acks = json{rapidjson::kArrayType}; // with its memory
}

/// A line of `pop`, a list of such, or the body of /api/v1/ack/batch.
void add_acks(job& j, const json_value& line, json& acks,
              const std::string& place, const std::string& outer_group = "") {
  if (line.IsArray() || !client::list_at(line, "acknowledgments").Empty()) {
    auto& all =
      line.IsArray() ? line : client::list_at(line, "acknowledgments");
    for (auto& each : all.GetArray())
      add_acks(j, each, acks, place, client::text_at(line, "consumerGroup"));
    return;
  }
  auto& room = acks.GetAllocator();
  json_value ack{rapidjson::kObjectType};
  for (auto name : {"transactionId", "partitionId"}) {
    auto there = line.IsObject() ? client::find(line, name) : nullptr;
    if (!there)
      throw stop{exit_code::mistake, fmt::format("{} has no {}.", place, name)};
    client::set(ack, name, client::copy(*there, room), room);
  }
  if (!outer_group.empty())
    client::set(ack, "consumerGroup", outer_group, room);
  for (auto name : {"leaseId", "consumerGroup", "status", "error", "delayMs"})
    if (auto there = client::find(line, name))
      client::set(ack, name, client::copy(*there, room), room);
  add_verdict(j, ack, room);
  acks.PushBack(ack, room);
}

int ack(job& j) {
  json acks{rapidjson::kArrayType};
  acked count;
  if (j.in.given("batch")) {
    if (!j.in.words().empty())
      throw stop{
        exit_code::mistake,
        "The messages come from --batch or from the arguments, not from "
        "both."};
    constexpr rapidjson::SizeType call_acks = 1000;
    line_reader lines{j.in.text("batch")};
    for (std::string line; lines.next_json(line);) {
      auto place = fmt::format("Line {}", lines.number());
      std::string why;
      auto read = client::read_json(line, &why);
      if (!read)
        throw stop{exit_code::mistake,
                   fmt::format("{} is no JSON: {}", place, why)};
      add_acks(j, *read, acks, place);
      if (acks.Size() >= call_acks)
        send_acks(j, acks, count);
    }
  } else {
    if (j.in.words().empty() || !j.in.given("partition-id"))
      throw stop{
        exit_code::mistake,
        "ack needs a transaction id and its --partition-id, or --batch "
        "with lines of `queenctl pop`."};
    json_value one{rapidjson::kObjectType};
    auto& room = acks.GetAllocator();
    client::set(one, "transactionId", j.in.word(0), room);
    client::set(one, "partitionId", j.in.text("partition-id"), room);
    add_verdict(j, one, room);
    acks.PushBack(one, room);
  }
  send_acks(j, acks, count);
  if (count.good + count.bad == 0)
    return j.nothing_to_do("The input has no messages; nothing was acked.");
  json done{rapidjson::kObjectType};
  for (auto [name, value] : {std::pair{"acked", count.good},
                             {"refused", count.bad},
                             {"deadLettered", count.dead}})
    client::set(done, name, json_value{static_cast<uint64_t>(value)},
                done.GetAllocator());
  auto messages = counted(std::to_string(count.good), "message");
  bool fail = j.in.on("failed") || j.in.given("error");
  j.out.outcome(fmt::format("{}{}",
                            fail ? "marked " + messages + " as failed"
                                 : "acked " + messages,
                            count.dead ? fmt::format(", {} of them now dead "
                                                     "letters",
                                                     count.dead)
                                       : ""),
                done);
  return count.bad > 0 ? failed : ok;
}

// -- tx -----------------------------------------------------------------------

/// Acks without a lease take the only one that the body names. Whose batch they
/// belong to is not for a tool to guess when there are several.
bool complete_leases(json& body) {
  std::set<std::string> named;
  std::vector<json_value*> open;
  for (auto& each : client::list_at(body, "requiredLeases").GetArray())
    named.insert(client::text_of(each));
  auto operations = body.FindMember("operations");
  if (operations == body.MemberEnd() || !operations->value.IsArray())
    return false;
  for (auto& each : operations->value.GetArray()) {
    if (client::text_at(each, "type") != "ack")
      continue;
    if (auto lease = client::text_at(each, "leaseId"); !lease.empty())
      named.insert(lease);
    else
      open.push_back(&each);
  }
  if (open.empty() || named.empty())
    return false;
  if (named.size() > 1)
    throw stop{
      exit_code::mistake,
      fmt::format("The ack of \"{}\" has no leaseId, and the body names "
                  "{} leases: say which one it belongs to.",
                  client::text_at(*open.front(), "transactionId"),
                  named.size())};
  for (auto each : open)
    client::set(*each, "leaseId", *named.begin(), body.GetAllocator());
  return true;
}

int tx(job& j) {
  if (!j.in.given("file"))
    throw stop{
      exit_code::mistake,
      "tx needs -f with a file that holds the transaction, - for stdin."};
  auto text = read_file(j.in.text("file"));
  std::string why;
  auto body = client::read_json(text, &why);
  if (!body || !body->IsObject())
    throw stop{exit_code::mistake,
               fmt::format("{} holds no transaction: {}", j.in.text("file"),
                           body ? "it is no JSON object" : why)};
  if (complete_leases(*body))
    text = client::write_json(*body);
  auto dry = j.in.on("dry-run");
  auto got = j.post(
    dry ? "/api/v1/transaction?explain=true" : "/api/v1/transaction", text);
  auto good = client::flag_at(got.body, "success");
  if (!j.out.for_people())
    j.out.one(got.body, {}, got.text);
  else if (dry)
    j.out.list(client::list_at(got.body, "votes"),
               {{"VOTE", "vote", column::state},
                {"KIND", "kind"},
                {"ACTOR", "actor"},
                {"REASON", "reason"}});
  else if (good)
    j.out.list(client::list_at(got.body, "results"),
               {{"INDEX", "index", column::number},
                {"TYPE", "type"},
                {"QUEUE", "queueName"},
                {"TRANSACTION", "transactionId"},
                {"OFFSET", "offset", column::number},
                {"KEY", "key"},
                {"VERSION", "version", column::number},
                {"TIMER", "timerKey"}});
  if (good)
    return ok;
  j.out.warn(dry ? "It would be rolled back."
                 : fmt::format("{} ({})", client::text_at(got.body, "error"),
                               client::text_at(got.body, "reason")));
  return failed;
}

// -- lease --------------------------------------------------------------------

int extend_lease(job& j) {
  auto body = j.in.given("seconds")
                ? fmt::format(R"({{"seconds":{}}})", j.in.number("seconds"))
                : "{}";
  auto got =
    j.post(client::path({"/api/v1/lease/", j.in.word(0), "/extend"}), body);
  if (!client::flag_at(got.body, "success"))
    throw stop{exit_code::failed, client::text_at(got.body, "error")};
  j.out.outcome("extended until " + client::text_at(got.body, "expiresAt"),
                got.body);
  return ok;
}

} // namespace

std::vector<command> message_commands() {
  const flag cg{"cg", takes::group,
                "the consumer group; without one the queue "
                "has one kind of reader"};
  const flag partition{"partition", takes::text, "only this partition"};
  const flag conflation{
    "conflation", takes::nothing,
    "only the newest message of each partition; the group's "
    "first pop decides"};
  return {
    {.name = "push",
     .help = "Push messages to a queue",
     .arguments = "<queue>",
     .also = "produce",
     .flags = {{"data", takes::text, "one message, any JSON value"},
               {"file", takes::file, "JSON lines, one message each", "-", 'f'},
               {"partition", takes::text,
                "which partition; Default without one"},
               {"partition-key", takes::text,
                "the partition is the payload's value there: customer.id"},
               {"batch", takes::number, "messages in one call", "100"},
               {"transaction-id", takes::text,
                "the key of deduplication, for one message"},
               {"trace-id", takes::text, "a UUID that comes back with it"},
               {"header", takes::text,
                "name=value, a header of every message; repeatable", "", 0, "",
                "", true},
               {"wrapped", takes::nothing,
                "each line is a message with its ids, as pop prints it"},
               {"dry-run", takes::nothing, "only shows what would be pushed"}},
     .run = &push,
     .more =
       "queenctl push orders --data '{\"total\":12}' --partition "
       "customer-42\n"
       "queenctl push orders -f orders.jsonl --partition-key customer.id"},
    {.name = "pop",
     .help = "Take messages, one JSON object a line",
     .arguments = "[queue]",
     .flags = {cg,
               partition,
               {"limit", takes::number, "how many messages", "1", 'n'},
               {"batch", takes::number,
                "of one call; with it, calls follow until the limit"},
               {"max-partitions", takes::number,
                "from how many partitions one call takes", "1"},
               {"commit-on-delivery", takes::nothing,
                "no acks: they are done when they are delivered", "", 0,
                "auto-ack"},
               {"wait", takes::nothing, "waits for a message", "true"},
               {"timeout", takes::duration, "how long", "10s"},
               {"namespace", takes::text, "from every queue with this label"},
               {"task", takes::text, "from every queue with this label"},
               {"from-mode", takes::text, "where a new group starts", "", 0, "",
                "all new new-only"},
               {"since", takes::time, "a new group starts there: 5m, a time"},
               conflation},
     .run = &pop,
     .more = "queenctl pop orders --cg billing -n 10 | queenctl ack --batch -"},
    {.name = "tail",
     .help = "Print messages as they come, one JSON object a line",
     .arguments = "<queue>",
     .also = "consume",
     .flags =
       {{"cg", takes::group, "consumes as this group and acks what it prints"},
        partition,
        {"follow", takes::nothing, "goes on until Ctrl-C", "", 'f'},
        {"limit", takes::number, "ends after so many; 0: no limit", "0", 'n'},
        {"batch", takes::number, "messages of one call", "100"},
        {"max-partitions", takes::number,
         "from how many partitions one call takes", "64"},
        {"auto-ack", takes::nothing,
         "they are done when they are delivered, not when they are printed"},
        {"from", takes::time,
         "where to start; the beginning, with --follow now"},
        {"since", takes::time, "the same: 5m, a time"},
        conflation,
        {"idle-millis", takes::number, "ends when nothing came for so long"},
        {"concurrency", takes::number, "calls at a time", "1"},
        {"timeout", takes::duration, "how long one call waits for messages",
         "10s"}},
     .run = &tail,
     .more = "Without --cg it only reads: it creates no group, moves no cursor "
             "and needs only a read-only token.\n"
             "--auto-ack, --batch, --concurrency, --max-partitions and "
             "--timeout apply with --cg."},
    {.name = "ack",
     .help = "Say that messages are done, or have failed",
     .arguments = "[transactionId]",
     .flags = {{"partition-id", takes::text,
                "of the message, as pop prints it"},
               {"lease-id", takes::text, "of the pop"},
               cg,
               {"failed", takes::nothing, "it comes again, or is given up"},
               {"error", takes::text, "why it failed"},
               {"batch", takes::file, "lines of `queenctl pop`"}},
     .run = &ack,
     .more = "queenctl pop orders -n 10 | queenctl ack --batch -"},
    {.name = "tx",
     .help = "Commit a whole step: acks, pushes, keys and timers, or none",
     .flags = {{"file", takes::file,
                "the body of POST /api/v1/transaction, as JSON", "", 'f'},
               {"dry-run", takes::nothing,
                "writes nothing, and shows who would refuse"}},
     .run = &tx,
     .more =
       "An ack without a leaseId takes the only lease that the body names."},
    {.name = "lease", .help = "Leases of messages"},
    {.name = "lease extend",
     .help = "Keep popped messages for longer",
     .arguments = "<leaseId>",
     .flags = {{"seconds", takes::number,
                "from now; the queue's leaseTime without it"}},
     .run = &extend_lease},
  };
}

} // namespace queen::ctl
