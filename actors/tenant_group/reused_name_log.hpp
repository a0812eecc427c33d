// Logs a new job under a name that was cancelled, or whose last job is dead.
// The broker cannot tell a late outbox row or a repeated request from new work,
// so it accepts the job and says so. Any thread may use this.

#pragma once

#include "actors/domain/vote.hpp"
#include "actors/protocol/group_context.hpp"

#include <mutex>

namespace queen::actors {

class reused_name_log {
public:
  /// Whether `report` can find anything. `pushes_jobs`: the command pushes to
  /// an unordered queue.
  static bool concerns(const domain::transaction& command, bool pushes_jobs);

  /// Precondition: the command has been applied, and its pushes to unordered
  /// queues have their jobs' names as partitions.
  void report(const group_context& context, const domain::transaction& command,
              const domain::transaction_reply& reply);

private:
  /// An application may reuse names all the time, so lines are limited.
  class line_limit {
  public:
    void log(const group_context& context, std::string_view queue,
             std::string_view name, std::string_view text);

  private:
    std::mutex mutex_;
    domain::time_us minute_end_ = 0;
    uint64_t lines_ = 0;
  };

  void report_cancelled(const group_context& context,
                        const domain::transaction& command,
                        const std::string& queue, const std::string& name);
  void report_dead(const group_context& context, const domain::uuid& tenant,
                   const std::string& queue_name, const std::string& name,
                   domain::offset_t new_messages);

  line_limit cancelled_lines_, dead_lines_;
};

} // namespace queen::actors
