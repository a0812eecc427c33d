#include "net/http/api/groups.hpp"

#include "actors/query/explanation.hpp"
#include "net/http/api/approximate.hpp"
#include "net/http/api/list_page.hpp"
#include "net/http/api/pop.hpp"
#include "net/http/json/json_writer.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::net {

namespace {

namespace browse = actors::browse;
using browse::position;

constexpr int64_t lagging_after_s = 300;
constexpr size_t lagging_max = 1000;
constexpr int64_t second_us = 1'000'000;

/// A group on one queue, summed up.
struct standing {
  uint64_t lag = 0, behind = 0, cursors = 0;
  int64_t lag_s = 0;
  bool acked = false; // anything, ever
  bool approximate = false;

  std::string_view state() const {
    if (lag_s > lagging_after_s)
      return "Lagging";
    return acked || cursors == 0 ? "Stable" : "Dead";
  }
};

bool has_acked(const position& at) {
  return at.read &&
         (!at.cursor.released_lease.nil() || at.cursor.cursor > at.start);
}

void write_times(json_writer& out) {
  out.null("liveMembers").null("lastSeenAt").null("inactiveSeconds");
}

void write_subscription(json_writer& out,
                        const std::optional<domain::group_record>& from) {
  using domain::subscription_mode;
  constexpr std::string_view year_1970 = "\"1970-01-01T00:00:00.000000Z\"";
  bool only_new = from && from->mode == subscription_mode::from_new;
  out.text("subscriptionMode", only_new ? "new" : "all")
    .key("subscriptionTimestamp");
  if (!from || from->mode == subscription_mode::all)
    out.raw(year_1970);
  else
    out.time(only_new ? from->created_at : from->from);
  out.time("subscriptionCreatedAt", from ? from->created_at : 0);
}

/// Of a group that filters; others have none of it.
void write_filter(json_writer& out,
                  const std::optional<domain::group_record>& subscription) {
  if (subscription && !subscription->where.empty())
    out.boolean("filtered", true).text("where", subscription->where);
}

void write_group(json_writer& out, const persistence::store& rows,
                 domain::time_us now, const domain::queue_record& queue,
                 const std::string& name,
                 const std::optional<domain::group_record>& subscription) {
  standing is;
  browse::each_position(
    rows, now, queue, name, subscription, browse::reach::all_partitions,
    [&](const position& at) {
      is.cursors += at.read;
      is.approximate = is.approximate || at.approximate;
      is.lag += at.pending();
      is.behind += at.pending() > 0;
      is.acked = is.acked || has_acked(at);
      is.lag_s =
        std::max(is.lag_s, browse::lag_us(rows, now, queue.id, at) / second_us);
    });
  out.begin_object()
    .text("name", name)
    .text("queueName", queue.name)
    .key("topics")
    .begin_array()
    .text(queue.name)
    .end_array()
    .text("kind", "queen")
    .text("state", is.state())
    .number("totalLag", is.lag)
    .number("maxTimeLag", static_cast<uint64_t>(is.lag_s))
    .number("partitionsWithLag", is.behind)
    .number("partitionCursors", is.cursors)
    .number("members", is.cursors)
    .boolean("conflation", subscription && subscription->conflation);
  write_subscription(out, subscription);
  write_times(out);
  write_filter(out, subscription);
  write_approximate(out, is.approximate);
  out.text("storage", "segments").end_object();
}

/// A group on one queue.
struct group_reading {
  domain::queue_record queue;
  std::optional<domain::group_record> subscription;
};

/// What holds the partition's messages back, and who has them.
void write_holder(json_writer& out, const persistence::store& rows,
                  domain::time_us now, const group_reading& by,
                  const position& at) {
  actors::queries::group_position where;
  where.row.name = at.name;
  where.row.log_start = at.start;
  where.row.next = at.next;
  where.cursor = at.cursor;
  where.at = std::max(at.cursor.cursor, at.start);
  auto held = actors::queries::hold_of(
    by.queue, by.subscription, where,
    actors::stored_blocks{rows, by.queue.id, at.partition}, now,
    rows.payload_key);
  bool came_before = at.cursor.cursor < at.cursor.seen_below;
  out.text_or_null("state", held ? word_of(held->why) : "")
    .time("until", held ? held->until : 0)
    .number("attempts", came_before ? at.cursor.redeliveries : 0)
    .text_or_null("lastError", at.cursor.last_error)
    .text_or_null("worker", at.leased ? at.cursor.worker : "");
  write_approximate(out, at.approximate);
}

void write_position(json_writer& out, const persistence::store& rows,
                    domain::time_us now, const group_reading& by,
                    const position& at) {
  auto lag = browse::lag_us(rows, now, by.queue.id, at);
  out.begin_object()
    .text("partition", at.name)
    .number("offsetLag", at.pending())
    .number("timeLagSeconds", static_cast<uint64_t>(lag / second_us))
    .boolean("leaseActive", at.leased)
    .key("workerId");
  if (at.leased)
    out.id(at.cursor.lease_id);
  else
    out.null();
  out.number("totalConsumed", at.read ? at.cursor.cursor : 0)
    .null("lastConsumedAt");
  write_holder(out, rows, now, by, at);
  out.end_object();
}

struct late_partition {
  std::shared_ptr<const group_reading> by;
  std::string group, name;
  position at; // its name has gone
  int64_t lag_us = 0;
};

std::vector<late_partition> late_ones(const persistence::store& rows,
                                      domain::time_us now,
                                      const domain::uuid& tenant,
                                      int64_t least_us) {
  std::vector<late_partition> out;
  auto later = [](auto& a, auto& b) { return a.lag_us > b.lag_us; };
  for (auto& queue : browse::queues_of(rows, tenant))
    for (auto& entry : browse::groups_of(rows, queue)) {
      auto& group = entry.first;
      auto by = std::make_shared<const group_reading>(
        group_reading{queue, entry.second});
      browse::each_position(
        rows, now, queue, group, entry.second, browse::reach::all_partitions,
        [&](const position& at) {
          auto lag = browse::lag_us(rows, now, queue.id, at);
          if (at.pending() == 0 || lag < least_us)
            return;
          // A heap with the least late one on top: that is the one to go.
          out.push_back({by, group, std::string{at.name}, at, lag});
          std::push_heap(out.begin(), out.end(), later);
          if (out.size() <= lagging_max)
            return;
          std::pop_heap(out.begin(), out.end(), later);
          out.pop_back();
        });
    }
  std::sort_heap(out.begin(), out.end(), later);
  return out;
}

} // namespace

