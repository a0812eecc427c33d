#include "actors/applier/watched_spaces.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

constexpr time_us day = 86400ll * 1000000;

} // namespace

result<void> watched_spaces::load() {
  watched_.clear();
  auto all = key::all_spaces();
  auto rows = rows_.store().scan(all, key::prefix_end(all));
  for (rows->seek(all); rows->valid(); rows->next()) {
    space which;
    if (!key::parse_space(rows->key(), which.first, which.second))
      return error{errc::damaged, "key of a watched namespace"};
    watched_.insert(std::move(which));
  }
  return {};
}

result<version_t> watched_spaces::last_version(const uuid& tenant) const {
  auto row = rows_.get(key::kv_version(tenant));
  return row ? decode_number(*row) : result<uint64_t>{0};
}

result<void> watched_spaces::raise(const uuid& tenant, version_t version) {
  auto last = last_version(tenant);
  if (!last)
    return last.reason();
  if (*last < version)
    rows_.put(key::kv_version(tenant), encode_number(version));
  return {};
}

result<std::optional<space_row>>
watched_spaces::row_of(const space& which) const {
  auto bytes = rows_.get(key::space(which.first, which.second));
  if (!bytes)
    return std::optional<space_row>{};
  auto row = decode_space(*bytes);
  if (!row)
    return row.reason();
  return std::optional{std::move(*row)};
}

void watched_spaces::note(const change& what) {
  if (watched_.empty() || !watched_.count({what.tenant, what.ns}))
    return;
  if (what.before != 0)
    rows_.erase_unread(
      key::change(what.tenant, what.ns, what.before, what.key));
  auto listed = key::change(what.tenant, what.ns, what.now, what.key);
  if (what.erased_at == 0)
    return rows_.put_unread(listed, "");
  rows_.put_unread(listed,
                   encode_number(static_cast<uint64_t>(what.erased_at)));
  rows_.put_unread(key::ending(what.erased_at + day, listed), "");
}

result<void> watched_spaces::watch(const watch_space& what,
                                   format_level level) {
  space which{what.tenant, what.ns};
  auto before = row_of(which);
  if (!before)
    return before.reason();
  auto row_key = key::space(what.tenant, what.ns);
  space_row row = before->value_or(space_row{0, what.forgotten, ""});
  if (!*before) {
    watched_.insert(which);
    for (auto& gone : what.deleted)
      note({gone.tenant, gone.ns, gone.key, 0, gone.version, what.until - day});
  }
  if (row.until != what.until) {
    if (row.until != 0)
      rows_.erase_unread(key::ending(row.until, row_key));
    rows_.put_unread(key::ending(what.until, row_key), "");
    row.until = what.until;
  }
  if (row.next) {
    auto all = key::kv_of(what.tenant, what.ns);
    auto rows = rows_.store().scan(all, key::prefix_end(all));
    auto room = what.limit;
    for (rows->seek(key::kv(what.tenant, what.ns, *row.next));
         rows->valid() && room > 0; rows->next(), --room) {
      uuid tenant;
      std::string ns, key;
      auto there = decode_kv(rows->value());
      if (!there || !key::parse_kv(rows->key(), tenant, ns, key))
        return error{errc::damaged, "row of a key"};
      rows_.put_unread(key::change(tenant, ns, there->version, key), "");
      row.next = std::move(key);
    }
    if (!rows->valid())
      row.next.reset();
  }
  rows_.put(row_key, encode(row, level));
  return raise(what.tenant, what.version);
}

result<bool> watched_spaces::ended(const std::string& row_key, time_us now,
                                   format_level level) {
  auto after = [](result<void> done) {
    return done ? result<bool>{false} : result<bool>{done.reason()};
  };
  switch (row_key.empty() ? '\0' : row_key.front()) {
  case 'k':
    return key_ended(row_key, now);
  case 'w':
    return after(change_ended(row_key, level));
  case 'W':
    return after(space_ended(row_key));
  default:
    return false;
  }
}

// No leader knows when this entry is applied. Where keys are watched, calls
// take even versions, so that the odd ones are free for what ends by itself.
result<bool> watched_spaces::key_ended(const std::string& row_key,
                                       time_us now) {
  uuid tenant;
  std::string ns, key;
  if (!key::parse_kv(row_key, tenant, ns, key))
    return error{errc::damaged, "key of a row that ends"};
  if (!watched_.count({tenant, ns})) {
    went_.insert(tenant);
    return false;
  }
  auto bytes = rows_.get(row_key);
  auto last = last_version(tenant);
  if (!last)
    return last.reason();
  if (!bytes)
    return false;
  auto row = decode_kv(*bytes);
  if (!row)
    return row.reason();
  auto version = *last + 1 + *last % 2;
  note({tenant, ns, key, row->version, version, now});
  rows_.put(key::kv_version(tenant), encode_number(version));
  return true;
}

result<void> watched_spaces::change_ended(const std::string& row_key,
                                          format_level level) {
  space which;
  version_t version = 0;
  std::string key;
  if (!key::parse_change(row_key, which.first, which.second, version, key))
    return error{errc::damaged, "key of a change"};
  auto row = row_of(which);
  if (!row)
    return row.reason();
  if (!*row || (*row)->forgotten >= version)
    return {};
  // Whoever was told up to here knows of it.
  (*row)->forgotten = version - 1;
  rows_.put(key::space(which.first, which.second), encode(**row, level));
  return {};
}

result<void> watched_spaces::space_ended(const std::string& row_key) {
  space which;
  if (!key::parse_space(row_key, which.first, which.second))
    return error{errc::damaged, "key of a watched namespace"};
  auto changes = key::changes_of(which.first, which.second);
  watched_.erase(which);
  return rows_.erase_written(changes, key::prefix_end(changes));
}

result<void> watched_spaces::forget(format_level level) {
  auto tenants = std::exchange(went_, {});
  for (auto& tenant : tenants) {
    if (level < 4)
      break; // nothing was watched before
    auto last = last_version(tenant);
    if (!last)
      return last.reason();
    rows_.put_unread(key::kv_forgotten(tenant), encode_number(*last));
  }
  return {};
}

} // namespace queen::actors
