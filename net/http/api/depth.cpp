#include "net/http/api/depth.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/query/depth.hpp"
#include "net/http/api/approximate.hpp"
#include "net/http/api/gather_history.hpp"
#include "net/http/api/list_page.hpp"
#include "net/http/json/json_writer.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

namespace queen::net {

namespace {

namespace browse = actors::browse;
using domain::queue_record;

constexpr size_t listed_max = 1000;
constexpr int64_t second_us = 1'000'000;

rendered no_queue(const std::string& name) {
  return plain_error(errc::not_found, "no queue is named " + name);
}

rendered write_depth(const queue_record& queue,
                     const std::optional<std::string>& group,
                     const std::optional<domain::group_record>& subscription,
                     const std::vector<browse::partition_depth>& partitions) {
  bool conflation = subscription && subscription->conflation;
  browse::totals all;
  for (auto& one : partitions)
    all.add(one);
  // A conflating group gets one message of each partition.
  json_writer out{512 + 100 * std::min(partitions.size(), listed_max)};
  out.begin_object()
    .text("queue", queue.name)
    .text_or_null("group", group.value_or(""))
    .number("pending", all.pending)
    .number("processing", all.processing)
    .number("ready", all.ready())
    .number("partitionsPending", all.partitions_pending)
    .number("partitionsReady", all.partitions_ready)
    .boolean("conflation", conflation)
    .number("effectivePending",
            conflation ? all.partitions_pending : all.pending)
    .number("effectiveReady", conflation ? all.partitions_ready : all.ready())
    .number("unread", all.unread);
  write_approximate(out, all.approximate);
  if (subscription && !subscription->where.empty())
    out.boolean("filtered", true).text("where", subscription->where);
  out.key("partitions").begin_array();
  for (size_t i = 0; i < std::min(partitions.size(), listed_max); ++i) {
    out.begin_object()
      .text("partition", partitions[i].name)
      .number("pending", partitions[i].pending)
      .number("processing", partitions[i].processing)
      .number("ready", partitions[i].ready());
    write_approximate(out, partitions[i].approximate).end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

browse::totals totals_of(const persistence::store& rows, domain::time_us now,
                         const queue_record& queue) {
  browse::totals out;
  for (auto& one : browse::depth_of(rows, now, queue, std::nullopt))
    out.add(one);
  return out;
}

/// Queues summed up by one of their labels.
look by_label(const http_call& call, std::string_view list,
              std::string_view label, std::string queue_record::*of) {
  return [tenant = call.tenant, list, label, of](const persistence::store& rows,
                                                 domain::time_us now) {
    std::map<std::string, std::pair<uint64_t, browse::totals>> all;
    for (auto& queue : browse::queues_of(rows, tenant)) {
      auto& [queues, sum] = all[queue.*of];
      ++queues;
      sum.add(totals_of(rows, now, queue));
    }
    json_writer out{1024};
    out.begin_object().key(list).begin_array();
    for (auto& [name, sums] : all) {
      out.begin_object()
        .text(label, name)
        .number("queues", sums.first)
        .number("partitions", sums.second.partitions)
        .key("messages")
        .begin_object()
        .number("total", sums.second.kept)
        .number("pending", sums.second.pending)
        .end_object();
      write_approximate(out, sums.second.approximate).end_object();
    }
    out.end_array().end_object();
    return rendered{200, out.take(), {}};
  };
}

struct deep_partition {
  browse::partition_depth depth;
  domain::queue_id queue = 0;
  std::string queue_name = {}; // where the call did not name it
};

/// The age of the oldest message that some group has still to pass.
int64_t lag_s(const persistence::store& rows, domain::time_us now,
              const deep_partition& of) {
  auto block =
    actors::stored_blocks{rows, of.queue, of.depth.partition}.holding(
      of.depth.oldest);
  return block ? std::max<int64_t>(0, now - block->created_at()) / second_us
               : 0;
}

std::string write_partition(const persistence::store& rows, domain::time_us now,
                            const deep_partition& one) {
  auto& depth = one.depth;
  json_writer out{256};
  out.begin_object()
    .text("partition", depth.name)
    .digits("id", depth.partition)
    .number("pending", depth.pending)
    .number("processing", depth.processing);
  write_approximate(out, depth.approximate);
  if (!one.queue_name.empty())
    out.text("queue", one.queue_name);
  out.key("lagSeconds");
  if (depth.pending > 0)
    out.number(static_cast<uint64_t>(lag_s(rows, now, one)));
  else
    out.null();
  return out.end_object().take();
}

} // namespace

parsed<look> queue_depth(const http_call& call, const limits& bounds) {
  auto& name = call.path.at(0);
  query_reader query{call.query};
  auto group = query.text("group");
  if (auto wrong = path_problem("queue", name, bounds); !wrong.empty())
    query.fail(wrong);
  if (query.failed())
    return plain_error(errc::bad_request, query.problem());
  return [tenant = call.tenant, name, group](const persistence::store& rows,
                                             domain::time_us now) {
    auto queue = browse::queue_named(rows, tenant, name);
    if (!queue)
      return no_queue(name);
    return write_depth(
      *queue, group, browse::subscription_of(rows, *queue, group.value_or("")),
      browse::depth_of(rows, now, *queue, group));
  };
}

parsed<look> list_partitions(const http_call& call, const limits&) {
  query_reader query{call.query};
  auto name = query.text("queue");
  auto asked = read_list_request(query);
  if (asked.limit == SIZE_MAX)
    asked.limit = 100;
  if (query.failed())
    return plain_error(errc::bad_request, query.problem());
  return [tenant = call.tenant, name, asked](const persistence::store& rows,
                                             domain::time_us now) {
    std::vector<queue_record> queues;
    if (!name)
      queues = browse::queues_of(rows, tenant);
    else if (auto one = browse::queue_named(rows, tenant, *name))
      queues.push_back(std::move(*one));
    else
      return no_queue(*name);
    std::vector<deep_partition> all;
    auto deeper = [](auto& a, auto& b) {
      return a.depth.pending > b.depth.pending;
    };
    for (auto& queue : queues)
      for (auto& one : browse::depth_of(rows, now, queue, std::nullopt))
        all.push_back({std::move(one), queue.id, name ? "" : queue.name});
    std::stable_sort(all.begin(), all.end(), deeper);
    auto walked = all.size();
    // The deepest are at the front, and mostly nobody asks for others.
    if (!asked.chooses())
      all.resize(std::min(walked, asked.limit));
    std::vector<list_element> elements;
    for (auto& one : all)
      // Names come again in other queues, ids do not.
      elements.push_back({one.depth.name,
                          [&] { return write_partition(rows, now, one); },
                          std::to_string(one.depth.partition)});
    auto page = asked.chooses() ? page_of(std::move(elements), asked)
                                : page_of(std::move(elements), {});
    if (!page)
      return render_error(page.reason());
    json_writer out{page->elements.size() + 256};
    out.begin_object()
      .raw("partitions", page->elements)
      .number("walked", walked);
    if (!page->next.empty())
      out.text("nextAfter", page->next);
    out.end_object();
    return rendered{200, out.take(), {}};
  };
}

look list_namespaces(const http_call& call) {
  return by_label(call, "namespaces", "namespace", &queue_record::name_space);
}

look list_tasks(const http_call& call) {
  return by_label(call, "tasks", "task", &queue_record::task);
}

/// Over the minute before this one and what there is of this one.
static std::string rate_of(const gathered_history& lately, use what) {
  uint64_t count = 0;
  for (auto& [bucket, rows] : lately.buckets)
    for (auto& [where, row] : rows)
      count += row[what];
  auto since = time_of(lately.window.first_minute());
  auto seconds = static_cast<double>(lately.window.to - since) / 1e6;
  return fmt::format("{:.2f}", static_cast<double>(count) / seconds);
}

static rendered write_overview(const persistence::store& rows,
                               domain::time_us now, const domain::uuid& tenant,
                               const gathered_history& lately) {
  browse::totals all;
  uint64_t queues = 0, dead = 0;
  int64_t lag = 0;
  std::set<std::string> namespaces, tasks;
  for (auto& queue : browse::queues_of(rows, tenant)) {
    ++queues;
    namespaces.insert(queue.name_space);
    tasks.insert(queue.task);
    dead += browse::count_dead_letters(rows, queue.id);
    // Partitions have their ids in the order of their first messages: behind
    // one whose first message waits, none waits for longer.
    bool longest = false;
    for (auto& one : browse::depth_of(rows, now, queue, std::nullopt)) {
      all.add(one);
      if (one.pending == 0 || longest)
        continue;
      lag = std::max(lag, lag_s(rows, now, {one, queue.id}));
      longest = one.pending == one.kept &&
                browse::times_of(rows, queue.id, one.partition).first != 0;
    }
  }
  json_writer out{512};
  out.begin_object()
    .number("queues", queues)
    .number("partitions", all.partitions)
    .number("namespaces", namespaces.size())
    .number("tasks", tasks.size())
    .key("messages")
    .begin_object()
    .number("total", all.kept)
    .number("pending", all.ready())
    .number("processing", all.processing)
    .number("completed", all.kept - all.pending)
    .number("failed", 0)
    .number("deadLetter", dead)
    .end_object()
    .key("lag")
    .begin_object()
    .number("messages", all.pending)
    .number("seconds", static_cast<uint64_t>(lag))
    .end_object()
    .key("throughput")
    .begin_object()
    .raw("ingestedPerSecond", rate_of(lately, use::push_messages))
    .raw("processedPerSecond", rate_of(lately, use::ack_success))
    .end_object()
    .time("timestamp", now)
    .number("statsAge", 0);
  write_approximate(out, all.approximate).end_object();
  return {200, out.take(), {}};
}

parsed<node_call> show_overview(const http_call& call) {
  time_window window{call.now - 60 * second_us, call.now, 1};
  history_request asked;
  asked.tenant = call.tenant;
  return node_call{[=](const node_services& of, const answer_port& answer) {
    gather_history(of, window, asked, [=](const gathered_history& found) {
      auto rows = of.node.rows(of.group_of(asked.tenant));
      of.read(
        [=] { answer(write_overview(*rows, window.to, asked.tenant, found)); });
    });
  }};
}

} // namespace queen::net
