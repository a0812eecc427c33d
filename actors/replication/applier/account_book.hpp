// The accounts of the queues that have any (domain::queue_accounts). All are
// kept in memory, and a modified one is written once per commit.

#pragma once

#include "actors/domain/rows.hpp"
#include "actors/replication/applier/pending_rows.hpp"

#include <map>
#include <set>

namespace queen::actors {

class account_book {
public:
  result<void> load(const persistence::store& store);
  /// Adds the modified accounts to `rows`.
  void write(pending_rows& rows, format_level level);

  /// Null if the queue has no accounts.
  const domain::queue_accounts* find(domain::queue_id queue) const {
    const auto found = accounts_.find(queue);
    return found == accounts_.end() ? nullptr : &found->second;
  }
  /// Creates the accounts if necessary.
  domain::queue_accounts& modify(domain::queue_id queue) {
    changed_.insert(queue);
    return accounts_[queue];
  }
  /// Returns false if the queue had no accounts.
  bool drop(domain::queue_id queue) {
    changed_.erase(queue);
    return accounts_.erase(queue) != 0;
  }

private:
  std::map<domain::queue_id, domain::queue_accounts> accounts_;
  std::set<domain::queue_id> changed_;
};

} // namespace queen::actors
