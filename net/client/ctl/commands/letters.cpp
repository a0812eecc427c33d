#include "net/client/ctl/commands/letters.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <mutex>
#include <set>
#include <thread>

namespace queen::ctl {

client::query selection(job& j) {
  j.reject_empty({"queue", "partition", "cg", "signature", "from", "to"});
  client::query out{"/api/v1/dlq"};
  return out.add("queue", j.in.text("queue"))
    .add("partition", j.in.text("partition"))
    .add("consumerGroup", j.in.text("cg"))
    .add("signature", j.in.text("signature"))
    .add("from", j.time("from"))
    .add("to", j.time("to"));
}

static letter read_letter(const json_value& from) {
  auto text = [&](const char* name) { return client::text_at(from, name); };
  return {text("id"),
          text("queue"),
          text("partition"),
          text("partitionId"),
          text("transactionId"),
          text("messageId"),
          text("consumerGroup"),
          text("failedAt"),
          static_cast<int64_t>(client::number_at(from, "offset", -1))};
}

found_letters read_letters(job& j, client::query chosen, size_t offset,
                           size_t most) {
  constexpr size_t page_max = 1000;
  chosen.add("payload", "false");
  found_letters out;
  // Letters that come meanwhile push others to the next page: ids tell.
  std::set<std::string> seen;
  do {
    auto target = chosen;
    target
      .add("limit", static_cast<int64_t>(
                      std::clamp<size_t>(most - out.all.size(), 1, page_max)))
      .add("offset", static_cast<int64_t>(offset));
    auto got = j.get(target);
    out.total = static_cast<uint64_t>(client::number_at(got.body, "total"));
    auto& rows = client::list_at(got.body, "messages");
    if (rows.Empty())
      break;
    for (auto& each : rows.GetArray()) {
      auto found = read_letter(each);
      if (out.all.size() < most && seen.insert(found.id).second)
        out.all.push_back(std::move(found));
    }
    offset += rows.Size();
  } while (out.all.size() < most && offset < out.total);
  return out;
}

found_letters find_letters(job& j, size_t most) {
  auto offset = static_cast<size_t>(j.in.number("offset"));
  if (j.in.given("limit"))
    most = std::min(most, static_cast<size_t>(j.in.number("limit")));
  else if (offset == 0) {
    auto total = read_letters(j, selection(j), 0, 0).total;
    offset = total > most ? total - most : 0;
  }
  return read_letters(j, selection(j), offset, most);
}

by_partition in_order(std::vector<letter> all) {
  by_partition out;
  for (auto& each : all)
    out[each.queue + "\n" + each.partition].push_back(std::move(each));
  for (auto& [name, letters] : out)
    std::stable_sort(letters.begin(), letters.end(),
                     [](const letter& a, const letter& b) {
                       if (a.offset < 0 || b.offset < 0)
                         return a.message < b.message;
                       return a.offset < b.offset;
                     });
  return out;
}

void show_dry_run(job& j, const by_partition& what, std::string_view verb) {
  size_t rows = 0;
  for (auto& [name, letters] : what)
    for (auto& each : letters) {
      ++rows;
      j.out.line(fmt::format(
        "[dry-run] {} {}/{} offset {} cg {} transaction {}", verb, each.queue,
        each.partition, each.offset < 0 ? "-" : std::to_string(each.offset),
        each.group, each.transaction));
    }
  j.out.line(fmt::format("rows={} partitions={}", rows, what.size()));
}

std::string replay_body(job& j) {
  if (j.in.text("deliver-to") != "group")
    return "";
  // An older broker ignores the field. A dry run shows that without a replay.
  auto probe = j.server().post(
    "/api/v1/dlq/replay",
    fmt::format(
      R"({{"queue":"queenctl-probe-{}","dryRun":true,"deliverTo":"group"}})",
      client::new_idempotency_key()));
  if (probe.header("queen-ignored").find("deliverTo") != std::string::npos)
    throw stop{
      exit_code::failed,
      "This broker does not support --deliver-to group; nothing was replayed."};
  return R"({"deliverTo":"group"})";
}

namespace {

struct sums {
  size_t replayed = 0, duplicate = 0, gone = 0, failed = 0, not_sent = 0;
  size_t done() const { return replayed + duplicate + gone + failed; }
};

class redrive {
public:
  redrive(job& j, const by_partition& what)
    : j_(j), body_(replay_body(j)), what_(what), next_(what.begin()),
      started_(client::clock::now()) {
    for (auto& [name, letters] : what)
      total_ += letters.size();
  }

