#include "net/sdk/cpp/src/effects.hpp"

#include "net/sdk/cpp/address.hpp"
#include "net/sdk/cpp/json_text.hpp"

namespace queen::sdk {

namespace {

constexpr size_t timer_operations_max = 256;
constexpr size_t batch_bytes_max = 4U << 20U;

std::optional<int64_t> checked_sum(std::optional<int64_t> a, int64_t b) {
  int64_t sum = 0;
  if (!a || __builtin_add_overflow(*a, b, &sum))
    return std::nullopt;
  return sum;
}

bool is_bounded_incr(const row_write& write) {
  auto incr = std::get_if<incr_row>(&write);
  return incr && incr->is_bounded();
}

/// An upper bound of the bytes in a request, but for small fixed parts.
size_t estimated_bytes(const effects& staged) {
  constexpr size_t operation_bytes = 1024; // names, keys and options
  auto bytes = staged.verbatim.size_bytes();
  for (auto& [row, write] : staged.writes)
    if (auto put = std::get_if<put_row>(&write))
      bytes += operation_bytes + put->value.size();
  for (auto& [id, write] : staged.timers)
    if (write.entry)
      bytes += operation_bytes + write.entry->data.size() * 4 / 3;
  return bytes;
}

} // namespace

row_id once_marker(std::string_view group, const std::string& key) {
  std::string encoded;
  for (const char& byte : group)
    encoded += std::string_view{"!'()*"}.find(byte) == group.npos
                 ? queen::client::percent_encode({&byte, 1})
                 : std::string(1, byte);
  return {once_namespace, encoded + "/" + key};
}

std::optional<row_write> collapse(const row_write& first,
                                  const row_write& second) {
  if (is_bounded_incr(first) || is_bounded_incr(second))
    return std::nullopt;
  auto incr = std::get_if<incr_row>(&second);
  if (!incr)
    return second;
  if (std::holds_alternative<delete_row>(first))
    return put_row{std::to_string(incr->delta), incr->lifetime};
  // An incr keeps the lifetime of a row that exists.
  if (auto put = std::get_if<put_row>(&first)) {
    if (auto sum = checked_sum(queen::client::json_view{put->value}.integer(),
                               incr->delta))
      return put_row{std::to_string(*sum), put->lifetime};
    return std::nullopt;
  }
  auto& earlier = std::get<incr_row>(first);
  if (auto sum = checked_sum(earlier.delta, incr->delta))
    return incr_row{*sum, earlier.lifetime, {}};
  return std::nullopt;
}

row_value value_after(const row_value& before, const row_write& write) {
  if (auto put = std::get_if<put_row>(&write))
    return put->value;
  if (std::holds_alternative<delete_row>(write))
    return std::nullopt;
  auto sum =
    checked_sum(before ? queen::client::json_view{*before}.integer() : 0,
                std::get<incr_row>(write).delta);
  if (!sum)
    throw std::domain_error(
      "cannot read a counter with a staged incr unless it is a 64-bit integer");
  return std::to_string(*sum);
}

void effects::write(const row_id& row, const row_write& change) {
  auto [entry, is_first] = writes.emplace(row, change);
  commits_alone = commits_alone || is_bounded_incr(change);
  if (is_first)
    return;
  auto both = collapse(entry->second, change);
  if (!both)
    throw std::logic_error("a step cannot combine these writes to the key " +
                           row.second +
                           ": an incr has bounds, or no integer to add to");
  entry->second = std::move(*both);
}

void effects::write_timer(const timer_id& id, timer_write change) {
  if (auto earlier = timers.find(id); earlier != timers.end()) {
    auto& before = earlier->second;
    bool same_rule = before.entry && change.entry &&
                     before.entry->every == change.entry->every &&
                     before.entry->cron == change.entry->cron &&
                     before.entry->time_zone == change.entry->time_zone;
    change.may_keep_next_run =
      change.may_keep_next_run && before.may_keep_next_run && same_rule;
  }
  timers.insert_or_assign(id, std::move(change));
}

bool effects::can_merge(const effects& later) const {
  if (commits_alone || later.commits_alone)
    return false;
  std::set<row_id> rows, counters, claim_checks;
  std::set<timer_id> timer_ids;
  for (auto* part : {this, &later}) {
    for (auto& [row, value] : part->reads)
      rows.insert(row);
    for (auto& [row, token] : part->guards)
      rows.insert(row);
    for (auto& [row, change] : part->writes) {
      rows.insert(row);
      if (std::holds_alternative<incr_row>(change))
        counters.insert(row);
      if (!is_once_marker(row))
        claim_checks.insert(row);
    }
    for (auto& [id, change] : part->timers)
      timer_ids.insert(id);
  }
  for (auto& [row, change] : later.writes)
    if (auto earlier = writes.find(row);
        earlier != writes.end() && !collapse(earlier->second, change))
      return false;
  for (auto& [row, token] : later.guards)
    if (auto earlier = guards.find(row);
        earlier != guards.end() && earlier->second != token)
      return false;
  // An incr takes no `expect`, so a counter that was read needs a check too.
  auto operations = rows.size() + claim_checks.size();
  for (auto& row : counters)
    operations += reads.contains(row) || later.reads.contains(row) ? 1 : 0;
  return operations <= kv_operations_max &&
         timer_ids.size() <= timer_operations_max &&
         estimated_bytes(*this) + estimated_bytes(later) <= batch_bytes_max;
}

void effects::merge(const effects& later) {
  for (auto& [row, value] : later.reads) {
    // After a put or delete, a read does not depend on what is stored.
    auto earlier = writes.find(row);
    if (earlier == writes.end() ||
        std::holds_alternative<incr_row>(earlier->second))
      reads.emplace(row, value);
  }
  for (auto& [row, change] : later.writes)
    write(row, change);
  for (auto& [id, change] : later.timers)
    write_timer(id, change);
  guards.insert(later.guards.begin(), later.guards.end());
  verbatim.append(later.verbatim);
  commits_alone = commits_alone || later.commits_alone;
}

std::vector<kv_purpose> build_transaction(const effects& staged,
                                          const row_cache& rows,
                                          transaction& output) {
  std::vector<kv_purpose> purposes;
  for (auto& [row, value] : staged.reads) {
    auto write = staged.writes.find(row);
    if (write != staged.writes.end() &&
        !std::holds_alternative<incr_row>(write->second))
      continue; // the write carries the condition
    output.check(row.first, row.second, rows.at(row).version);
    purposes.push_back({row, true, false});
  }
  for (auto& [row, write] : staged.writes) {
    std::optional<int64_t> expect;
    auto incr = std::get_if<incr_row>(&write);
    if (!incr && staged.reads.contains(row))
      expect = rows.at(row).version;
    if (incr)
      output.incr(row.first, row.second, incr->delta, incr->lifetime,
                  incr->bounds);
    else if (auto put = std::get_if<put_row>(&write))
      output.put(row.first, row.second, put->value, put->lifetime, expect);
    else
      output.remove(row.first, row.second, expect);
    purposes.push_back({row, expect.has_value(), true});
  }
  for (auto& [row, token] : staged.guards)
    output.check(row.first, row.second, token);
  for (auto& [id, write] : staged.timers) {
    auto& entry = write.entry;
    if (!entry)
      output.cancel(id.first, id.second);
    else if (write.may_keep_next_run && (entry->every || !entry->cron.empty()))
      output.ensure(id.first, *entry);
    else
      output.schedule(id.first, *entry);
  }
  output.append(staged.verbatim);
  return purposes;
}

} // namespace queen::sdk
