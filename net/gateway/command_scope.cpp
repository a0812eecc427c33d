#include "net/gateway/command_scope.hpp"

#include "actors/dead_letter/dead_letter_search.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/tenant_group/transaction_planner.hpp"

#include <algorithm>
#include <limits>
#include <map>

namespace queen::net {

namespace {

constexpr size_t quick_check_ids_max = 512;

error cannot_restrict(std::string_view advice) {
  return {errc::scope_denied,
          "the request could reach beyond the token's scope; " +
            std::string{advice}};
}

/// Whether ids must be resolved to names at all.
bool limits_messages(const domain::token_scope& scope) {
  return scope.limits_queues() || scope.limits_groups();
}

constexpr std::string_view claims_namespace = "queen-claims";

/// A worker's marker is named `<percent-encoded group>/<key>`, and follows that
/// group. Its claim is named `<namespace>/<key>`, and follows that namespace.
result<void> require_worker_key(const domain::token_scope& scope,
                                std::string_view ns, std::string_view key) {
  const auto slash = key.find('/');
  if (slash == std::string_view::npos)
    return require_namespace(scope, ns);
  const auto owner = key.substr(0, slash);
  return ns == domain::once_namespace
           ? require_group(scope, percent_decode(owner))
           : require_namespace(scope, owner);
}

result<void> require_keys(const domain::token_scope& scope,
                          const domain::kv_op& operation) {
  const auto& ns = operation.ns;
  if ((ns != domain::once_namespace && ns != claims_namespace) ||
      scope.allows_namespace(ns))
    return require_namespace(scope, ns);
  if (operation.kind == domain::kv_op_kind::get_prefix)
    return require_worker_key(scope, ns, operation.prefix);
  if (operation.kind != domain::kv_op_kind::get_many)
    return require_worker_key(scope, ns, operation.key);
  for (const auto& key : operation.keys)
    TRY(require_worker_key(scope, ns, key));
  return {};
}

/// Visits one command.
class scope_checker {
public:
  scope_checker(const domain::token_scope& scope,
                const persistence::store& store, format_level level)
    : scope_(scope), store_(store), level_(level) {}

  bool has_unknown_ids() const { return has_unknown_ids_; }
  /// Null if the command may run as it is.
  parsed_command take_narrowed() { return std::move(narrowed_); }

  template <class Command>
  result<void> operator()(const Command&) {
    return cannot_restrict("use a token without a scope");
  }

  // -- messages ---------------------------------------------------------------

  result<void> operator()(const domain::transaction& command) {
    TRY(check_transaction(command));
    if (has_unknown_ids_)
      narrow(command, [this](auto& copy) { clear_unknown_partitions(copy); });
    return {};
  }

  result<void> operator()(const domain::commit_steps& command) {
    for (const auto& step : command.steps)
      TRY(check_transaction(step.body));
    if (command.next)
      TRY((*this)(*command.next));
    if (has_unknown_ids_)
      narrow(command, [this](auto& copy) {
        for (auto& step : copy.steps)
          clear_unknown_partitions(step.body);
      });
    return {};
  }

  result<void> operator()(const domain::pop& command) {
    if (!command.state_namespace.empty())
      TRY(require_namespace(scope_, command.state_namespace));
    TRY(require_group(scope_, command.group));
    return require_queue_or_all(command.queue);
  }

  result<void> operator()(const domain::extend_lease& command) {
    const auto lease = domain::parse_uuid(command.lease_id);
    return lease ? check_lease(command.tenant, *lease) : result<void>{};
  }

  result<void> operator()(const domain::fetch& command) {
    return require_queues(command.entries);
  }

  result<void> operator()(const domain::fetch_offsets& command) {
    return require_queues(command.entries);
  }

  result<void> operator()(const domain::add_trace& command) {
    TRY(require_group(scope_, command.record.group));
    TRY(check_partition(command.tenant, command.record.partition));
    if (has_unknown_ids_)
      narrow(command, [](auto& copy) { copy.record.partition = 0; });
    return {};
  }

  // -- queues, keys and timers ------------------------------------------------

  result<void> operator()(const domain::configure_queue& command) {
    return require_queue(scope_, command.queue);
  }

