#include "net/ctl/resubmit/executor.hpp"

#include "net/ctl/resubmit/requests.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/ranges.h>
#include <openssl/sha.h>

namespace queen::ctl::resubmit {

using client::json_view;

namespace {

constexpr size_t batch_messages_max = 500;
constexpr size_t batch_bytes_max = 1U << 20U;

/// A stored position is valid only for exactly the same actions.
std::string fingerprint_of(const std::vector<action>& actions) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  for (const auto& next : actions) {
    const auto text = fmt::format("{:02x} {} {} {}", fmt::join(hash, ""),
                                  static_cast<int>(next.kind),
                                  next.source.entry, next.source.item);
    if (!SHA256(reinterpret_cast<const unsigned char*>(text.data()),
                text.size(), hash.data()))
      throw command_error{exit_code::failure, "OpenSSL cannot compute SHA-256"};
  }
  return fmt::format("{:02x}", fmt::join(hash, ""));
}

std::string_view name_of(cancellation_policy policy) {
  return policy == cancellation_policy::report ? "report" : "repeat";
}

/// Skipping such a timer loses more than one message: a series, or the restored
/// timer, which is cancelled.
bool recurs_or_replaces(const change& timer) {
  return !timer["run"].is_null() || timer["replaces"].is_object();
}

std::string timer_target(const change& timer) {
  return fmt::format("/api/v1/timers/{}/{}",
                     client::percent_encode(timer["queue"].string()),
                     client::percent_encode(timer["timerKey"].string()));
}

std::string group_target(const change& group) {
  return "/api/v1/consumer-groups/" +
         client::percent_encode(group["consumerGroup"].string());
}

/// Timers fire by the cluster clock, which also stamps each write of a key.
time_us read_cluster_clock(command_context& ctx) {
  const auto target = fmt::format("/api/v1/kv/{}/clock", progress_namespace);
  ctx.check_response(
    ctx.server().call({"PUT", target, R"({"value":0,"forever":true})"}));
  const auto stored = ctx.get(target);
  const auto now = parse_iso8601(json_view{stored.text}["updatedAt"].string());
  if (!now)
    throw command_error{exit_code::failure,
                        "cannot read the cluster clock: " + stored.text};
  return *now;
}

int64_t remaining_ms(const change& timer, time_us now) {
  const auto due = parse_iso8601(timer["deliverAt"].string());
  if (!due)
    throw command_error{exit_code::usage_error,
                        "entry " + timer.entry + " has an invalid deliverAt"};
  return (*due - now + 999) / 1000;
}

/// Whether the cluster stores this timer, and has not fired it. The later runs
/// of a recurring timer have other message ids than in the lost history.
bool is_pending(command_context& ctx, const change& timer) {
  const auto response = ctx.get(timer_target(timer));
  const json_view stored{response.text};
  if (!stored["found"].is_true())
    return false;
  if (timer["run"].is_null())
    return stored["messageId"].string() == timer["id"].string();
  return stored["createdAt"].string() == timer["createdAt"].string() &&
         parse_iso8601(stored["deliverAt"].string()) <=
           parse_iso8601(timer["deliverAt"].string());
}

/// Whether `stored` is older than the resubmission, and is due between the
/// original and the new due time of `timer`, which was set by `set_at`.
bool overtakes(json_view stored, const change& timer, time_us set_at) {
  const auto original_due = parse_iso8601(timer["deliverAt"].string());
  const auto due = parse_iso8601(stored["deliverAt"].string());
  return parse_iso8601(stored["createdAt"].string()) < original_due &&
         original_due < due && due <= set_at;
}

bool is_key_in_use(command_context& ctx, const change& timer) {
  return json_view{ctx.get(timer_target(timer)).text}["found"].is_true();
}

bool is_duplicate(const std::optional<std::string>& rejection) {
  return rejection && json_view{*rejection}["reason"].string() == "duplicate";
}

/// The workers have not started, so waiting would free no space in a queue.
auto call_without_waiting(command_context& ctx, client::request request) {
  request.full_queue_patience = milliseconds{0};
  auto response = ctx.server().call(std::move(request));
  if (sdk::is_queue_full(response))
    ctx.out.warn("raise the full queue's maxStoredBytes until its workers "
                 "have caught up");
  return response;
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

executor::executor(command_context& ctx, const plan& planned,
                   std::set<std::string> skipped_queues, reporter report)
  : ctx_(ctx), plan_(planned), skipped_queues_(std::move(skipped_queues)),
    report_(std::move(report)) {}

size_t executor::run() {
  check_encryption();
  report_timers_ended_by_steps();
  report_expiring_keys();
  report_lost_dedup_ids();
  if (!plan_.actions.empty())
    load_position();
  if (position_ == 0) {
    check_messages_are_lost();
    report_colliding_timers();
  }
  report_skipped_queues();
  report_skipped_timers();
  report_expired_messages();
  size_t submitted = 0;
  while (position_ < plan_.actions.size()) {
    const auto start = position_;
    const auto& next = plan_.actions[position_];
    if (is_skipped(position_)) {
      // A later run must not push what this one has skipped.
      if (is_skipped(position_ + 1))
        ++position_;
      else
        advance();
      continue;
    }
    try {
      if (next.kind == action_kind::push && next.suffixes.empty())
        push_batch();
      else
        execute(next);
    } catch (const command_error&) {
      ctx_.out.warn(fmt::format(
        "stopped at entry {}; run the command again to continue from there",
        plan_.actions[position_].source.entry));
      throw;
    }
    submitted += position_ - start;
    ctx_.out.progress(fmt::format("{} writes submitted", submitted));
  }
  report_overtaken_timers();
  return submitted;
}

bool executor::is_skipped(size_t index) const {
  return index < plan_.actions.size() && adds_message(plan_.actions[index]) &&
         skipped_queues_.contains(
           plan_.actions[index].source["queue"].string());
}

// The log does not record which input a separate push belongs to.
void executor::report_skipped_queues() {
  std::set<std::string> reported;
  for (auto index = position_; index < plan_.actions.size(); ++index)
    if (const auto& source = plan_.actions[index].source;
        is_skipped(index) && reported.insert(source["queue"].string()).second)
      report_(
        source,
        "this queue is skipped from here on, but a worker does not repeat "
        "a push whose input it had acked before the restored moment; once "
        "the workers have caught up, push what the queue lacks");
}

void executor::report_skipped_timers() {
  for (auto index = position_; index < plan_.actions.size(); ++index)
    if (const auto& source = plan_.actions[index].source;
        is_skipped(index) && recurs_or_replaces(source))
      report_(source,
              "this timer recurs or replaces another, but is not set, "
              "because its queue is skipped; set it unless a worker will");
}

// No setting holds keys, so they expire while their steps wait.
void executor::report_expiring_keys() {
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
void executor::report_expired_messages() {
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
void executor::report_overtaken_timers() {
  std::map<std::string, std::map<std::string, const change*>> first_overdue;
  for (size_t index = 0; index < plan_.actions.size(); ++index)
    if (const auto& timer = plan_.actions[index].source;
        plan_.actions[index].kind == action_kind::set_timer &&
        !is_skipped(index) && timer["run"].is_null() &&
        remaining_ms(timer, last_timer_set_at_) <= 0)
      first_overdue[timer["queue"].string()].emplace(
        timer["partition"].string(), &timer);
  for (auto& queue : first_overdue)
    for_each_timer(ctx_, queue.first, [&](json_view stored) {
      auto& partitions = queue.second;
      const auto first = partitions.find(stored["partition"].string());
      if (first == partitions.end() ||
          !overtakes(stored, *first->second, last_timer_set_at_))
        return;
      report_(*first->second,
              "this overdue timer would fire after a restored one of its "
              "partition that was due later; if order matters, fire the "
              "partition's timers yourself, by their original due times");
      partitions.erase(first);
    });
}

// A repeated push starts the dedup window of its id again.
void executor::report_colliding_timers() {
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
void executor::report_lost_dedup_ids() {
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
void executor::report_retries(const std::vector<const change*>& messages,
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
      ctx_.post("/api/v1/fetch", scan_body(*messages.front(), offset));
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
void executor::check_encryption() {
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

void executor::report_timers_ended_by_steps() {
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

void executor::report_held_timers() {
  if (!plan_.actions.empty())
    load_position();
  if (position_ < plan_.actions.size())
    throw command_error{
      exit_code::usage_error,
      fmt::format(
        "the resubmission is unfinished, so keep the timers held; run the "
        "command without --held-timers to continue from entry {}",
        plan_.actions[position_].source.entry)};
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

void executor::load_position() {
  fingerprint_ = fingerprint_of(plan_.actions);
  const auto response =
    ctx_.get(fmt::format("/api/v1/kv/{}/{}", progress_namespace,
                         client::percent_encode(plan_.cluster)));
  const json_view stored{response.text};
  if (!stored["found"].is_true())
    return;
  const auto position = stored["value"]["position"].integer();
  if (!position || stored["value"]["plan"].string() != fingerprint_) {
    const auto policy = stored["value"]["cancellations"].string();
    throw command_error{
      exit_code::usage_error,
      !policy.empty() && policy != name_of(plan_.policy)
        ? fmt::format("nothing was submitted, because an earlier run had "
                      "--cancellations={}; use that value again",
                      policy)
        : "nothing was submitted, because an earlier run had another file or "
          "another --tenant; use the same ones again, without editing the "
          "file"};
  }
  position_ = static_cast<size_t>(*position);
  version_ = stored["version"].integer().value_or(0);
}

void executor::check_messages_are_lost() {
  struct recreated_partition {
    int64_t start = 0, end = 0;          // of the restored messages
    std::vector<const change*> messages; // with ids that their senders chose
  };
  std::map<std::array<std::string, 2>, recreated_partition> recreated;
  std::vector<const change*> batch;
  const auto check_batch = [&] {
    const auto response = ctx_.post("/api/v1/fetch", fetch_body(batch));
    const auto entries = json_view{response.text}["entries"].elements();
    for (size_t i = 0; i < batch.size(); ++i) {
      const auto& message = *batch[i];
      reject_original(message, entries.at(i));
      const std::array name{message["queue"].string(),
                            message["partition"].string()};
      const auto end = entries[i]["highWatermark"].integer().value_or(0);
      if (end == 0 || !plan_.new_partitions.contains(name) ||
          !has_chosen_id(message) || skipped_queues_.contains(name[0]))
        continue;
      auto& partition = recreated[name];
      partition.start = entries[i]["logStartOffset"].integer().value_or(0);
      partition.end = end;
      partition.messages.push_back(&message);
    }
    batch.clear();
  };
  for (const auto& next : plan_.actions) {
    if (next.kind == action_kind::push)
      batch.push_back(&next.source);
    if (batch.size() == batch_messages_max)
      check_batch();
  }
  if (!batch.empty())
    check_batch();
  for (const auto& [name, partition] : recreated)
    report_retries(partition.messages, partition.start, partition.end);
}

std::optional<std::string> executor::commit(size_t count,
                                            std::string_view pushes,
                                            std::string_view timers) {
  client::request request{
    "POST", "/api/v1/transaction",
    fmt::format(R"({{"operations":[{}],"timers":[{}],"kv":[{{"op":"put",)"
                R"("ns":"{}","key":{},"forever":true,"expect":{},)"
                R"("required":true,"value":{{"plan":{},"cancellations":"{}",)"
                R"("position":{}}}}}]}})",
                pushes, timers, progress_namespace,
                client::quoted(plan_.cluster), version_,
                client::quoted(fingerprint_), name_of(plan_.policy),
                position_ + count)};
  const auto response = call_without_waiting(ctx_, std::move(request));
  if (sdk::is_rejection(response, 413) && count > 1)
    return response.body;
  if (sdk::is_rejection(response, 413))
    ctx_.out.warn("this write is too large; raise QUEEN_MAX_BODY_BYTES, or the "
                  "limit that the error names");
  if (sdk::is_rejection(response, 400) && client::is_json(response.body))
    return response.body;
  ctx_.check_response(response);
  const json_view body{response.body};
  if (body["reason"].string() == "kv_precondition")
    throw command_error{exit_code::failure,
                        "another run is resubmitting this history"};
  if (!body["success"].is_true())
    return response.body;
  for (const auto result : body["results"].elements())
    version_ = result["version"].integer().value_or(version_);
  position_ += count;
  return std::nullopt;
}

void executor::advance() {
  if (const auto rejection = commit(1))
    throw command_error{exit_code::failure,
                        "cannot store the position: " + *rejection};
}

// The actions that do not commit with the position are idempotent.
void executor::execute(const action& next) {
  switch (next.kind) {
  case action_kind::push:
    return push_alone(next);
  case action_kind::set_timer:
  case action_kind::set_timer_unless_due:
    return set_timer(next);
  case action_kind::cancel_timer:
  case action_kind::replace_timer:
    cancel_timer(next);
    break;
  case action_kind::clear_timer_key:
    clear_timer_key(next.source);
    break;
  case action_kind::fire_timer:
    fire_timer(next);
    break;
  case action_kind::configure:
    configure(next.source);
    break;
  case action_kind::subscribe:
    subscribe(next.source);
    break;
  case action_kind::change_filter:
    change_filter(next.source, next.source["after"]["where"]);
    break;
  case action_kind::cancel_job:
    cancel_job(next);
    break;
  }
  advance();
}

// A transaction merges pushes with equal ids, so a reused id ends the batch.
void executor::push_batch() {
  auto operations = push_operation(plan_.actions[position_].source);
  auto end = position_ + 1;
  for (; end < plan_.actions.size() && end - position_ < batch_messages_max;
       ++end) {
    const auto& next = plan_.actions[end];
    if (next.kind != action_kind::push || !next.suffixes.empty() ||
        operations.size() + next.source.item.size() > batch_bytes_max ||
        is_skipped(end))
      break;
    operations.append(",").append(push_operation(next.source));
  }
  if (commit(end - position_, operations))
    while (position_ < end)
      push_alone(plan_.actions[position_]);
}

void executor::push_alone(const action& push) {
  auto rejection = commit(1, push_operation(push.source));
  if (is_duplicate(rejection) && !push.suffixes.empty()) {
    const auto& suffix = push.suffixes.front();
    report_(push.source, "this message reused an earlier transactionId, so it "
                         "is pushed with the suffix " +
                           suffix);
    rejection = commit(1, push_operation(push.source, suffix));
  }
  if (is_duplicate(rejection)) {
    report_(push.source, "the queue already has this transactionId; push the "
                         "message under another if it is a different one");
    advance();
  } else if (rejection) {
    // The broker's own failure may pass, but it would reject the message again.
    if (json_view{*rejection}["reason"].string() == "internal")
      throw command_error{exit_code::failure,
                          "the broker could not store a message: " +
                            *rejection};
    report_(push.source,
            "the broker rejected this message, so it is left out; push it "
            "yourself, after the later messages of its partition: " +
              *rejection);
    advance();
  }
}

void executor::configure(const change& event) {
  auto response =
    ctx_.server().call({"POST", "/api/v1/configure", configure_body(event)});
  const bool is_creation = event["options"].is_object();
  // A queue that the restore has brought back cannot change `unordered`.
  if (!is_creation && !event["after"]["encryptionEnabled"].is_true() &&
      (sdk::is_rejection(response, 400) || sdk::is_rejection(response, 409)))
    return report_(event, "the broker rejected the options: " + response.body);
  // A creation leaves a restored queue unchanged.
  if (response.good() && event["options"]["encryptionEnabled"].is_true() &&
      !json_view{response.body}["options"]["encryptionEnabled"].is_true())
    response = ctx_.server().call(
      {"POST", "/api/v1/configure", enable_encryption_body(event)});
  if (!response.good())
    throw to_command_error(response);
  const auto stored = json_view{response.body}["options"];
  for (const auto& [option, value] : event["after"].members())
    if (!stored[option].is_absent() && stored[option].text() != value.text() &&
        is_creation)
      return report_(event, "the restored queue has other options; set these "
                            "if you want to keep them");
}

void executor::subscribe(const change& group) {
  if (!group["subscriptionFrom"].is_null())
    report_(group, "this group starts at a time, and resubmitted messages have "
                   "new times; seek it if it must skip some of them");
  const auto reply = ctx_.server().call({"GET", subscribe_target(group)});
  if (sdk::is_rejection(reply, 400) && client::is_json(reply.body) &&
      json_view{reply.body}["code"].string() == "where_mismatch") {
    if (change_filter(group, group["where"]))
      report_(group, "the restored group had another filter, which still "
                     "applies to its restored messages; later ones get this "
                     "filter");
    return;
  }
  const auto response = ctx_.check_response(reply);
  if (response.text.empty())
    return;
  if (group["where"].is_null() &&
      json_view{response.text}["filtered"].is_true())
    report_(group, "this group had no filter, but the restored one has, and "
                   "skips messages; widen its filter, and seek it to the first "
                   "resubmitted message");
  // A pop by label cannot name a partition, so it may have leased a message.
  for (const auto message : json_view{response.text}["messages"].elements())
    ctx_.post("/api/v1/ack",
              fmt::format(
                R"({{"status":"retry","transactionId":{},)"
                R"("partitionId":{},"leaseId":{},"consumerGroup":{}}})",
                message["transactionId"].text(), message["partitionId"].text(),
                message["leaseId"].text(), group["consumerGroup"].text()));
}

// A group that pops by label, or that has no filter, cannot get another one.
bool executor::change_filter(const change& group, json_view where) {
  if (!group["queue"].is_null()) {
    const auto response =
      ctx_.server().call({"POST", group_target(group) + "/subscription",
                          filter_body(group, where)});
    if (!sdk::is_rejection(response, 400) &&
        !sdk::is_rejection(response, 404)) {
      ctx_.check_response(response);
      return true;
    }
  }
  report_(group, "the restored group cannot get this filter; delete the group, "
                 "seek it to the first message that it needs, and let its "
                 "first pop set the filter");
  return false;
}

std::string executor::request_job(std::string method, const change& source,
                                  const std::string& name) {
  const auto response = ctx_.server().call(
    {std::move(method),
     fmt::format("/api/v1/jobs/{}/{}",
                 client::percent_encode(source["queue"].string()),
                 client::percent_encode(name))});
  if (sdk::is_rejection(response, 400) || sdk::is_rejection(response, 404))
    return "{}";
  return ctx_.check_response(response).text;
}

void executor::cancel_job(const action& cancellation) {
  const auto& event = cancellation.source;
  const auto name = event["partition"].string();
  const auto job = request_job("DELETE", event, name);
  if (json_view{job}["status"].string() != "cancelled")
    report_(event, "this cancelled job is not waiting; if a step pushes it "
                   "again, pause its group and cancel it then");
  for (const auto& suffix : cancellation.suffixes)
    request_job("DELETE", event, name + suffix);
}

void executor::cancel_timer(const action& cancellation) {
  const auto& timer = cancellation.source;
  const auto response = ctx_.remove(timer_target(timer));
  const bool is_in_time =
    json_view{response.text}["status"].string() == "cancelled" &&
    (timer["run"].is_null() ||
     remaining_ms(timer, read_cluster_clock(ctx_)) > 0);
  has_fired_[timer.item] = !is_in_time;
  // The planner has reported the last run of a series, which must be handled.
  if (is_in_time || timer["action"].string() == "fired")
    return;
  if (!cancel_fired_job(timer))
    report_(timer, "this timer was cancelled or replaced, but came due after "
                   "the restore; unless timers were held, keep workers from "
                   "handling its message");
  // Cancelling a job does not free its name for the timer's replacement.
  if (cancellation.kind == action_kind::replace_timer)
    report_(timer,
            "this timer may have fired, and its replacement has the same "
            "txn; unless a later line gives that one a suffix, check "
            "that the queue does not drop it as a duplicate");
}

// Without the mistake, the client's timer would have replaced the restored one,
// unless that had fired.
void executor::clear_timer_key(const change& timer) {
  const auto response = ctx_.get(timer_target(timer));
  const json_view stored{response.text};
  if (!stored["found"].is_true())
    return;
  const auto changed_at = parse_iso8601(timer.time);
  const auto created_at = parse_iso8601(stored["createdAt"].string());
  if (!created_at || !changed_at || *created_at >= *changed_at)
    return report_({timer.entry, response.text},
                   "this timer is kept, although a client changed its key in "
                   "the lost history, "
                   "because it may have been set after the restore; cancel it "
                   "if it was not");
  if (parse_iso8601(stored["deliverAt"].string()) <= changed_at)
    report_({timer.entry, response.text},
            "this restored timer is cancelled, because a client reused its key "
            "after it was due; push its message if you need it");
  else if (skipped_queues_.contains(timer["queue"].string()))
    report_(timer,
            "this timer replaces a restored one, but is not set, because its "
            "queue is "
            "skipped; set it unless it had ended or a worker will set it");
  ctx_.remove(timer_target(timer));
}

// A later step or client may reuse the key, which would replace a held timer.
void executor::fire_timer(const action& firing) {
  const auto& timer = firing.source;
  if (!is_pending(ctx_, timer)) {
    if (firing.is_redeclared)
      report_(timer, "this timer was declared again, but the restored one is "
                     "gone; if it has pushed other contents, keep workers from "
                     "handling them, and push these under another id");
    return;
  }
  if (firing.is_redeclared) {
    const auto declared =
      ctx_.server().call({"POST", "/api/v1/timers", redeclare_body(timer)});
    if (sdk::is_rejection(declared, 400))
      return report_(timer, "the broker rejected this timer's contents; cancel "
                            "the restored timer, and push this message: " +
                              declared.body);
    ctx_.check_response(declared);
  }
  const auto response = ctx_.check_response(call_without_waiting(
    ctx_, {"POST", timer_target(timer), R"({"fire":true})"}));
  if (json_view{response.text}["status"].string() == "duplicate")
    report_(timer, "the queue already has this timer's txn; push its message "
                   "under another if it is a different one");
}

bool executor::cancel_fired_job(const change& timer) {
  const auto name = timer["partition"].string() + "/" + timer["txn"].string();
  const auto job = request_job("GET", timer, name);
  if (json_view{job}["id"].string() != timer["id"].string())
    return false;
  const auto outcome = request_job("DELETE", timer, name);
  return json_view{outcome}["status"].string() == "cancelled";
}

// A resumed run has not seen the cancellation, but no timer fires before it is
// due by the cluster clock.
std::string executor::txn_suffix(const action& timer, time_us now) const {
  const auto& replaced = timer.replaced;
  if (replaced.item.empty())
    return {};
  const auto seen = has_fired_.find(replaced.item);
  const bool may_have_fired =
    seen != has_fired_.end() ? seen->second : remaining_ms(replaced, now) <= 0;
  return may_have_fired ? "~" + timer.source.entry : std::string{};
}

// The broker limits the delay of a cron timer, but not its first run.
std::optional<std::string> executor::commit_timer(const change& timer,
                                                  int64_t delay_ms,
                                                  std::string_view suffix) {
  auto rejection = commit(1, {}, schedule_operation(timer, delay_ms, suffix));
  if (!rejection || timer["cron"].is_null())
    return rejection;
  rejection = commit(1, {}, schedule_operation(timer, std::nullopt, suffix));
  if (rejection)
    return rejection;
  const auto response = ctx_.get(timer_target(timer));
  if (parse_iso8601(json_view{response.text}["deliverAt"].string()) !=
      parse_iso8601(timer["deliverAt"].string()))
    report_(timer, "this timer is set without its delay, so its next run is "
                   "at another time; check it before you release the timers");
  return std::nullopt;
}

void executor::set_timer(const action& timer) {
  const auto& source = timer.source;
  const auto now = read_cluster_clock(ctx_);
  const auto delay_ms = remaining_ms(source, now);
  const auto suffix = txn_suffix(timer, now);
  if (is_key_in_use(ctx_, source)) {
    report_(source, "another timer has this key; set this one after it ends");
  } else if (delay_ms <= 0 && timer.kind == action_kind::set_timer_unless_due) {
    report_(source, "a step cancelled or replaced this timer, which is now "
                    "overdue; set it only if that step acts differently");
  } else if (const auto rejection = commit_timer(source, delay_ms, suffix)) {
    report_(source, "the broker rejected the timer: " + *rejection);
  } else {
    if (!suffix.empty())
      report_(source, "this timer has the txn of an overdue one, so it is set "
                      "with the suffix " +
                        suffix);
    if (delay_ms <= 0 && !source["run"].is_null())
      report_(source, "this recurring timer continues from now; fire it "
                      "manually for the runs that it has missed");
    last_timer_set_at_ = now;
    return;
  }
  advance();
}

} // namespace queen::ctl::resubmit
