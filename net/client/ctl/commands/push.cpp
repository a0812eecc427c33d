#include "net/client/ctl/commands/push.hpp"

#include <fmt/format.h>

#include <unistd.h>

namespace queen::ctl {

namespace {

constexpr size_t call_bytes_max = 8U << 20U; // far below a broker's limit

/// Gathers messages into calls and counts what becomes of them.
class pusher {
public:
  explicit pusher(job& j)
    : j_(j),
      batch_(static_cast<size_t>(std::max<int64_t>(1, j.in.number("batch")))),
      dry_(j.in.on("dry-run")) {
    if (!j.in.text("transaction-id").empty())
      batch_ = std::max<size_t>(batch_, 2); // so that a second one is seen
  }

  void add(const std::string& text, const std::string& place) {
    auto item =
      j_.in.on("wrapped") ? unwrapped(text, place) : payload(text, place);
    if (!j_.in.text("transaction-id").empty() && read_ > 0)
      throw stop{
        exit_code::mistake,
        "--transaction-id is for one message; of several with the same "
        "id all but the first would count as duplicates."};
    ++read_;
    if (dry_) {
      j_.out.json_line(item);
      return;
    }
    body_ += (count_ == 0 ? "" : ",") + item;
    if (++count_ >= batch_ || body_.size() > call_bytes_max)
      send();
  }

  void send() {
    if (count_ == 0)
      return;
    client::request what{"POST", "/api/v1/push", "{\"items\":[" + body_ + "]}"};
    what.grace = finishing_grace;
    auto got = j_.ask(std::move(what));
    for (auto& each : got.body.GetArray()) {
      auto status = client::text_at(each, "status");
      if (status == "queued")
        ++queued;
      else if (status == "duplicate")
        ++duplicate;
      else {
        ++failed;
        j_.out.warn(client::text_at(each, "error"));
      }
      if (j_.out.asked() && !j_.out.for_people())
        results_.PushBack(client::copy(each, results_.GetAllocator()),
                          results_.GetAllocator());
    }
    body_.clear();
    count_ = 0;
    j_.out.progress(fmt::format("{} messages pushed", queued + duplicate));
  }

  int finish() {
    send();
    if (read_ == 0)
      return static_cast<int>(exit_code::nothing);
    if (dry_) {
      j_.out.note(fmt::format("Would push {} to \"{}\".", messages(read_),
                              j_.in.word(0)));
      return 0;
    }
    if (j_.out.asked() && !j_.out.for_people())
      j_.out.list(results_, {});
    else
      j_.out.outcome(fmt::format("pushed {} to \"{}\"{}", messages(queued),
                                 j_.in.word(0),
                                 duplicate ? fmt::format(", {} were there "
                                                         "already",
                                                         duplicate)
                                           : ""),
                     results_);
    return failed > 0 ? static_cast<int>(exit_code::failed) : 0;
  }

  size_t done() const { return queued + duplicate; }

private:
  static std::string messages(size_t count) {
    return fmt::format("{} message{}", count, count == 1 ? "" : "s");
  }

  static json read(const std::string& text, const std::string& place) {
    std::string why;
    auto out = client::read_json(text, &why);
    if (!out)
      throw stop{exit_code::mistake,
                 fmt::format("{} is no JSON: {}", place, why)};
    return std::move(*out);
  }

  std::string partition_for(const json_value& data, const std::string& place) {
    auto key = j_.in.text("partition-key");
    if (key.empty())
      return j_.in.text("partition");
    std::string_view names = key;
    names.remove_prefix(std::min(names.find_first_not_of("$."), names.size()));
    auto there = client::find(data, names);
    if (!there)
      throw stop{exit_code::mistake,
                 fmt::format("{} has no \"{}\" to choose the partition by.",
                             place, names)};
    return client::text_of(*there);
  }

  std::string payload(const std::string& text, const std::string& place) {
    auto data = read(text, place);
    auto out = "{\"queue\":" + client::quoted(j_.in.word(0));
    auto add = [&](std::string_view name, const std::string& value) {
      if (!value.empty())
        out += fmt::format(",\"{}\":{}", name, client::quoted(value));
    };
    add("partition", partition_for(data, place));
    add("transactionId", j_.in.text("transaction-id"));
    add("traceId", j_.in.text("trace-id"));
    // As it was written, digit for digit.
    return out + ",\"payload\":" + text + "}";
  }

  /// A line of `pop`, or an item as the broker's own API takes it.
  std::string unwrapped(const std::string& text, const std::string& place) {
    auto in = read(text, place);
    auto member = [&](const char* name) -> json_value* {
      if (!in.IsObject())
        return nullptr;
      auto it = in.FindMember(name);
      return it == in.MemberEnd() ? nullptr : &it->value;
    };
    auto data = member("payload") ? member("payload") : member("data");
    if (!data)
      throw stop{exit_code::mistake,
                 fmt::format("{} has neither \"data\" nor \"payload\", which "
                             "--wrapped needs.",
                             place)};
    json out{rapidjson::kObjectType};
    auto& room = out.GetAllocator();
    client::set(out, "queue", j_.in.word(0), room);
    for (auto name : {"partition", "transactionId", "traceId", "headers"})
      if (auto there = member(name); there && !there->IsNull())
        client::set(out, name, client::copy(*there, room), room);
    auto chosen = partition_for(*data, place);
    for (auto& [name, value] :
         {std::pair<std::string, std::string>{"partition", chosen},
          {"transactionId", j_.in.text("transaction-id")},
          {"traceId", j_.in.text("trace-id")}})
      if (!value.empty())
        client::set(out, name, value, room);
    client::set(out, "payload", client::copy(*data, room), room);
    return client::write_json(out);
  }

  job& j_;
  size_t batch_;
  bool dry_;
  std::string body_;
  size_t count_ = 0; // in body_
  size_t read_ = 0;
  json results_{rapidjson::kArrayType};

public:
  size_t queued = 0, duplicate = 0, failed = 0;
};

} // namespace

int push(job& j) {
  pusher to{j};
  if (j.in.given("data")) {
    to.add(j.in.text("data"), "--data");
    return to.finish();
  }
  auto name = j.in.text("file");
  if (name == "-" && ::isatty(0) != 0)
    j.out.note("Reading messages from the terminal, one JSON value a line; "
               "Ctrl-D ends them.");
  line_reader lines{name};
  try {
    std::string line;
    while (!job::interrupted && lines.next(line))
      to.add(line, fmt::format("Line {}", lines.number()));
    auto end = to.finish();
    return job::interrupted ? static_cast<int>(exit_code::stopped) : end;
  } catch (const stop&) {
    if (to.done() > 0)
      j.out.warn(
        fmt::format("{} messages were pushed before this.", to.done()));
    throw;
  }
}

} // namespace queen::ctl