  result<void> operator()(const domain::delete_queue& command) {
    return require_queue(scope_, command.queue);
  }

  result<void> operator()(const domain::watch_keys& command) {
    return require_namespace(scope_, command.ns);
  }

  result<void> operator()(const domain::peek_timer& command) {
    return require_queue(scope_, command.queue);
  }

  result<void> operator()(const domain::list_timers& command) {
    return require_queue(scope_, command.queue);
  }

  // -- consumer groups --------------------------------------------------------

  result<void> operator()(const domain::move_group& command) {
    TRY(require_group(scope_, command.group));
    return require_queue_or_all(command.queue);
  }

  result<void> operator()(const domain::subscribe_group& command) {
    TRY(require_group(scope_, command.group));
    return require_queue_or_all(command.queue);
  }

  result<void> operator()(const domain::pause_group& command) {
    TRY(require_group(scope_, command.group));
    return require_queue(scope_, command.queue);
  }

  result<void> operator()(const domain::set_flow& command) {
    TRY(require_group(scope_, command.group));
    return require_queue(scope_, command.queue);
  }

  result<void> operator()(const domain::describe_flow& command) {
    TRY(require_group(scope_, command.group));
    return require_queue(scope_, command.queue);
  }

  // -- dead letters -----------------------------------------------------------

  result<void> operator()(const domain::replay_dead_letters& command) {
    TRY(require_queue(scope_, command.queue));
    return require_group_or_all(command.group);
  }

  result<void> operator()(const domain::replay_dead_letter& command) {
    if (command.to_queue)
      TRY(require_queue(scope_, *command.to_queue));
    if (!limits_messages(scope_))
      return {};
    const auto letters = find_dead_letters(command);
    if (letters.empty()) {
      if (command.id.nil())
        narrow(command, [](auto& copy) {
          copy.partition = std::numeric_limits<domain::partition_id>::max();
        });
      return {};
    }
    const auto& newest = *std::max_element(
      letters.begin(), letters.end(), [](const auto& a, const auto& b) {
        return a.row.failed_at < b.row.failed_at;
      });
    TRY(check_dead_letter(newest));
    narrow(command, [&](auto& copy) { copy.id = newest.ref.id; });
    return {};
  }

  result<void> operator()(const domain::remove_dead_letters& command) {
    if (command.queue) {
      TRY(require_queue(scope_, *command.queue));
      return require_group_or_all(command.group);
    }
    if (!limits_messages(scope_))
      return {};
    const auto letters = find_dead_letters(command);
    for (const auto& letter : letters) {
      TRY(check_dead_letter(letter));
      // The command can select only one group.
      if (scope_.limits_groups() && letter.row.group != letters[0].row.group)
        return cannot_restrict("purge by queue and consumerGroup");
    }
    narrow(command, [&](auto& copy) {
      if (letters.empty())
        copy.group = ""; // no group has this name
      else if (scope_.limits_groups())
        copy.group = letters[0].row.group;
    });
    return {};
  }

private:
  using found_dead_letter = actors::queries::found_dead_letter;

  template <class Command, class Change>
  void narrow(Command copy, Change change) {
    change(copy);
    narrowed_ = std::make_shared<domain::command>(std::move(copy));
  }

  /// Without a name, the command applies to every queue.
  result<void>
  require_queue_or_all(const std::optional<std::string>& queue) const {
    if (!queue && scope_.limits_queues())
      return cannot_restrict("name a queue");
    return require_filter(scope_, queue, std::nullopt);
  }

  result<void>
  require_group_or_all(const std::optional<std::string>& group) const {
    if (!group && scope_.limits_groups())
      return cannot_restrict("name a consumerGroup");
    return require_filter(scope_, std::nullopt, group);
  }

  template <class Items>
  result<void> require_queues(const Items& items) const {
    for (const auto& item : items)
      TRY(require_queue(scope_, item.queue));
    return {};
  }

