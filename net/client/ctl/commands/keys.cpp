// Key/value state.

#include "net/client/ctl/job.hpp"
#include "net/client/json_checks.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

/// One operation of /api/v1/kv, put together from the command line.
class operation {
public:
  operation(job& j, std::string_view op) : j_(j) {
    text("op", op);
    text("ns", j.in.word(0));
  }
  operation& text(std::string_view name, std::string_view value) {
    client::set(body_, name, value, room());
    return *this;
  }
  operation& value(std::string_view name, json_value what) {
    client::set(body_, name, std::move(what), room());
    return *this;
  }
  operation& number_if_given(std::string_view flag) {
    return j_.in.given(flag) ? value(flag, json_value{j_.in.number(flag)})
                             : *this;
  }
  /// Without a --ttl a key stays.
  operation& expiry() {
    if (!j_.in.given("ttl"))
      return value("forever", json_value{true});
    return value("ttlSeconds", json_value{j_.in.whole_seconds("ttl")});
  }
  json::AllocatorType& room() { return body_.GetAllocator(); }

  /// The answer's only result. When it lost, the exit code is 4.
  int run(const columns& how) {
    auto got = j_.post("/api/v1/kv",
                       "{\"operations\":[" + client::write_json(body_) + "]}");
    auto& results = client::list_at(got.body, "results");
    if (results.Empty())
      throw stop{exit_code::failed, "The broker answered without a result."};
    auto& result = results[0];
    auto lost = [&](const char* name) {
      auto there = client::find(result, name);
      return there && there->IsFalse();
    };
    if (auto rows = client::find(result, "rows"))
      j_.out.list(*rows, how, got.text);
    else
      j_.out.one(result, how, got.text);
    for (auto& key : client::list_at(result, "missing").GetArray())
      j_.out.note(fmt::format("There is no key \"{}\".", client::text_of(key)));
    if (lost("found"))
      return j_.nothing_to_do(
        fmt::format("There is no key \"{}\".", j_.in.word(1)));
    if (lost("applied"))
      return j_.nothing_to_do(
        fmt::format("Not applied: {}.", client::text_at(result, "reason")));
    return 0;
  }

private:
  job& j_;
  json body_{rapidjson::kObjectType};
};

const columns row_columns{{"KEY", "key"},
                          {"VALUE", "value", column::data},
                          {"VERSION", "version", column::number},
                          {"EXPIRES", "expiresAt", column::time},
                          {"UPDATED", "updatedAt", column::time, true}};
const columns write_columns{{"Applied", "applied"},
                            {"Reason", "reason"},
                            {"Value", "value", column::data},
                            {"Version", "version"},
                            {"Expires", "expiresAt", column::time}};

/// JSON, or a text that is none.
json_value value_from(const std::string& text, json::AllocatorType& room) {
  auto read = client::read_json(text);
  return read ? client::copy(*read, room)
              : json_value{text.data(),
                           static_cast<rapidjson::SizeType>(text.size()), room};
}

int get(job& j) {
  if (j.in.words().size() == 2)
    return operation{j, "get"}
      .text("key", j.in.word(1))
      .run({{"Value", "value", column::data},
            {"Version", "version"},
            {"Expires", "expiresAt", column::time},
            {"Updated", "updatedAt", column::time}});
  operation what{j, "getMany"};
  json_value keys{rapidjson::kArrayType};
  for (size_t i = 1; i < j.in.words().size(); ++i)
    keys.PushBack(json_value{j.in.word(i), what.room()}, what.room());
  return what.value("keys", std::move(keys)).run(row_columns);
}

int put(job& j) {
  operation what{j, j.in.on("if-absent") ? "putIfAbsent" : "put"};
  auto text = j.in.words().size() > 2 ? j.in.word(2) : read_file("-");
  return what.text("key", j.in.word(1))
    .value("value", value_from(text, what.room()))
    .number_if_given("expect")
    .expiry()
    .run(write_columns);
}

int remove(job& j) {
  j.note_server();
  return operation{j, "delete"}
    .text("key", j.in.word(1))
    .number_if_given("expect")
    .run(write_columns);
}

int increase(job& j) {
  auto number = [&](const std::string& text, std::string_view what) {
    auto read = client::read_json(text);
    if (!read || !client::is_number(*read))
      throw stop{exit_code::mistake,
                 fmt::format("{} is a number, not \"{}\".", what, text)};
    return read;
  };
  operation what{j, "incr"};
  what.text("key", j.in.word(1));
  auto delta =
    number(j.in.words().size() > 2 ? j.in.word(2) : "1", "The delta");
  what.value("delta", client::copy(*delta, what.room()));
  for (auto flag : {"min", "max"})
    if (j.in.given(flag))
      what.value(
        flag, client::copy(*number(j.in.text(flag), fmt::format("--{}", flag)),
                           what.room()));
  return what.expiry().run(write_columns);
}

