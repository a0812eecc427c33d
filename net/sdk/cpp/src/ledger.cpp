#include "net/sdk/cpp/src/ledger.hpp"

#include <fmt/format.h>

#include <utility>

namespace queen::sdk {

namespace {

constexpr milliseconds flush_delay{50};
constexpr milliseconds full_queue_delay{1000};
constexpr milliseconds claimed_row_delay{100};

/// No step of any message could commit.
bool is_misconfiguration(const http::response& response) {
  auto code = response.is_foreign ? "" : error_of(response).code();
  return is_rejection(response, 401) || is_rejection(response, 403) ||
         code == "bad_option" || code == "queue_missing";
}

} // namespace

steady::time_point ledger::flush_deadline() const {
  return finished_.empty() ? steady::time_point::max()
                           : oldest_finished_at_ + flush_delay;
}

bool ledger::prepare_step() {
  if (access_.is_wanted())
    forget_rows(); // the previous holder may change them
  is_in_handler_ = !access_.is_wanted() || access_.acquire();
  reads_ = {steady::now() + worker_.options.timeout};
  return is_in_handler_;
}

stored_row ledger::load(const row_id& row) {
  if (auto marker = read_ahead_.take(row, steady::now()))
    return std::move(*marker);
  std::vector<row_id> predicted;
  if (next_index() >= singly_until_)
    predicted =
      read_ahead_.predict(row, std::span{messages_}.subspan(next_index()));
  auto loaded = load_rows(link_, row, predicted, reads_);
  if (auto* response = std::get_if<http::response>(&loaded)) {
    auto rejection = error_of(*response);
    if (is_misconfiguration(*response))
      worker_.fail(std::make_exception_ptr(rejection));
    if (is_transient(*response) || is_misconfiguration(*response))
      flush(ack_options{ack_status::retry, rejection.what()});
    throw error_of(*response);
  }
  auto& rows = std::get<row_cache>(loaded);
  auto wanted = rows.extract(row);
  read_ahead_.store(std::move(rows), steady::now());
  return std::move(wanted.mapped());
}

void ledger::forget_rows() {
  rows_.clear();
  read_ahead_.clear();
}

row_value ledger::read(const row_id& row) {
  // Loaded even if a write is staged: if a rejected transaction is split, the
  // row's version is needed.
  if (!rows_.contains(row))
    rows_.emplace(row, load(row));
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
      combined_.commits_alone || access_.is_wanted() ||
      steady::now() >= flush_deadline())
    flush();
}

void ledger::fail(const ack_options& ack) {
  auto& input = messages_.at(next_index());
  if (!worker_.options.on_dead_letter)
    return flush(ack);
  // The hook must run for exactly the failure that exhausts the current limit.
  if (ack.status == ack_status::failed && !worker_.refresh_traits())
    return flush(ack_options{ack_status::retry, ack.error, ack.delay});
  if (!worker_.failures(input).dead_letters(input, ack))
    return flush(ack);
  auto generation = generation_;
  flush();
  if (closed_ || generation != generation_)
    return;
  auto began = steady::now();
  reads_ = {began + worker_.options.timeout};
  auto outcome = hook_.run(input, ack.error,
                           [this](const row_id& row) { return read(row); });
  access_.record_run(steady::now() - began);
  if (closed_)
    return;
  if (auto rejection = commit(outcome.staged, 0, outcome.ack))
    settle_first(hook_.failure_ack(input, rejection->what()));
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
    return abandon(reason);
  const auto next = reaction_to(rejection->code(), false);
  if (next == reaction::wait_for_space) // not the message's fault
    return settle_first({ack_status::retry, reason, full_queue_delay});
  discard_finished();
  auto& input = messages_[committed_];
  fail(worker_.options.dead_letter_oversized && next == reaction::unprocessable
         ? worker_.failures(input).unprocessable(input, reason)
         : worker_.failures(input).rejected(input, rejection->code(), reason));
}