  sums run(size_t parallel) {
    auto how = j_.connect_options();
    // A call that is cut off would leave unknown whether its letter moved.
    how.connect.stop = nullptr;
    how.on_wait = nullptr;
    std::vector<std::thread> workers;
    for (size_t i = 0; i < std::clamp<size_t>(parallel, 1, what_.size()); ++i)
      workers.emplace_back([this, how] {
        client::client to{how};
        while (auto letters = take())
          replay_partition(to, *letters);
      });
    for (auto& each : workers)
      each.join();
    j_.out.progress("");
    sums_.not_sent = total_ - sums_.done();
    return sums_;
  }

private:
  const std::vector<letter>* take() {
    std::lock_guard held{lock_};
    if (next_ == what_.end() || over_ || job::interrupted)
      return nullptr;
    return &(next_++)->second;
  }

  /// One after the other, so that they keep their order; after one that failed
  /// the later ones stay where they are.
  void replay_partition(client::client& to,
                        const std::vector<letter>& letters) {
    for (auto& each : letters) {
      if (over_ || job::interrupted)
        return;
      auto got =
        to.post(client::path({"/api/v1/dlq/", each.id, "/replay"}), body_);
      if (!count(each, got))
        return;
    }
  }

  bool count(const letter& which, const client::response& got) {
    auto body = client::read_json(got.body);
    auto result = body ? client::text_at(*body, "result") : "";
    std::lock_guard held{lock_};
    if (got.good() && result == "moved")
      ++sums_.replayed;
    else if (got.good() && result == "duplicate")
      ++sums_.duplicate;
    else if (result == "gone")
      ++sums_.gone;
    else {
      ++sums_.failed;
      auto why = refusal(got);
      j_.out.warn(fmt::format("{}/{} offset {}: {}", which.queue,
                              which.partition, which.offset, why.what()));
      // The same for every other one.
      over_ = over_ || got.status == 0 || why.code == exit_code::refused;
      return false;
    }
    show();
    return true;
  }

  void show() {
    auto now = client::clock::now();
    if (now - shown_ < milliseconds{100})
      return;
    shown_ = now;
    auto done = sums_.done();
    auto seconds = std::chrono::duration<double>(now - started_).count();
    auto rate = static_cast<double>(done) / std::max(seconds, 0.001);
    constexpr size_t bar = 30;
    auto full = bar * done / total_;
    j_.out.progress(fmt::format(
      "[{}{}] {}/{}  {:.0f}/s  {} left  (Ctrl-C stops)", std::string(full, '#'),
      std::string(bar - full, '.'), done, total_, rate,
      show_duration(std::ceil(static_cast<double>(total_ - done) /
                              std::max(rate, 0.001)))));
  }

  job& j_;
  std::string body_;
  const by_partition& what_;
  by_partition::const_iterator next_;
  std::mutex lock_; // of what is counted, and of the output
  sums sums_;
  size_t total_ = 0;
  std::atomic<bool> over_{false};
  client::clock::time_point started_, shown_{};
};

} // namespace

int replay(job& j, const by_partition& what, size_t parallel) {
  auto done = redrive{j, what}.run(parallel);
  j.out.line(fmt::format(
    "replayed={} duplicate={} gone={} failed={} not-sent={}", done.replayed,
    done.duplicate, done.gone, done.failed, done.not_sent));
  return done.duplicate + done.gone + done.failed + done.not_sent > 0
           ? static_cast<int>(exit_code::failed)
           : 0;
}

} // namespace queen::ctl
