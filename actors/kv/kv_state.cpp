#include "actors/kv/kv_state.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/kv/exact_decimal.hpp"
#include "actors/protocol/workflow_rewinds.hpp"
#include "actors/runtime/slew.hpp"
#include "config/ensure.hpp"
#include "config/json/json_number.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

// Bytes of rows in one answer to a read of several keys: beyond it a prefix
// read says that it is truncated.
constexpr size_t prefix_bytes_max = 8 << 20;

bool writes(kv_op_kind kind) {
  switch (kind) {
  case kv_op_kind::put:
  case kv_op_kind::put_if_absent:
  case kv_op_kind::erase:
  case kv_op_kind::incr:
    return true;
  case kv_op_kind::get:
  case kv_op_kind::get_many:
  case kv_op_kind::get_prefix:
  case kv_op_kind::check:
    return false;
  }
  return false;
}

bool reads_rows(kv_op_kind kind) {
  return !writes(kind) && kind != kv_op_kind::check;
}

void add_space(key_hashes& spaces, std::string_view ns) {
  const auto hash = id_hash(ns);
  if (!std::ranges::contains(spaces, hash))
    spaces.push_back(hash);
}

/// A counter's next value; none if it overflows or violates a bound. Fractions
/// get here only at format level 10, which adds them as doubles.
std::optional<std::string> binary_sum(const number& before, const kv_op& op) {
  const auto sum = add(before, op.delta);
  if (!sum || (op.max && less(*op.max, *sum)) ||
      (op.min && less(*sum, *op.min)))
    return std::nullopt;
  return to_json(*sum);
}

std::optional<std::string> decimal_sum(std::string_view before,
                                       const kv_op& op) {
  const auto left = exact_decimal::parse(before);
  const auto right = exact_decimal::parse(to_json(op.delta));
  const auto sum = left && right ? left->plus(*right) : std::nullopt;
  if (!sum)
    return std::nullopt;
  // A bound such as 1e300 has no exact form, and needs none.
  const auto rounded = parse_number(sum->text()).value();
  if (op.max) {
    const auto max = exact_decimal::parse(to_json(*op.max));
    if (max ? *max < *sum : less(*op.max, rounded))
      return std::nullopt;
  }
  if (op.min) {
    const auto min = exact_decimal::parse(to_json(*op.min));
    if (min ? *sum < *min : less(rounded, *op.min))
      return std::nullopt;
  }
  return sum->text();
}

time_us expiry(const kv_op& op, time_us from, time_us clock_lag_us) {
  const auto ttl_us = int64_t{op.ttl_seconds} * 1000000;
  return ttl_us == 0 ? 0 : from + padded(ttl_us, clock_lag_us);
}

void show(const kv_row& row, kv_result& out) {
  out.value = row.value;
  out.version = row.version;
  out.expires_at = row.expires_at;
  out.updated_at = row.updated_at;
}

kv_row_view view_of(const std::string& key, const kv_row& row, bool keys_only) {
  kv_row_view out;
  out.key = key;
  if (!keys_only)
    out.value = row.value;
  out.version = row.version;
  out.expires_at = row.expires_at;
  out.updated_at = row.updated_at;
  return out;
}

// Why a condition on the key's version does not hold; none: it does.
kv_reason unmet(const std::optional<version_t>& expect,
                const std::optional<kv_row>& row) {
  if (!expect)
    return kv_reason::none;
  if (*expect == 0)
    return row ? kv_reason::exists : kv_reason::none;
  if (!row)
    return kv_reason::absent;
  return row->version == *expect ? kv_reason::none : kv_reason::version;
}

} // namespace

bool alive(const kv_row& row, time_us now) {
  return row.expires_at == 0 || row.expires_at > now;
}

version_t stored_version(const persistence::store& store, const uuid& tenant) {
  if (auto last = read_row<uint64_t>(store, key::kv_version(tenant)))
    return *last;
  return read_row<uint64_t>(store, key::meta(versions_from_row)).value_or(0);
}