std::optional<error>
ledger::commit(const effects& staged, size_t count,
               const std::optional<ack_options>& last_ack) {
  if (link_.lease_lost) {
    abandon("the lease could not be renewed");
    return std::nullopt;
  }
  if (auto row = access_.blocked_write(staged)) {
    resolve_conflict(*row, false);
    return std::nullopt;
  }
  transaction operations;
  for (size_t i = 0; i < count; ++i)
    operations.ack(messages_[committed_ + i]);
  if (last_ack)
    operations.ack(messages_.at(committed_ + count), *last_ack);
  auto purposes = build_transaction(staged, rows_, operations);
  access_.add_claim_checks(staged, operations, purposes);
  commit_plan plan{messages_[committed_],
                   (last_ack || committed_ + count == messages_.size()) &&
                     !is_in_handler_ && !hook_.has_abandoned_call()};
  // Several steps are split first, so that only the one without room waits.
  if (operations.ack_count() == 1)
    plan.on_wait_for_room = [this] {
      // The consumer of that queue may need the same rows to make room.
      access_.release();
      link_.on_wait_for_room();
    };
  auto response = sender_.send(operations, plan);
  auto result = is_transient(response) || response.is_foreign
                  ? json_view{}
                  : json_view{response.body};
  if (response.good() && result["success"].is_true()) {
    access_.record_commit(staged);
    record_commit(result, purposes, count, last_ack);
    return std::nullopt;
  }
  auto kv_index =
    static_cast<size_t>(result["failedIndex"].integer().value_or(-1)) -
    operations.ack_count() - operations.push_count();
  bool is_lost = result["reason"].string() == "kv_precondition" &&
                 kv_index < purposes.size();
  return handle_rejection(response, is_lost ? &purposes[kv_index] : nullptr,
                          count > 0 || operations.kv_count() > 0 ||
                            operations.push_count() > 0 ||
                            operations.timer_count() > 0);
}

std::optional<error> ledger::handle_rejection(const http::response& response,
                                              const kv_purpose* lost_condition,
                                              bool has_effects) {
  auto rejection = error_of(response);
  auto hand_back = [&] {
    ack_options ack{ack_status::retry, rejection.what()};
    if (is_queue_full(response))
      ack.delay = full_queue_delay;
    has_effects ? settle_first(ack) : abandon(rejection.what());
  };
  const auto next = reaction_to(
    rejection.code(), lost_condition && (lost_condition->checks_read ||
                                         lost_condition->checks_claim));
  if (next == reaction::drop_lease) {
    abandon(rejection.what());
  } else if ((is_transient(response) && !is_queue_full(response)) ||
             (response.good() && rejection.code().empty())) {
    abandon(fmt::format("the outcome of the commit is unknown: {}",
                        rejection.what()));
  } else if (response.may_have_applied) {
    // An earlier attempt may still arrive, and only the end of the lease keeps
    // it from committing beside a rebuilt one.
    hand_back();
  } else if (is_misconfiguration(response)) {
    worker_.fail(std::make_exception_ptr(rejection));
    hand_back();
  } else if (next == reaction::rerun) {
    resolve_conflict(lost_condition->row, lost_condition->checks_claim);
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
    response["deadLettered"].integer() > 0 || // the short form of a step
    (count < results.size() && results[count]["dlq"].is_true());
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
    forget_rows();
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
  forget_rows();
  ++generation_;
}

void ledger::resolve_conflict(const row_id& row, bool is_claimed) {
  if (!worker_.options.rerun_on_conflict)
    return settle_first(
      {ack_status::retry, "a row that the step uses is contended",
       is_claimed ? std::optional{claimed_row_delay} : std::nullopt});
  singly_until_ = std::max(singly_until_, next_index());
  access_.record_conflict(row, is_claimed);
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
  access_.release();
  // The other partitions of the lease would keep this one from expiring.
  if (!link_.lease_lost)
    link_.try_send(hand_back_request(messages_[committed_]));
  worker_.emit({worker_event::kind::lease_lost, &messages_[committed_],
                ack_status::retry, reason});
}

} // namespace queen::sdk
