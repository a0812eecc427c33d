#include "net/http/metrics/history.hpp"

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
  return row[use::push_messages] + row[use::pop_messages] +
         row[use::ack_success] + row[use::pending];
}

} // namespace

void keep_busiest(usage_map& rows, size_t most) {
  if (rows.size() <= most)
    return;
  std::vector<usage_map::iterator> all;
  for (auto i = rows.begin(); i != rows.end(); ++i)
    all.push_back(i);
  std::nth_element(all.begin(), all.begin() + static_cast<long>(most),
                   all.end(), [](auto a, auto b) {
                     return messages_of(a->second) > messages_of(b->second);
                   });
  usage_map others;
  for (auto i = all.begin() + static_cast<long>(most); i != all.end(); ++i) {
    auto counts = (*i)->second;
    counts.see({});
    others[{(*i)->first.tenant, {}, {}}].add(counts);
    rows.erase(*i);
  }
  for (auto& [where, row] : others)
    rows[where].add(row);
}

std::optional<period> history::row(char table, int64_t number) const {
  auto bytes = store_->get(key_of(table, number));
  if (!bytes)
    return std::nullopt;
  auto read = decode_period(*bytes);
  return read ? std::optional{std::move(*read)} : std::nullopt;
}

result<void> history::keep(period minute) {
  std::lock_guard lock{writing_};
  if (auto before = row(minutes_table, minute.begins)) {
    before->add(minute);
    before->minutes = 1;
    minute = std::move(*before);
  }
  keep_busiest(minute.rows, rows_max);
  auto batch = store_->new_batch();
  batch->put(key_of(minutes_table, minute.begins), encode(minute));
  auto oldest = std::max<int64_t>(0, minute.begins - kept_minutes);
  batch->erase_range(key_of(minutes_table, 0), key_of(minutes_table, oldest));
  batch->erase_range(key_of(hours_table, 0),
                     key_of(hours_table, oldest / hour_minutes));
  if (auto written = store_->write(*batch); !written)
    return written;
  return store_->flush();
}

void history::expect() {
  std::lock_guard lock{writing_};
  ++expected_;
}

result<void> history::keep_expected(period minute) {
  auto kept = keep(std::move(minute));
  std::lock_guard lock{writing_};
  --expected_;
  arrived_.notify_all();
  return kept;
}

std::optional<period> history::minute(int64_t number) const {
  return row(minutes_table, number);
}

/// An hour that is over.
std::optional<period> history::hour(int64_t number, int64_t running) const {
  if (auto known = row(hours_table, number))
    return known;
  period sum;
  sum.begins = number * hour_minutes;
  for (auto m = sum.begins; m < sum.begins + hour_minutes; ++m)
    if (auto minute = row(minutes_table, m))
      sum.add(*minute);
  keep_busiest(sum.rows, rows_max);
  // Its last minute may still be on its way here.
  if (running > sum.begins + hour_minutes) {
    std::lock_guard lock{writing_};
    auto batch = store_->new_batch();
    batch->put(key_of(hours_table, number), encode(sum));
    (void)store_->write(*batch); // else it is summed up again
  }
  return sum.minutes > 0 ? std::optional{std::move(sum)} : std::nullopt;
}

std::vector<period> history::read(const history_request& asked,
                                  const period& running) const {
  {
    std::unique_lock lock{writing_};
    arrived_.wait(lock, [this] { return expected_ == 0; });
  }
  bucket_sum out{asked};
  auto from = std::max(asked.from, running.begins - kept_minutes);
  auto to = std::min(asked.to, running.begins);
  for (auto m = from; m < to;) {
    bool whole = asked.bucket % hour_minutes == 0 && m % hour_minutes == 0 &&
                 m + hour_minutes <= to;
    auto next =
      whole ? hour(m / hour_minutes, running.begins) : row(minutes_table, m);
    if (next)
      out.add(*next);
    m += whole ? hour_minutes : 1;
  }
  out.add(running);
  return out.take();
}

} // namespace queen::net