kv_footprint footprint_of(const transaction& call, const item_list& items) {
  kv_footprint out;
  out.keys.reserve(items.size());
  for (auto item : items) {
    auto& op = call.kv[item];
    // Who asks for a lock and who is guarded by it come one after the other.
    if (op.ns == lock_space)
      out.keys.push_back(id_hash(op.ns, lock_of(op.key)));
    if (writes(op.kind) || op.lock)
      add_space(out.written_spaces, op.ns);
    if (op.kind == kv_op_kind::get_prefix)
      add_space(out.read_spaces, op.ns);
    else if (op.kind == kv_op_kind::get_many)
      for (auto& key : op.keys)
        out.keys.push_back(id_hash(op.ns, key));
    else
      out.keys.push_back(id_hash(op.ns, op.key));
  }
  return out;
}

struct kv_state::reading {
  time_us now;
  time_us clock_lag_us = 0;
  format_level level = newest_level;
  overlay own; // what this call writes
  std::vector<effect> effects;
  bool on_planned = false;
};

kv_state::kv_state(const uuid& tenant, const persistence::store& store)
  : tenant_(tenant), store_(store),
    last_version_(stored_version(store, tenant)) {
  auto watched = key::watched_namespace(tenant_, "");
  auto spaces = store_.scan(watched, key::prefix_end(watched));
  spaces->seek(watched);
  even_ = spaces->valid();
}

std::optional<kv_row> kv_state::find(reading& at, const std::string& ns,
                                     const std::string& key) const {
  std::optional<kv_row> row;
  const place_view wanted{ns, key};
  auto own = at.own.find(wanted);
  auto planned = planned_.find(wanted);
  if (own != at.own.end()) {
    row = own->second.row;
  } else if (planned != planned_.end()) {
    at.on_planned = true;
    row = planned->second.row;
  } else {
    if (auto decoded = read_row<kv_row>(store_, key::kv(tenant_, ns, key)))
      row = std::move(*decoded);
  }
  if (row && !alive(*row, at.now))
    row.reset();
  return row;
}

// -- versions -----------------------------------------------------------------

version_t kv_state::take_version() {
  return last_version_ += even_ ? 2 - last_version_ % 2 : 1;
}

version_t kv_state::version_for_watch() {
  even_ = true;
  return take_version();
}

version_t kv_state::settled_upto(version_t open) {
  for (auto& [where, planned] : planned_)
    open = std::min(open, planned.open_version());
  auto upto = std::min(open - 1, stored_version(store_, tenant_));
  last_version_ = std::max(last_version_, upto);
  return upto;
}

// -- reads --------------------------------------------------------------------

kv_result kv_state::read(reading& at, const kv_op& op) const {
  kv_result out;
  out.kind = op.kind;
  out.key = op.key;
  if (op.kind == kv_op_kind::get) {
    auto row = find(at, op.ns, op.key);
    if (!row)
      row = workflow_rewinds::read_as_key(store_, tenant_, op.ns, op.key);
    if (row) {
      out.found = true;
      show(*row, out);
    }
  } else if (op.kind == kv_op_kind::get_prefix) {
    read_prefix(at, op, out);
  } else {
    auto keys = op.keys;
    std::sort(keys.begin(), keys.end());
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    for (auto& key : keys) {
      if (auto row = find(at, op.ns, key))
        out.rows.push_back(view_of(key, *row, op.keys_only));
      else
        out.missing.push_back(key);
    }
  }
  return out;
}