int check(job& j) {
  return operation{j, "check"}
    .text("key", j.in.word(1))
    .value("expect", json_value{j.in.number("expect")})
    .run(write_columns);
}

int list(job& j) {
  json body{rapidjson::kObjectType};
  auto& room = body.GetAllocator();
  client::set(body, "namespace", j.in.word(0), room);
  client::set(body, "prefix", j.in.word(1), room);
  client::set(body, "limit", json_value{j.in.number("limit")}, room);
  client::set(body, "keysOnly", json_value{j.in.on("keys-only")}, room);
  if (j.in.given("after"))
    client::set(body, "after", j.in.text("after"), room);
  auto got = j.post("/api/v1/resources/kv/list", body);
  j.out.list(client::list_at(got.body, "rows"), row_columns, got.text);
  if (auto next = client::text_at(got.body, "nextAfter"); !next.empty())
    j.out.note(fmt::format("There are more: --after \"{}\"", next));
  return 0;
}

int list_namespaces(job& j) {
  auto got = j.get("/api/v1/resources/kv/namespaces");
  j.out.list(client::list_at(got.body, "namespaces"),
             {{"NAMESPACE", "namespace"}, {"KEYS", "keys", column::number}},
             got.text);
  return 0;
}

/// One line for each change, until Ctrl-C.
int watch(job& j) {
  json body{rapidjson::kObjectType};
  auto& room = body.GetAllocator();
  client::set(body, "ns", j.in.word(0), room);
  client::set(body,
              j.in.on("prefix") || j.in.words().size() < 2 ? "prefix" : "key",
              j.in.word(1), room);
  auto after = j.in.number("after");
  auto left = j.in.given("limit") ? j.in.number("limit") : INT64_MAX;
  reader_watch watching;
  while (left > 0 && !job::interrupted) {
    client::set(body, "after", json_value{after}, room);
    auto got = j.post("/api/v1/kv/watch", body);
    if (client::flag_at(got.body, "reset"))
      j.out.warn(
        "Older changes are forgotten; these rows are all that there is.");
    for (auto& row : client::list_at(got.body, "rows").GetArray())
      if (left-- > 0)
        j.out.json_line(row);
    j.out.flush();
    after = static_cast<int64_t>(
      client::number_at(got.body, "next", static_cast<double>(after)));
  }
  return 0;
}

} // namespace

std::vector<command> key_commands() {
  const flag ttl{"ttl", takes::duration,
                 "it goes after this time; without, never"};
  const flag expect{"expect", takes::number,
                    "only when the key is at this version; 0: there is none"};
  return {
    {.name = "kv", .help = "Keys and their values"},
    {.name = "kv get",
     .help = "Show one key, or several",
     .arguments = "<namespace> <key> [key...]",
     .run = &get},
    {.name = "kv put",
     .help = "Set a key",
     .arguments = "<namespace> <key> [value]",
     .flags = {ttl,
               expect,
               {"if-absent", takes::nothing, "only when there is no such key"}},
     .run = &put,
     .more = "The value is JSON; what is none is a text. Without it stdin is "
             "read.\nWhen the condition does not hold, the exit code is 4."},
    {.name = "kv delete",
     .help = "Delete a key",
     .arguments = "<namespace> <key>",
     .also = "rm",
     .flags = {expect},
     .run = &remove},
    {.name = "kv incr",
     .help = "Add to a number",
     .arguments = "<namespace> <key> [delta]",
     .flags = {{"min", takes::text, "not below this number"},
               {"max", takes::text, "not above this number"},
               ttl},
     .run = &increase},
    {.name = "kv check",
     .help = "Ask whether a key is at a version",
     .arguments = "<namespace> <key>",
     .flags = {{"expect", takes::number, "the version; 0: there is no key",
                "0"}},
     .run = &check},
    {.name = "kv list",
     .help = "List the keys of a namespace",
     .arguments = "<namespace> [prefix]",
     .also = "ls",
     .flags = {{"limit", takes::number, "at most so many", "100"},
               {"after", takes::text, "begins behind this key"},
               {"keys-only", takes::nothing, "without values"}},
     .run = &list},
    {.name = "kv namespaces",
     .help = "List namespaces",
     .run = &list_namespaces},
    {.name = "kv watch",
     .help = "Print changes as they happen, one JSON object a line",
     .arguments = "<namespace> [key]",
     .flags = {{"prefix", takes::nothing, "all keys that begin so"},
               {"after", takes::number, "only versions above this one", "0"},
               {"limit", takes::number, "ends after so many", "", 'n'}},
     .run = &watch},
  };
}

} // namespace queen::ctl
