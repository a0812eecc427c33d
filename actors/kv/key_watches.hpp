// The pending watches on a tenant's keys. They read the change index
// (change_index.hpp), so a watch costs in proportion to the changes since its
// last response.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/domain/replies.hpp"
#include "persistence/store/store.hpp"

#include <deque>
#include <map>
#include <set>

namespace queen::actors {

/// The deletions that this leader has applied. They seed the change index when
/// a namespace is first watched.
class recent_deletions {
public:
  /// `from` is the tenant's last version when this leader took over.
  explicit recent_deletions(domain::version_t from) : forgotten_(from) {}

  void record(const applied_entry& entry, const domain::uuid& tenant);
  std::vector<domain::erase_kv> in_namespace(const std::string& ns) const;
  /// Deletions up to this version may be missing.
  domain::version_t forgotten() const;
  /// Whether keys may have expired without being recorded.
  bool any_expired(domain::time_us now) const {
    return first_expiry_ != 0 && first_expiry_ <= now;
  }

private:
  std::deque<domain::erase_kv> deletions_;
  domain::version_t forgotten_;
  domain::time_us first_expiry_ = 0; // earliest expiry among written keys
};

/// How long a namespace stays indexed after it was last watched.
inline constexpr domain::time_us index_ttl_us = 86400ll * 1000000;

class key_watches {
public:
  key_watches(const domain::uuid& tenant, const persistence::store& store)
    : tenant_(tenant), store_(store) {}

  using ticket = uint64_t;
  ticket add(std::shared_ptr<const domain::watch_keys> request,
             domain::reply_to client);
  /// Marks the watches that the entry affects for the next `poll`.
  void applied(const applied_entry& entry);
  void keys_expired();

  struct completion {
    domain::reply_to client;
    domain::watch_reply reply;
  };
  /// Returns the watches that can be answered, scanning at most `rows` rows.
  /// All changes up to `upto` must be in the store.
  std::vector<completion> poll(domain::version_t upto, domain::time_us now,
                               size_t rows);
  /// Whether the last `poll` ran out of rows.
  bool any_behind() const { return behind_; }
  /// Ends a watch that timed out. Empty if it was already answered, or has not
  /// yet read the existing keys; `poll` then ends it when it has.
  std::optional<completion> expire(ticket id);

  /// The watched namespaces whose index is missing, incomplete or about to
  /// expire.
  std::vector<std::string> needing_index(domain::time_us now) const;
  bool empty() const { return waiting_.empty(); }
  size_t size() const { return waiting_.size(); }

private:
  struct watch {
    std::shared_ptr<const domain::watch_keys> request;
    domain::reply_to client;
    bool started = false;
    bool has_scanned = false, timed_out = false;
    bool first_page = false;    // initial listing, which omits deletions
    domain::version_t upto = 0; // scanned up to this version
    domain::version_t newest_change = 0; // newest change that may match
    domain::version_t forgotten = 0;     // see namespace_row
    domain::version_t began_at = 0;      // later changes overlap the scan
    domain::watch_reply response;
    uint64_t bytes = 0;
  };
  std::optional<domain::namespace_row> space(const std::string& ns) const;
  void begin(watch& pending, const domain::namespace_row& index,
             domain::version_t upto);
  void check_key(watch& pending, domain::version_t upto,
                 domain::time_us now) const;
  bool read(watch& pending, domain::version_t upto, domain::time_us now,
            size_t& rows) const;
  bool add_row(watch& pending, std::string key, domain::version_t version,
               std::string_view erased_at, domain::time_us now) const;
  completion finish(watch& pending);

  domain::uuid tenant_;
  const persistence::store& store_;
  ticket last_ticket_ = 0;
  std::map<ticket, watch> waiting_;
  // Positions returned to clients. Resuming from one never resets the watch,
  // even if the index no longer reaches back that far.
  std::deque<std::pair<std::string, domain::version_t>> resume_points_;
  bool behind_ = false;
};

} // namespace queen::actors