parsed<look> list_groups(const http_call& call) {
  query_reader in{call.query};
  auto asked = read_list_request(in);
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  return [tenant = call.tenant, asked](const persistence::store& rows,
                                       domain::time_us now) {
    std::vector<list_element> all;
    for (auto& queue : browse::queues_of(rows, tenant))
      for (auto& group : browse::groups_of(rows, queue)) {
        auto write = [&rows, now, queue, group] {
          json_writer one{512};
          write_group(one, rows, now, queue, group.first, group.second);
          return one.take();
        };
        all.push_back({group.first, std::move(write), queue.name});
      }
    auto page = page_of(std::move(all), asked);
    if (!page)
      return render_error(page.reason());
    rendered out{200, std::move(page->elements), {}};
    if (!page->next.empty())
      out.headers.emplace_back("Queen-Next-After", std::move(page->next));
    return out;
  };
}

parsed<look> describe_group(const http_call& call, const limits& bounds) {
  auto& name = call.path.at(0);
  if (auto wrong = path_problem("group", name, bounds); !wrong.empty())
    return plain_error(errc::bad_request, wrong);
  return [tenant = call.tenant, name](const persistence::store& rows,
                                      domain::time_us now) {
    json_writer out{4096};
    out.begin_object();
    for (auto& queue : browse::queues_of(rows, tenant)) {
      bool any = false;
      auto groups = browse::groups_of(rows, queue);
      auto group = groups.find(name);
      if (group == groups.end())
        continue;
      const group_reading by{queue, group->second};
      auto& subscription = by.subscription;
      auto visit = [&](const position& at) {
        if (!at.read && at.pending() == 0)
          return;
        if (!std::exchange(any, true)) {
          out.name(queue.name)
            .begin_object()
            .text("kind", "queen")
            .boolean("conflation", subscription && subscription->conflation);
          write_times(out);
          write_filter(out, subscription);
          out.key("partitions").begin_array();
        }
        write_position(out, rows, now, by, at);
      };
      browse::each_position(rows, now, queue, name, subscription,
                            browse::reach::all_partitions, visit);
      if (any)
        out.end_array().end_object();
    }
    out.end_object();
    return rendered{200, out.take(), {}};
  };
}

parsed<look> list_lagging(const http_call& call) {
  query_reader query{call.query};
  auto least = query.integer("minLagSeconds", 0, seconds_max).value_or(3600);
  if (query.failed())
    return plain_error(errc::bad_request, query.problem());
  return [tenant = call.tenant, least](const persistence::store& rows,
                                       domain::time_us now) {
    json_writer out{4096};
    out.begin_array();
    for (auto& late : late_ones(rows, now, tenant, least * second_us)) {
      auto& at = late.at;
      at.name = late.name;
      out.begin_object()
        .text("consumer_group", late.group)
        .text("queue_name", late.by->queue.name)
        .text("partition_name", late.name)
        .digits("partition_id", at.partition)
        .id_or_null("worker_id",
                    at.leased ? at.cursor.lease_id : domain::uuid{})
        .number("offset_lag", at.pending())
        .number("time_lag_seconds",
                static_cast<uint64_t>(late.lag_us / second_us))
        .raw("lag_hours",
             fmt::format("{:.2f}", static_cast<double>(late.lag_us) /
                                     (3600. * second_us)))
        .time("oldest_unconsumed_at", now - late.lag_us)
        .null("last_consumed_at");
      write_holder(out, rows, now, *late.by, at);
      out.end_object();
    }
    out.end_array();
    return rendered{200, out.take(), {}};
  };
}

} // namespace queen::net
