#include "tests/sim/archive_audit.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/node/archive/archive_restore.hpp"
#include "actors/node/archive/wall_time_check.hpp"
#include "actors/node/directory_layout.hpp"
#include "persistence/archive/missing_tail.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/restore_machine.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace queen::sim {

namespace {

// The number is in the id, which stays readable under encryption.
constexpr std::string_view audited_id = "audited-";
// A member notices within this time that it has lost its leader.
constexpr int64_t leader_loss_us = 5 * second / 2;

void add_audited(const persistence::store& store, std::set<uint64_t>& out) {
  const auto blocks = domain::key::appends_of_queue(0).substr(0, 1);
  for (auto rows = domain::scan_prefix(store, blocks); rows->valid();
       rows->next()) {
    const auto bytes = rows->value();
    for (auto at = bytes.find(audited_id); at != std::string_view::npos;
         at = bytes.find(audited_id, at + 1)) {
      uint64_t number = 0;
      std::from_chars(bytes.data() + at + audited_id.size(),
                      bytes.data() + bytes.size(), number);
      out.insert(number);
    }
  }
}

bool is_shipped(const persistence::archive_catalog& catalog, uint32_t group,
                uint64_t number) {
  const auto id = fmt::format("{}{}.", audited_id, number);
  for (const auto& name : catalog.files[group])
    if (const auto contents = catalog.read(group, name))
      for (const auto& entry : contents->entries)
        if (entry.payload->find(id) != std::string::npos)
          return true;
  return false;
}

} // namespace

void archive_audit::on_clock_step(int64_t by_us) {
  if (by_us < 0)
    stepped_back_ = {world_.now_us(), now().wall_us - by_us};
}

archive_audit::moment archive_audit::now() {
  return {world_.now_us(), world_.at_node(1).wall_clock_us()};
}

void archive_audit::start() {
  for (uint32_t group = 0; group < world_.groups(); ++group)
    write(group);
}

client archive_audit::write(uint32_t group) {
  for (;;) {
    co_await world_.sleep(static_cast<int64_t>(world_.random_below(second)));
    if (is_paused_)
      continue;
    const auto number = writes_.size();
    writes_.push_back({group, now(), {}});
    domain::transaction request;
    request.request_id = world_.fresh_uuid();
    request.tenant.bytes[15] = static_cast<uint8_t>(group);
    request.kind = domain::request_kind::push;
    auto& item = request.pushes.emplace_back();
    item.queue = item.partition = "ledger";
    item.message_id = world_.fresh_uuid();
    item.transaction_id = fmt::format("{}{}.", audited_id, number);
    item.payload = domain::slice::own('"' + std::string(300, '.') + '"');
    const auto response = co_await world_.ask(std::move(request));
    if (response.end() == fate::done)
      writes_[number].acknowledged = now();
  }
}

size_t archive_audit::resume() {
  numbers kept;
  for (uint32_t group = 0; group < world_.groups(); ++group)
    add_audited(world_.leader_store(group), kept);
  size_t lost = 0;
  for (size_t number = 0; number < writes_.size(); ++number) {
    auto& record = writes_[number];
    const bool was_abandoned =
      std::exchange(record.is_abandoned, !kept.contains(number));
    if (record.is_abandoned && !was_abandoned &&
        record.acknowledged.true_us != never)
      ++lost;
  }
  cluster_ = to_string(world_.leader_of(0)->node()->cluster());
  first_of_history_ = writes_.size();
  is_paused_ = false;
  return lost;
}

bool archive_audit::served_since(int64_t us) const {
  std::set<uint32_t> groups;
  for (const auto& record : writes_)
    if (record.sent.true_us >= us && record.acknowledged.true_us != never)
      groups.insert(record.group);
  return groups.size() == world_.groups();
}

result<archive_audit::numbers>
archive_audit::restore(const restore_point& point) {
  restore_machine target{world_, bucket_};
  TRY(actors::restore_archive(target.wiring, point.catalog, point.bounds,
                              actors::restore_purpose::recovery, "data"));
  numbers out;
  for (uint32_t group = 0; group < world_.groups(); ++group)
    add_audited(
      **target.wiring.open_store(actors::store_directory("data", group)), out);
  return out;
}

