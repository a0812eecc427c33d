#include "net/ctl/commands/dead_letter_batch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <mutex>
#include <set>
#include <thread>

namespace queen::ctl {

client::query dlq_query(command_context& ctx) {
  ctx.reject_empty({"queue", "partition", "cg", "signature", "from", "to"});
  client::query out{"/api/v1/dlq"};
  return out.add("queue", ctx.args.text("queue"))
    .add("partition", ctx.args.text("partition"))
    .add("consumerGroup", ctx.args.text("cg"))
    .add("signature", ctx.args.text("signature"))
    .add("from", ctx.iso_time_flag("from"))
    .add("to", ctx.iso_time_flag("to"));
}

static dead_letter parse_dead_letter(const json_value& row) {
  auto text = [&](const char* name) { return client::text_at(row, name); };
  return {text("id"),
          text("queue"),
          text("partition"),
          text("partitionId"),
          text("transactionId"),
          text("messageId"),
          text("consumerGroup"),
          text("failedAt"),
          static_cast<int64_t>(client::number_at(row, "offset", -1)),
          !text("errorMessage").empty()};
}

dead_letter_list fetch_dead_letters(command_context& ctx, client::query filter,
                                    size_t offset, size_t limit) {
  constexpr size_t page_max = 1000;
  filter.add("payload", "false");
  dead_letter_list out;
  // New dead letters shift the pages while we read, so deduplicate by id.
  std::set<std::string> seen_ids;
  do {
    auto target = filter;
    target
      .add("limit", static_cast<int64_t>(std::clamp<size_t>(
                      limit - out.records.size(), 1, page_max)))
      .add("offset", static_cast<int64_t>(offset));
    auto response = ctx.get(target);
    out.total =
      static_cast<uint64_t>(client::number_at(response.body, "total"));
    auto& rows = client::list_at(response.body, "messages");
    if (rows.Empty())
      break;
    for (auto& row : rows.GetArray()) {
      auto record = parse_dead_letter(row);
      if (out.records.size() < limit && seen_ids.insert(record.id).second)
        out.records.push_back(std::move(record));
    }
    offset += rows.Size();
  } while (out.records.size() < limit && offset < out.total);
  return out;
}

dead_letter_list select_dead_letters(command_context& ctx, size_t limit) {
  auto offset = static_cast<size_t>(ctx.args.number("offset"));
  if (ctx.args.has("limit"))
    limit = std::min(limit, static_cast<size_t>(ctx.args.number("limit")));
  else if (offset == 0) {
    auto total = fetch_dead_letters(ctx, dlq_query(ctx), 0, 0).total;
    offset = total > limit ? total - limit : 0;
  }
  return fetch_dead_letters(ctx, dlq_query(ctx), offset, limit);
}

dead_letters_by_partition
group_by_partition(std::vector<dead_letter> unsorted) {
  dead_letters_by_partition out;
  for (auto& record : unsorted)
    out[record.queue + "\n" + record.partition].push_back(std::move(record));
  for (auto& [name, records] : out)
    std::stable_sort(records.begin(), records.end(),
                     [](const dead_letter& a, const dead_letter& b) {
                       if (a.offset < 0 || b.offset < 0)
                         return a.message_id < b.message_id;
                       return a.offset < b.offset;
                     });
  return out;
}

void print_dry_run(command_context& ctx,
                   const dead_letters_by_partition& partitions,
                   std::string_view verb) {
  size_t rows = 0;
  for (auto& [name, records] : partitions)
    for (auto& record : records) {
      ++rows;
      ctx.out.line(
        fmt::format("[dry-run] {} {}/{} offset {} cg {} transaction {}", verb,
                    record.queue, record.partition,
                    record.offset < 0 ? "-" : std::to_string(record.offset),
                    record.group, record.transaction_id));
    }
  ctx.out.line(fmt::format("rows={} partitions={}", rows, partitions.size()));
}

namespace {

std::string replay_body(const command_context& ctx) {
  return ctx.args.text("deliver-to") == "all" ? R"({"deliverTo":"all"})" : "";
}

struct replay_counts {
  size_t replayed = 0, duplicate = 0, gone = 0, failed = 0, not_sent = 0;
  size_t done() const { return replayed + duplicate + gone + failed; }
};

class parallel_replay {
public:
  parallel_replay(command_context& ctx,
                  const dead_letters_by_partition& partitions)
    : ctx_(ctx), body_(replay_body(ctx)), partitions_(partitions),
      next_(partitions.begin()), started_(client::clock::now()) {
    for (auto& [name, records] : partitions)
      total_ += records.size();
  }

