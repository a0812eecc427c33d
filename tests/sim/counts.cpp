#include "tests/sim/counts.hpp"

#include "actors/domain/rows.hpp"
#include "actors/query/positions.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

using namespace domain;

struct counted {
  uint64_t partitions = 0, messages = 0, completed = 0, dead_letters = 0;
  bool leased = false; // leases end meanwhile: their messages are not counted
  /// Of `completed`: in partitions that some group has never read, where its
  /// subscription decides whether they still wait for it.
  uint64_t unread = 0;
};

template <class Take>
void each_row(const persistence::store& of, const std::string& prefix,
              Take take) {
  auto rows = of.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    take(rows->key(), rows->value());
}

counted count(const persistence::store& of, const queue_record& queue) {
  counted out;
  // What a partition's own groups have passed: those that have come to it.
  std::map<partition_id, offset_t> passed;
  std::map<partition_id, size_t> readers;
  const auto groups = actors::browse::groups_of(of, queue).size();
  each_row(of, key::cursors_of_queue(queue.id), [&](auto row_key, auto value) {
    queue_id id = 0;
    partition_id partition = 0;
    std::string group;
    auto cursor = decode_cursor(value);
    if (!cursor || !key::parse_cursor(row_key, id, group, partition))
      return;
    out.leased = out.leased || !cursor->lease_id.nil();
    ++readers[partition];
    auto at = passed.try_emplace(partition, cursor->cursor).first;
    at->second = std::min(at->second, cursor->cursor);
  });
  each_row(of, key::partitions_of(queue.id), [&](auto row_key, auto value) {
    queue_id id = 0;
    partition_id partition = 0;
    auto row = decode_partition(value);
    if (!row || !key::parse_partition(row_key, id, partition))
      return;
    auto at = passed.find(partition);
    auto done = at == passed.end()
                  ? row->log_start
                  : std::clamp(at->second, row->log_start, row->next);
    ++out.partitions;
    out.messages += row->next - row->log_start;
    out.completed += done - row->log_start;
    if (readers[partition] < groups)
      out.unread += done - row->log_start;
  });
  each_row(of, key::dead_letters_of(queue.id),
           [&](auto, auto) { ++out.dead_letters; });
  return out;
}

std::string text_of(const counted& c) {
  return std::to_string(c.partitions) + " partitions, " +
         std::to_string(c.messages) + " messages, " +
         std::to_string(c.completed) + " completed, " +
         std::to_string(c.dead_letters) + " dead letters";
}

/// What a node says of the queue, and what its rows say.
complaints compare(world& in, const queue_record& queue,
                   const counted& expected) {
  complaints out;
  auto got = in.insist(describe_queue{queue.tenant, queue.name});
  auto reply = std::get_if<describe_queue_reply>(&got);
  if (!reply || !reply->queue)
    return {"queue " + queue.name + " is there, and described as absent"};
  auto& q = *reply->queue;
  counted said{q.partitions, q.messages, q.completed, q.dead_letter, false};
  if (said.completed < expected.completed &&
      said.completed + expected.unread >= expected.completed)
    said.completed = expected.completed;
  if (text_of(said) != text_of(expected))
    out.push_back("queue " + queue.name + " has " + text_of(expected) +
                  ", and is described with " + text_of(said));
  if (q.pending + q.processing + q.completed != q.messages)
    out.push_back("queue " + queue.name + " has " + std::to_string(q.messages) +
                  " messages, of which " + std::to_string(q.pending) +
                  " are pending, " + std::to_string(q.processing) +
                  " processing and " + std::to_string(q.completed) +
                  " completed");
  return out;
}

} // namespace

complaints check_counts(world& in) {
  complaints out;
  for (uint32_t group = 0; group < in.groups(); ++group) {
    auto leader = in.leader_of(group);
    if (!leader)
      continue;
    std::vector<queue_record> queues;
    each_row(leader->node()->store(group), key::all_queues(),
             [&](auto, auto value) {
               if (auto queue = decode_queue(value))
                 queues.push_back(*queue);
             });
    for (auto& queue : queues)
      if (auto expected = count(leader->node()->store(group), queue);
          !expected.leased)
        add(out, compare(in, queue, expected));
  }
  return out;
}

} // namespace queen::sim