result<void> archive_audit::compare(const numbers& restored,
                                    int64_t complete_until_us) const {
  std::vector<int64_t> ends(world_.groups(), complete_until_us);
  for (const auto number : restored) {
    const auto& record = writes_.at(number);
    if (record.is_abandoned)
      return error{errc::internal,
                   fmt::format("it has the abandoned write {}", number)};
    ends[record.group] = std::max(ends[record.group], record.sent.true_us);
  }
  for (size_t number = 0; number < writes_.size(); ++number)
    if (const auto& record = writes_[number];
        !record.is_abandoned &&
        record.acknowledged.true_us < ends[record.group] &&
        !restored.contains(number))
      return error{errc::internal,
                   fmt::format("it lacks write {}, acknowledged at {} us",
                               number, record.acknowledged.true_us)};
  return {};
}

result<archive_audit::restore_point>
archive_audit::find_restore(int64_t complete_until_us) {
  const auto timelines = TRY(persistence::archive_catalog::open_timelines(
    bucket_, machine::archive_directory, cluster_, [](const auto&) {}));
  std::string problems;
  for (const auto& catalog : timelines) {
    restore_point point{catalog, {}};
    for (uint32_t group = 0; group < catalog.groups(); ++group)
      if (const auto ranges = catalog.ranges(group); !ranges.empty())
        point.bounds.push_back({ranges.back().last});
    const auto restored =
      point.bounds.empty() ? error{errc::not_found, "no base"} : restore(point);
    const auto verdict =
      restored ? compare(*restored, complete_until_us) : restored.reason();
    if (verdict)
      return point;
    problems += fmt::format("[{}: {}; {}]", catalog.timeline,
                            verdict.reason().detail, catalog.describe_ranges());
  }
  return error{errc::not_found, problems};
}

void archive_audit::check_timed_restore(
  const persistence::archive_catalog& catalog) {
  const auto choices = std::min<size_t>(writes_.size() - first_of_history_, 30);
  if (choices == 0)
    return;
  const auto target =
    writes_[writes_.size() - 1 - world_.random_below(choices)].sent;
  const auto bounds = actors::bounds_until(catalog, target.wall_us);
  if (!bounds || !actors::check_wall_time(catalog, target.wall_us))
    return;
  const auto restored = restore({catalog, *bounds});
  const auto precedes = [](const moment& a, const moment& b) {
    return a.true_us < b.true_us &&
           a.wall_us < b.wall_us - 2 * actors::wall_time_tolerance_us;
  };
  // After a step back, a wall time occurs twice. Until the second occurrence is
  // shipped, the archive is that of a site that was lost after the first.
  const bool is_repeated = target.true_us > stepped_back_.true_us &&
                           target.wall_us - second < stepped_back_.wall_us;
  for (auto number = first_of_history_; restored && number < writes_.size();
       ++number) {
    const auto& record = writes_[number];
    const bool is_restored = restored->contains(number);
    if (is_repeated && !is_restored &&
        record.sent.true_us > stepped_back_.true_us &&
        !is_shipped(catalog, record.group, number))
      continue;
    if (is_restored ? precedes(target, record.sent)
                    : precedes(record.acknowledged, target))
      return world_.complain(fmt::format(
        "a restore to {} us {} write {}, sent at {} us", target.true_us,
        is_restored ? "has" : "lacks", number, record.sent.true_us));
  }
}

void archive_audit::check() {
  const auto catalog = persistence::archive_catalog::open(
    bucket_, machine::archive_directory, cluster_, [](const auto&) {});
  if (catalog && !catalog->bases.empty()) {
    if (persistence::check_group_tails(*catalog))
      if (const auto restored =
            restore({*catalog, actors::replay_bounds(catalog->groups())}))
        if (const auto verdict = compare(*restored, 0); !verdict)
          world_.complain("a restore succeeded, but " +
                          verdict.reason().detail);
    check_timed_restore(*catalog);
  }
  // Stricter than the alerts, which also last for an hour after a gap.
  auto unprotected_us = never;
  for (raft::node_id id = 1; id <= world_.nodes(); ++id)
    if (const auto* node = world_.at_node(id).node())
      if (const auto status = node->archive();
          status && status->is_restorable && status->last_error.empty())
        unprotected_us = std::min(unprotected_us, status->unprotected_us);
  if (unprotected_us == never)
    return;
  const auto slack_us = world_.nodes() > 1 ? leader_loss_us : second / 10;
  if (const auto point =
        find_restore(world_.now_us() - unprotected_us - slack_us);
      !point)
    world_.complain(fmt::format("there is no alert and {} us are unprotected, "
                                "but no restore is right: {}",
                                unprotected_us, point.reason().detail));
}

} // namespace queen::sim
