// Timers: messages promised now and delivered later.

#include "net/client/base64.hpp"
#include "net/client/ctl/encoding.hpp"
#include "net/client/ctl/job.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

int report_no_timer(job& j) {
  return j.nothing_to_do(
    fmt::format("\"{}\" has no timer \"{}\".", j.in.word(0), j.in.word(1)));
}

std::string timer_path(job& j) {
  return client::path({"/api/v1/timers/", j.in.word(0), "/", j.in.word(1)});
}

int schedule(job& j) {
  json body{rapidjson::kObjectType};
  auto& room = body.GetAllocator();
  auto text = [&](std::string_view name, const std::string& value) {
    if (!value.empty())
      client::set(body, name, value, room);
  };
  text("op", "schedule");
  text("queue", j.in.word(0));
  text("timerKey", j.in.word(1));
  text("partition", j.in.text("partition"));
  text("txn", j.in.text("transaction-id"));
  text("cron", j.in.text("cron"));
  text("timeZone", j.in.text("time-zone"));
  text("until", j.time("until"));
  text("catchUp", j.in.text("catch-up"));
  auto count = [&](std::string_view name, int64_t value) {
    client::set(body, name, json_value{value}, room);
  };
  if (j.in.given("in") && j.in.given("at"))
    j.out.warn("--at is ignored, because --in is given.");
  if (j.in.given("in"))
    count("delayMs", j.in.duration("in").count());
  else if (auto at = j.when("at"))
    count("delayMs",
          std::max<int64_t>(0, (at->at - wall_clock() + 999) / 1000));
  if (j.in.given("every"))
    count("every", j.in.duration("every").count());
  if (j.in.given("count"))
    count("count", j.in.number("count"));
  auto data = j.in.given("data") ? decode_text(j.in.text("data"), "--data")
                                 : read_file("-");
  std::string why;
  if (!client::read_json(data, &why))
    throw stop{exit_code::mistake,
               fmt::format("The message is no JSON: {}", why)};
  // The route takes a text for base64, so everything is sent as that.
  text("payload", client::encode_base64(data));
  auto got = j.post("/api/v1/timers",
                    "{\"operations\":[" + client::write_json(body) + "]}");
  auto& results = client::list_at(got.body, "results");
  if (results.Empty() || !client::flag_at(results[0], "ok"))
    throw stop{exit_code::failed, "The timer was refused: " + got.text};
  j.out.one(results[0], {{"Status", "status"},
                         {"Delivery", "deliverAt", column::time},
                         {"Transaction", "txn"}});
  return 0;
}

int show_outcome(job& j, const reply& got) {
  auto status = client::text_at(got.body, "status");
  if (!client::flag_at(got.body, "ok"))
    return status == "absent" ? report_no_timer(j)
                              : j.nothing_to_do(fmt::format(
                                  "The timer was not delivered: {}.", status));
  j.out.outcome(
    fmt::format("{} \"{}\" of \"{}\"", status, j.in.word(1), j.in.word(0)),
    got.body);
  return 0;
}

int cancel(job& j) {
  j.note_server();
  return show_outcome(j, j.remove(timer_path(j)));
}

int fire(job& j) {
  return show_outcome(j, j.post(timer_path(j), R"({"fire":true})"));
}

int get(job& j) {
  auto got = j.get(timer_path(j));
  if (!client::flag_at(got.body, "found"))
    return report_no_timer(j);
  auto shown = client::copy(got.body, got.body.GetAllocator());
  auto payload = client::text_at(shown, "payload");
  client::set(shown, "readable",
              client::decode_base64(payload).value_or(payload),
              got.body.GetAllocator());
  j.out.one(j.out.for_people() ? shown : got.body,
            {{"Queue", "queue"},
             {"Key", "timerKey"},
             {"Partition", "partition"},
             {"Delivery", "deliverAt", column::time},
             {"Transaction", "txn"},
             {"Every ms", "every"},
             {"Cron", "cron"},
             {"Time zone", "timeZone"},
             {"Run", "run"},
             {"Attempts", "attempts"},
             {"Last error", "lastError"},
             {"Message", "readable"}},
            got.text);
  return 0;
}

int list(job& j) {
  auto queue = j.in.word(0);
  client::query target{queue.empty()
                         ? std::string{"/api/v1/timers"}
                         : client::path({"/api/v1/timers/", queue})};
  target.add("limit", j.in.text("limit")).add("after", j.in.text("after"));
  if (j.in.on("failed")) {
    if (!queue.empty())
      throw stop{exit_code::mistake,
                 "--failed looks at all queues: name none."};
    target.add("failed", "true");
  }
  auto got = j.get(target);
  j.out.list(client::list_at(got.body, "rows"),
             {{"DUE", "deliverAt", column::time},
              {"QUEUE", "queue"},
              {"KEY", "timerKey"},
              {"PARTITION", "partition"},
              {"EVERY", "every", column::number, true},
              {"CRON", "cron"},
              {"ATTEMPTS", "attempts", column::number},
              {"LAST ERROR", "lastError", column::prose}},
             got.text);
  if (auto next = client::text_at(got.body, "nextAfter"); !next.empty())
    j.out.note(fmt::format("There are more: --after \"{}\"", next));
  return 0;
}

int count(job& j) {
  client::query target{client::path({"/api/v1/timers/", j.in.word(0)})};
  auto got =
    j.get(target.add("mode", "count").add("prefix", j.in.text("prefix")));
  j.out.one(got.body, {{"Timers", "count"}}, got.text);
  return 0;
}

} // namespace

std::vector<command> timer_commands() {
  return {
    {.name = "timers",
     .help = "Timers: messages promised now and delivered later",
     .also = "timer"},
    {.name = "timers schedule",
     .help = "Promise a message; a timer of that key is replaced",
     .arguments = "<queue> <key>",
     .flags =
       {{"in", takes::duration, "when it comes"},
        {"at", takes::time, "when it comes: a time"},
        {"data", takes::text, "the message, JSON; without it stdin is read"},
        {"partition", takes::text, "where it goes"},
        {"transaction-id", takes::text, "the message's key of deduplication"},
        {"every", takes::duration, "again and again"},
        {"cron", takes::text, "again and again: \"0 9 * * mon-fri\""},
        {"time-zone", takes::text, "of --cron: Europe/Berlin; UTC without"},
        {"until", takes::time, "no run after this time"},
        {"count", takes::number, "at most so many runs"},
        {"catch-up", takes::text, "what becomes of runs that were missed", "",
         0, "", "one all none"}},
     .run = &schedule},
    {.name = "timers cancel",
     .help = "Take a promise back",
     .arguments = "<queue> <key>",
     .also = "delete rm",
     .run = &cancel},
    {.name = "timers fire",
     .help = "Deliver now",
     .arguments = "<queue> <key>",
     .run = &fire},
    {.name = "timers get",
     .help = "Show one timer",
     .arguments = "<queue> <key>",
     .also = "describe show",
     .run = &get},
    {.name = "timers list",
     .help = "List timers of one queue by key, or of all, the soonest first",
     .arguments = "[queue]",
     .also = "ls",
     .flags = {{"limit", takes::number, "at most so many", "100"},
               {"after", takes::text, "the next page"},
               {"failed", takes::nothing,
                "only those whose message was refused"}},
     .run = &list},
    {.name = "timers count",
     .help = "Count the timers of a queue",
     .arguments = "<queue>",
     .flags = {{"prefix", takes::text, "only keys that begin so"}},
     .run = &count},
  };
}

} // namespace queen::ctl