  replay_counts run(size_t parallel) {
    auto options = ctx_.connect_options();
    // Never abort a request: whether its dead letter was replayed would be
    // unknown.
    options.connect.stop = nullptr;
    options.on_wait = nullptr;
    std::vector<std::thread> workers;
    for (size_t i = 0; i < std::clamp<size_t>(parallel, 1, partitions_.size());
         ++i)
      workers.emplace_back([this, options] {
        client::client broker{options};
        while (auto records = next_partition())
          replay_partition(broker, *records);
      });
    for (auto& worker : workers)
      worker.join();
    ctx_.out.progress("");
    counts_.not_sent = total_ - counts_.done();
    return counts_;
  }

private:
  const std::vector<dead_letter>* next_partition() {
    std::lock_guard held{lock_};
    if (next_ == partitions_.end() || aborted_ || command_context::interrupted)
      return nullptr;
    return &(next_++)->second;
  }

  /// Replays sequentially and stops at the first failure, to preserve order.
  void replay_partition(client::client& broker,
                        const std::vector<dead_letter>& records) {
    for (auto& record : records) {
      if (aborted_ || command_context::interrupted)
        return;
      auto response = broker.post(
        client::path({"/api/v1/dlq/", record.id, "/replay"}), body_);
      if (!record_outcome(record, response))
        return;
    }
  }

  bool record_outcome(const dead_letter& record,
                      const client::response& response) {
    auto body = client::read_json(response.body);
    auto result = body ? client::text_at(*body, "result") : "";
    std::lock_guard held{lock_};
    if (response.good() && result == "moved")
      ++counts_.replayed;
    else if (response.good() && result == "duplicate")
      ++counts_.duplicate;
    else if (result == "gone")
      ++counts_.gone;
    else {
      ++counts_.failed;
      auto failure = to_command_error(response);
      ctx_.out.warn(fmt::format("{}/{} offset {}: {}", record.queue,
                                record.partition, record.offset,
                                failure.what()));
      // Connection and authorization errors would repeat for every request.
      aborted_ = aborted_ || response.status == 0 ||
                 failure.code == exit_code::unauthorized;
      return false;
    }
    show_progress();
    return true;
  }

  void show_progress() {
    auto now = client::clock::now();
    if (now - last_progress_ < milliseconds{100})
      return;
    last_progress_ = now;
    auto done = counts_.done();
    auto seconds = std::chrono::duration<double>(now - started_).count();
    auto rate = static_cast<double>(done) / std::max(seconds, 0.001);
    constexpr size_t bar_width = 30;
    auto filled = bar_width * done / total_;
    ctx_.out.progress(
      fmt::format("[{}{}] {}/{}  {:.0f}/s  {} left  (Ctrl-C stops)",
                  std::string(filled, '#'),
                  std::string(bar_width - filled, '.'), done, total_, rate,
                  format_duration(std::ceil(static_cast<double>(total_ - done) /
                                            std::max(rate, 0.001)))));
  }

  command_context& ctx_;
  std::string body_;
  const dead_letters_by_partition& partitions_;
  dead_letters_by_partition::const_iterator next_;
  std::mutex lock_; // guards the counts and the output
  replay_counts counts_;
  size_t total_ = 0;
  std::atomic<bool> aborted_{false};
  client::clock::time_point started_, last_progress_{};
};

} // namespace

int replay_dead_letters(command_context& ctx,
                        const dead_letters_by_partition& partitions,
                        size_t parallel) {
  auto counts = parallel_replay{ctx, partitions}.run(parallel);
  ctx.out.line(fmt::format(
    "replayed={} duplicate={} gone={} failed={} not-sent={}", counts.replayed,
    counts.duplicate, counts.gone, counts.failed, counts.not_sent));
  return counts.duplicate + counts.gone + counts.failed + counts.not_sent > 0
           ? static_cast<int>(exit_code::failure)
           : 0;
}

} // namespace queen::ctl
