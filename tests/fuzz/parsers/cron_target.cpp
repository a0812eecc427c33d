// Cron lines, and their next runs around both changes of the clocks.

#include "actors/domain/cron.hpp"
#include "config/json/json_text.hpp"
#include "tests/fuzz/parsers/target.hpp"

namespace queen::fuzz {

namespace {

using domain::time_us;

constexpr time_us minute = 60'000'000;

void check_runs(const domain::cron_line& line, const char* start) {
  absl::TimeZone zone;
  expect(absl::LoadTimeZone("Europe/Berlin", &zone), "tzdata is installed");
  auto after = domain::parse_iso(start).value();
  for (int i = 0; i < 3; ++i) {
    auto run = line.next(after, zone);
    if (!run)
      return;
    expect(*run > after && *run % minute == 0,
           "a run is a whole minute in the future");
    expect(line.next(after + (*run - after) / 2, zone) == run &&
             line.next(*run - 1, zone) == run,
           "the next run is the same from any time before it");
    after = *run;
  }
}

void check(const std::string& text) {
  auto line = domain::cron_line::parse(text);
  if (!line)
    return expect(!is_utf8(text) || is_utf8(line.reason().detail),
                  "a rejection has a printable reason");
  ++accepted_inputs;
  check_runs(*line, "2026-03-29T00:40:00Z");
  check_runs(*line, "2026-10-25T00:40:00Z");
}

} // namespace

std::vector<std::string> seeds() {
  return {"*/20 * * * *", "30 2 * * sat-sun", "5,45 1-3/1 25,29 mar-OCT 0-7",
          "0 0 29 2 *", "@hourly"};
}

} // namespace queen::fuzz

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  queen::fuzz::check(queen::fuzz::as_text(data, size));
  return 0;
}
