#include "actors/kv/key_watches.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/kv/kv_state.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

// Of the keys that went under one leader, for namespaces that nobody watches.
constexpr size_t deletions_max = 1024;
constexpr size_t rows_max = 1000; // of one answer
constexpr uint64_t bytes_max = 4 << 20;
constexpr size_t told_max = 1024;

bool asks_for(const watch_keys& what, const std::string& key) {
  return what.key ? *what.key == key : key.starts_with(what.prefix);
}

} // namespace

// -- what went before anybody watched -----------------------------------------

void recent_deletions::note(const applied_entry& entry, const uuid& tenant) {
  for (auto& one : entry.kv) {
    if (one.tenant != tenant)
      continue;
    if (one.row) {
      if (auto end = one.row->expires_at; end != 0)
        first_end_ = first_end_ == 0 ? end : std::min(first_end_, end);
      continue;
    }
    all_.push_back({tenant, one.ns, one.key, one.version});
    if (all_.size() > deletions_max) {
      forgotten_ = std::max(forgotten_, all_.front().version);
      all_.pop_front();
    }
  }
}

version_t recent_deletions::forgotten() const {
  return forgotten_ == 0 ? 0 : forgotten_ - 1; // who was told up to there knows
}

std::vector<erase_kv> recent_deletions::of(const std::string& ns) const {
  std::vector<erase_kv> out;
  std::copy_if(all_.begin(), all_.end(), std::back_inserter(out),
               [&](auto& one) { return one.ns == ns; });
  return out;
}

// -- those who wait -----------------------------------------------------------

key_watches::ticket key_watches::add(std::shared_ptr<const watch_keys> what,
                                     reply_to client) {
  watch w;
  w.what = std::move(what);
  w.client = std::move(client);
  waiting_.emplace(++last_, std::move(w));
  return last_;
}

void key_watches::applied(const applied_entry& entry) {
  for (auto& change : entry.kv)
    if (change.tenant == tenant_)
      for (auto& [number, w] : waiting_)
        if (w.what->ns == change.ns && asks_for(*w.what, change.key))
          w.news = std::max(w.news, change.version);
}

void key_watches::keys_ended() {
  auto last = stored_version(store_, tenant_);
  for (auto& [number, w] : waiting_)
    w.news = std::max(w.news, last);
}

std::optional<space_row> key_watches::space(const std::string& ns) const {
  return read_row<space_row>(store_, key::space(tenant_, ns));
}

std::vector<std::string> key_watches::unlisted(time_us now) const {
  std::set<std::string> spaces;
  for (auto& [number, w] : waiting_)
    spaces.insert(w.what->ns);
  std::vector<std::string> out;
  for (auto& ns : spaces) {
    auto listed = space(ns);
    if (!listed || listed->next || listed->until - now < listed_us / 2)
      out.push_back(ns);
  }
  return out;
}

// -- what they are told -------------------------------------------------------

void key_watches::begin(watch& w, const space_row& listed, version_t upto) {
  w.begun = true;
  w.news = std::max(w.news, upto);
  w.forgotten = listed.forgotten;
  auto after = w.what->after;
  auto told = std::find(told_.begin(), told_.end(),
                        std::pair{w.what->ns, after}) != told_.end();
  w.found.reset = after != 0 && after <= listed.forgotten && !told;
  w.first_page = after == 0 || w.found.reset;
  w.upto = w.first_page ? 0 : after;
}

// A key that is there has one change at most: its last.
void key_watches::look_at_key(watch& w, version_t upto, time_us now) const {
  auto row =
    read_row<kv_row>(store_, key::kv(tenant_, w.what->ns, *w.what->key));
  bool there = row && row->version != 0 && alive(*row, now);
  if (there && row->version <= upto && row->version > w.upto)
    add_row(w, *w.what->key, row->version, {}, now);
  if (there ? row->version <= upto : w.first_page)
    w.upto = upto;
}

/// True when the answer is full.
bool key_watches::add_row(watch& w, std::string key, version_t version,
                          std::string_view erased_at, time_us now) const {
  auto row = read_row<kv_row>(store_, key::kv(tenant_, w.what->ns, key));
  bool there = row.has_value();
  changed_key out;
  out.version = version;
  if (erased_at.empty()) {
    // What was written since comes under its new version.
    if (row->version != version || !alive(*row, now))
      return false;
    out.value = std::move(row->value);
    out.expires_at = row->expires_at;
    out.updated_at = row->updated_at;
  } else {
    if (there || w.first_page)
      return false;
    out.deleted = true;
    out.updated_at = static_cast<time_us>(stored_row<uint64_t>(erased_at));
  }
  w.bytes += key.size() + out.value.size();
  out.key = std::move(key);
  w.found.rows.push_back(std::move(out));
  return w.found.rows.size() == rows_max || w.bytes >= bytes_max;
}

/// False when there was no room for all rows that are to be looked at.
bool key_watches::read(watch& w, version_t upto, time_us now,
                       size_t& rows) const {
  auto all = key::changes_of(tenant_, w.what->ns);
  auto at = store_.scan(all, key::prefix_end(all));
  for (at->seek(key::change(tenant_, w.what->ns, w.upto + 1, "")); at->valid();
       at->next()) {
    uuid tenant;
    std::string ns, key;
    version_t version = 0;
    if (!key::parse_change(at->key(), tenant, ns, version, key) ||
        version > upto)
      break;
    if (rows == 0)
      return false;
    --rows;
    w.upto = version;
    if (asks_for(*w.what, key) &&
        add_row(w, std::move(key), version, at->value(), now))
      return true;
  }
  w.upto = std::max(w.upto, upto);
  return true;
}

key_watches::answer key_watches::finish(watch& w) {
  auto& out = w.found;
  out.next = !out.rows.empty() ? out.rows.back().version
             : w.begun         ? w.upto
                               : w.what->after;
  if (w.begun && out.next <= w.forgotten)
    told_.emplace_back(w.what->ns, out.next);
  if (told_.size() > told_max)
    told_.pop_front();
  return {std::move(w.client), std::move(out)};
}

std::vector<key_watches::answer> key_watches::look(version_t upto, time_us now,
                                                   size_t rows) {
  std::vector<answer> out;
  behind_ = false;
  for (auto i = waiting_.begin(); i != waiting_.end();) {
    auto& w = i->second;
    if (w.begun && (w.news <= w.upto || w.upto >= upto)) {
      ++i;
      continue;
    }
    auto listed = w.begun ? std::nullopt : space(w.what->ns);
    if (!w.begun && (!listed || listed->next)) {
      ++i;
      continue;
    }
    if (!w.begun)
      begin(w, *listed, upto);
    if (w.what->key)
      look_at_key(w, upto, now);
    bool all = w.upto >= upto || read(w, upto, now, rows);
    behind_ |= !all;
    if (all && (!w.found.rows.empty() || w.found.reset)) {
      out.push_back(finish(w));
      i = waiting_.erase(i);
    } else {
      ++i;
    }
  }
  return out;
}

std::optional<key_watches::answer> key_watches::end(ticket which) {
  auto i = waiting_.find(which);
  if (i == waiting_.end())
    return std::nullopt;
  auto out = finish(i->second);
  waiting_.erase(i);
  return out;
}

} // namespace queen::actors
