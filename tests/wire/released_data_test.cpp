// The data directories of the frozen releases, and how they are recorded.
//
// The first line of a recording has the values that the fill scripts captured.
// Each further line is [line, status, body] for one question.

#include "tests/support/released.hpp"
#include "tests/wire/corrections.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <cstdlib>
#include <fstream>

namespace released_data_test {

using namespace queen::test;

namespace {

/// The release and all earlier ones, newest first.
std::vector<std::string> releases_up_to(const std::string& release) {
  const auto all = frozen_releases();
  return {std::find(all.rbegin(), all.rend(), release), all.rend()};
}

std::vector<exchange> exchanges_of(const std::string& name) {
  std::vector<exchange> steps;
  for (auto& test_case : read_script(frozen_path(name)).cases)
    steps.insert(steps.end(), test_case.exchanges.begin(),
                 test_case.exchanges.end());
  return steps;
}

broker::environment settings_of(const std::string& release) {
  return read_script(frozen_path(release + "/fill.txt")).environment;
}

struct answered_question {
  std::string release; // whose questions.txt has it
  size_t line = 0;
  api_response response;
};

std::vector<answered_question> ask(const std::string& program,
                                   const std::string& release,
                                   const std::string& archive,
                                   const captured_values& captured) {
  broker node{settings_of(release), broker::deferred{}};
  unpack(archive + ".tar.zst", node.directory());
  node.run(program);
  // The second start reads what the first one has made of the data.
  node.start();
  node.kill();
  node.start();
  auto api = node.connect();
  std::vector<answered_question> answers;
  for (auto& author : releases_up_to(release)) {
    for (auto& step : exchanges_of(author + "/questions.txt")) {
      auto response = send_request(api, step, captured);
      if (response.body.empty())
        response.body = "null";
      answers.push_back({author, step.line, response});
    }
  }
  return answers;
}

rapidjson::Document next_line(std::istream& recording) {
  std::string line;
  std::getline(recording, line);
  rapidjson::Document parsed;
  REQUIRE_FALSE(parsed.Parse(line).HasParseError());
  return parsed;
}

/// Writes one of everything that the release has, and packs the data.
captured_values record_data(const std::string& program,
                            const std::string& release,
                            const std::string& ending,
                            const std::string& archive) {
  broker node{settings_of(release), broker::deferred{}};
  node.run(program);
  node.start();
  auto api = node.connect();
  // A manual clock that is decades ahead resumes at the same time, so nothing
  // in the data expires.
  for (int decade = 0; decade < 4; ++decade)
    REQUIRE(
      api.post("/api/v1/admin/clock", R"({"advanceMs":315360000000})").status ==
      200);
  auto steps = exchanges_of("../golden/v1/data/fill.txt");
  for (auto& author : releases_up_to(release)) {
    auto added = exchanges_of(author + "/fill.txt");
    if (author != release || !archive.starts_with(frozen_path(release)))
      added.pop_back(); // it checks the format level of its own release
    steps.insert(steps.end(), added.begin(), added.end());
  }
  captured_values captured;
  for (auto& step : steps) {
    auto response = send_request(api, step, captured);
    INFO("line " << step.line << ": " << step.path << ": " << response.body);
    REQUIRE(breaking_changes(step, response, captured).empty());
  }
  api.close();
  if (ending == "stopped")
    REQUIRE(node.terminate() == 0);
  else
    node.kill();
  pack(node.directory(), archive);
  return captured;
}

/// Replaces what differs between two runs, such as new ids, with a wildcard.
void keep_stable_part(rapidjson::Value& first, const rapidjson::Value& second) {
  if (first.IsObject()) {
    for (auto& member : first.GetObject())
      keep_stable_part(member.value, second[member.name]);
  } else if (first.IsArray()) {
    REQUIRE(first.Size() == second.Size());
    for (rapidjson::SizeType i = 0; i < first.Size(); ++i)
      keep_stable_part(first[i], second[i]);
  } else if (json_text_of(first) != json_text_of(second)) {
    first.SetString("<any>");
  }
}

} // namespace

TEST_CASE("the data of a release gives the responses of the release",
          "[released]") {
  const std::string release = GENERATE(from_range(frozen_releases()));
  const std::string ending = GENERATE("stopped", "killed");
  INFO(release << ", " << ending);
  const auto archive = frozen_path(release + "/" + ending);
  std::ifstream recording{archive + ".jsonl"};
  const auto values = next_line(recording);
  captured_values captured;
  for (auto& member : values.GetObject())
    captured[member.name.GetString()] = member.value.GetString();
  corrections known{frozen_path(release + "/questions.txt")};
  for (auto& answer :
       ask(broker::built_program(), release, archive, captured)) {
    const auto recorded = next_line(recording);
    REQUIRE(recorded[0].GetUint64() == answer.line);
    exchange step;
    step.status = recorded[1].GetInt();
    step.expected = json_text_of(recorded[2]);
    const auto prefix = answer.release == release ? "" : answer.release + ":";
    captured_values none;
    known.check_covered(prefix + std::to_string(answer.line),
                        breaking_changes(step, answer.response, none));
  }
  CHECK(recording.peek() == std::ifstream::traits_type::eof());
  known.check_all_used();
}

TEST_CASE(
  "data of the program in QUEEN_TEST_FOREIGN gives that program's responses",
  "[.][architectures]") {
  const char* foreign = std::getenv("QUEEN_TEST_FOREIGN");
  REQUIRE(foreign != nullptr);
  const auto release = frozen_releases().back();
  const std::string ending = GENERATE("stopped", "killed");
  const broker scratch{{}, broker::deferred{}};
  const auto archive = scratch.directory() + "/" + ending;
  const auto captured = record_data(foreign, release, ending, archive);
  const auto first = ask(foreign, release, archive, captured);
  const auto second = ask(foreign, release, archive, captured);
  const auto own = ask(broker::built_program(), release, archive, captured);
  for (size_t i = 0; i < first.size(); ++i) {
    INFO(ending << ", " << own[i].release << ", line " << own[i].line);
    auto body = first[i].response.json();
    keep_stable_part(body, second[i].response.json());
    captured_values none;
    CHECK(own[i].response.status == first[i].response.status);
    CHECK(difference(json_text_of(body), own[i].response.body, none) == "");
  }
}

TEST_CASE("record the data of the release in QUEEN_TEST_RECORD",
          "[.][record]") {
  const char* commit = std::getenv("QUEEN_TEST_RECORD");
  REQUIRE(commit != nullptr);
  const std::string release = commit;
  const std::string ending = GENERATE("stopped", "killed");
  const auto program = released_program(release);
  const auto archive = frozen_path(release + "/" + ending);
  const auto captured = record_data(program, release, ending, archive);
  const auto first = ask(program, release, archive, captured);
  const auto second = ask(program, release, archive, captured);
  rapidjson::Document values{rapidjson::kObjectType};
  for (auto& [name, value] : captured)
    values.AddMember(rapidjson::StringRef(name), rapidjson::StringRef(value),
                     values.GetAllocator());
  std::ofstream recording{archive + ".jsonl"};
  recording << json_text_of(values) << '\n';
  for (size_t i = 0; i < first.size(); ++i) {
    auto body = first[i].response.json();
    keep_stable_part(body, second[i].response.json());
    recording << '[' << first[i].line << ',' << first[i].response.status << ','
              << json_text_of(body) << "]\n";
  }
}

} // namespace released_data_test
