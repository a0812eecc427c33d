// The broker's main function: turns the environment into settings and runs the
// mode that the arguments select.

#include "config/settings.hpp"
#include "net/daemon/check_settings.hpp"
#include "net/daemon/daemon.hpp"
#include "net/daemon/health_probe.hpp"
#include "net/daemon/platform.hpp"
#include "net/daemon/rebuild.hpp"
#include "net/daemon/restore.hpp"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <csignal>

#include <sys/stat.h>
#include <unistd.h>

static queen::config::environment read_environment() {
  queen::config::environment out;
  for (char** variable = environ; *variable; ++variable) {
    const std::string_view text{*variable};
    const auto equals = text.find('=');
    if (equals != std::string_view::npos)
      out.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return out;
}

int main(int argc, char** argv) {
  using namespace queen;
  spdlog::set_default_logger(spdlog::stderr_logger_mt("queend"));
  const std::vector<std::string> arguments{argv + 1, argv + argc};
  const bool replay = net::is_replay_command(arguments);
  const bool check = arguments.size() == 1 && arguments[0] == "--check";
  const bool probe = arguments.size() == 1 && arguments[0] == "--health";
  const bool rebuild = arguments.size() == 1 && arguments[0] == "--rebuild";
  if (!arguments.empty() && !replay && !rebuild && !check && !probe) {
    const auto response = config::respond_to_arguments(arguments);
    std::fputs(response.text.c_str(), response.status == 0 ? stdout : stderr);
    return response.status;
  }
  std::signal(SIGPIPE, SIG_IGN);
  // The front end handles it once it runs. A reload hook that fires during a
  // long boot must not end the process.
  if (arguments.empty())
    std::signal(SIGHUP, SIG_IGN);
  ::umask(0077); // stored data is private to the broker's user
  auto variables = read_environment();
  // These open no port, so the address that an image sets needs no tokens.
  if (rebuild || (replay && arguments[0] != "--fork"))
    variables.erase("QUEEN_BIND_ADDR");
  if (check)
    return net::run_settings_check(variables);
  const auto settings = net::load_settings(variables, net::this_platform());
  if (!settings)
    return net::log_failure(settings.reason());
  if (probe)
    return net::run_health_probe(*settings);
  if (rebuild)
    return net::run_rebuild(*settings);
  return replay ? net::run_replay_command(*settings, arguments, variables)
                : net::run_broker(*settings, variables["NOTIFY_SOCKET"]);
}
