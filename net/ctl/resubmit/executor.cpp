#include "net/ctl/resubmit/executor.hpp"

#include "net/ctl/resubmit/requests.hpp"
#include "net/ctl/resubmit/timer_queries.hpp"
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

std::string group_target(const change& group) {
  return "/api/v1/consumer-groups/" +
         client::percent_encode(group["consumerGroup"].string());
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

} // namespace

executor::executor(command_context& ctx, const plan& planned,
                   std::set<std::string> skipped_queues, reporter report)
  : ctx_(ctx), plan_(planned), skipped_queues_(std::move(skipped_queues)),
    report_(std::move(report)),
    auditor_(ctx, planned, skipped_queues_, report_) {}

size_t executor::run() {
  auditor_.check_encryption();
  auditor_.report_timers_ended_by_steps();
  auditor_.report_expiring_keys();
  auditor_.report_lost_dedup_ids();
  if (!plan_.actions.empty())
    load_position();
  if (position_ == 0) {
    auditor_.check_messages_are_lost();
    auditor_.report_colliding_timers();
  }
  auditor_.report_skipped_queues(position_);
  auditor_.report_skipped_timers(position_);
  auditor_.report_expired_messages();
  size_t submitted = 0;
  while (position_ < plan_.actions.size()) {
    const auto start = position_;
    const auto& next = plan_.actions[position_];
    if (auditor_.is_skipped(position_)) {
      // A later run must not push what this one has skipped.
      if (auditor_.is_skipped(position_ + 1))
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
  auditor_.report_overtaken_timers(last_timer_set_at_);
  return submitted;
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
  auditor_.report_held_timers();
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
    clear_timer_key(next);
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
        auditor_.is_skipped(end))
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
  if (!auditor_.review_subscription(group))
    return;
  if (!group["subscriptionFrom"].is_null())
    report_(group, "this group starts at a time, and resubmitted messages have "
                   "new times; seek it if it must skip some of them");
  const auto reply = ctx_.server().call({"GET", subscribe_target(group)});
  const auto code = sdk::is_rejection(reply, 400) && client::is_json(reply.body)
                      ? json_view{reply.body}["code"].string()
                      : std::string{};
  if (code == "conflation_mismatch")
    return report_(group, "the restored group does not conflate; if it must, "
                          "delete the group, seek it to the first message that "
                          "it needs, and let its first pop set its options");
  if (code == "where_mismatch") {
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
  // The status alone may be that of an earlier job with this name.
  bool has_changed = json_view{job}["changed"].is_true();
  for (const auto& suffix : cancellation.suffixes)
    if (json_view{request_job("DELETE", event, name + suffix)}["changed"]
          .is_true())
      has_changed = true;
  if (!has_changed || json_view{job}["status"].string() != "cancelled")
    report_(event, "this cancelled job is not waiting; if a step pushes it "
                   "again, pause its group and cancel it then");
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

// Without the mistake, `schedule` would have replaced the restored timer, but
// `ensure` would have kept one with the same schedule. The log does not record
// which of them the client sent.
void executor::clear_timer_key(const action& clearing) {
  const auto& timer = clearing.source;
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
  const bool was_due =
    parse_iso8601(stored["deliverAt"].string()) <= changed_at;
  const bool is_skipped = skipped_queues_.contains(timer["queue"].string());
  const bool ensure_keeps_it =
    stored["every"].integer() == timer["every"].integer() &&
    stored["cron"].string() == timer["cron"].string() &&
    (!was_due || !timer["run"].is_null());
  if (ensure_keeps_it && clearing.is_last_change && !is_skipped)
    return report_({timer.entry, response.text},
                   "this restored timer is kept, although a client set its key "
                   "after the deletion; if the client used schedule, set its "
                   "timer again; if it used ensure, keep workers from handling "
                   "any resubmitted runs of its timer");
  if (was_due)
    report_({timer.entry, response.text},
            "this restored timer is cancelled, because a client reused its key "
            "after it was due; push its message if you need it");
  else if (is_skipped)
    report_(timer,
            "this timer replaces a restored one, but is not set, because its "
            "queue is "
            "skipped; set it unless it had ended or a worker will set it");
  else if (ensure_keeps_it)
    report_({timer.entry, response.text},
            "this restored timer is cancelled, because a client set its key "
            "after the deletion, and that timer has ended; if the client used "
            "ensure, compare the resubmitted messages with this timer's runs");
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
    report_(source, "another timer has this key; unless an earlier line is "
                    "about that timer, set this one after it ends");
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
