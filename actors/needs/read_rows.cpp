// The facts that a tenant's committed rows tell.

#include "actors/domain/stored_rows.hpp"
#include "actors/needs/facts.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/query/explanation.hpp"
#include "actors/query/first_positions.hpp"
#include "actors/query/signature.hpp"

#include <algorithm>

namespace queen::actors::needs {

using namespace domain;
using persistence::store;

namespace {

constexpr time_us minute = 60'000'000, hour = 60 * minute, day = 24 * hour;
constexpr time_us late_after = 5 * minute;

class row_reader {
public:
  row_reader(const store& rows, const row_limits& within, facts& into)
    : rows_(rows), within_(within), left_(within.partitions), out_(into) {}

  void read(const queue_record& queue);
  void read_timers(const uuid& tenant);

private:
  void read_group(const queue_record& queue, const std::string& name,
                  const std::optional<group_record>& subscription);
  void look_closer(const queue_record& queue,
                   const std::optional<group_record>& subscription,
                   const browse::position& at, group_facts& out) const;
  void read_unread(const queue_record& queue);
  void read_letters(const queue_record& queue);

  const store& rows_;
  row_limits within_;
  size_t left_; // partitions
  facts& out_;
};

void row_reader::read(const queue_record& queue) {
  auto groups = browse::groups_of(rows_, queue);
  for (auto& [name, subscription] : groups)
    read_group(queue, name, subscription);
  if (groups.empty())
    read_unread(queue);
  read_letters(queue);
}

void row_reader::read_group(const queue_record& queue, const std::string& name,
                            const std::optional<group_record>& subscription) {
  group_facts out;
  out.queue = queue.name;
  out.group = name;
  out.paused = subscription && subscription->paused;
  out.keeps_rows = queue.options.retention_enabled &&
                   queue.options.completed_retention_seconds != 0;
  auto most = std::min(left_, within_.partitions_of_group);
  size_t seen = 0;
  browse::first_positions(
    rows_, out_.now, queue, name, subscription, browse::reach::all_partitions,
    most, [&](const browse::position& at) {
      ++seen;
      ++out.partitions;
      auto pending = at.pending();
      if (pending == 0)
        return;
      ++out.behind;
      out.pending += pending;
      out_.complete = out_.complete && !at.approximate;
      auto block =
        stored_blocks{rows_, queue.id, at.partition}.holding(at.oldest);
      if (!block)
        return;
      auto came = block->created_at();
      if (out.oldest == 0 || came < out.oldest) {
        out.oldest = came;
        out.oldest_in = at.name;
      }
      if (out_.now - came < late_after)
        return;
      if (out.late++ < within_.late_of_group)
        look_closer(queue, subscription, at, out);
    });
  left_ -= std::min(left_, seen);
  out_.complete = out_.complete && seen < most;
  if (out.behind > 0)
    out_.groups.push_back(std::move(out));
}

void row_reader::look_closer(const queue_record& queue,
                             const std::optional<group_record>& subscription,
                             const browse::position& at,
                             group_facts& out) const {
  queries::group_position where;
  where.row.name = at.name;
  where.row.log_start = at.start;
  where.row.next = at.next;
  where.cursor = at.cursor;
  where.at = std::max(at.cursor.cursor, at.start);
  auto held = queries::hold_of(queue, subscription, where,
                               stored_blocks{rows_, queue.id, at.partition},
                               out_.now, rows_.payload_key);
  if (!held)
    return;
  ++out.held[held->why];
  out.held_until = std::max(out.held_until, held->until);
  // The delivery that is out now is no sign of trouble.
  uint32_t before = at.leased ? 1 : 0;
  if (at.cursor.cursor < at.cursor.seen_below &&
      at.cursor.redeliveries > before)
    ++out.repeated;
  if (!at.cursor.last_error.empty())
    ++out.errors[signature_of(at.cursor.last_error)];
}

// What came in the last hour goes on top of what is older.
void row_reader::read_unread(const queue_record& queue) {
  unread_facts out{queue.name};
  bool grows = false;
  auto all = key::partitions_of(queue.id);
  auto at = rows_.scan(all, key::prefix_end(all));
  auto most = std::min(left_, within_.partitions_of_group);
  size_t seen = 0;
  for (at->seek(all); at->valid() && seen < most; at->next(), ++seen) {
    queue_id of = 0;
    partition_id id = 0;
    auto row = stored_row<partition_row>(at->value());
    if (!key::parse_partition(at->key(), of, id) || row.next == row.log_start)
      continue;
    out.messages += row.next - row.log_start;
    grows = grows || out_.now - row.last_at < hour;
    // One partition says enough about how old they are.
    if (out.oldest == 0)
      if (auto block = stored_blocks{rows_, of, id}.holding(row.log_start))
        out.oldest = block->created_at();
  }
  left_ -= std::min(left_, seen);
  out_.complete = out_.complete && seen < most;
  if (grows && out.oldest != 0 && out_.now - out.oldest > hour)
    out_.unread.push_back(std::move(out));
}

// Their ids begin with the time of the failure, so the newest stand last.
void row_reader::read_letters(const queue_record& queue) {
  std::map<std::pair<std::string, std::string>, letter_facts> kinds;
  auto all = key::dead_letters_of(queue.id);
  auto end = key::prefix_end(all);
  auto at = rows_.scan(all, end);
  size_t seen = 0;
  for (at->seek_for_prev(end); at->valid(); at->prev()) {
    auto row = stored_row<dead_letter_row>(at->value());
    if (out_.now - row.failed_at > day)
      break;
    if (seen++ == within_.letters_of_queue) {
      out_.complete = false;
      break;
    }
    auto& kind = kinds[{row.group, signature_of(row.error)}];
    kind.last = std::max(kind.last, row.failed_at);
    kind.first =
      kind.count++ == 0 ? row.failed_at : std::min(kind.first, row.failed_at);
  }
  for (auto& [which, kind] : kinds) {
    kind.queue = queue.name;
    std::tie(kind.group, kind.error) = which;
    out_.letters.push_back(std::move(kind));
  }
}

// Those that wait longest stand first.
void row_reader::read_timers(const uuid& tenant) {
  std::map<std::string, timer_facts> queues;
  auto all = key::timers_due();
  auto at = rows_.scan(all, key::timers_due_from(out_.now + hour));
  size_t seen = 0;
  for (at->seek(all); at->valid(); at->next()) {
    if (seen++ == within_.timers) {
      out_.complete = false;
      break;
    }
    time_us due = 0;
    uuid of;
    std::string queue, name;
    if (!key::parse_timer_due(at->key(), due, of, queue, name) || of != tenant)
      continue;
    auto timer = read_row<timer_record>(rows_, key::timer(tenant, queue, name));
    if (!timer)
      continue;
    bool overdue = out_.now - due > minute, refused = timer->attempts > 0;
    if (!overdue && !refused)
      continue;
    auto& is = queues[queue];
    is.queue = queue;
    is.overdue += overdue;
    is.refused += refused;
    is.due = is.due == 0 ? due : std::min(is.due, due);
    if (refused)
      is.error = timer->last_error;
  }
  for (auto& [queue, is] : queues)
    out_.timers.push_back(std::move(is));
}

} // namespace

void read_rows(const store& rows, const uuid& tenant, const row_limits& within,
               facts& into) {
  row_reader reader{rows, within, into};
  for (auto& queue : browse::queues_of(rows, tenant))
    reader.read(queue);
  reader.read_timers(tenant);
}

} // namespace queen::actors::needs
