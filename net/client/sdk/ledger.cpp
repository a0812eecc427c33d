#include "net/client/sdk/ledger.hpp"

#include <fmt/format.h>

#include <utility>

namespace queen::sdk {

namespace {

constexpr milliseconds flush_delay{50};
constexpr milliseconds last_attempt_grace{1000};
constexpr milliseconds full_queue_delay{1000};
constexpr int conflicts_max = 10;

bool is_over_limit(const error& rejection) {
  auto& code = rejection.code();
  return rejection.status() == 413 || code.ends_with("too_large") ||
         code.ends_with("too_long") || code.find("too_many") != code.npos ||
         code == "timer_horizon_exceeded";
}

/// No step of any message could commit.
bool is_misconfiguration(const error& rejection) {
  return rejection.status() == 401 || rejection.status() == 403 ||
         rejection.code() == "cluster_version";
}

} // namespace

ack_options failure_ack(worker_context& worker, const message& input,
                        std::string reason) {
  auto& options = worker.options;
  const worker_options defaults;
  bool has_default_backoff = options.backoff == defaults.backoff &&
                             options.backoff_max == defaults.backoff_max;
  ack_options ack{ack_status::failed, std::move(reason)};
  if (options.backoff.count() == 0 ||
      (has_default_backoff && worker.source_traits().has_backoff))
    return ack;
  auto delay = options.backoff;
  auto earlier_failures =
    input.retry_count.value_or(input.delivery_attempt - 1);
  for (int64_t i = 0; i < earlier_failures && delay < options.backoff_max; ++i)
    delay *= 2;
  ack.delay = with_jitter(std::min(delay, options.backoff_max));
  return ack;
}

steady::time_point ledger::flush_deadline() const {
  return finished_.empty() ? steady::time_point::max()
                           : oldest_finished_at_ + flush_delay;
}

http::response
ledger::send(http::request request,
             const worker_context::retry_condition& should_retry) {
  request.stop = &worker_.aborting;
  request.grace = last_attempt_grace;
  return worker_.send(link_, std::move(request), should_retry);
}

void ledger::hand_back(const leased_batch& batch) {
  if (batch.messages.empty())
    return;
  auto ack = ack_fields(batch.messages.front(),
                        {ack_status::retry, "handed back unfinished"});
  send({"POST", "/api/v1/ack", ack.finish()},
       [this](auto&) { return !lease_lost_; });
}

http::response ledger::send_commit(const std::string& body,
                                   bool completes_batch, bool waits_for_room) {
  // A commit whose response was lost ends the lease too. One more attempt after
  // that gets the stored response.
  auto should_retry = [this, waits_for_room, began = steady::now(),
                       was_lost = false](const http::response& failed) mutable {
    if (is_queue_full(failed) &&
        (!waits_for_room || worker_.stopping || lease_lost_))
      return false;
    auto& timeout = worker_.options.commit_timeout;
    return timeout ? steady::now() < began + *timeout
                   : !std::exchange(was_lost, lease_lost_.load());
  };
  if (completes_batch && on_next_ && !worker_.stopping) {
    auto on_next = std::exchange(on_next_, nullptr);
    auto response = send(commit_and_pop_request(worker_, body), should_retry);
    if (is_transient(response))
      return response;
    if (response.good() && http::is_json(response.body)) {
      json_view whole{response.body};
      auto next = read_batch(worker_, whole["next"]);
      auto result = whole["results"].elements().at(0);
      auto reason = result["reason"].string();
      // This slot may now wait for a long time, so another one gets the batch.
      bool lacks_room = reason == "queue_full" || reason == "storage_full";
      if (lacks_room)
        hand_back(next);
      else
        on_next(std::move(next));
      response.body = std::string{result.text()};
      if (reason != "retry" && !lacks_room)
        return response;
    }
    // The transaction route reports these failures in the form that `commit`
    // handles. The lease keeps a second attempt from committing twice.
  }
  return send({"POST", "/api/v1/transaction", body}, should_retry);
}

row_value ledger::read(const row_id& row) {
  // Loaded even if a write is staged: if a rejected transaction is split, the
  // row's version is needed.
  if (!rows_.contains(row)) {
    auto response =
      send({"POST", "/api/v1/kv",
            fmt::format(R"({{"operations":[{}]}})",
                        kv_operation("get", row.first, row.second).finish())},
           [this](auto&) { return !lease_lost_; });
    if (!response.good()) {
      auto rejection = error_of(response);
      if (is_misconfiguration(rejection))
        worker_.fail(std::make_exception_ptr(rejection));
      if (is_transient(response) || is_misconfiguration(rejection))
        flush(ack_options{ack_status::retry, rejection.what()});
      throw error_of(response);
    }
    auto result = only_result(response);
    stored_row stored;
    if (result["found"].is_true())
      stored = {std::string{result["value"].text()},
                result["version"].integer().value()};
    rows_.emplace(row, std::move(stored));
  }
  auto& stored = rows_.at(row).value;
  auto write = combined_.writes.find(row);
  return write == combined_.writes.end() ? stored
                                         : value_after(stored, write->second);
}

/// A commit that went out while the handler ran may have revealed that others
/// added to a counter which the handler has read.
bool ledger::reads_are_current(const effects& staged) {
  for (auto& [row, seen] : staged.reads)
    if (!rows_.contains(row) || read(row) != seen)
      return false;
  return true;
}

void ledger::finish(effects staged) {
  auto generation = generation_;
  if (!finished_.empty() && !combined_.can_merge(staged))
    flush();
  if (closed_ || generation != generation_ || !reads_are_current(staged))
    return;
  if (finished_.empty())
    oldest_finished_at_ = steady::now();
  combined_.merge(staged);
  finished_.push_back(std::move(staged));
  if (next_index() == messages_.size() || next_index() <= singly_until_ ||
      combined_.commits_alone || steady::now() >= flush_deadline())
    flush();
}

void ledger::flush(const std::optional<ack_options>& last_ack) {
  if (closed_ || (finished_.empty() && !last_ack))
    return;
  auto generation = generation_;
  auto parts = finished_.size() + (last_ack ? 1 : 0);
  auto rejection = commit(combined_, finished_.size(), last_ack);
  if (rejection && parts > 1) {
    // A rejected transaction wrote nothing, so resend its steps separately to
    // find the one that fails.
    rejection.reset();
    while (!rejection && !finished_.empty() && !closed_)
      rejection = commit(finished_.front(), 1, std::nullopt);
    if (!rejection && last_ack && !closed_ && generation == generation_)
      rejection = commit({}, 0, last_ack);
  }
  combined_ = {};
  if (!rejection)
    return;
  auto reason = fmt::format("{} ({})", rejection->what(), rejection->code());
  if (finished_.empty())
    abandon(reason);
  else if (rejection->code() == "queue_full") // not the message's fault
    settle_first({ack_status::retry, reason, full_queue_delay});
  else if (worker_.options.dead_letter_oversized && is_over_limit(*rejection))
    settle_first({ack_status::dlq, reason});
  else
    settle_first(failure_ack(worker_, messages_[committed_], reason));
}

std::optional<error>
ledger::commit(const effects& staged, size_t count,
               const std::optional<ack_options>& last_ack) {
  if (lease_lost_) {
    abandon("the lease could not be renewed");
    return std::nullopt;
  }
  transaction operations;
  for (size_t i = 0; i < count; ++i)
    operations.ack(messages_[committed_ + i]);
  if (last_ack)
    operations.ack(messages_.at(committed_ + count), *last_ack);
  bool use_ensure = worker_.use_ensure;
  auto purposes = build_transaction(staged, rows_, use_ensure, operations);
  // Several steps are split first, so that only the one without room waits.
  auto response = send_commit(
    operations.body(), !last_ack && committed_ + count == messages_.size(),
    operations.ack_count() == 1);
  if (is_queue_full(response))
    return error_of(response);
  bool is_final = !is_transient(response) && http::is_json(response.body);
  auto result = is_final ? json_view{response.body} : json_view{};
  if (response.good() && result["success"].is_true()) {
    record_commit(result, purposes, count, last_ack);
    return std::nullopt;
  }
  auto rejection = error_of(response);
  if (use_ensure && (rejection.code() == "timers_bad_op" ||
                     rejection.code() == "cluster_version")) {
    transaction with_ensure, without_ensure;
    build_transaction(staged, rows_, true, with_ensure);
    build_transaction(staged, rows_, false, without_ensure);
    if (with_ensure.body() != without_ensure.body()) {
      if (worker_.use_ensure.exchange(false))
        worker_.core.log(
          "this broker has no timer operation \"ensure\", so recurring timers "
          "restart whenever they are scheduled");
      return commit(staged, count, last_ack);
    }
  }
  auto kv_index =
    result["failedIndex"].integer().value_or(-1) -
    static_cast<int64_t>(operations.ack_count() + operations.push_count());
  if (is_misconfiguration(rejection)) {
    worker_.fail(std::make_exception_ptr(rejection));
    if (count == 0)
      abandon(rejection.what());
    else
      settle_first({ack_status::retry, rejection.what()});
  } else if (is_transient(response) ||
             (response.good() && rejection.code().empty())) {
    abandon(fmt::format("the outcome of the commit is unknown: {}",
                        rejection.what()));
  } else if (rejection.code() == "rejected_ack") {
    abandon(rejection.what());
  } else if (rejection.code() == "kv_precondition" && kv_index >= 0 &&
             static_cast<size_t>(kv_index) < purposes.size() &&
             purposes[static_cast<size_t>(kv_index)].checks_read) {
    resolve_conflict();
  } else {
    return rejection;
  }
  return std::nullopt;
}

void ledger::record_commit(json_view response,
                           const std::vector<kv_purpose>& purposes,
                           size_t count,
                           const std::optional<ack_options>& last_ack) {
  using kind = worker_event::kind;
  auto results = response["results"].elements();
  bool dead_lettered =
    count < results.size() && results[count]["dlq"].is_true();
  bool wrote_unseen_rows = false;
  for (size_t i = 0; i < count; ++i)
    wrote_unseen_rows =
      wrote_unseen_rows || finished_[i].verbatim.kv_count() > 0;
  closed_ = last_ack || committed_ + count == messages_.size();
  for (size_t i = 0; i < results.size() && !closed_; ++i) {
    auto result = results[i];
    auto index = static_cast<size_t>(result["opIndex"].integer().value_or(-1));
    if (index >= purposes.size() || !purposes[index].writes ||
        result["type"].string() != "kv")
      continue;
    auto& row = purposes[index].row;
    // The value as staged: the broker may print the same JSON differently.
    row_value value;
    for (size_t step = 0; step < count; ++step)
      if (auto write = finished_[step].writes.find(row);
          write != finished_[step].writes.end())
        value = std::holds_alternative<incr_row>(write->second)
                  ? std::string{result["value"].text()}
                  : value_after({}, write->second);
    auto version = value ? result["version"].integer().value() : 0;
    rows_[row] = {std::move(value), version};
  }
  if (wrote_unseen_rows)
    rows_.clear();
  conflicts_ = 0;
  for (size_t i = 0; i < count; ++i) {
    finished_.pop_front();
    worker_.emit({kind::committed, &messages_[committed_++]});
  }
  if (last_ack)
    worker_.emit({dead_lettered || last_ack->status == ack_status::dlq
                    ? kind::dead_lettered
                    : kind::retried,
                  &messages_[committed_], last_ack->status, last_ack->error});
}

void ledger::discard_finished() {
  finished_.clear();
  combined_ = {};
  rows_.clear();
  ++generation_;
}

void ledger::resolve_conflict() {
  const std::string reason = "a row that the step read has changed";
  singly_until_ = std::max(singly_until_, next_index());
  if (!worker_.options.rerun_on_conflict)
    settle_first({ack_status::retry, reason});
  else if (++conflicts_ >= conflicts_max)
    settle_first(
      failure_ack(worker_, messages_[committed_],
                  fmt::format("{}, {} times in a row", reason, conflicts_max)));
  else
    discard_finished();
}

void ledger::settle_first(const ack_options& ack) {
  discard_finished();
  if (auto rejection = commit({}, 0, ack))
    abandon(rejection->what());
}

void ledger::abandon(const std::string& reason) {
  if (std::exchange(closed_, true))
    return;
  discard_finished();
  worker_.emit({worker_event::kind::lease_lost, &messages_[committed_],
                ack_status::retry, reason});
}

} // namespace queen::sdk
