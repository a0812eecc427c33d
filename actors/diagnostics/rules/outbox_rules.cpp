#include "actors/diagnostics/rules/outbox_rules.hpp"

#include "actors/diagnostics/rules/wording.hpp"
#include "actors/protocol/events.hpp"

#include <fmt/format.h>

namespace queen::actors::diagnostics {

namespace {

bool is_silent(const outbox_facts& outbox) {
  return outbox.status_age_us >= 30 * domain::second_us;
}

finding outbox_finding(const outbox_facts& outbox, std::string_view title,
                       std::string explanation) {
  finding out;
  out.id = out.outbox = outbox.name;
  out.title = fmt::format("Outbox {}: {}", outbox.name, title);
  out.explanation = std::move(explanation);
  out.actions = {
    {"View the relay's status",
     "GET",
     "/api/v1/kv/queen-outbox/" + path_segment(outbox.name) + "/status",
     "",
     {"outbox", "status", outbox.name}}};
  return out;
}

std::string explain_silence(const facts& input, const outbox_facts& outbox) {
  for (const auto& node : input.nodes)
    if (node.rejects_writes)
      return fmt::format(
        "Its rows wait in the database. Node {} is at its disk limit, and "
        "rejects a relay's rows and status. Free space first.",
        node.id);
  return fmt::format("Its rows wait in the database until \"queenctl outbox "
                     "run\" is started again. If the outbox is no longer used, "
                     "delete the key {} in queen-outbox.",
                     json_string(outbox.name + "/status"));
}

std::string explain_old_rows(const outbox_facts& outbox) {
  if (!outbox.unseen_database.empty())
    return fmt::format(
      "The active relay does not see the rows in {}. If the database has "
      "failed over, stop the relays of the former primary.",
      json_string(outbox.unseen_database));
  if (!outbox.held_queue.empty())
    return fmt::format("Queue {} does not accept the relay's pushes: {}.",
                       json_string(outbox.held_queue), outbox.held_reason);
  return "The relay is not keeping up; check its status and its log.";
}

} // namespace

bool has_outboxes(const facts& input) {
  return !input.outboxes.empty();
}

void find_stopped_relays(const facts& input, std::vector<finding>& out) {
  if (input.is_leaderless())
    return;
  for (const auto& outbox : input.outboxes)
    if (is_silent(outbox)) {
      out.push_back(outbox_finding(outbox, "no relay is reporting",
                                   explain_silence(input, outbox)));
      out.back().since = input.now - outbox.status_age_us;
    } else if (!outbox.oldest_row_age_us) {
      out.push_back(
        outbox_finding(outbox, "the relay cannot use the database",
                       "Last error: " + json_string(outbox.last_error) + "."));
    }
}

void find_old_rows(const facts& input, std::vector<finding>& out) {
  for (const auto& outbox : input.outboxes) {
    const auto age_us = outbox.oldest_row_age_us.value_or(0);
    if (!is_silent(outbox) && age_us >= 60 * domain::second_us)
      out.push_back(outbox_finding(
        outbox, "the oldest row has waited " + format_age(0, age_us),
        explain_old_rows(outbox)));
  }
}

void find_rejected_rows(const facts& input, std::vector<finding>& out) {
  for (const auto& outbox : input.outboxes)
    if (outbox.rejected_rows > 0) {
      out.push_back(outbox_finding(
        outbox, events::pluralize(outbox.rejected_rows, "rejected row"),
        "Rejected rows are not published. With the relay's database settings, "
        "\"queenctl outbox rejected list\" shows their errors; then retry or "
        "delete them."));
      out.back().count = outbox.rejected_rows;
      auto retry = out.back().actions.front();
      retry.text = "With those settings, retry the rows";
      retry.command = {"outbox", "rejected", "retry"};
      retry.flag = "--all";
      out.back().actions.push_back(std::move(retry));
    }
}

} // namespace queen::actors::diagnostics
