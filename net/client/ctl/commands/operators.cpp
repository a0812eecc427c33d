// What is wrong, and what changed.

#include "net/client/ctl/job.hpp"
#include "net/client/ctl/remedy.hpp"
#include "net/client/ctl/text.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

std::string since_when(const json_value& need) {
  auto since = read_iso(client::text_at(need, "since"));
  return since
           ? fmt::format(
               ", since {}",
               show_duration(static_cast<double>(wall_clock() - *since) / 1e6))
           : "";
}

void print_need(job& j, const json_value& need) {
  auto count = client::number_at(need, "count");
  j.out.heading(
    client::text_at(need, "level"),
    fmt::format("{}{}{}", client::text_at(need, "title"), since_when(need),
                count > 0 ? fmt::format(", {:.0f} messages", count) : ""));
  j.out.line("       " + client::text_at(need, "why"));
  for (auto& each : client::list_at(need, "actions").GetArray()) {
    auto body = client::find(each, "body");
    j.out.line(fmt::format("       {}:  {}", client::text_at(each, "text"),
                           command_for(client::text_at(each, "method"),
                                       client::text_at(each, "path"),
                                       body ? client::write_json(*body) : "")));
  }
}

int needs(job& j) {
  auto got = j.get("/api/v1/needs");
  auto& all = client::list_at(got.body, "needs");
  auto& missing = client::list_at(got.body, "nodesMissing");
  bool urgent = false;
  for (auto& each : all.GetArray())
    urgent = urgent || client::text_at(each, "level") == "now";
  if (j.out.for_people()) {
    for (auto& each : all.GetArray())
      print_need(j, each);
    if (all.Empty() && missing.Empty())
      j.out.line("Nothing needs you.");
    auto checks = client::text_at(got.body, "checks");
    std::string without;
    for (auto& node : missing.GetArray())
      without += (without.empty() ? "" : ", ") + client::text_of(node);
    j.out.line(without.empty()
                 ? fmt::format("{} checks, all nodes answered.", checks)
                 : fmt::format("{} checks, but not whole: {} did not answer.",
                               checks, without));
  } else if (j.out.shape() == form::ndjson) {
    j.out.list(all, {});
  } else {
    j.out.one(got.body, {}, got.text);
  }
  return urgent ? static_cast<int>(exit_code::mistake) : 0;
}

int events(job& j) {
  client::query target{"/api/v1/events"};
  target.add("from", j.time("from"))
    .add("to", j.time("to"))
    .add("queue", j.in.text("queue"))
    .add("kind", j.in.text("kind"))
    .add("limit", j.in.text("limit"));
  auto got = j.get(target);
  j.out.list(client::list_at(got.body, "events"),
             {{"AT", "at", column::time},
              {"KIND", "kind"},
              {"WHO", "who"},
              {"QUEUE", "queue"},
              {"CG", "group"},
              {"NODE", "node"},
              {"WHAT", "text", column::prose}},
             got.text);
  return 0;
}

} // namespace

std::vector<command> operator_commands() {
  return {
    {.name = "needs",
     .help = "Tell what is wrong, why, and the command that mends it",
     .run = &needs,
     .more =
       "The exit code is 1 when something is at level \"now\": messages do "
       "not move, or the cluster is one fault from stopping."},
    {.name = "events",
     .help = "List what changed, the newest first",
     .flags = {{"from", takes::time, "since"},
               {"to", takes::time, "until"},
               {"queue", takes::queue, "only about this queue"},
               {"kind", takes::text, "only this kind: configured, moved, …"},
               {"limit", takes::number, "at most so many", "100"}},
     .run = &events},
  };
}

} // namespace queen::ctl
