// A delayed push is a timer whose key is the job's name.

#pragma once

#include "net/sdk/cpp/src/wire.hpp"

#include <set>

namespace queen::sdk {

std::string job_name(const std::string& partition,
                     const std::string& transaction_id);

/// Mints a missing transaction id. Throws std::invalid_argument for what a
/// timer cannot keep.
timer delayed_timer(new_message item);

/// The delayed pushes of one request. Each is an `ensure`, so that a repeat
/// does not postpone its job.
class delayed_batch {
public:
  /// The broker limits a request, and rejects one that names a timer twice.
  bool has_room_for(const timer& entry) const;
  void add(const queue& target, const timer& entry);
  bool empty() const { return keys_.empty(); }
  http::request request() const;
  /// One result for each timer. Throws `error` unless they were stored.
  std::vector<push_result> results(const http::response& response) const;

private:
  std::set<std::string> keys_;
  std::string operations_; // separated by commas
};

} // namespace queen::sdk
