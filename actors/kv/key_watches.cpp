#include "actors/kv/key_watches.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/kv/kv_state.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

// Deletions remembered for namespaces that are not watched yet.
constexpr size_t deletions_max = 1024;
constexpr size_t rows_max = 1000; // per response
constexpr uint64_t bytes_max = 4 << 20;
constexpr size_t resume_points_max = 1024;

bool matches(const watch_keys& request, const std::string& key) {
  return request.key ? *request.key == key : key.starts_with(request.prefix);
}

} // namespace

// -- deletions before the first watch -----------------------------------------

void recent_deletions::record(const applied_entry& entry, const uuid& tenant) {
  for (auto& write : entry.kv) {
    if (write.tenant != tenant)
      continue;
    if (write.row) {
      if (auto expires_at = write.row->expires_at; expires_at != 0)
        first_expiry_ =
          first_expiry_ == 0 ? expires_at : std::min(first_expiry_, expires_at);
      continue;
    }
    deletions_.push_back({tenant, write.ns, write.key, write.version});
    if (deletions_.size() > deletions_max) {
      forgotten_ = std::max(forgotten_, deletions_.front().version);
      deletions_.pop_front();
    }
  }
}

version_t recent_deletions::forgotten() const {
  return forgotten_ == 0 ? 0 : forgotten_ - 1; // a watch at that version saw it
}

std::vector<erase_kv>
recent_deletions::in_namespace(const std::string& ns) const {
  std::vector<erase_kv> out;
  std::copy_if(deletions_.begin(), deletions_.end(), std::back_inserter(out),
               [&](auto& write) { return write.ns == ns; });
  return out;
}

// -- pending watches ----------------------------------------------------------

key_watches::ticket key_watches::add(std::shared_ptr<const watch_keys> request,
                                     reply_to client) {
  watch pending;
  pending.request = std::move(request);
  pending.client = std::move(client);
  waiting_.emplace(++last_ticket_, std::move(pending));
  return last_ticket_;
}

void key_watches::applied(const applied_entry& entry) {
  for (auto& change : entry.kv)
    if (change.tenant == tenant_)
      for (auto& [id, pending] : waiting_)
        if (pending.request->ns == change.ns &&
            matches(*pending.request, change.key))
          pending.newest_change =
            std::max(pending.newest_change, change.version);
}

void key_watches::keys_expired() {
  auto last = stored_version(store_, tenant_);
  for (auto& [id, pending] : waiting_)
    pending.newest_change = std::max(pending.newest_change, last);
}

std::optional<namespace_row> key_watches::space(const std::string& ns) const {
  return read_row<namespace_row>(store_, key::watched_namespace(tenant_, ns));
}

std::vector<std::string> key_watches::needing_index(time_us now) const {
  std::set<std::string> spaces;
  for (auto& [id, pending] : waiting_)
    spaces.insert(pending.request->ns);
  std::vector<std::string> out;
  for (auto& ns : spaces) {
    auto index = space(ns);
    if (!index || index->next || index->until - now < index_ttl_us / 2)
      out.push_back(ns);
  }
  return out;
}

// -- responses ----------------------------------------------------------------

void key_watches::begin(watch& pending, const namespace_row& index,
                        version_t upto) {
  pending.started = true;
  // Changes beyond `upto` may have applied already, and are not announced
  // again.
  pending.newest_change =
    std::max({pending.newest_change, upto, stored_version(store_, tenant_)});
  pending.forgotten = index.forgotten;
  pending.began_at = upto;
  auto after = pending.request->after;
  auto resumable =
    std::find(resume_points_.begin(), resume_points_.end(),
              std::pair{pending.request->ns, after}) != resume_points_.end();
  pending.response.reset = after != 0 && after <= index.forgotten && !resumable;
  pending.first_page = after == 0 || pending.response.reset;
  pending.upto = pending.first_page ? 0 : after;
}

// An existing key has at most one index entry: its last write.
void key_watches::check_key(watch& pending, version_t upto, time_us now) const {
  auto row = read_row<kv_row>(
    store_, key::kv(tenant_, pending.request->ns, *pending.request->key));
  bool exists = row && row->version != 0 && alive(*row, now);
  if (exists && row->version <= upto && row->version > pending.upto)
    add_row(pending, *pending.request->key, row->version, {}, now);
  if (exists ? row->version <= upto : pending.first_page)
    pending.upto = upto;
}