// Stored rows and the rows over them, both in key order, merged.
void kv_state::read_prefix(reading& at, const kv_op& op, kv_result& out) const {
  auto begin = std::max(op.prefix, op.after);
  auto has_prefix = [&](const std::string& text) {
    return text.compare(0, op.prefix.size(), op.prefix) == 0;
  };
  overlay over; // of this prefix; what the call wrote hides what was planned
  const auto add_rows = [&](const auto& source) {
    for (const auto& [where, row] : source)
      if (where.first == op.ns && has_prefix(where.second) &&
          where.second >= begin)
        over.try_emplace(where, row);
  };
  add_rows(at.own);
  add_rows(planned_);
  auto above = over.begin();
  auto space = key::kv_of(tenant_, op.ns);
  auto rows = store_.scan(space, key::prefix_end(space));
  rows->seek(key::kv(tenant_, op.ns, begin));
  std::string stored_key;
  auto stored = [&] {
    uuid tenant;
    std::string ns;
    return rows->valid() &&
           key::parse_kv(rows->key(), tenant, ns, stored_key) &&
           has_prefix(stored_key);
  };
  auto planned = [&] { return above != over.end(); };
  size_t bytes = 0;
  for (bool from_store = stored(), from_plan = planned();
       from_store || from_plan; from_store = stored(), from_plan = planned()) {
    bool take_plan =
      from_plan && (!from_store || above->first.second <= stored_key);
    auto key = take_plan ? above->first.second : stored_key;
    std::optional<kv_row> row;
    if (take_plan) {
      if (from_store && stored_key == key)
        rows->next(); // hidden by what is planned
      at.on_planned = at.on_planned || !at.own.count(above->first);
      row = above->second.row;
      ++above;
    } else {
      row = stored_row<kv_row>(rows->value());
      rows->next();
    }
    if (!row || !alive(*row, at.now) || (!op.after.empty() && key <= op.after))
      continue;
    if (out.rows.size() == op.limit || bytes > prefix_bytes_max) {
      out.truncated = true;
      out.next_after = out.rows.back().key;
      return;
    }
    bytes += persistence::payload_key::plaintext_size(row->value);
    out.rows.push_back(view_of(key, *row, op.keys_only));
  }
}

// -- writes -------------------------------------------------------------------

void kv_state::plan_put(reading& at, const kv_op& op,
                        const std::optional<kv_row>& before, slice value,
                        time_us expires_at, kv_result& out) {
  put_kv effect;
  effect.tenant = tenant_;
  effect.ns = op.ns;
  effect.key = op.key;
  effect.version = take_version();
  effect.expires_at = expires_at;
  kv_row row;
  row.value = value.view;
  row.version = effect.version;
  row.expires_at = expires_at;
  row.created_at = before ? before->created_at : at.now;
  row.updated_at = at.now;
  effect.value = std::move(value);
  out.applied = true;
  show(row, out);
  at.own[{op.ns, op.key}] = {std::move(row), effect.version};
  at.effects.push_back(std::move(effect));
}

kv_result kv_state::put(reading& at, const kv_op& op) {
  kv_result out;
  auto row = find(at, op.ns, op.key);
  auto expect = op.kind == kv_op_kind::put_if_absent
                  ? std::optional<version_t>{0}
                  : op.expect;
  out.reason = unmet(expect, row);
  if (out.reason == kv_reason::none)
    plan_put(at, op, row, op.value, expiry(op, at.now, at.clock_lag_us), out);
  else if (row)
    show(*row, out);
  return out;
}

kv_result kv_state::erase(reading& at, const kv_op& op) {
  kv_result out;
  auto row = find(at, op.ns, op.key);
  out.reason = unmet(op.expect, row);
  if (out.reason == kv_reason::none && !row)
    out.reason = kv_reason::absent;
  if (out.reason != kv_reason::none) {
    if (row)
      show(*row, out);
    return out;
  }
  erase_kv effect{tenant_, op.ns, op.key, take_version()};
  at.own[{op.ns, op.key}] = {std::nullopt, effect.version};
  out.applied = true;
  out.version = effect.version;
  at.effects.push_back(std::move(effect));
  return out;
}

kv_result kv_state::increment(reading& at, const kv_op& op) {
  kv_result out;
  auto row = find(at, op.ns, op.key);
  number zero;
  if (row)
    show(*row, out);
  if (!decrypt_value(out.value, store_.payload_key))
    return out; // `evaluate` aborts on the ciphertext
  auto before = row ? parse_number(out.value) : std::optional{zero};
  if (!before) {
    out.reason = kv_reason::type;
    return out;
  }
  const bool is_decimal = at.level >= feature::nothing_ignored &&
                          !(before->integral && op.delta.integral);
  auto after = is_decimal
                 ? decimal_sum(row ? std::string_view{out.value} : "0", op)
                 : binary_sum(*before, op);
  if (!after) {
    out.reason = kv_reason::limit;
    return out;
  }
  // A counter's time runs from its first increment: later ones prolong
  // nothing.
  auto expires_at = row ? row->expires_at : expiry(op, at.now, at.clock_lag_us);
  plan_put(at, op, row, slice::own(std::move(*after)), expires_at, out);
  return out;
}

