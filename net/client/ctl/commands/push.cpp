#include "net/client/ctl/commands/push.hpp"

#include "net/client/ctl/encoding.hpp"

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
    for (auto& header : j.in.texts("header")) {
      auto separator = header.find_first_of("=:");
      if (separator == 0 || separator == header.npos)
        throw stop{exit_code::mistake,
                   fmt::format("--header is name=value, not \"{}\".", header)};
      client::set(headers_, header.substr(0, separator),
                  header.substr(separator + 1), headers_.GetAllocator());
    }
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
      return j_.nothing_to_do("The input has no messages; nothing was pushed.");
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
    auto partition = client::text_of(*there);
    if (partition.empty())
      throw stop{
        exit_code::mistake,
        fmt::format("{} has an empty \"{}\", which names no partition.", place,
                    names)};
    return partition;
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
    if (!headers_.ObjectEmpty())
      out += ",\"headers\":" + client::write_json(headers_);
    // As it was written, digit for digit, unless it spans lines.
    return out + ",\"payload\":" +
           (text.find('\n') == text.npos ? text : client::write_json(data)) +
           "}";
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
    for (auto& header : headers_.GetObject()) {
      if (!out.HasMember("headers"))
        client::set(out, "headers", json_value{rapidjson::kObjectType}, room);
      if (!out["headers"].IsObject())
        throw stop{exit_code::mistake, place + ": headers must be an object."};
      client::set(out["headers"], client::text_of(header.name),
                  client::text_of(header.value), room);
    }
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
  json headers_{rapidjson::kObjectType};
  json results_{rapidjson::kArrayType};

public:
  size_t queued = 0, duplicate = 0, failed = 0;
};

bool is_uuid(std::string_view text) {
  constexpr std::string_view shape = "00000000-0000-0000-0000-000000000000";
  return std::equal(text.begin(), text.end(), shape.begin(), shape.end(),
                    [](unsigned char actual, char expected) {
                      return expected == '-' ? actual == '-'
                                             : std::isxdigit(actual) != 0;
                    });
}

/// Says which of the given values will not reach the broker.
void warn_about_unused_flags(job& j) {
  if (j.in.given("data") && j.in.given("file"))
    j.out.warn("--file is ignored, because --data is given.");
  if (j.in.given("partition") && j.in.given("partition-key"))
    j.out.warn("--partition is ignored, because --partition-key is given.");
  if (auto id = j.in.text("trace-id"); !id.empty() && !is_uuid(id))
    j.out.warn("--trace-id is not a UUID, so the broker does not store it.");
}

} // namespace

int push(job& j) {
  warn_about_unused_flags(j);
  pusher to{j};
  if (j.in.given("data")) {
    to.add(decode_text(j.in.text("data"), "--data"), "--data");
    return to.finish();
  }
  auto name = j.in.text("file");
  if (name == "-" && ::isatty(0) != 0)
    j.out.note("Reading messages from the terminal, one JSON value a line; "
               "Ctrl-D ends them.");
  line_reader lines{name};
  try {
    std::string line;
    while (!job::interrupted && lines.next_json(line)) {
      auto line_ends =
        static_cast<size_t>(std::count(line.begin(), line.end(), '\n'));
      auto place = fmt::format("Line {}", lines.number() - line_ends);
      if (line_ends > 0 && line[line.find_first_not_of(" \t")] == '[')
        throw stop{
          exit_code::mistake,
          place +
            " starts an array of several lines. Pipe it through jq -c '.[]' "
            "for one message per element, or jq -c for one message."};
      to.add(line, place);
    }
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
