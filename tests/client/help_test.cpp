#include "net/ctl/arguments.hpp"
#include "net/ctl/help.hpp"
#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <fstream>
#include <set>
#include <sstream>

namespace help_test {

using namespace queen::ctl;

namespace {

std::set<std::string> completions_of(const std::vector<std::string>& words) {
  std::set<std::string> out;
  for (auto& entry : complete(words).candidates)
    out.insert(entry.value);
  return out;
}

} // namespace

TEST_CASE("the command table has no duplicate names and no missing help") {
  std::set<std::string> command_names;
  for (auto& cmd : all_commands()) {
    INFO(cmd.name);
    CHECK(command_names.insert(std::string{cmd.name}).second);
    CHECK_FALSE(cmd.help.empty());
    CHECK(cmd.help.back() != '.');
    auto parent = parent_name(cmd);
    if (!parent.empty())
      CHECK(command_names.count(std::string{parent}) == 1);
    for (auto alias : split_words(cmd.aliases))
      CHECK(find_command(parent, alias) == &cmd);
    std::set<std::string> names;
    for (auto list : {&cmd.flags, &common_flags()})
      for (auto& definition : *list) {
        INFO(definition.name);
        CHECK(names.insert(std::string{definition.name}).second);
        CHECK_FALSE(definition.help.empty());
        if (definition.shorthand != 0)
          CHECK(names.insert(std::string(1, definition.shorthand)).second);
      }
  }
}

TEST_CASE("help, manual page and reference cover every command and flag") {
  auto manual = manual_page();
  size_t commands = 0;
  for (size_t position = 0;
       (position = manual.find("\n.SS ", position)) != manual.npos; ++position)
    ++commands;
  auto reference = markdown_reference();
  for (auto& cmd : all_commands()) {
    if (!cmd.run)
      continue;
    INFO(cmd.name);
    auto page = help_page(&cmd);
    for (auto& definition : cmd.flags)
      CHECK(page.find("--" + std::string{definition.name}) != page.npos);
    CHECK(reference.find("`queenctl " + std::string{cmd.name}) !=
          reference.npos);
    --commands;
  }
  CHECK(commands == 0);
}

TEST_CASE("docs/queenctl.md contains the generated reference") {
  std::ifstream in{queen::test::source_dir() + "/docs/queenctl.md"};
  std::ostringstream text;
  text << in.rdbuf();
  // Regenerate it with `queenctl docs`.
  CHECK(text.str().find(markdown_reference()) != std::string::npos);
}

TEST_CASE("completion offers commands, flags and values") {
  CHECK(completions_of({"que"}) == std::set<std::string>{"queue"});
  CHECK(completions_of({"queue", "de"}) ==
        std::set<std::string>{"depth", "describe", "delete"});
  CHECK(completions_of({"pop", "x", "--from-m"}) ==
        std::set<std::string>{"--from-mode"});
  CHECK(completions_of({"pop", "x", "--from-mode", "n"}) ==
        std::set<std::string>{"new", "new-only"});
  CHECK(completions_of({"pop", "x", "--from-mode=a"}) ==
        std::set<std::string>{"all"});
  // bash splits at the equals sign.
  CHECK(completions_of({"pop", "x", "--from-mode", "=", "a"}) ==
        std::set<std::string>{"all"});
  CHECK(complete({"pop", ""}).dynamic_type == flag_type::queue);
  CHECK(complete({"cg", "seek", "billing", ""}).dynamic_type ==
        flag_type::queue);
  CHECK(complete({"pop", "orders", "--cg", ""}).dynamic_type ==
        flag_type::group);
  CHECK(complete({"tx", "-f", ""}).dynamic_type == flag_type::file);
  CHECK(completions_of({"cg", "fl"}) == std::set<std::string>{"flow"});
  CHECK(complete({"cg", "flow", ""}).dynamic_type == flag_type::group);
  CHECK(complete({"cg", "flow", "g", ""}).dynamic_type == flag_type::queue);
  CHECK(complete({"cg", "flow", "g", "q", "-f", ""}).dynamic_type ==
        flag_type::file);
  CHECK(completions_of({"queue", "create", "q", "--max"}) ==
        std::set<std::string>{"--max-stored-bytes"});
  CHECK(complete({"no", "such", ""}).candidates.empty());
}

} // namespace help_test