// -- locks --------------------------------------------------------------------

std::vector<permit> kv_state::permits(reading& at,
                                      const std::string& lock) const {
  kv_op all;
  all.ns = lock_space;
  all.prefix = permit_key(lock, {});
  all.limit = permits_max;
  all.keys_only = true;
  kv_result found;
  read_prefix(at, all, found);
  std::vector<permit> out;
  for (auto& row : found.rows)
    if (auto slot = slot_of(row.key))
      if (auto held = find(at, all.ns, row.key))
        out.push_back(permit_of(*slot, *held));
  std::sort(out.begin(), out.end(),
            [](auto& a, auto& b) { return a.held.slot < b.held.slot; });
  return out;
}

// The version is the token, so it stays: guards that the owner holds still
// pass.
std::optional<time_us> kv_state::extend_permit(reading& at,
                                               const std::string& key,
                                               time_us expires_at) const {
  auto row = find(at, lock_space, key);
  if (!row)
    return std::nullopt;
  if (row->expires_at == 0 || row->expires_at >= expires_at)
    return row->expires_at;
  row->expires_at = expires_at;
  row->updated_at = at.now;
  at.effects.push_back(put_kv{tenant_, lock_space, key, slice::own(row->value),
                              row->version, expires_at, row->renewed});
  // This write replaces the planned one, which watches are waiting for.
  const place_view where{lock_space, key};
  auto replaced = no_new_version;
  if (const auto own = at.own.find(where); own != at.own.end())
    replaced = own->second.open_version();
  else if (const auto planned = planned_.find(where); planned != planned_.end())
    replaced = planned->second.open_version();
  at.own[{lock_space, key}] = {std::move(row), no_new_version, replaced};
  return expires_at;
}

kv_result kv_state::decide_lock(reading& at, const kv_op& op) {
  kv_result out;
  out.key = op.key;
  auto verdict = evaluate_lock(*op.lock, permits(at, op.key));
  auto& permit = verdict.result.permit;
  kv_op row;
  row.ns = lock_space;
  row.key = permit_key(op.key, permit.slot);
  row.ttl_seconds = op.lock->ttl_seconds;
  if (verdict.action == lock_decision::write) {
    kv_result written;
    auto before = find(at, row.ns, row.key);
    plan_put(at, row, before, slice::own(permit_value(permit.owner)),
             expiry(row, at.now, at.clock_lag_us), written);
    std::get<put_kv>(at.effects.back()).renewed = verdict.renewed;
    at.own[{row.ns, row.key}].row->renewed = verdict.renewed;
    permit.token = written.version;
    permit.expires_at = written.expires_at;
  } else if (verdict.action == lock_decision::extend) {
    const auto until =
      extend_permit(at, row.key, expiry(row, at.now, at.clock_lag_us));
    if (!until)
      return decide_lock(at, op);
    permit.expires_at = *until;
  } else if (verdict.action == lock_decision::remove) {
    erase(at, row);
  }
  out.lock = std::move(verdict.result);
  return out;
}

kv_result kv_state::write(reading& at, const kv_op& op) {
  kv_result out;
  switch (op.kind) {
  case kv_op_kind::put:
  case kv_op_kind::put_if_absent:
    out = put(at, op);
    break;
  case kv_op_kind::erase:
    out = erase(at, op);
    break;
  case kv_op_kind::incr:
    out = increment(at, op);
    break;
  case kv_op_kind::check: {
    auto row = find(at, op.ns, op.key);
    out.reason = unmet(op.expect.value_or(0), row);
    out.applied = out.reason == kv_reason::none;
    if (row)
      show(*row, out);
    break;
  }
  case kv_op_kind::get:
  case kv_op_kind::get_many:
  case kv_op_kind::get_prefix:
    break;
  }
  out.kind = op.kind;
  out.key = op.key;
  return out;
}