/// Returns true if the response is full.
bool key_watches::add_row(watch& pending, std::string key, version_t version,
                          std::string_view erased_at, time_us now) const {
  auto row =
    read_row<kv_row>(store_, key::kv(tenant_, pending.request->ns, key));
  bool exists = row.has_value();
  changed_key out;
  out.version = version;
  if (erased_at.empty()) {
    // A newer write or deletion is reported under its own version.
    if (!exists || row->version != version || !alive(*row, now))
      return false;
    out.value = std::move(row->value);
    out.expires_at = row->expires_at;
    out.updated_at = row->updated_at;
  } else {
    // The first page omits the deletion, but an earlier slice of its scan may
    // have listed the key.
    if (!exists && pending.first_page && version > pending.began_at)
      std::erase_if(pending.response.rows,
                    [&](const auto& listed) { return listed.key == key; });
    if (exists || pending.first_page)
      return false;
    out.deleted = true;
    out.updated_at = static_cast<time_us>(stored_row<uint64_t>(erased_at));
  }
  pending.bytes +=
    key.size() + persistence::payload_key::plaintext_size(out.value);
  out.key = std::move(key);
  pending.response.rows.push_back(std::move(out));
  return pending.response.rows.size() == rows_max || pending.bytes >= bytes_max;
}

/// Returns false if the row budget ran out.
bool key_watches::read(watch& pending, version_t upto, time_us now,
                       size_t& rows) const {
  auto prefix = key::changes_of(tenant_, pending.request->ns);
  auto changes = store_.scan(prefix, key::prefix_end(prefix));
  for (changes->seek(
         key::change(tenant_, pending.request->ns, pending.upto + 1, ""));
       changes->valid(); changes->next()) {
    uuid tenant;
    std::string ns, key;
    version_t version = 0;
    if (!key::parse_change(changes->key(), tenant, ns, version, key) ||
        version > upto)
      break;
    if (rows == 0)
      return false;
    --rows;
    pending.upto = version;
    if (matches(*pending.request, key) &&
        add_row(pending, std::move(key), version, changes->value(), now))
      return true;
  }
  pending.upto = std::max(pending.upto, upto);
  return true;
}

key_watches::completion key_watches::finish(watch& pending) {
  auto& out = pending.response;
  out.next = !out.rows.empty() ? out.rows.back().version
             : pending.started ? pending.upto
                               : pending.request->after;
  if (pending.started && out.next <= pending.forgotten)
    resume_points_.emplace_back(pending.request->ns, out.next);
  if (resume_points_.size() > resume_points_max)
    resume_points_.pop_front();
  return {std::move(pending.client), std::move(out)};
}

std::vector<key_watches::completion>
key_watches::poll(version_t upto, time_us now, size_t rows) {
  std::vector<completion> out;
  behind_ = false;
  for (auto i = waiting_.begin(); i != waiting_.end();) {
    auto& pending = i->second;
    if (pending.has_scanned && pending.response.rows.empty() &&
        !pending.response.reset &&
        (pending.newest_change <= pending.upto || pending.upto >= upto)) {
      ++i;
      continue;
    }
    auto index = pending.started ? std::nullopt : space(pending.request->ns);
    if (!pending.started && (!index || index->next)) {
      ++i;
      continue;
    }
    if (!pending.started)
      begin(pending, *index, upto);
    if (pending.request->key)
      check_key(pending, upto, now);
    bool scanned = pending.upto >= upto || read(pending, upto, now, rows);
    behind_ |= !scanned;
    pending.has_scanned = pending.has_scanned || scanned;
    if (scanned && (pending.timed_out || !pending.response.rows.empty() ||
                    pending.response.reset)) {
      out.push_back(finish(pending));
      i = waiting_.erase(i);
    } else {
      ++i;
    }
  }
  return out;
}

std::optional<key_watches::completion> key_watches::expire(ticket id) {
  auto i = waiting_.find(id);
  if (i == waiting_.end())
    return std::nullopt;
  i->second.timed_out = true;
  if (!i->second.has_scanned && i->second.response.rows.empty())
    return std::nullopt;
  auto out = finish(i->second);
  waiting_.erase(i);
  return out;
}

} // namespace queen::actors
