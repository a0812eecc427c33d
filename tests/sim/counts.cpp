#include "tests/sim/counts.hpp"

#include "actors/domain/rows.hpp"
#include "actors/query/positions.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

using namespace domain;

struct queue_counts {
  uint64_t partitions = 0, messages = 0, completed = 0, dead_letters = 0;
  bool leased = false; // leases may expire meanwhile, so the queue is skipped
  /// The part of `completed` in partitions that some consumer group has never
  /// read. Its subscription decides whether those messages are still pending.
  uint64_t unread = 0;
};

template <class Visit>
void each_row(const persistence::store& store, const std::string& prefix,
              Visit visit) {
  auto rows = store.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    visit(rows->key(), rows->value());
}

queue_counts count(const persistence::store& store, const queue_record& queue) {
  queue_counts out;
  // The lowest cursor among the consumer groups that have read the partition.
  std::map<partition_id, offset_t> slowest_cursor;
  std::map<partition_id, size_t> readers;
  const auto groups = actors::readers_of(store, queue).size();
  each_row(store, key::cursors_of_queue(queue.id),
           [&](auto row_key, auto value) {
             queue_id id = 0;
             partition_id partition = 0;
             std::string group;
             auto cursor = decode_cursor(value);
             if (!cursor || !key::parse_cursor(row_key, id, group, partition))
               return;
             out.leased = out.leased || !cursor->lease_id.nil();
             ++readers[partition];
             auto slowest =
               slowest_cursor.try_emplace(partition, cursor->cursor).first;
             slowest->second = std::min(slowest->second, cursor->cursor);
           });
  each_row(store, key::partitions_of(queue.id), [&](auto row_key, auto value) {
    queue_id id = 0;
    partition_id partition = 0;
    auto row = decode_partition(value);
    if (!row || !key::parse_partition(row_key, id, partition))
      return;
    auto slowest = slowest_cursor.find(partition);
    auto done = slowest == slowest_cursor.end()
                  ? (groups == 0 ? row->log_start : row->next)
                  : std::clamp(slowest->second, row->log_start, row->next);
    ++out.partitions;
    out.messages += row->next - row->log_start;
    out.completed += done - row->log_start;
    if (readers[partition] < groups)
      out.unread += done - row->log_start;
  });
  each_row(store, key::dead_letters_of(queue.id),
           [&](auto, auto) { ++out.dead_letters; });
  return out;
}

std::string text_of(const queue_counts& counts) {
  return std::to_string(counts.partitions) + " partitions, " +
         std::to_string(counts.messages) + " messages, " +
         std::to_string(counts.completed) + " completed, " +
         std::to_string(counts.dead_letters) + " dead letters";
}

/// Compares the queue's description with the counts from its rows.
complaints compare(const queue_record& queue, const reply& response,
                   const queue_counts& expected) {
  complaints out;
  auto reply = std::get_if<describe_queue_reply>(&response);
  if (!reply || !reply->queue)
    return {"queue " + queue.name + " is there, and described as absent"};
  auto& described = *reply->queue;
  queue_counts reported{described.partitions, described.messages,
                        described.completed, described.dead_letter, false};
  if (reported.completed < expected.completed &&
      reported.completed + expected.unread >= expected.completed)
    reported.completed = expected.completed;
  if (text_of(reported) != text_of(expected))
    out.push_back("queue " + queue.name + " has " + text_of(expected) +
                  ", and is described with " + text_of(reported));
  if (described.pending + described.processing + described.completed !=
      described.messages)
    out.push_back("queue " + queue.name + " has " +
                  std::to_string(described.messages) + " messages, of which " +
                  std::to_string(described.pending) + " are pending, " +
                  std::to_string(described.processing) + " processing and " +
                  std::to_string(described.completed) + " completed");
  return out;
}

} // namespace

complaints check_counts(world& cluster) {
  complaints out;
  for (uint32_t group = 0; group < cluster.groups(); ++group) {
    auto leader = cluster.leader_of(group);
    if (!leader)
      continue;
    std::vector<queue_record> queues;
    each_row(leader->node()->store(group), key::all_queues(),
             [&](auto, auto value) {
               if (auto queue = decode_queue(value))
                 queues.push_back(*queue);
             });
    for (auto& queue : queues) {
      const auto before = count(leader->node()->store(group), queue);
      if (before.leased)
        continue;
      const auto response =
        cluster.insist(describe_queue{queue.tenant, queue.name});
      // The janitor can change the rows while the request is in flight.
      const auto after = count(leader->node()->store(group), queue);
      if (!compare(queue, response, after).empty())
        add(out, compare(queue, response, before));
    }
  }
  return out;
}

} // namespace queen::sim
