#include "actors/tenant_group/queue_admin.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/deleted_declarations.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/protocol/stored_queue.hpp"
#include "actors/tenant_group/audit_events.hpp"
#include "actors/tenant_group/queue_definition.hpp"
#include "actors/tenant_group/retention_switch.hpp"

#include <fmt/format.h>

namespace queen::actors {

namespace {

// The cache only saves reads, so it is cleared when it is full.
constexpr size_t owner_cache_max = 8192;

bool enables_encryption(const domain::configure_queue& command) {
  return std::any_of(
    command.options.begin(), command.options.end(), [](auto& change) {
      return change.name == "encryptionEnabled" && change.number != 0;
    });
}

/// The first encrypted queue stores a key proof, which stops every member that
/// lacks the key. A member that is down stops when it returns.
result<void> check_key_for_queue(const group_context& context) {
  const auto& keys = context.store->payload_key;
  if (!keys)
    return error{errc::bad_option,
                 "encryptionEnabled needs QUEEN_ENCRYPTION_KEY, "
                 "which is not set on the leader"};
  if (!context.formats || stored_key_proof(*context.store))
    return {};
  if (const auto node =
        context.formats->peer_without_key(context.group, keys->id()))
    return error{errc::bad_option,
                 "encryptionEnabled needs the same QUEEN_ENCRYPTION_KEY on "
                 "every node, but node " +
                   std::to_string(*node) + " lacks the leader's"};
  return {};
}

/// The option by which `after` would delete or expose messages that `before`
/// protects; empty if there is none.
std::string_view weakened_option(const domain::queue_options& before,
                                 const domain::queue_options& after) {
  using options = domain::queue_options;
  const auto shortens = [&](uint32_t options::*seconds, bool has_switch) {
    const auto limit = [&](const options& queue) -> uint64_t {
      const bool applies = queue.retention_enabled || !has_switch;
      return applies && queue.*seconds != 0 ? queue.*seconds : UINT64_MAX;
    };
    return limit(after) < limit(before);
  };
  if (before.encryption_enabled && !after.encryption_enabled)
    return "turning encryptionEnabled off";
  if (shortens(&options::retention_seconds, true))
    return "shortening retentionSeconds";
  if (shortens(&options::completed_retention_seconds, true))
    return "shortening completedRetentionSeconds";
  if (shortens(&options::max_wait_time_seconds, false))
    return "shortening maxWaitTimeSeconds";
  return {};
}

/// While everything is encrypted, no request changes the stored option.
domain::configure_queue keeping_encryption(domain::configure_queue command,
                                           bool stored) {
  std::erase_if(command.options, [](auto& change) {
    return change.name == "encryptionEnabled";
  });
  auto& kept = command.options.emplace_back();
  kept.name = "encryptionEnabled";
  kept.number = stored ? 1 : 0;
  return command;
}

} // namespace

// The pins are read first: a transaction drops its pin after it has applied.
bool queue_admin::has_partitions(const queue_table::entry& queue) const {
  if (queue.new_partitions.is_pinned())
    return true;
  const auto prefix = domain::key::partitions_of(queue.record.id);
  const auto rows =
    context_->store->scan(prefix, domain::key::prefix_end(prefix));
  rows->seek(prefix);
  return rows->valid();
}

result<void>
queue_admin::check_options(const domain::configure_queue& command) {
  const auto options = queues_.options_after(command);
  if (options.retry_backoff > 1 && options.retry_delay == 0)
    return error{errc::bad_option,
                 "retryBackoff above 1 needs a retryDelay above 0"};
  const auto* queue = queues_.find(command.tenant, command.queue);
  if (queue && queue->record.options.unordered != options.unordered &&
      has_partitions(*queue))
    return error{errc::bad_option,
                 "unordered cannot be changed while the queue has partitions"};
  return {};
}

void queue_admin::configure(const domain::configure_queue& request,
                            domain::reply_to client) {
  auto known = queues_.find(request.tenant, request.queue);
  const auto command = known && request.is_definition
                         ? without_unchanged(request, known->record.definition)
                         : request;
  if (known && command.create_only) {
    domain::configure_reply reply{known->record, false};
    reply.queue.options =
      reported_options(*context_->store, known->record.options);
    return log_.reply_after_barrier(std::move(client), std::move(reply));
  }
  const bool encrypts_all =
    context_->status->encryption.key_in(context_->epoch).has_value();
  const bool encrypts = !encrypts_all && enables_encryption(command);
  if (encrypts)
    if (auto usable = check_key_for_queue(*context_); !usable)
      return client(usable.reason());
  if (auto valid = check_options(command); !valid)
    return log_.reply_after_barrier(std::move(client), valid.reason());
  // A change to an existing queue adds no data, and may be what frees the disk.
  if (!known && context_->status->storage_full.load(std::memory_order_relaxed))
    return log_.reply_after_barrier(
      std::move(client),
      error{errc::storage_full, "disk usage is above QUEEN_RAFT_DISK_HIGH_PCT, "
                                "so no queue can be created"});
  auto before = known ? std::optional{known->record} : std::nullopt;
  auto effective = encrypts_all
                     ? keeping_encryption(
                         command, before && before->options.encryption_enabled)
                     : command;
  if (context_->level() >= feature::nothing_ignored) {
    const auto implied =
      implied_retention_changes(request, before ? &before->options : nullptr,
                                queues_.options_after(effective));
    if (!implied)
      return log_.reply_after_barrier(std::move(client), implied.reason());
    effective.options.insert(effective.options.end(), implied->begin(),
                             implied->end());
  }
  if (before && command.lacks_admin_role)
    if (const auto change =
          weakened_option(before->options, queues_.options_after(effective));
        !change.empty())
      return log_.reply_after_barrier(
        std::move(client),
        error{errc::forbidden,
              fmt::format("{} on the existing queue \"{}\" needs the role "
                          "admin: make this change once with an admin token, "
                          "or keep the queue's value",
                          change, command.queue)});
  auto& record = queues_.configure(effective, context_->now()).record;
  if ((command.is_definition || command.create_only) &&
      context_->level() >= feature::lossless_groups)
    record_definition(command, record.definition);
  const bool relabelled = before && labels_of(*before) != labels_of(record);
  if (relabelled)
    notify_label_groups(*before, false);
  if (!before || relabelled)
    announce(record);
  registry_.send_to_groups(record, queue_configured{record.options});
  std::vector<domain::effect> effects{domain::put_queue{record, false}};
  if (auto event = to_audit_event(command, before, record, context_->level()))
    effects.push_back(log_.record(command.tenant, std::move(*event)));
  if (encrypts)
    effects.emplace_back(
      domain::check_payload_key{encrypt_text("queen", *context_)});
  domain::configure_reply reply{record};
  reply.queue.options.encryption_enabled |= encrypts_all;
  if (command.create_only)
    reply.created = true;
  log_.append(std::move(effects), std::move(client), std::move(reply));
}

void queue_admin::erase(const domain::delete_queue& command,
                        const resend_record& record, domain::reply_to client) {
  auto queue = queues_.find(command.tenant, command.queue);
  if (!queue) // an earlier deletion may not have committed yet
    return log_.reply_after_barrier(std::move(client),
                                    domain::delete_queue_reply{false});
  const bool keeps_groups = context_->level() >= feature::lossless_groups;
  std::vector<domain::effect> effects{
    domain::erase_queue{command.tenant, queue->record.id, command.queue,
                        keeps_groups},
    log_.record(command.tenant, to_audit_event(command))};
  for (const auto& mark :
       mark_deleted_declarations(*context_->store, queue->record))
    effects.push_back(log_.record(command.tenant, mark));
  record.add_to(effects, domain::delete_queue_reply{true});
  notify_label_groups(queue->record, false);
  queues_.erase(command.tenant, command.queue, keeps_groups);
  log_.append(std::move(effects), std::move(client),
              domain::delete_queue_reply{true});
}

queue_table::entry& queue_admin::ensure(const domain::uuid& tenant,
                                        const std::string& name) {
  if (auto known = queues_.find(tenant, name))
    return *known;
  auto& planned = queues_.ensure(tenant, name, context_->now());
  announce(planned.record);
  return planned;
}

void queue_admin::on_creator_finished(domain::queue_id id) {
  auto queue = queues_.by_id(id);
  if (!queue || --queue->creators > 0 || queue->stored || queue->configured)
    return;
  const auto& record = queue->record;
  // The notification of a commit may still be in flight.
  if (find_queue_id(*context_->store, record.tenant, record.name) == id)
    return queues_.stored(id);
  notify_label_groups(record, false);
  // Loaded consumer groups know the id, and would take another one for a
  // deletion of their queue.
  queues_.abandon(id, registry_.has_groups(record.tenant, record.name));
}

void queue_admin::on_applied(const applied_entry& entry) {
  for (auto& queue : entry.queues)
    queues_.stored(queue.id);
  for (auto id : entry.erased_queues)
    queues_.erased(id);
}

void queue_admin::sweep() {
  queues_.keep_reserved_ids([this](auto& tenant, auto& name) {
    return registry_.has_groups(tenant, name);
  });
}

queue_table::entry* queue_admin::owner(const domain::uuid& tenant,
                                       domain::partition_id partition) {
  auto cached = owner_cache_.find(partition);
  if (cached == owner_cache_.end()) {
    if (registry_.is_removed(partition))
      return nullptr;
    auto id = domain::read_row<uint64_t>(*context_->store,
                                         domain::key::owner(partition));
    if (!id)
      return nullptr;
    if (owner_cache_.size() >= owner_cache_max)
      owner_cache_.clear();
    cached = owner_cache_.emplace(partition, *id).first;
  }
  auto queue = queues_.by_id(cached->second);
  return queue && queue->record.tenant == tenant ? queue : nullptr;
}

// Pops may be waiting for the queue's name or for its labels.
void queue_admin::announce(const domain::queue_record& queue) {
  registry_.send_to_groups(
    queue, queue_created{queue.id, labels_of(queue), queue.options});
  notify_label_groups(queue, true);
}

void queue_admin::notify_label_groups(const domain::queue_record& queue,
                                      bool matches) {
  for (auto& selector : selectors_matching(labels_of(queue)))
    registry_.send_to_label_groups(queue.tenant, selector,
                                   queue_labelled{queue.id, matches});
}

} // namespace queen::actors
