#include "net/client/ctl/commands/tail.hpp"

#include "net/client/ctl/commands/log_reader.hpp"
#include "net/client/ctl/commands/popping.hpp"

#include <fmt/format.h>

#include <exception>
#include <mutex>
#include <thread>

namespace queen::ctl {

namespace {

/// Deletes the tool's own group however the command ends: a cursor that nobody
/// moves would hold back retention.
class tail_group_guard {
public:
  tail_group_guard(job& j, std::string queue)
    : j_(j), queue_(std::move(queue)) {}
  tail_group_guard(const tail_group_guard&) = delete;
  tail_group_guard& operator=(const tail_group_guard&) = delete;
  ~tail_group_guard() {
    auto how = j_.connect_options();
    how.connect.stop = nullptr; // Ctrl-C is why we are here
    how.patience = milliseconds{5000};
    how.on_wait = nullptr;
    client::client last{how};
    auto got =
      last.call({"DELETE", client::path({"/api/v1/consumer-groups/",
                                         own_tail_group, "/queues/", queue_})});
    if (!got.good())
      j_.out.warn(fmt::format(
        "The group {} stays and holds back retention of \"{}\": {} An admin "
        "deletes it with `queenctl cg delete {}`.",
        own_tail_group, queue_, refusal(got).what(), own_tail_group));
  }

private:
  job& j_;
  std::string queue_;
};

struct shared_work {
  std::mutex lock; // of everything here, and of the output
  int64_t printed = 0;
  int64_t left = 0; // of --limit, that nobody has asked for
  std::exception_ptr failed;
};

/// Where a group that is left over from a crash would go on.
void move_leftover(job& j, const pop_call& what) {
  auto group =
    j.get(client::path({"/api/v1/consumer-groups/", own_tail_group}));
  if (!group.body.IsObject() ||
      group.body.FindMember(what.queue) == group.body.MemberEnd())
    return;
  auto body =
    what.start_mode == "new" || what.start_from == "now"
      ? std::string{R"({"toEnd":true})"}
      : fmt::format(R"({{"timestamp":"{}"}})",
                    what.start_mode == "all" ? show_iso(0) : what.start_from);
  j.post(client::path({"/api/v1/consumer-groups/", own_tail_group, "/queues/",
                       what.queue, "/seek"}),
         body);
}

void ack(job& j, client::client& to, const popped& got,
         const std::string& group) {
  std::string body = "{\"consumerGroup\":" + client::quoted(group) +
                     ",\"answer\":\"counts\",\"acknowledgments\":[";
  bool first = true;
  for (auto& message : client::list_at(got.answer, "messages").GetArray()) {
    auto text = [&](const char* name) {
      return client::quoted(client::text_at(message, name));
    };
    body +=
      fmt::format(R"({}{{"transactionId":{},"partitionId":{},"leaseId":{}}})",
                  first ? "" : ",", text("transactionId"), text("partitionId"),
                  text("leaseId"));
    first = false;
  }
  client::request what{"POST", "/api/v1/ack/batch", body + "]}"};
  what.grace = finishing_grace;
  auto done = j.accept(to.call(std::move(what)));
  if (client::number_at(done.body, "failed") > 0)
    j.out.warn("These messages come again: " +
               client::text_at(done.body, "error"));
}

/// How long the command goes on without a message.
milliseconds idle_limit(job& j) {
  if (j.in.given("idle-millis"))
    return milliseconds{j.in.number("idle-millis")};
  return j.in.on("follow") ? milliseconds::max() : milliseconds{0};
}

/// Without a group: prints messages and changes nothing in the broker.
void read_only(job& j, const pop_call& selection, shared_work& progress) {
  log_reader reader{j, selection};
  auto idle = idle_limit(j);
  auto quiet_since = client::clock::now();
  auto wait = milliseconds{0};
  while (!job::interrupted && progress.printed < progress.left) {
    auto lines = reader.read(wait);
    for (auto& line : lines)
      if (progress.printed < progress.left) {
        j.out.json_line(line);
        ++progress.printed;
      }
    j.out.flush();
    auto now = client::clock::now();
    if (!lines.empty())
      quiet_since = now;
    auto silent = std::chrono::duration_cast<milliseconds>(now - quiet_since);
    if (lines.empty() && silent >= idle)
      return;
    wait = idle - silent;
  }
}

/// One reader of several, with a connection of its own.
void read(job& j, pop_call what, shared_work& all) {
  client::client from{j.connect_options()};
  auto idle = idle_limit(j);
  auto wait = j.in.duration("timeout");
  auto quiet_since = client::clock::now();
  auto batch = what.batch;
  for (;;) {
    {
      std::lock_guard held{all.lock};
      if (job::interrupted || all.left == 0)
        return;
      what.batch = std::min(batch, all.left);
      all.left -= what.batch;
    }
    auto silent = std::chrono::duration_cast<milliseconds>(
      client::clock::now() - quiet_since);
    auto got = take(
      j, what, std::min(wait, std::max(idle - silent, milliseconds{0})), from);
    auto count = static_cast<int64_t>(got.lines.size());
    {
      std::lock_guard held{all.lock};
      for (auto& line : got.lines)
        j.out.json_line(line);
      j.out.flush();
      all.printed += count;
      all.left += what.batch - count;
    }
    if (count > 0) {
      if (!what.at_once)
        ack(j, from, got, what.group);
      quiet_since = client::clock::now();
    } else if (idle != milliseconds::max() &&
               client::clock::now() - quiet_since >= idle) {
      return;
    }
  }
}

pop_call call_of(job& j) {
  pop_call out;
  out.queue = j.in.word(0);
  out.partition = j.in.text("partition");
  out.group = j.in.text("cg");
  out.batch = std::max<int64_t>(1, j.in.number("batch"));
  out.partitions = j.in.number("max-partitions");
  out.at_once = j.in.on("auto-ack");
  out.conflation = j.in.on("conflation");
  if (j.in.given("from") || j.in.given("since")) {
    out.start_from = since(j, j.in.given("from") ? "from" : "since");
    if (out.start_from == "now")
      out.start_mode = "new";
    if (out.start_from == show_iso(0))
      out.start_mode = "all";
    if (!out.start_mode.empty())
      out.start_from.clear();
  } else {
    out.start_mode = j.in.on("follow") ? "new" : "all";
  }
  return out;
}

} // namespace

int tail(job& j) {
  auto what = call_of(j);
  j.server(); // a mistake in the flags ends it here
  std::optional<tail_group_guard> guard;
  if (what.group == own_tail_group) {
    move_leftover(j, what);
    guard.emplace(j, what.queue);
  }
  reader_watch watch;
  shared_work all;
  auto limit = j.in.number("limit");
  all.left = limit > 0 ? limit : INT64_MAX;
  std::vector<std::thread> readers;
  auto count =
    what.group.empty() ? 1 : std::max<int64_t>(1, j.in.number("concurrency"));
  for (int64_t i = 0; i < count; ++i)
    readers.emplace_back([&] {
      try {
        if (what.group.empty())
          read_only(j, what, all);
        else
          read(j, what, all);
      } catch (...) {
        std::lock_guard held{all.lock};
        if (!all.failed)
          all.failed = std::current_exception();
        job::interrupted = true; // the others may be waiting for messages
      }
    });
  for (auto& each : readers)
    each.join();
  try {
    if (all.failed)
      std::rethrow_exception(all.failed);
  } catch (const stop& why) {
    if (why.code != exit_code::stopped)
      throw;
  }
  return all.printed == 0 && !job::interrupted
           ? static_cast<int>(exit_code::nothing)
           : 0;
}

} // namespace queen::ctl
