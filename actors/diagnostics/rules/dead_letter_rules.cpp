#include "actors/diagnostics/rules/dead_letter_rules.hpp"

#include "actors/diagnostics/rules/wording.hpp"
#include "actors/protocol/events.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

namespace queen::actors::diagnostics {

using namespace domain;

namespace {

using events::pluralize;

/// Empty unless a recorded fact speaks against a replay of these dead letters,
/// or the check could not look for one.
std::string explain_replay_obstacle(const dead_letter_facts& letters) {
  if (letters.inbox_conflicts != 0)
    return " A replay could repeat work: it makes the inbox apply the SQL of a "
           "conflict. Check each dead letter: delete it if the database has "
           "its effect, and replay it only otherwise.";
  if (!letters.has_receiver)
    return " The group no longer reads this queue. Start it again, replay to "
           "all of the queue's groups, or purge the dead letters.";
  if (letters.rewound != 0)
    return " A replay could repeat work: after a seek or a deletion of the "
           "group, it may have received these messages again. Check each dead "
           "letter, and replay or purge it.";
  if (letters.copied != 0)
    return fmt::format(
      " A replay could repeat work: for {} of them, the message has since been "
      "replayed to this group or pushed again. Check each dead letter, and "
      "replay or purge it.",
      letters.copied);
  if (letters.may_be_copied)
    return " A replay could repeat work: the broker does not know whether the "
           "messages have since been replayed to this group or pushed again, "
           "because it could not search all later messages for copies. Check "
           "each dead letter, and replay or purge it.";
  if (letters.not_dead == 0)
    return {};
  return fmt::format(
    " A replay could repeat work: for {} of them, the job has run again, will "
    "run again, or is no longer listed as dead. \"queenctl job retry\" with "
    "--dead skips such jobs. Afterwards, check each remaining dead letter, "
    "and replay or purge it: retention also removes a dead job from the list.",
    letters.not_dead);
}

/// Selects only the alert's dead letters. Other groups have processed these
/// messages, and must not get them again.
action replay_action(const dead_letter_facts& letters, bool is_old,
                     time_us now) {
  // Only the jobs that were examined are known to be dead. An ordered queue
  // must also replay the earlier messages that the scan did not reach.
  const auto period =
    letters.are_jobs ? fmt::format(R"("from":"{}","to":"{}")",
                                   to_iso(letters.first), to_iso(letters.last))
    : is_old         ? fmt::format(R"("to":"{}")", to_iso(letters.last))
                     : fmt::format(R"("from":"{}")", to_iso(now - day));
  return {"Preview a replay", "POST", "/api/v1/dlq/replay",
          fmt::format(R"({{"queue":{},"consumerGroup":{},"signature":{},{},)"
                      R"("dryRun":true}})",
                      json_string(letters.queue), json_string(letters.group),
                      json_string(letters.error), period)};
}

/// A finding without an explanation, which suggests no change.
finding dead_letter_finding(const dead_letter_facts& letters, bool is_old) {
  finding alert;
  alert.id = letters.queue + "/" + letters.group + "/" + letters.error;
  alert.queue = letters.queue;
  alert.group = letters.group;
  alert.count = letters.count;
  alert.since = letters.first;
  alert.title =
    letters.queue + (is_old ? ": at least " : ": ") +
    pluralize(letters.count, is_old ? "old dead letter" : "new dead letter") +
    " from " + group_label(letters.group);
  alert.actions = {{"View the dead letters", "GET",
                    "/api/v1/dlq?queue=" + path_segment(letters.queue) +
                      "&consumerGroup=" + path_segment(letters.group)}};
  return alert;
}

/// One finding for several signatures of a group.
finding other_errors_finding(const std::vector<dead_letter_facts>& signatures,
                             bool is_old) {
  auto sum = std::ranges::max(signatures, {}, &dead_letter_facts::last);
  sum.error = "<other errors>";
  sum.count = 0;
  for (const auto& letters : signatures) {
    sum.count += letters.count;
    sum.first = std::min(sum.first, letters.first);
  }
  auto alert = dead_letter_finding(sum, is_old);
  alert.title += ", with other errors";
  alert.explanation = fmt::format(
    "They have {} different errors, which \"queenctl dlq kinds\" lists. The "
    "newest was {}.",
    signatures.size(), json_string(sum.last_error));
  return alert;
}

/// Returns the signatures that get a finding of their own. Adds one finding for
/// the rarest ones of each group that has over ten.
std::vector<dead_letter_facts>
merge_rare_errors(const std::vector<dead_letter_facts>& all, bool is_old,
                  std::vector<finding>& out) {
  constexpr ptrdiff_t findings_max = 10;
  std::map<std::pair<std::string, std::string>, std::vector<dead_letter_facts>>
    by_group;
  for (const auto& letters : all)
    by_group[{letters.queue, letters.group}].push_back(letters);
  std::vector<dead_letter_facts> kept;
  for (auto& [group, own] : by_group) {
    auto rest = own.end();
    if (std::ssize(own) > findings_max) {
      std::stable_sort(own.begin(), own.end(), [](auto& a, auto& b) {
        return std::pair{b.count, a.first} < std::pair{a.count, b.first};
      });
      rest = own.begin() + findings_max - 1;
      out.push_back(other_errors_finding({rest, own.end()}, is_old));
    }
    kept.insert(kept.end(), own.begin(), rest);
  }
  return kept;
}

template <bool IsOld>
void find_dead_letters(const facts& input, std::vector<finding>& out) {
  for (auto& letters : merge_rare_errors(
         IsOld ? input.old_dead_letters : input.dead_letters, IsOld, out)) {
    auto alert = dead_letter_finding(letters, IsOld);
    alert.explanation =
      fmt::format("{} Last failure: {}.",
                  letters.error.empty() ? "The acks had no error text."
                                        : "Error: \"" + letters.error + "\".",
                  input.now - letters.last < minute
                    ? "just now"
                    : format_age(letters.last, input.now) + " ago");
    // A signature hides numbers, such as an HTTP status.
    if (!letters.last_error.empty() && letters.last_error != letters.error)
      alert.explanation +=
        " Its error was " + json_string(letters.last_error) + ".";
    if (letters.error == "delivery limit")
      alert.explanation +=
        " Their leases expired deliveryLimit times without an ack: the "
        "messages crash or hang their consumer, or need a longer lease.";
    if (letters.queue.starts_with("wf.") &&
        letters.error.contains("unknown signal "))
      alert.explanation +=
        " A replay helps only once the code declares the signal. If its name "
        "was a mistake, delete the dead letter.";
    const auto obstacle = explain_replay_obstacle(letters);
    alert.explanation += obstacle;
    if (obstacle.empty())
      alert.actions.push_back(replay_action(letters, IsOld, input.now));
    // Only a job queue records how each message ended.
    if (obstacle.empty() && !letters.are_jobs)
      alert.explanation +=
        " Replay them only if the group has not completed them in another way, "
        "such as a push with a new transaction id. The broker cannot rule that "
        "out.";
    out.push_back(std::move(alert));
  }
}

} // namespace

bool has_old_dead_letters(const facts& input) {
  return !input.old_dead_letters.empty();
}

void find_new_dead_letters(const facts& input, std::vector<finding>& out) {
  find_dead_letters<false>(input, out);
}

void find_old_dead_letters(const facts& input, std::vector<finding>& out) {
  find_dead_letters<true>(input, out);
}

} // namespace queen::actors::diagnostics
