#include "actors/query/job_list.hpp"

namespace queen::actors::queries {

using namespace domain;

namespace {

constexpr size_t job_page_bytes_max = 8 << 20;

/// Fills one page. A page's `next` is the store key at which to continue, so
/// its table tells which way the list is being read.
class job_lister {
public:
  job_lister(const job_selection& selection, const job_page_request& request)
    : selection_(selection), request_(request), readers_(selection.readers()),
      job_(selection.store, selection.now, selection.queue, readers_) {}

  void scan_partitions();
  void scan_timers();
  void read_leases(const queue_view::tallied& source);
  void read_index(const queue_view::tallied& source, job_status status,
                  section_cursor::entry from);
  bool has_ended() const { return !page_.next.empty(); }
  job_page take() { return std::move(page_); }

private:
  /// Ends the page before this key if it is full.
  bool ends_before(std::string_view row_key) {
    if (page_.jobs.size() == request_.limit || bytes_ >= job_page_bytes_max ||
        examined_++ == examined_jobs_max)
      page_.next = row_key;
    return has_ended();
  }
  bool load_matching(partition_id partition) {
    return job_.load(partition) &&
           job_.status() == request_.status.value_or(job_.status());
  }
  void add(std::optional<job_view> job) {
    if (!job)
      return;
    bytes_ += job->payload.size() + job->headers.size();
    for (const auto& group : job->groups)
      bytes_ += 256 + group.group.size() + group.error.size();
    if (!selection_.partition ||
        job->producer_partition == *selection_.partition)
      page_.jobs.push_back(std::move(*job));
  }

  const job_selection& selection_;
  const job_page_request& request_;
  queue_readers readers_;
  job_reader job_;
  job_page page_;
  size_t bytes_ = 0, examined_ = 0;
};

void job_lister::scan_partitions() {
  const auto prefix = selection_.scanned_rows();
  for (auto rows = scan_prefix(selection_.store, prefix,
                               request_.from.starts_with(prefix) ? request_.from
                                                                 : prefix);
       rows->valid() && !ends_before(rows->key()); rows->next())
    if (load_matching(selection_.partition_at(*rows)))
      add(job_.view());
}

void job_lister::scan_timers() {
  const auto prefix = selection_.timer_rows();
  const auto scan = [&](const std::string& from, const std::string& end) {
    for (auto rows = scan_prefix(selection_.store, prefix, from);
         rows->valid() && rows->key() < end && !ends_before(rows->key());
         rows->next())
      add(scheduled_job(
        stored_row<timer_record>(selection_.store, rows->value()), readers_));
  };
  // The scan starts where most matches are, and wraps around.
  const auto start = selection_.prefixed_timer_rows();
  auto from = request_.from.starts_with(prefix) ? request_.from : start;
  if (from >= start) {
    scan(from, key::prefix_end(prefix));
    from = prefix;
  }
  if (!has_ended())
    scan(from, start);
}

void job_lister::read_leases(const queue_view::tallied& source) {
  for (const auto& [partition, leased] : source.view.leases()) {
    const auto row_key = key::partition(selection_.queue.id, partition);
    if (row_key < request_.from ||
        (source.reader && !leased.messages.contains(*source.reader)))
      continue;
    if (ends_before(row_key))
      return;
    if (load_matching(partition))
      add(job_.view());
  }
}

// Merges the readers' sections. A job is listed for its deciding group only.
void job_lister::read_index(const queue_view::tallied& source,
                            job_status status, section_cursor::entry from) {
  const auto& store = selection_.store;
  const auto queue = selection_.queue.id;
  const auto now = selection_.now;
  std::multimap<section_cursor::entry, std::pair<size_t, section_cursor>>
    merged;
  const auto merge = [&](size_t reader, section_cursor rows) {
    if (!rows.valid())
      return;
    const auto first = rows.current();
    merged.emplace(first, std::pair{reader, std::move(rows)});
  };
  for (const auto reader : source.readers()) {
    if (status == job_status::retrying)
      merge(reader, {store, queue, delay_section(reader),
                     std::max(from, section_cursor::entry{now + 1, 0})});
    else
      merge(reader, {store, queue, status_section(reader, status), from});
    if (status == job_status::waiting)
      merge(reader, {store, queue, delay_section(reader), from, now});
  }
  while (!merged.empty()) {
    const auto entry = merged.begin()->first;
    if (ends_before(key::tally_index(queue, 0, entry.first, entry.second)))
      return;
    const bool matches = load_matching(entry.second);
    while (auto section = merged.extract(entry)) {
      auto& [reader, rows] = section.mapped();
      if (matches &&
          source.view.tally().readers[reader].group == job_.deciding_group())
        add(job_.view());
      rows.next();
      merge(reader, std::move(rows));
    }
  }
}

} // namespace

std::string job_selection::scanned_rows() const {
  return partition ? key::partition_by_name(queue.id, name_prefix())
                   : key::partitions_of(queue.id);
}

std::string job_selection::timer_rows() const {
  return key::timer(queue.tenant, queue.name, "");
}

std::string job_selection::prefixed_timer_rows() const {
  return key::timer(queue.tenant, queue.name, name_prefix());
}

partition_id
job_selection::partition_at(const persistence::cursor& scanned) const {
  if (partition)
    return stored_row<uint64_t>(scanned.value());
  queue_id owner = 0;
  partition_id id = 0;
  require_key(key::parse_partition(scanned.key(), owner, id));
  return id;
}

// Only the message shows where a name with further slashes divides.
bool job_selection::selects(const job_reader& job) const {
  if (!partition || std::count(job.name().begin(), job.name().end(), '/') == 1)
    return true;
  const auto found = job.view();
  return found && found->producer_partition == *partition;
}

result<job_page> list_jobs(const job_selection& selection,
                           const job_page_request& request) {
  section_cursor::entry indexed_from;
  const bool in_index = key::parse_tally_index(request.from, indexed_from.first,
                                               indexed_from.second);
  const bool in_scan = request.from.starts_with(selection.scanned_rows());
  const bool in_timers = request.from.starts_with(selection.timer_rows());
  if (!request.from.empty() && !in_index && !in_scan && !in_timers)
    return error{errc::bad_request,
                 "after must be the nextAfter of the previous page"};
  const auto status = request.status;
  const auto source = selection.view.find_unfiltered_tally(selection.group);
  const bool indexed =
    source && status && status != job_status::skipped && !selection.partition;
  job_lister lister{selection, request};
  if (!in_timers && status != job_status::scheduled) {
    if (indexed && status == job_status::running)
      lister.read_leases(*source);
    else if (indexed && !in_scan)
      lister.read_index(*source, *status, indexed_from);
    else
      lister.scan_partitions();
  }
  if (!lister.has_ended() && (!status || status == job_status::scheduled))
    lister.scan_timers();
  return lister.take();
}

} // namespace queen::actors::queries
