#include "actors/consumer_group/readers.hpp"

#include "actors/domain/former_groups.hpp"
#include "actors/domain/message_state.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/stored_rows.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

void add_subscribers(const persistence::store& store,
                     const domain::queue_record& queue,
                     const std::string& subscribed_to, queue_readers& readers) {
  const auto rows = domain::scan_prefix(
    store, domain::key::groups_of(queue.tenant, subscribed_to));
  for (; rows->valid(); rows->next()) {
    const auto group =
      domain::stored_row<domain::group_record>(rows->value()).group;
    if (!readers.contains(group))
      readers[group] = subscription_of(store, queue, group);
  }
}

// One cursor per group is enough, so this seeks past the group's other cursors.
void add_cursor_owners(const persistence::store& store, domain::queue_id queue,
                       queue_readers& readers) {
  const auto rows =
    domain::scan_prefix(store, domain::key::cursors_of_queue(queue));
  for (; rows->valid();) {
    domain::partition_id partition = 0;
    std::string group;
    if (!domain::key::parse_cursor(rows->key(), queue, group, partition))
      throw persistence::read_failure{
        error{errc::damaged, "invalid key of a cursor row"}};
    rows->seek(domain::key::prefix_end(domain::key::cursors_of(queue, group)));
    readers.try_emplace(std::move(group));
  }
}

domain::offset_t
start_without_cursor(const std::optional<domain::group_record>& subscription,
                     const domain::partition_row& row,
                     const block_reader& blocks) {
  return subscription ? start_of(*subscription, row, blocks) : row.log_start;
}

// A pause, a new label or a deleted queue of the same name can make a group a
// reader before it has asked for this queue's jobs.
bool has_chosen_start(const persistence::store& store,
                      const domain::queue_record& queue,
                      const std::string& group) {
  if (domain::scan_prefix(store, domain::key::cursors_of(queue.id, group))
        ->valid())
    return true;
  const auto subscription = subscription_of(store, queue, group);
  return group != domain::queue_mode_group && subscription &&
         !former_groups::has_former_start(*subscription) &&
         (!has_default_start(*subscription) ||
          stored_subscription(store, queue.tenant, queue.name, group));
}

} // namespace

queue_readers readers_of(const persistence::store& store,
                         const domain::queue_record& queue) {
  queue_readers readers;
  add_subscribers(store, queue, queue.name, readers);
  const bool only_by_labels = readers.empty();
  for (const auto& selector : selectors_matching(labels_of(queue)))
    add_subscribers(store, queue, name_of(selector), readers);
  add_cursor_owners(store, queue.id, readers);
  // `resolve_start` will give this group the waiting jobs at its next pop, so
  // retention must keep them.
  if (queue.options.unordered && only_by_labels && readers.size() == 1)
    if (auto& first = readers.begin()->second;
        first && has_default_start(*first)) {
      first->mode = domain::subscription_mode::all;
      first->from = 0;
    }
  return readers;
}

queue_readers or_default_reader(queue_readers readers) {
  if (readers.empty())
    readers.emplace(domain::queue_mode_group, std::nullopt);
  return readers;
}

domain::offset_t
consumed_offset(const std::optional<domain::group_record>& subscription,
                const std::optional<domain::cursor_record>& cursor,
                const domain::partition_row& row, const block_reader& blocks) {
  return domain::first_pending(
    row,
    cursor ? cursor->cursor : start_without_cursor(subscription, row, blocks));
}

domain::reader_mark
mark_of_reader(const std::optional<domain::group_record>& subscription,
               const std::optional<domain::cursor_record>& cursor,
               const domain::queue_options& options,
               const domain::partition_row& row, const block_reader& blocks) {
  return cursor ? domain::mark_of(*cursor, options)
                : domain::reader_mark{
                    start_without_cursor(subscription, row, blocks)};
}

domain::group_record resolve_start(const persistence::store& store,
                                   const domain::queue_record& queue,
                                   domain::group_record requested) {
  const auto stored =
    stored_subscription(store, queue.tenant, queue.name, requested.group);
  if (stored && awaits_first_pop(stored))
    return with_start_of(*stored, std::move(requested));
  if (!has_default_start(requested))
    return requested;
  requested.from = 0;
  if (!queue.options.unordered)
    return requested;
  const auto readers = readers_of(store, queue);
  const auto own = readers.find(requested.group);
  const bool is_listed = own != readers.end();
  const bool is_first =
    std::none_of(readers.begin(), readers.end(), [&](const auto& reader) {
      return reader.first != requested.group &&
             has_chosen_start(store, queue, reader.first);
    });
  // Every job has been reported as pending for a group that has only cursors.
  if (is_first || (is_listed && !own->second))
    requested.mode = domain::subscription_mode::all;
  return requested;
}

bool is_new_reader(const persistence::store& store,
                   const domain::queue_record& queue,
                   const std::string& group) {
  // It may have read an old queue without leaving a trace.
  if (group == domain::queue_mode_group &&
      queue.id <=
        domain::read_row<uint64_t>(store, domain::key::meta(last_old_queue_row))
          .value_or(0))
    return false;
  return !readers_of(store, queue).contains(group);
}

result<void> check_start(const persistence::store& store,
                         const domain::queue_record& queue,
                         const domain::pop& pop) {
  if (!queue.options.unordered || states_start(pop) ||
      !is_new_reader(store, queue, pop.group))
    return {};
  const auto readers = readers_of(store, queue);
  if (readers.empty())
    return {};
  const auto describe_group = [](const std::string& group) {
    return group == domain::queue_mode_group ? std::string{"the default group"}
                                             : "the group \"" + group + '"';
  };
  const auto other = describe_group(readers.begin()->first);
  return error{
    errc::start_required,
    "the job queue \"" + queue.name + "\" is already read by " + other +
      ", so " + describe_group(pop.group) +
      " would run its jobs again. To share the work, use " + other +
      ". To add a group, say where it starts with subscriptionMode (a "
      "worker's `from`): all, or new for a named group"};
}

} // namespace queen::actors