kv_state::decision kv_state::evaluate(const transaction& call,
                                      const item_list& items, time_us now,
                                      time_us clock_lag_us,
                                      format_level level) {
  decision out;
  reading at;
  at.now = now;
  at.clock_lag_us = clock_lag_us;
  at.level = level;
  out.results.resize(items.size());
  at.effects.reserve(items.size());
  // Only values that reach the reply are decrypted, so a key can be overwritten
  // or deleted without its encryption key.
  const auto set_result = [&](size_t i, kv_result&& value) {
    const auto decrypted = decrypt_values(value, store_.payload_key);
    if (decrypted) {
      out.results[i] = std::move(value);
      return true;
    }
    out.reason = abort_reason::internal;
    out.failed_item = items[i];
    out.error = decrypted.reason().detail;
    return false;
  };
  // In a transaction reads are answered from the state after the whole call;
  // on their own route they see what stands before.
  bool reads_last = call.kind == request_kind::transaction;
  for (size_t i = 0; i < items.size(); ++i) {
    auto& op = call.kv[items[i]];
    if (op.lock) {
      out.results[i] = decide_lock(at, op);
      continue;
    }
    if (reads_rows(op.kind)) {
      if (!reads_last && !set_result(i, read(at, op)))
        return out;
      continue;
    }
    if (op.value_too_large) {
      out.reason = abort_reason::payload_too_large;
      out.failed_item = items[i];
      out.error = "the value of key '" + op.key + "' is over its ceiling";
      return out;
    }
    if (!set_result(i, write(at, op)))
      return out;
    const bool expected_absent = level >= feature::exact_effects &&
                                 op.expect == 0u &&
                                 out.results[i].reason == kv_reason::absent;
    if (op.required && !out.results[i].applied && !expected_absent) {
      out.reason = abort_reason::kv_precondition;
      out.failed_item = items[i];
      out.error = "a required operation on key '" + op.key + "' lost";
      out.failed = items[i];
      out.lost = std::move(out.results[i]);
      out.on_planned = at.on_planned;
      return out;
    }
  }
  if (reads_last)
    for (size_t i = 0; i < items.size(); ++i)
      if (auto& op = call.kv[items[i]]; !op.lock && reads_rows(op.kind))
        if (!set_result(i, read(at, op)))
          return out;
  out.effects = std::move(at.effects);
  out.writes = std::move(at.own);
  out.on_planned = at.on_planned;
  return out;
}

// -- what became of it --------------------------------------------------------

void kv_state::fold(overlay writes) {
  while (!writes.empty()) {
    auto write = writes.extract(writes.begin());
    const auto version = write.mapped().version;
    ENSURE(version == no_new_version || version <= last_version_);
    planned_.insert_or_assign(std::move(write.key()),
                              std::move(write.mapped()));
  }
}

void kv_state::list_deletions(const std::string& ns, const overlay& writes,
                              std::vector<erase_kv>& out) const {
  for (const auto& [where, write] : writes)
    if (!write.row && where.first == ns)
      out.push_back({tenant_, ns, where.second, write.version});
}

std::vector<erase_kv> kv_state::planned_deletions(const std::string& ns) const {
  overlay sorted;
  std::copy_if(planned_.begin(), planned_.end(),
               std::inserter(sorted, sorted.end()),
               [](const auto& write) { return !write.second.row; });
  std::vector<erase_kv> out;
  list_deletions(ns, sorted, out);
  return out;
}

// Extensions of a permit share its version; their rising expiries order them.
bool kv_state::planned_row::is_covered_by(
  version_t applied_version, const std::optional<kv_row>& applied) const {
  if (version != no_new_version || !row)
    return version <= applied_version;
  if (row->version != applied_version)
    return row->version < applied_version;
  return applied && row->expires_at <= applied->expires_at;
}

void kv_state::applied(const applied_entry& entry) {
  for (auto& row : entry.kv) {
    if (row.tenant != tenant_)
      continue;
    auto i = planned_.find(place_view{row.ns, row.key});
    if (i != planned_.end() && i->second.is_covered_by(row.version, row.row))
      planned_.erase(i);
    else if (i != planned_.end() && i->second.extends_planned <= row.version)
      i->second.extends_planned = no_new_version;
  }
  constexpr size_t kept_buckets_max = 4096; // more came with a burst
  if (planned_.empty() && planned_.bucket_count() > kept_buckets_max)
    planned_.rehash(0);
}

} // namespace queen::actors
