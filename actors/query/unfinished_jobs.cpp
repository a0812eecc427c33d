#include "actors/query/unfinished_jobs.hpp"

#include "actors/query/job_list.hpp"

namespace queen::actors::queries {

using namespace domain;

namespace {

class cancellation_scan {
public:
  cancellation_scan(const job_selection& selection, const cancel_jobs& command)
    : selection_(selection), command_(command) {}

  // Timers come first, so a job that falls due between two pages is found.
  result<job_name_page> read() {
    const auto& from = command_.resume_at;
    const bool in_timers =
      from.empty() || from.starts_with(selection_.timer_rows());
    if (!in_timers && !from.starts_with(selection_.scanned_rows()))
      return error{errc::bad_request,
                   "after must be the nextAfter of the previous page"};
    if (in_timers && accepts(job_status::scheduled))
      scan_timers(from);
    if (page_.resume_at.empty() &&
        (!command_.has_status || command_.status != job_status::scheduled))
      scan_partitions(in_timers ? "" : from);
    TRY(check_names_are_unshared());
    return std::move(page_);
  }

private:
  static constexpr size_t names_max = 256, cost_max = 4096,
                          bytes_per_cost = 1024;

  bool accepts(job_status status) const {
    return !is_finished(status) &&
           (!command_.has_status || status == command_.status);
  }
  /// Ends the page before this row if it is full.
  bool ends_before(const persistence::cursor& row) {
    if (page_.names.size() == names_max || cost_ >= cost_max)
      page_.resume_at = row.key();
    cost_ += 1 + selection_.view.readers().size() +
             row.value().size() / bytes_per_cost;
    return !page_.resume_at.empty();
  }

  void scan_timers(const std::string& from) {
    for (auto rows =
           scan_prefix(selection_.store, selection_.timer_rows(), from);
         rows->valid() && !ends_before(*rows); rows->next()) {
      auto timer = stored_row<timer_record>(rows->value());
      if (!timer.runs &&
          (!command_.partition || timer.partition == *command_.partition))
        page_.names.push_back(std::move(timer.timer_key));
    }
  }

  void scan_partitions(const std::string& from) {
    job_reader job{selection_.store, selection_.now, selection_.queue,
                   selection_.readers()};
    for (auto rows =
           scan_prefix(selection_.store, selection_.scanned_rows(), from);
         rows->valid() && !ends_before(*rows); rows->next())
      if (job.load(selection_.partition_at(*rows)) && accepts(job.status()) &&
          selection_.selects(job))
        page_.names.push_back(job.name());
  }

  /// A cancellation covers everything that has the name, so the request must
  /// have selected all of that.
  result<void> check_names_are_unshared() const {
    const auto& store = selection_.store;
    const auto& queue = selection_.queue;
    job_reader job{store, selection_.now, queue, selection_.readers()};
    for (const auto& name : page_.names) {
      const auto timer = read_row<timer_record>(
        store, key::timer(queue.tenant, queue.name, name));
      if (timer && timer->runs)
        return error{errc::bad_request,
                     "a job and a recurring timer are both named '" + name +
                       "', and the cancellation would end both; let that job "
                       "finish, or cancel that name and declare the timer "
                       "again, and then repeat the request"};
      if (!command_.has_status)
        continue;
      const auto partition =
        read_row<uint64_t>(store, key::partition_by_name(queue.id, name));
      if (!partition || !job.load(*partition) || is_finished(job.status()))
        continue;
      if (timer)
        return error{errc::bad_request,
                     "a scheduled job and an unfinished one are both named '" +
                       name +
                       "', and a cancellation by status would cancel both; "
                       "cancel that name to end both, or cancel its timer, "
                       "and then repeat the request"};
      if (command_.status != job_status::waiting &&
          has_waiting_successor(*partition))
        return error{errc::bad_request,
                     "a waiting job shares the name '" + name +
                       "' with a selected one, and a cancellation by status "
                       "would cancel both; cancel that name to end both, or "
                       "let the first finish, and then repeat the request"};
    }
    return {};
  }

  /// Whether some group has a message behind its current one, without a lease.
  bool has_waiting_successor(partition_id partition) const {
    for (const auto& [group, subscription] :
         or_default_reader(selection_.readers())) {
      const auto position =
        position_reader{selection_.store, selection_.now, selection_.queue,
                        group, subscription}
          .at(partition);
      if (position && position->pending() >
                        std::max<uint64_t>(position->leased_messages(), 1))
        return true;
    }
    return false;
  }

  const job_selection& selection_;
  const cancel_jobs& command_;
  job_name_page page_;
  size_t cost_ = 0; // in small rows
};

} // namespace

result<job_name_page> select_jobs_to_cancel(const persistence::store& store,
                                            time_us now,
                                            const cancel_jobs& command) {
  const auto queue = TRY(job_queue_named(store, command.tenant, command.queue));
  if (!command.all)
    return job_name_page{command.names};
  const queue_view view{store, now, queue};
  const job_selection selection{store, now,          queue,
                                view,  std::nullopt, command.partition};
  return cancellation_scan{selection, command}.read();
}

} // namespace queen::actors::queries
