#include "net/sdk/cpp/src/exclusive_access.hpp"

#include <fmt/format.h>

namespace queen::sdk {

namespace {

constexpr const char* claims_namespace = "queen-claims";
constexpr int conflicts_before_claim = 2;
/// A writer that is no worker ignores claims, so a step can keep losing.
constexpr int conflicts_before_pause = 10;

std::string claim_key(const row_id& row) {
  auto key = row.first + "/" + row.second;
  auto length = std::min(key.size(), kv_key_bytes_max);
  while (length > 0 && length < key.size() &&
         (static_cast<unsigned char>(key[length]) & 0xc0U) == 0x80U)
    --length; // not in the middle of a UTF-8 sequence
  return key.substr(0, length);
}

milliseconds contention_pause(int round, milliseconds ceiling) {
  return with_jitter(
    std::min(milliseconds{5} * (1 << std::min(round, 10)), ceiling));
}

} // namespace

void exclusive_access::record_run(steady::duration length) {
  longest_run_ = std::max(longest_run_, length);
}

void exclusive_access::record_conflict(const row_id& row, bool is_claimed) {
  if (is_once_marker(row))
    return;
  wanted_.insert(row);
  ++conflicts_;
  needs_claim_ =
    needs_claim_ || is_claimed || conflicts_ >= conflicts_before_claim;
}

void exclusive_access::record_commit(const effects& staged) {
  release();
  std::erase_if(wanted_, [&](const row_id& row) {
    return !staged.reads.contains(row) && !staged.writes.contains(row);
  });
  conflicts_ = 0;
  needs_claim_ = false;
  longest_run_ = {};
}

bool exclusive_access::gives_up() const {
  return link_.worker.stopping || link_.lease_lost;
}

bool exclusive_access::acquire() {
  auto& worker = link_.worker;
  auto stopped = [this] { return gives_up(); };
  worker.pacer.enter(link_.slot, slot_pacer::phase::waiting);
  release_claims();
  const auto pause_round = conflicts_ - conflicts_before_pause;
  if (pause_round >= 0) {
    leave_turns();
    sleep_unless(contention_pause(pause_round, milliseconds{1000}), stopped);
  }
  if (turns_.rows != wanted_) {
    leave_turns();
    if (!worker.core.turns().take(turns_, wanted_, stopped))
      return false;
  }
  for (int round = 0; needs_claim_ && !claim(); ++round)
    if (!sleep_unless(contention_pause(round, milliseconds{100}), stopped))
      return false;
  worker.pacer.enter(link_.slot, slot_pacer::phase::running);
  return !gives_up();
}

/// Returns false if another process holds one of the claims.
bool exclusive_access::claim() {
  using std::chrono::seconds;
  const expiry lifetime{
    std::max(seconds{5}, std::chrono::ceil<seconds>(3 * longest_run_))};
  std::set<std::string> keys;
  for (auto& row : wanted_)
    if (keys.size() < kv_operations_max)
      keys.insert(claim_key(row));
  std::vector<std::string> operations;
  for (auto& key : keys)
    operations.push_back(kv_operation("putIfAbsent", claims_namespace, key)
                           .json("value", "true")
                           .lifetime(lifetime)
                           .json("required", "true")
                           .finish());
  auto response =
    link_.send(operations_request(
                 "/api/v1/kv", fmt::format("{}", fmt::join(operations, ","))),
               [this](auto&) { return !gives_up(); });
  if (!response.good() || is_transient(response))
    return true;
  auto results = json_view{response.body}["results"].elements();
  if (results.size() != keys.size())
    return false;
  auto result = results.begin();
  for (auto& key : keys)
    claims_[key] = (*result++)["version"].integer().value_or(0);
  return true;
}

void exclusive_access::release_claims() {
  if (claims_.empty())
    return;
  std::vector<std::string> operations;
  for (auto& [key, version] : claims_)
    operations.push_back(kv_operation("delete", claims_namespace, key)
                           .number("expect", version)
                           .finish());
  claims_.clear();
  link_.try_send(operations_request(
    "/api/v1/kv", fmt::format("{}", fmt::join(operations, ","))));
}

void exclusive_access::leave_turns() {
  if (!turns_.rows.empty())
    link_.worker.core.turns().leave(turns_);
}

void exclusive_access::release() {
  release_claims();
  leave_turns();
}

std::optional<row_id>
exclusive_access::blocked_write(const effects& staged) const {
  for (auto& [row, write] : staged.writes)
    if (link_.worker.core.turns().is_held_by_another(row, turns_))
      return row;
  return std::nullopt;
}

void exclusive_access::add_claim_checks(
  const effects& staged, transaction& output,
  std::vector<kv_purpose>& purposes) const {
  std::set<std::string> checked;
  for (auto& [row, write] : staged.writes) {
    auto key = claim_key(row);
    if (is_once_marker(row) || claims_.contains(key) ||
        output.kv_count() >= kv_operations_max || !checked.insert(key).second)
      continue;
    purposes.resize(output.kv_count());
    purposes.push_back({.row = row, .checks_claim = true});
    output.check(claims_namespace, key, 0);
  }
}

} // namespace queen::sdk
