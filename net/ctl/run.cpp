#include "net/ctl/run.hpp"

#include "config/version.hpp"
#include "net/ctl/help.hpp"
#include "net/ctl/terminal_text.hpp"
#include "net/sdk/cpp/json_checks.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

/// Fetches queue or group names for completion, with short timeouts and no
/// retries. Throws `command_error` on failure.
std::vector<std::string> fetch_names(flag_type kind, command_context& ctx) {
  auto options = ctx.connect_options();
  options.patience = milliseconds{0};
  options.connect.connect_patience = milliseconds{500};
  options.on_wait = nullptr;
  client::request request{"GET", kind == flag_type::queue
                                   ? "/api/v1/resources/queues"
                                   : "/api/v1/consumer-groups"};
  if (kind == flag_type::queue)
    request.target += "?stats=cached&fields=name";
  request.patience = milliseconds{1000};
  request.retried = false;
  auto response = ctx.check_response(client::client{options}.call(request));
  auto& rows = kind == flag_type::queue
                 ? client::list_at(response.body, "queues")
                 : static_cast<json_value&>(response.body);
  std::vector<std::string> out;
  for (auto& row : rows.GetArray())
    out.push_back(client::text_at(row, "name"));
  std::sort(out.begin(), out.end());
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

/// The flags that choose a broker and its credentials, with their values. Bash
/// makes each = and : a word of its own.
std::vector<std::string>
connection_flags(const std::vector<std::string>& words) {
  std::vector<std::string> flags;
  for (size_t i = 0; i < words.size(); ++i) {
    auto flag = words[i];
    if (!contains_word(flag.substr(0, flag.find('=')),
                       "--server --context --token --config --ca-cert"))
      continue;
    if (!flag.contains('=')) {
      if (i + 1 < words.size() && words[i + 1] == "=")
        ++i;
      if (++i == words.size())
        break;
      flag += "=" + words[i];
    }
    for (; i + 2 < words.size() && contains_word(words[i + 1], ": ="); i += 2)
      flag += words[i + 1] + words[i + 2];
    flags.push_back(std::move(flag));
  }
  return flags;
}

/// Implements `queenctl __complete word…`, which the completion scripts call.
int print_completions(std::vector<std::string> words,
                      const command_context::environment& variables) {
  auto found = complete(words);
  for (auto& entry : found.candidates)
    fmt::print("{}{}\t{}\n", found.prefix, entry.value, entry.help);
  if (found.dynamic_type == flag_type::file ||
      found.dynamic_type == flag_type::directory)
    fmt::print("{}\n",
               found.dynamic_type == flag_type::file ? ":files" : ":folders");
  if (found.dynamic_type != flag_type::queue &&
      found.dynamic_type != flag_type::group)
    return 0;
  auto typed_prefix = words.back();
  if (auto equals = typed_prefix.find('='); typed_prefix.substr(0, 2) == "--")
    typed_prefix =
      typed_prefix.substr(std::min(equals, typed_prefix.size() - 1) + 1);
  if (typed_prefix == "=")
    typed_prefix.clear();
  try {
    // The line may contain connection flags. Its last word is incomplete.
    words.pop_back();
    const auto args = arguments::parse(connection_flags(words));
    output out{args, {}};
    command_context ctx{args, out, variables};
    for (auto& name : fetch_names(found.dynamic_type, ctx))
      if (name == escape_for_terminal(name) &&
          name.compare(0, typed_prefix.size(), typed_prefix) == 0)
        fmt::print("{}{}\t\n", found.prefix, name);
  } catch (const std::exception&) {
    return 0; // completion never prints errors
  }
  return 0;
}

int run_command(const arguments& args,
                const command_context::environment& variables,
                const output::terminal_info& terminal) {
  if (args.enabled("version")) {
    fmt::print("queenctl {}\n", version);
    return 0;
  }
  if (!args.selected() || !args.selected()->run || args.enabled("help")) {
    auto page = help_page(args.selected());
    bool help_requested = args.enabled("help") || !args.selected();
    std::fwrite(page.data(), 1, page.size(), help_requested ? stdout : stderr);
    return help_requested ? 0 : static_cast<int>(exit_code::usage_error);
  }
  output out{args, terminal};
  command_context ctx{args, out, variables};
  for (auto& flag : args.overridden_flags())
    out.warn(
      fmt::format("--{} was set more than once; using the last value", flag));
  auto code = args.selected()->run(ctx);
  out.flush();
  return code;
}

} // namespace

int run(const std::vector<std::string>& argv,
        const command_context::environment& variables,
        const output::terminal_info& terminal) {
  if (!argv.empty() && argv[0] == "__complete")
    return print_completions({argv.begin() + 1, argv.end()}, variables);
  auto print_error = [](std::string_view message) {
    std::fflush(stdout);
    fmt::print(stderr, "queenctl: {}\n", escape_multiline(message));
  };
  try {
    for (auto& word : argv)
      if (!client::is_utf8(word))
        throw command_error{exit_code::usage_error,
                            "arguments must be valid UTF-8"};
    return run_command(arguments::parse(argv), variables, terminal);
  } catch (const command_error& failure) {
    if (failure.what()[0] != '\0' && failure.code != exit_code::nothing_to_do)
      print_error(failure.what());
    return static_cast<int>(failure.code);
  } catch (const std::exception& failure) {
    print_error(failure.what()); // for example, an unexpected response shape
    return static_cast<int>(exit_code::failure);
  }
}

} // namespace queen::ctl
