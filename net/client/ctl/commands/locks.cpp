// Locks and semaphores.

#include "net/client/ctl/job.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

const columns holder_columns{{"SLOT", "slot", column::number},
                             {"OWNER", "owner"},
                             {"TOKEN", "token", column::number},
                             {"SINCE", "since", column::time},
                             {"EXPIRES", "expiresAt", column::time}};

/// One operation, and its result. `done` is the member that says whether it
/// won.
int run(job& j, std::string_view op, std::string_view done) {
  json body{rapidjson::kObjectType};
  auto& room = body.GetAllocator();
  client::set(body, "op", op, room);
  client::set(body, "name", j.in.word(0), room);
  for (auto [flag, field] :
       {std::pair{"lock-token", "token"}, {"slot", "slot"}, {"limit", "limit"}})
    if (flag_named(j.in.what(), flag) && j.in.given(flag))
      client::set(body, field, json_value{j.in.number(flag)}, room);
  if (flag_named(j.in.what(), "owner") && j.in.given("owner"))
    client::set(body, "owner", j.in.text("owner"), room);
  if (flag_named(j.in.what(), "ttl")) {
    if (!j.in.given("ttl"))
      throw stop{exit_code::mistake,
                 "--ttl says for how long: nobody holds a lock for ever."};
    client::set(body, "ttlSeconds", json_value{j.in.whole_seconds("ttl")},
                room);
  }
  auto got = j.post("/api/v1/locks",
                    "{\"operations\":[" + client::write_json(body) + "]}");
  auto& results = client::list_at(got.body, "results");
  if (results.Empty())
    throw stop{exit_code::failed, "The broker answered without a result."};
  auto& result = results[0];
  auto won = client::flag_at(result, done);
  auto& holders = client::list_at(result, "holders");
  if (j.out.for_people() && !holders.Empty())
    j.out.list(holders, holder_columns);
  else
    j.out.one(result,
              {{"Granted", done},
               {"Slot", "slot"},
               {"Token", "token"},
               {"Owner", "owner"},
               {"Guard", "guard", column::data}},
              got.text);
  return won ? 0
             : j.nothing_to_do(
                 fmt::format("The lock \"{}\" is not {}.", j.in.word(0), done));
}

int acquire(job& j) {
  return run(j, "acquire", "acquired");
}
int renew(job& j) {
  return run(j, "renew", "renewed");
}
int release(job& j) {
  return run(j, "release", "released");
}
int get(job& j) {
  return run(j, "get", "held");
}

} // namespace

std::vector<command> lock_commands() {
  const flag ttl{"ttl", takes::duration, "ends by itself after this time"};
  // Not the common --token, which lets people in.
  const flag token{"lock-token", takes::number, "that acquire or renew gave"};
  const flag slot{"slot", takes::number, "of a semaphore"};
  const flag owner{"owner", takes::text, "who holds it, as others see it"};
  return {
    {.name = "locks", .help = "Locks and semaphores", .also = "lock"},
    {.name = "locks acquire",
     .help = "Take a lock; exit code 4 when others hold it",
     .arguments = "<name>",
     .flags = {ttl,
               owner,
               {"limit", takes::number,
                "how many may hold it; all callers say the same"}},
     .run = &acquire},
    {.name = "locks renew",
     .help = "Keep a lock for longer",
     .arguments = "<name>",
     .flags = {ttl, token, slot, owner},
     .run = &renew},
    {.name = "locks release",
     .help = "Give a lock back",
     .arguments = "<name>",
     .flags = {token, slot},
     .run = &release},
    {.name = "locks get",
     .help = "Show who holds a lock; exit code 4 when nobody does",
     .arguments = "<name>",
     .also = "show",
     .run = &get},
  };
}

} // namespace queen::ctl
