#include "net/ctl/resubmit/auditor.hpp"

#include "net/ctl/resubmit/renamed_jobs.hpp"
#include "net/ctl/resubmit/requests.hpp"
#include "net/ctl/resubmit/timer_queries.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <deque>

namespace queen::ctl::resubmit {

using client::json_view;

namespace {

constexpr size_t fetch_messages_max = 250; // each with up to two entries
constexpr size_t partition_name_bytes_max = 1024;

/// Where the message would be stored if its queue were ordered instead of
/// unordered, or the reverse. A recreated queue may be of the other kind.
std::optional<change> in_other_kind_of_queue(const change& message) {
  const auto of_job = message["producerPartition"];
  const auto partition =
    of_job.is_absent()
      ? message["partition"].string() + "/" + message["transactionId"].string()
      : of_job.string();
  if (partition.size() > partition_name_bytes_max)
    return std::nullopt;
  return change{message.entry,
                fmt::format(R"({{"queue":{},"partition":{},"offset":0}})",
                            message["queue"].text(),
                            client::quoted(partition))};
}

/// Skipping such a timer loses more than one message: a series, or the restored
/// timer, which is cancelled.
bool recurs_or_replaces(const change& timer) {
  return !timer["run"].is_null() || timer["replaces"].is_object();
}

/// Whether `stored` is older than the resubmission, and is due between the
/// original and the new due time of `timer`, which was set by `set_at`.
bool overtakes(json_view stored, const change& timer, time_us set_at) {
  const auto original_due = parse_iso8601(timer["deliverAt"].string());
  const auto due = parse_iso8601(stored["deliverAt"].string());
  return parse_iso8601(stored["createdAt"].string()) < original_due &&
         original_due < due && due <= set_at;
}

// A recreated queue reuses offsets, and may reuse ids, but at a later time.
bool is_original(const change& message, json_view record) {
  return record["offset"].integer() == message["offset"].integer() &&
         record["ts"].string() == message.time &&
         record["transactionId"].string() == message["transactionId"].string();
}

void reject_original(const change& message, json_view fetched) {
  for (const auto record : fetched["records"].elements())
    if (is_original(message, record))
      throw command_error{
        exit_code::usage_error,
        fmt::format("this cluster has not lost entry {}, so nothing was "
                    "submitted; export the history with --after-entry for "
                    "the last entry that the restore printed for each group",
                    message.entry)};
}

void for_each_timer(command_context& ctx, const std::string& queue,
                    const std::function<void(json_view)>& visit) {
  const auto target =
    "/api/v1/timers/" + client::percent_encode(queue) + "?limit=1000";
  for (std::string page = target; !page.empty();) {
    const auto response = ctx.get(page);
    const json_view body{response.text};
    for (const auto stored : body["rows"].elements())
      visit(stored);
    const auto after = body["nextAfter"].string();
    page =
      after.empty() ? "" : target + "&after=" + client::percent_encode(after);
  }
}

} // namespace

auditor::auditor(command_context& ctx, const plan& planned,
                 std::set<std::string> skipped_queues, reporter report)
  : ctx_(ctx), plan_(planned), skipped_queues_(std::move(skipped_queues)),
    report_(std::move(report)) {}

bool auditor::is_skipped(size_t index) const {
  return index < plan_.actions.size() && adds_message(plan_.actions[index]) &&
         skipped_queues_.contains(
           plan_.actions[index].source["queue"].string());
}

// The log does not record which input a separate push belongs to.
void auditor::report_skipped_queues(size_t position) {
  std::set<std::string> reported;
  for (auto index = position; index < plan_.actions.size(); ++index)
    if (const auto& source = plan_.actions[index].source;
        is_skipped(index) && reported.insert(source["queue"].string()).second)
      report_(
        source,
        "this queue is skipped from here on, but a worker does not repeat "
        "a push whose input it had acked before the restored moment; once "
        "the workers have caught up, push what the queue lacks");
}

void auditor::report_skipped_timers(size_t position) {
  for (auto index = position; index < plan_.actions.size(); ++index)
    if (const auto& source = plan_.actions[index].source;
        is_skipped(index) && recurs_or_replaces(source))
      report_(source,
              "this timer recurs or replaces another, but is not set, "
              "because its queue is skipped; set it unless a worker will");
}

// No setting holds keys, so they expire while their steps wait.
void auditor::report_expiring_keys() {
  const change* next_key = nullptr;
  time_us next_expiry = 0;
  for (const auto& key : plan_.keys_changed_by_steps) {
    const auto response = ctx_.get(fmt::format(
      "/api/v1/kv/{}/{}", client::percent_encode(key["ns"].string()),
      client::percent_encode(key["key"].string())));
    const json_view stored{response.text};
    if (!stored["found"].is_true()) {
      report_(
        key,
        "this key is absent, but existed when a step changed it: it may have "
        "expired, the mistake may have created it, or a repeated step or a "
        "client may have "
        "deleted it; write its value \"before\" again only if it had a TTL, "
        "the mistake did not write that value, and the step has not run again");
    } else if (const auto expiry = parse_iso8601(stored["expiresAt"].string());
               expiry && (!next_key || *expiry < next_expiry)) {
      next_key = &key;
      next_expiry = *expiry;
    }
  }
  if (next_key)
    report_(*next_key,
            fmt::format(
              "the keys that steps need begin to expire at {}, with this "
              "one; extend them unless the workers will have caught up by then",
              format_iso8601(next_expiry)));
}

// Messages of one queue expire in the order of their pushes.
void auditor::report_expired_messages() {
  std::optional<time_us> now;
  std::map<std::string, const change*> last_expired; // by queue
  for (size_t index = 0; index < plan_.actions.size(); ++index) {
    const auto& next = plan_.actions[index];
    if (next.kind != action_kind::push || is_skipped(index))
      continue;
    const auto expiry = parse_iso8601(next.source["expiresAt"].string());
    if (!expiry)
      continue;
    if (!now)
      now = read_cluster_clock(ctx_);
    if (*expiry <= *now)
      last_expired[next.source["queue"].string()] = &next.source;
  }
  for (const auto& [queue, message] : last_expired)
    report_(*message,
            "this message and the queue's earlier lost ones have expired, but "
            "are pushed with a new time; if they must not be delivered late, "
            "seek past them or cancel them before you start workers");
}

// An overdue timer cannot be set in the past, so it fires after the restored
// timers that have come due since.
void auditor::report_overtaken_timers(time_us last_set_at) {
  std::map<std::string, std::map<std::string, const change*>> first_overdue;
  for (size_t index = 0; index < plan_.actions.size(); ++index)
    if (const auto& timer = plan_.actions[index].source;
        plan_.actions[index].kind == action_kind::set_timer &&
        !is_skipped(index) && timer["run"].is_null() &&
        remaining_ms(timer, last_set_at) <= 0)
      first_overdue[timer["queue"].string()].emplace(
        timer["partition"].string(), &timer);
  for (auto& queue : first_overdue)
    for_each_timer(ctx_, queue.first, [&](json_view stored) {
      auto& partitions = queue.second;
      const auto first = partitions.find(stored["partition"].string());
      if (first == partitions.end() ||
          !overtakes(stored, *first->second, last_set_at))
        return;
      report_(*first->second,
              "this overdue timer would fire after a restored one of its "
              "partition that was due later; if order matters, fire the "
              "partition's timers yourself, by their original due times");
      partitions.erase(first);
    });
}

// A repeated push starts the dedup window of its id again.
void auditor::report_colliding_timers() {
  std::set<std::string> queues;
  for (const auto& [name, entry] : plan_.chosen_ids)
    queues.insert(name[0]);
  for (const auto& queue : queues)
    for_each_timer(ctx_, queue, [&](json_view stored) {
      const auto pushed = plan_.chosen_ids.find(
        {queue, stored["partition"].string(), stored["txn"].string()});
      if (pushed != plan_.chosen_ids.end() && stored["every"].is_null() &&
          stored["cron"].is_null() &&
          !plan_.ended_timer_keys.contains(
            {queue, stored["timerKey"].string()}))
        report_({pushed->second, std::string{stored.text()}},
                "a lost message with this restored timer's txn is pushed again "
                "now, so the queue may drop the timer's message; if they are "
                "different messages, and the timer is due within the dedup "
                "window, change its txn before you release the timers");
    });
}

// Only a schedule writes the mark of a dedupId.
void auditor::report_lost_dedup_ids() {
  if (plan_.lost_dedup_ids.empty())
    return;
  const auto now = read_cluster_clock(ctx_);
  for (const auto& timer : plan_.lost_dedup_ids)
    if (parse_iso8601(timer["dedupUntil"].string()) > now)
      report_(timer,
              "this timer's dedupId is lost, so a repeat of its request would "
              "set it again; until dedupUntil, keep its sender from repeating "
              "it, for example by deleting its outbox row");
}

// The deletion erased the partition's dedup ids, so it accepted a retry.
void auditor::report_retries(const change& partition,
                             const std::vector<const change*>& messages,
                             int64_t start, int64_t end) {
  std::map<std::string, const change*> by_id;
  for (const auto* message : messages)
    by_id.emplace((*message)["transactionId"].string(), message);
  if (start > 0)
    report_(*messages.front(),
            "this partition was created again, and retention has removed "
            "restored messages with which its lost ones cannot be compared; if "
            "a producer retried a push across the deletion, keep workers from "
            "handling the retry");
  for (auto offset = start; offset < end && !by_id.empty();) {
    const auto response =
      ctx_.post("/api/v1/fetch", scan_body(partition, offset));
    const auto records = json_view{response.text}["entries"]
                           .elements()
                           .at(0)["records"]
                           .elements();
    if (records.empty())
      throw command_error{
        exit_code::failure,
        "nothing was submitted, because a restored partition cannot be read; "
        "set QUEEN_RETENTION_HOLD and run the command again: " +
          response.text};
    // A timer may have pushed a record since the restore.
    for (const auto record : records)
      if (const auto retry = by_id.extract(record["transactionId"].string());
          retry && parse_iso8601(record["ts"].string()) <=
                     parse_iso8601(retry.mapped()->time))
        report_(*retry.mapped(),
                "a restored message from before this partition's deletion has "
                "the same transactionId; if this is a retry of it, and the "
                "queue now has both, keep workers from handling the second");
    offset = records.back()["offset"].integer().value_or(end) + 1;
  }
}

// The setting cannot be turned off again, so it is the operator's decision.
void auditor::check_encryption() {
  if (!plan_.enables_encryption)
    return;
  const auto response = ctx_.server().call({"GET", "/api/v1/admin/encryption"});
  if (response.status == 403)
    throw command_error{
      exit_code::usage_error,
      "nothing was submitted, because the lost history turned on the "
      "encryption of all data, and this token cannot read that setting; run "
      "`queenctl encryption enable` with an admin token of the default tenant, "
      "and then remove the lines with the event \"encryption\" from the file"};
  if (!json_view{ctx_.check_response(response).text}["all"].is_true())
    throw command_error{
      exit_code::usage_error,
      "nothing was submitted, because the lost history turned on the "
      "encryption of all data, and this cluster would store its messages in "
      "plaintext; run `queenctl encryption enable` first"};
}

void auditor::report_timers_ended_by_steps() {
  if (plan_.timers_ended_by_steps.empty())
    return;
  const auto now = read_cluster_clock(ctx_);
  for (const auto& timer : plan_.timers_ended_by_steps) {
    if (remaining_ms(timer, now) > 0)
      continue;
    if (is_workflow_timer(timer))
      report_(timer, "the run had cancelled this timer, but may now time out "
                     "even if timers are held; terminate it if it must not");
    else if (is_pending(ctx_, timer))
      report_(timer, "a step cancelled or replaced this overdue timer; keep "
                     "QUEEN_TIMER_HOLD set until that step has run again");
    else
      report_(timer,
              "a step cancelled or replaced this timer; if it came due before "
              "that step ran again, keep workers from handling its message");
  }
}

void auditor::check_messages_are_lost() {
  struct recreated_partition {
    change location;
    int64_t start = 0, end = 0;          // of the restored messages
    std::vector<const change*> messages; // with ids that their senders chose
  };
  std::map<std::array<std::string, 2>, recreated_partition> recreated;
  const auto may_be_retry = [&](const change& message) {
    const auto queue = message["queue"].string();
    return has_chosen_id(message) && !skipped_queues_.contains(queue) &&
           plan_.new_partitions.contains(
             {queue, message["partition"].string()});
  };
  std::vector<const change*> batch;
  const auto check_batch = [&] {
    auto locations = batch, messages = batch; // by entry of the fetch
    std::deque<change> other_locations;
    for (const auto* message : batch)
      if (auto other = in_other_kind_of_queue(*message);
          other && may_be_retry(*message)) {
        locations.push_back(&other_locations.emplace_back(std::move(*other)));
        messages.push_back(message);
      }
    const auto response = ctx_.post("/api/v1/fetch", fetch_body(locations));
    const auto entries = json_view{response.text}["entries"].elements();
    for (size_t i = 0; i < locations.size(); ++i) {
      const auto &message = *messages[i], &location = *locations[i];
      reject_original(message, entries.at(i));
      const auto end = entries[i]["highWatermark"].integer().value_or(0);
      if (end == 0 || !may_be_retry(message))
        continue;
      auto& partition =
        recreated[{location["queue"].string(), location["partition"].string()}];
      partition.location = location;
      partition.start = entries[i]["logStartOffset"].integer().value_or(0);
      partition.end = end;
      partition.messages.push_back(&message);
    }
    batch.clear();
  };
  for (const auto& next : plan_.actions) {
    if (next.kind == action_kind::push)
      batch.push_back(&next.source);
    if (batch.size() == fetch_messages_max)
      check_batch();
  }
  if (!batch.empty())
    check_batch();
  for (const auto& [name, partition] : recreated)
    report_retries(partition.location, partition.messages, partition.start,
                   partition.end);
}

bool auditor::review_subscription(const change& group) {
  const auto labels = group["queueLabels"];
  const auto created_at = parse_iso8601(group["queueCreatedAt"].string());
  if (labels.is_absent() && !created_at)
    return true;
  const auto response = ctx_.server().call(
    {"GET", "/api/v1/resources/queues/" +
              client::percent_encode(group["queue"].string())});
  // A repeated push will create the queue, with the labels that its name gives.
  if (sdk::is_rejection(response, 404))
    return labels.is_absent();
  const auto text = ctx_.check_response(response).text;
  const json_view queue{text};
  // Without the labels, a pop would start the group after the earlier messages.
  if (!labels.is_absent() &&
      (queue["namespace"].string() != labels["namespace"].string() ||
       queue["task"].string() != labels["task"].string())) {
    report_(group, "this group received its queue by labels that the queue "
                   "now lacks; if it needs the messages, set the labels again "
                   "before you start workers");
    return false;
  }
  // The log does not record whether the pop asked for this start.
  if (const auto restored_at = parse_iso8601(queue["createdAt"].string());
      restored_at && restored_at < created_at)
    report_(group, "this group read a recreated queue from its start, and now "
                   "also receives the restored jobs, even completed ones; "
                   "unless it pops with subscriptionMode=all, seek it to a "
                   "time between the restored and the resubmitted jobs");
  return true;
}

void auditor::report_renamed_jobs() {
  std::map<std::string, std::multimap<std::string, std::string>> by_queue;
  for (const auto& timer : plan_.renamed_jobs) {
    const auto queue = timer["queue"].string(),
               key = timer["timerKey"].string();
    if (!by_queue.contains(queue))
      by_queue[queue] = read_step_jobs(ctx_, queue);
    for (auto [job, end] =
           by_queue[queue].equal_range(std::string{step_identity(key)});
         job != end; ++job)
      if (job->second != key)
        report_(timer, fmt::format("a step has scheduled this job again as "
                                   "'{}'; cancel that timer",
                                   job->second));
  }
}

void auditor::report_held_timers() {
  report_renamed_jobs();
  for (const auto& timer : plan_.timers_ended_by_steps)
    if (is_pending(ctx_, timer))
      report_(timer, "the step that cancelled or replaced this timer has not "
                     "done so again");
  // The history omits the cancellation of a timer that did not exist then.
  for (size_t index = 0; index < plan_.actions.size(); ++index) {
    const auto& timer = plan_.actions[index].source;
    if (plan_.actions[index].kind != action_kind::set_timer ||
        (is_skipped(index) && !recurs_or_replaces(timer)) ||
        is_key_in_use(ctx_, timer))
      continue;
    report_(
      timer,
      is_skipped(index)
        ? "this timer recurs or replaces another, but its queue was skipped, "
          "and no worker has set it; set it if you need it"
        : "this client's timer is gone, and an earlier step may have "
          "cancelled it when it ran again; set it again unless it has fired");
  }
  for (const auto& timer : plan_.timers_set_by_steps)
    if (!is_key_in_use(ctx_, timer))
      report_(
        timer,
        "this step's timer had fired, but is not pending, so a later step "
        "may have cancelled it; after the release, push its message unless the "
        "queue has it");
}

} // namespace queen::ctl::resubmit
