#include "net/metrics/traffic_report.hpp"

#include "actors/domain/field_codec.hpp"
#include "net/metrics/rolling_count.hpp"

namespace queen::net {

// The codec finds these by argument-dependent lookup, so they are static rather
// than in an unnamed namespace.

template <class Field, class Key, class Value>
static void describe_map(Field& field, std::map<Key, Value>& entries) {
  uint64_t count = entries.size();
  field(count);
  if constexpr (std::is_same_v<Field, domain::field_reader>) {
    for (; count > 0 && field.good(); --count) {
      Key key;
      field(key);
      field(entries[std::move(key)]);
    }
  } else {
    for (const auto& [key, value] : entries) {
      field(key);
      field(value);
    }
  }
}

template <class Field>
static void describe(Field& field, traffic_count& x) {
  field(x.total);
  field(x.recent);
}

template <class Field>
static void describe(Field& field, queue_traffic& x) {
  field(x.pushed);
  field(x.external);
}

template <class Field>
static void describe(Field& field, consumption& x) {
  field(x.popped);
  field(x.acked);
  field(x.failed);
}

template <class Field>
static void describe(Field& field, stage_id& x) {
  field(x.queue);
  field(x.group);
}

template <class Field>
static void describe(Field& field, edge_id& x) {
  field(x.from);
  field(x.to);
  field(x.via_timer);
}

template <class Field>
static void describe(Field& field, edge_traffic& x) {
  field(x.messages);
  field(x.last_seen);
}

template <class Field>
static void describe(Field& field, worker_id& x) {
  field(x.name);
  field(x.address);
}

template <class Field>
static void describe(Field& field, worker_traffic& x) {
  field(x.counts);
  field(x.address);
  field(x.last_error);
  field(x.last_seen);
  field(x.last_failed);
  field(x.leases);
  field.since(11, x.older_sdk);
}

template <class Field>
static void describe(Field& field, stage_traffic& x) {
  field(x.counts);
  describe_map(field, x.workers);
}

template <class Field>
static void describe(Field& field, traffic_report& x) {
  field.version(1);
  describe_map(field, x.queues);
  describe_map(field, x.stages);
  describe_map(field, x.edges);
  field(x.truncated);
}

static void merge_worker(worker_traffic& into, const worker_traffic& other) {
  into.counts.add(other.counts);
  const auto marked_after = std::max(into.last_seen, other.last_seen) -
                            older_sdk_mark_s * domain::second_us;
  into.older_sdk = (into.older_sdk && into.last_seen > marked_after) ||
                   (other.older_sdk && other.last_seen > marked_after);
  if (other.last_seen > into.last_seen) {
    into.last_seen = other.last_seen;
    into.address = other.address;
  }
  if (other.last_failed > into.last_failed) {
    into.last_failed = other.last_failed;
    into.last_error = other.last_error;
  }
  into.leases.insert(into.leases.end(), other.leases.begin(),
                     other.leases.end());
}

double traffic_count::per_second() const {
  return static_cast<double>(recent) / rolling_count::window_s;
}

void traffic_count::add(const traffic_count& other) {
  total += other.total;
  recent += other.recent;
}

void consumption::add(const consumption& other) {
  popped.add(other.popped);
  acked.add(other.acked);
  failed.add(other.failed);
}

void traffic_report::merge(const traffic_report& other) {
  for (auto& [name, queue] : other.queues) {
    auto& sum = queues[name];
    sum.pushed.add(queue.pushed);
    sum.external.add(queue.external);
  }
  for (auto& [id, stage] : other.stages) {
    auto& sum = stages[id];
    sum.counts.add(stage.counts);
    for (auto& [worker, traffic] : stage.workers)
      merge_worker(sum.workers[worker], traffic);
  }
  for (auto& [id, edge] : other.edges) {
    auto& sum = edges[id];
    sum.messages.add(edge.messages);
    sum.last_seen = std::max(sum.last_seen, edge.last_seen);
  }
  truncated = truncated || other.truncated;
}

// From level 11 on, the level precedes the report, whose first byte is 1.
std::string encode(const traffic_report& report, format_level level) {
  domain::field_writer out{1024, level};
  if (level >= 11)
    out.byte(level);
  out(report);
  return out.done();
}

result<traffic_report> decode_traffic_report(std::string_view bytes) {
  domain::field_reader in{bytes};
  traffic_report out;
  if (!bytes.starts_with('\x01'))
    in.read_level();
  in(out);
  if (!in.done())
    return error{errc::damaged, "cannot decode another node's traffic report"};
  return out;
}

} // namespace queen::net
