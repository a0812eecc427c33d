#include "net/client/ctl/run.hpp"

#include "config/version.hpp"
#include "net/client/ctl/pages.hpp"
#include "net/client/ctl/text.hpp"
#include "net/client/json_checks.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

/// Names that the broker knows, for a completion that must not keep anybody
/// waiting. Throws `stop` when there are none to be had.
std::vector<std::string> names_of(takes kind, job& j) {
  auto how = j.connect_options();
  how.patience = milliseconds{0};
  how.connect.connect_patience = milliseconds{500};
  how.on_wait = nullptr;
  client::request what{"GET", kind == takes::queue ? "/api/v1/resources/queues"
                                                   : "/api/v1/consumer-groups"};
  if (kind == takes::queue)
    what.target += "?stats=cached&fields=name";
  what.patience = milliseconds{1000};
  what.retried = false;
  auto got = j.accept(client::client{how}.call(what));
  auto& rows = kind == takes::queue ? client::list_at(got.body, "queues")
                                    : static_cast<json_value&>(got.body);
  std::vector<std::string> out;
  for (auto& each : rows.GetArray())
    out.push_back(client::text_at(each, "name"));
  std::sort(out.begin(), out.end());
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

/// `queenctl __complete word…`, which the scripts for shells call.
int print_completions(std::vector<std::string> words,
                      const job::environment& variables) {
  auto found = complete(words);
  for (auto& each : found.known)
    fmt::print("{}{}\t{}\n", found.prefix, each.value, each.help);
  if (found.more == takes::file || found.more == takes::folder)
    fmt::print("{}\n", found.more == takes::file ? ":files" : ":folders");
  if (found.more != takes::queue && found.more != takes::group)
    return 0;
  auto begun = words.back();
  if (auto equals = begun.find('='); begun.substr(0, 2) == "--")
    begun = begun.substr(std::min(equals, begun.size() - 1) + 1);
  if (begun == "=")
    begun.clear();
  try {
    // Where to ask may stand in the line, whose last word is not whole.
    words.pop_back();
    arguments in;
    for (size_t i = 0; i + 1 < words.size(); ++i)
      if (one_of(words[i], "--server --context --token --config"))
        in = arguments::read({words[i], words[i + 1]});
    output out{in, {}};
    job j{in, out, variables};
    for (auto& name : names_of(found.more, j))
      if (name == harmless(name) && name.compare(0, begun.size(), begun) == 0)
        fmt::print("{}{}\t\n", found.prefix, name);
  } catch (const std::exception&) {
    return 0; // a completion says nothing
  }
  return 0;
}

int run_command(const arguments& in, const job::environment& variables,
                const output::surroundings& where) {
  if (in.on("version")) {
    fmt::print("queenctl {}\n", version);
    return 0;
  }
  if (!in.what() || !in.what()->run || in.on("help")) {
    auto page = help_page(in.what());
    bool asked = in.on("help") || !in.what();
    std::fwrite(page.data(), 1, page.size(), asked ? stdout : stderr);
    return asked ? 0 : static_cast<int>(exit_code::mistake);
  }
  output out{in, where};
  job j{in, out, variables};
  for (auto& flag : in.overridden_flags())
    out.warn(fmt::format(
      "--{} was given more than once; only the last value is used.", flag));
  auto code = in.what()->run(j);
  out.flush();
  return code;
}

} // namespace

int run(const std::vector<std::string>& line, const job::environment& variables,
        const output::surroundings& where) {
  if (!line.empty() && line[0] == "__complete")
    return print_completions({line.begin() + 1, line.end()}, variables);
  auto complain = [](std::string_view why) {
    std::fflush(stdout);
    fmt::print(stderr, "queenctl: {}\n", harmless_lines(why));
  };
  try {
    for (auto& word : line)
      if (!client::is_utf8(word))
        throw stop{exit_code::mistake, "Arguments are texts in UTF-8."};
    return run_command(arguments::read(line), variables, where);
  } catch (const stop& why) {
    if (why.what()[0] != '\0' && why.code != exit_code::nothing)
      complain(why.what());
    return static_cast<int>(why.code);
  } catch (const std::exception& why) {
    complain(why.what()); // an answer of another shape than agreed
    return static_cast<int>(exit_code::failed);
  }
}

} // namespace queen::ctl
