#include "net/daemon/backup_schedule.hpp"

#include <catch2/catch.hpp>

namespace backup_schedule_test {

using namespace queen;
using net::backup_schedule;
using names = std::vector<std::string>;

namespace {

auto schedule_of(const std::string& cron, uint64_t keep = 2,
                 const std::string& directory = "/backup/") {
  config::settings settings;
  settings.backup_directory = directory;
  settings.backup_cron = cron;
  settings.backup_keep = keep;
  return backup_schedule::from_settings(settings, 1);
}

domain::time_us day(int number) {
  return *domain::parse_iso("2026-07-0" + std::to_string(number) +
                            "T02:30:00Z");
}

std::string name(int number, int node = 1) {
  return "queen-2026070" + std::to_string(number) + "T023000Z-node" +
         std::to_string(node);
}

persistence::catalog_entry complete(std::string backup,
                                    const std::string& cluster = "ours",
                                    uint64_t node = 1) {
  return {std::move(backup), persistence::backup_manifest{},
          persistence::backup_owner{cluster, node}};
}

persistence::catalog_entry failing(std::string backup, errc code) {
  return {std::move(backup), error{code, ""}};
}

names expired(uint64_t keep, const backup_schedule::catalog& own,
              const std::string& newest, const std::string& corrupt = "") {
  names out;
  const auto schedule = **schedule_of("@daily", keep);
  for (const auto& backup : schedule.expired(
         own, newest, [&](const auto& kept) { return kept.name != corrupt; }))
    out.push_back(backup.name);
  return out;
}

} // namespace

TEST_CASE("scheduled backups are named after their UTC time and their node") {
  const auto schedule = **schedule_of("30 2 * * *");
  CHECK(schedule.directory() == "/backup");
  CHECK(schedule.name_at(day(1) + 999'999) == name(1));
  CHECK(schedule.next_after(day(1)) == day(2));
}

TEST_CASE("an invalid backup schedule names its setting") {
  for (const auto& invalid :
       {schedule_of("61 * * * *"), schedule_of("0 0 30 2 *"),
        schedule_of("@hourly", 2, "")}) {
    REQUIRE_FALSE(invalid);
    CHECK(invalid.reason().detail.starts_with("QUEEN_BACKUP_CRON="));
  }
  CHECK_FALSE(*backup_schedule::from_settings({}, 1));
}

TEST_CASE("only complete, intact backups count towards the number to keep") {
  const backup_schedule::catalog backups{
    complete(name(1)), complete(name(2)),
    failing(name(3), errc::recovery_needed), complete(name(4))};
  CHECK(expired(3, backups, name(4)).empty());
  CHECK(expired(2, backups, name(4)) == names{name(1)});
  CHECK(expired(2, backups, name(4), name(2)).empty());
  CHECK(expired(2, backups, name(4), name(1)) == names{name(1)});
  CHECK(expired(1, backups, name(4)) == names{name(1), name(2)});
}

TEST_CASE("a node owns no foreign, manual or unreadable backup") {
  const auto schedule = **schedule_of("@daily");
  CHECK(schedule.owns(complete(name(1)), "ours", {}));
  for (const auto& backup :
       {complete("monday"), complete(name(1, 2)), complete(name(1, 11)),
        complete(name(1) + ".keep"), complete(name(1), "theirs"),
        complete(name(1), ""), complete(name(1), "ours", 2),
        failing(name(2), errc::io_failed), failing(name(2), errc::damaged),
        failing(name(3), errc::format_newer)}) {
    INFO(backup.name);
    CHECK_FALSE(schedule.owns(backup, "ours", {}));
  }
}

TEST_CASE(
  "a backup dated in the future neither displaces nor delays a new one") {
  const auto schedule = **schedule_of("@daily", 1);
  const backup_schedule::catalog backups{
    complete(name(2)), failing(name(3), errc::damaged), complete(name(9))};
  CHECK(schedule.last_success(backups, day(4)) == day(2));
  CHECK(expired(1, backups, name(2)) == names{name(9)});
}

TEST_CASE("the delay after a failed backup doubles from a minute to an hour") {
  constexpr int64_t minute_us = 60'000'000;
  CHECK(backup_schedule::retry_delay_us(1) == minute_us);
  CHECK(backup_schedule::retry_delay_us(3) == 4 * minute_us);
  CHECK(backup_schedule::retry_delay_us(1000) == 60 * minute_us);
}

} // namespace backup_schedule_test
