#include "actors/query/jobs.hpp"

#include "actors/domain/message_state.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/partition/message_range.hpp"

namespace queen::actors::queries {

using namespace domain;

namespace {

// Both parts of a name may contain slashes. A replayed job has a new id.
std::string producer_partition_of(const std::string& name,
                                  const message_view& message) {
  auto suffix = job_partition({}, message.transaction_id);
  if (!name.ends_with(suffix) && !message.replay_of.empty()) {
    const auto origin = decode_replay_origin(message.replay_of);
    if (!origin)
      throw persistence::read_failure{origin.reason()};
    suffix = job_partition({}, origin->transaction_id);
  }
  return name.substr(0, name.ends_with(suffix) ? name.size() - suffix.size()
                                               : name.rfind('/'));
}

} // namespace

result<queue_record> job_queue_named(const persistence::store& store,
                                     const uuid& tenant,
                                     const std::string& name) {
  auto queue = queue_named(store, tenant, name);
  // A 404 would tell a caller who cancels that nothing is going to run.
  if (!queue && scan_prefix(store, key::timer(tenant, name, ""))->valid())
    return error{errc::bad_request,
                 "queue '" + name +
                   "' does not exist, but timers are scheduled for it; "
                   "create it as unordered, or cancel them as timers"};
  if (!queue)
    return error{errc::not_found, "no queue is named " + name};
  if (!queue->options.unordered)
    return error{errc::bad_request,
                 "queue '" + name +
                   "' is ordered; only an unordered queue has jobs"};
  return std::move(*queue);
}

job_view scheduled_job(const timer_record& timer,
                       const queue_readers& readers) {
  job_view out;
  out.name = timer.timer_key;
  out.producer_partition = timer.partition;
  out.transaction_id = timer.txn;
  out.message_id = timer.message_id;
  out.created_at = timer.created_at;
  out.payload = timer.payload.view;
  out.headers = timer.headers;
  out.status = job_status::scheduled;
  out.deliver_at = timer.deliver_at;
  for (const auto& [group, subscription] : or_default_reader(readers))
    out.groups.push_back({.group = readers.empty() ? "" : group,
                          .status = out.status,
                          .error = timer.last_error,
                          .next_attempt_at = timer.deliver_at});
  return out;
}

job_reader::job_reader(const persistence::store& store, time_us now,
                       const queue_record& queue, const queue_readers& readers)
  : store_(store), now_(now), queue_(queue.id), has_readers_(!readers.empty()),
    partitions_(store, key::partitions_of(queue.id)) {
  for (const auto& [group, subscription] : or_default_reader(readers)) {
    groups_.push_back(group);
    readers_.emplace_back(store, now, queue, group, subscription);
  }
}

bool job_reader::load(partition_id partition) {
  auto row = partitions_.find(key::partition(queue_, partition));
  if (!row || row->log_start == row->next)
    return false;
  row_ = std::move(*row);
  positions_.clear();
  deciding_ = 0;
  for (auto& reader : readers_) {
    positions_.push_back(reader.at(partition, row_));
    if (positions_.back().status < status())
      deciding_ = positions_.size() - 1;
  }
  return true;
}

std::optional<job_view> job_reader::view() const {
  const auto& deciding = positions_[deciding_];
  const auto offset = current_job(row_, deciding.oldest);
  std::optional<message_view> message;
  for_each_message(stored_blocks{store_, queue_, deciding.partition}, offset,
                   offset + 1, [&](const block_message& stored) {
                     message = stored.view();
                     return false;
                   });
  if (!message)
    return std::nullopt;
  job_view out;
  out.name = row_.name;
  out.producer_partition = producer_partition_of(row_.name, *message);
  out.transaction_id = message->transaction_id;
  out.partition = deciding.partition;
  out.message_id = message->message_id;
  out.trace_id = message->trace_id;
  out.created_at = message->created_at;
  out.payload = message->payload;
  out.headers = message->headers;
  out.replay_of = message->replay_of;
  out.status = status();
  for (size_t i = 0; i < groups_.size(); ++i) {
    const auto& pos = positions_[i];
    auto& progress = out.groups.emplace_back(progress_of(
      row_, pos.mark, pos.cursor, current_job(row_, pos.oldest), now_));
    progress.group = has_readers_ ? groups_[i] : "";
    progress.status = pos.status; // with the group's filter
  }
  return out;
}

std::optional<job_view> read_job(const persistence::store& store, time_us now,
                                 const queue_record& queue,
                                 const std::string& name) {
  // The timer is read first: if it has fired, the partition exists.
  const auto timer =
    read_row<timer_record>(store, key::timer(queue.tenant, queue.name, name));
  const auto partition =
    read_row<uint64_t>(store, key::partition_by_name(queue.id, name));
  const auto readers = readers_of(store, queue);
  job_reader jobs{store, now, queue, readers};
  if (partition && jobs.load(*partition) &&
      !(timer && is_finished(jobs.status())))
    return jobs.view();
  if (!timer)
    return std::nullopt;
  return scheduled_job(*timer, readers);
}

reply run(const persistence::store& store, time_us now,
          const find_job& command) {
  const auto queue = job_queue_named(store, command.tenant, command.queue);
  if (!queue)
    return queue.reason();
  return job_reply{read_job(store, now, *queue, command.name)};
}

} // namespace queen::actors::queries
