#include "net/metrics/history.hpp"

#include "persistence/store/read_cancellation.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr int64_t hour_minutes = 60;
constexpr char minutes_table = 'm', hours_table = 'h';

std::string key_of(char table, int64_t number) {
  std::string out(1, table);
  for (int shift = 56; shift >= 0; shift -= 8)
    out.push_back(static_cast<char>(static_cast<uint64_t>(number) >> shift));
  return out;
}

uint64_t messages_of(const usage& row) {
  return row[metric::push_messages] + row[metric::pop_messages] +
         row[metric::ack_success] + row[metric::pending];
}

} // namespace

void keep_busiest(usage_map& rows, size_t limit) {
  if (rows.size() <= limit)
    return;
  std::vector<usage_map::iterator> ranked;
  for (auto i = rows.begin(); i != rows.end(); ++i)
    ranked.push_back(i);
  std::nth_element(ranked.begin(), ranked.begin() + static_cast<long>(limit),
                   ranked.end(), [](auto a, auto b) {
                     return messages_of(a->second) > messages_of(b->second);
                   });
  usage_map others;
  for (auto i = ranked.begin() + static_cast<long>(limit); i != ranked.end();
       ++i) {
    auto counts = (*i)->second;
    counts.set_sampled({});
    others[{(*i)->first.tenant, {}, {}}].add(counts);
    rows.erase(*i);
  }
  for (auto& [key, row] : others)
    rows[key].add(row);
}

std::optional<period> metrics_history::row(char table, int64_t number) const {
  auto bytes = store_->get(key_of(table, number));
  if (!bytes)
    return std::nullopt;
  auto decoded = decode_period(*bytes);
  return decoded ? std::optional{std::move(*decoded)} : std::nullopt;
}

result<void> metrics_history::append(period minute) {
  std::lock_guard lock{writing_};
  // An exception would skip the rest of `finish_append` and block all readers.
  auto existing =
    TRY(persistence::catch_read_failure([&]() -> result<std::optional<period>> {
      return row(minutes_table, minute.start_minute);
    }));
  if (existing) {
    existing->add(minute);
    existing->minutes = 1;
    minute = std::move(*existing);
  }
  keep_busiest(minute.rows, rows_max);
  auto batch = store_->new_batch();
  batch->put(key_of(minutes_table, minute.start_minute), encode(minute));
  auto oldest = std::max<int64_t>(0, minute.start_minute - retention_minutes);
  batch->erase_range(key_of(minutes_table, 0), key_of(minutes_table, oldest));
  batch->erase_range(key_of(hours_table, 0),
                     key_of(hours_table, oldest / hour_minutes));
  if (auto written = store_->write(*batch); !written)
    return written;
  return store_->flush();
}

void metrics_history::begin_append() {
  std::lock_guard lock{mutex_};
  ++pending_appends_;
}

result<void> metrics_history::finish_append(period minute) {
  auto stored = append(std::move(minute));
  std::lock_guard lock{mutex_};
  --pending_appends_;
  appended_.notify_all();
  return stored;
}

std::optional<period> metrics_history::minute(int64_t number) const {
  return row(minutes_table, number);
}

/// Returns the sum of a completed hour, and caches it.
std::optional<period> metrics_history::hour(int64_t number,
                                            int64_t running) const {
  if (auto cached = row(hours_table, number))
    return cached;
  period sum;
  sum.start_minute = number * hour_minutes;
  for (auto m = sum.start_minute; m < sum.start_minute + hour_minutes; ++m)
    if (auto minute = row(minutes_table, m))
      sum.add(*minute);
  keep_busiest(sum.rows, rows_max);
  // Do not cache the hour while its last minute may still be unwritten.
  if (running > sum.start_minute + hour_minutes) {
    std::lock_guard lock{writing_};
    auto batch = store_->new_batch();
    batch->put(key_of(hours_table, number), encode(sum));
    (void)store_->write(*batch); // on failure it is summed again
  }
  return sum.minutes > 0 ? std::optional{std::move(sum)} : std::nullopt;
}

std::vector<period> metrics_history::read(const history_request& request,
                                          const period& running) const {
  {
    std::unique_lock lock{mutex_};
    // A stalled append must not occupy the threads of all queries.
    while (!appended_.wait_for(lock, std::chrono::milliseconds{100},
                               [this] { return pending_appends_ == 0; }))
      persistence::read_cancellation::check();
  }
  bucket_sum out{request};
  auto from = std::max(request.from, running.start_minute - retention_minutes);
  auto to = std::min(request.to, running.start_minute);
  for (auto m = from; m < to;) {
    bool full_hour = request.bucket % hour_minutes == 0 &&
                     m % hour_minutes == 0 && m + hour_minutes <= to;
    auto next = full_hour ? hour(m / hour_minutes, running.start_minute)
                          : row(minutes_table, m);
    if (next)
      out.add(*next);
    m += full_hour ? hour_minutes : 1;
  }
  out.add(running);
  return out.take();
}

} // namespace queen::net