  result<void> check_transaction(const domain::transaction& transaction) {
    TRY(require_queues(transaction.pushes));
    TRY(require_queues(transaction.timers));
    for (const auto& operation : transaction.kv)
      TRY(level_ >= feature::closed_by_default
            ? require_keys(scope_, operation)
            : require_namespace(scope_, operation.ns));
    for (const auto& ack : transaction.acks) {
      TRY(require_group(scope_, ack.group));
      TRY(check_partition(transaction.tenant, ack.partition));
    }
    // A lease that fences an ack needs no check: it either holds that ack's
    // partition or makes the ack fail.
    for (const auto& lease : actors::leases_to_find(transaction))
      TRY(check_lease(transaction.tenant, lease));
    return {};
  }

  result<void> check_partition(const domain::uuid& tenant,
                               domain::partition_id partition) {
    if (partition == 0 || !scope_.limits_queues() ||
        partition_exists_.contains(partition))
      return {};
    const auto queue = queue_of_partition(store_, tenant, partition);
    if (queue && !scope_.allows_queue(*queue))
      return id_outside_scope("partition");
    partition_exists_[partition] = queue.has_value();
    has_unknown_ids_ = has_unknown_ids_ || !queue;
    return {};
  }

  /// Partition ids are sequential, so a client can name one that is about to be
  /// created. Lease and dead-letter ids are random and need no such care.
  void clear_unknown_partitions(domain::transaction& transaction) const {
    for (auto& ack : transaction.acks)
      if (auto checked = partition_exists_.find(ack.partition);
          checked != partition_exists_.end() && !checked->second)
        ack.partition = 0;
  }

  result<void> check_lease(const domain::uuid& tenant, const domain::uuid& id) {
    if (!limits_messages(scope_))
      return {};
    const auto lease = actors::scan_lease(store_, tenant, id);
    for (const auto partition : lease.partitions) {
      const auto queue = queue_of_partition(store_, tenant, partition);
      if (!scope_.allows_group(lease.group) ||
          (queue && !scope_.allows_queue(*queue)))
        return id_outside_scope("lease");
    }
    has_unknown_ids_ = has_unknown_ids_ || lease.partitions.empty();
    return {};
  }

  template <class Command>
  std::vector<found_dead_letter> find_dead_letters(const Command& command) {
    actors::queries::dead_letter_search search{command};
    for (size_t budget = SIZE_MAX; !search.step(store_, budget);)
      budget = SIZE_MAX;
    has_unknown_ids_ = search.found() == 0;
    return search.take();
  }

  result<void> check_dead_letter(const found_dead_letter& letter) const {
    if (scope_.allows_queue(letter.queue) &&
        scope_.allows_group(letter.row.group))
      return {};
    return id_outside_scope("dead letter");
  }

  const domain::token_scope& scope_;
  const persistence::store& store_;
  format_level level_;
  std::map<domain::partition_id, bool> partition_exists_;
  bool has_unknown_ids_ = false;
  parsed_command narrowed_;
};

} // namespace

result<scoped_command> check_command_scope(const domain::token_scope& scope,
                                           const parsed_command& command,
                                           const persistence::store& store,
                                           format_level level) {
  scope_checker checker{scope, store, level};
  TRY(std::visit(checker, *command));
  auto narrowed = checker.take_narrowed();
  return scoped_command{narrowed ? narrowed : command,
                        checker.has_unknown_ids()};
}

bool is_quick_to_check(const domain::token_scope& scope,
                       const domain::command& command) {
  if (!limits_messages(scope))
    return true;
  // Partitions take point reads. Leases and dead letters take scans.
  size_t partitions = 0;
  bool scans = std::holds_alternative<domain::extend_lease>(command) ||
               std::holds_alternative<domain::replay_dead_letter>(command) ||
               std::holds_alternative<domain::remove_dead_letters>(command);
  const auto count = [&](const domain::transaction& transaction) {
    partitions += transaction.acks.size();
    scans = scans || !actors::leases_to_find(transaction).empty();
  };
  if (auto transaction = std::get_if<domain::transaction>(&command))
    count(*transaction);
  if (auto steps = std::get_if<domain::commit_steps>(&command))
    for (const auto& step : steps->steps)
      count(step.body);
  return !scans && partitions <= quick_check_ids_max;
}

} // namespace queen::net
