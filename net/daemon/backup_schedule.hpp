// When a node takes its scheduled backups, what they are called, and which of
// them it removes. Pure.

#pragma once

#include "actors/domain/cron.hpp"
#include "config/settings.hpp"
#include "persistence/backup/ownership.hpp"

#include <functional>

namespace queen::net {

class backup_schedule {
public:
  using catalog = std::vector<persistence::catalog_entry>;

  /// Empty without QUEEN_BACKUP_DIR. Errors: bad_setting.
  static result<std::optional<backup_schedule>>
  from_settings(const config::settings& settings, uint64_t node);

  size_t keep() const { return keep_; }
  const std::string& directory() const { return directory_; }
  /// Such as `queen-20260731T023000Z-node1`.
  std::string name_at(domain::time_us time) const;
  /// Empty unless `name_at` produces the name.
  std::optional<domain::time_us> time_in(const std::string& name) const;
  /// The first run after `time`.
  domain::time_us next_after(domain::time_us time) const;

  /// Whether this node wrote the backup in its current history, and under a
  /// name that the schedule gives. No other backup is ever removed.
  bool owns(const persistence::catalog_entry& backup,
            const std::string& cluster,
            const persistence::backup_records& records) const;
  /// The time of the newest complete backup in `own` that is not in the future;
  /// 0 if there is none.
  domain::time_us last_success(const catalog& own, domain::time_us now) const;
  /// The complete backups in `own` to remove, oldest first, now that the one
  /// named `newest` is intact. Only intact ones count towards the number to
  /// keep; `is_intact` is asked from the newest to the oldest.
  catalog expired(const catalog& own, const std::string& newest,
                  const std::function<bool(const persistence::catalog_entry&)>&
                    is_intact) const;

  /// The pause after this many consecutive failures: a minute, doubling up to
  /// an hour.
  static int64_t retry_delay_us(unsigned failures);

private:
  backup_schedule(std::string directory, const domain::cron_line& cron,
                  size_t keep, uint64_t node)
    : directory_(std::move(directory)), cron_(cron), keep_(keep), node_(node) {}

  std::string directory_;
  domain::cron_line cron_;
  size_t keep_;
  uint64_t node_;
};

} // namespace queen::net
