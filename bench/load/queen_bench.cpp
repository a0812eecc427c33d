// Measures a broker: starts one, or takes one that runs, drives it by a
// scenario and prints what it did and what it cost. docs/performance.md has
// results.

#include "bench/load/broker.hpp"
#include "bench/load/redis/scenarios.hpp"
#include "bench/load/report.hpp"
#include "bench/load/scenario.hpp"

#include <fmt/format.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

using namespace queen::bench;

namespace {

struct entry {
  std::string name;
  scenario run;
  std::string what;
  settings defaults = {};
};

const entry scenarios[] = {
  {"guide",
   run_guide,
   "the worker guide's step: ack, once marker, state, receipt and timer",
   {.batch = 1, .partitions = 100000, .seconds = 3}},
  {"steps", run_steps, "ack a batch, push as many and lease the next batch"},
  {"push", run_push, "push batches"},
  {"pop-ack", run_pop_ack, "pop batches and ack them", {.batch = 100}},
  {"redis-guide",
   run_redis_guide,
   "guide on Redis, with --url and --pid",
   {.batch = 1, .partitions = 100000, .seconds = 3}},
  {"redis-steps", run_redis_steps, "steps on Redis, with --url and --pid"},
  {"redis-push", run_redis_push, "push on Redis"},
  {"redis-pop-ack", run_redis_pop_ack, "pop-ack on Redis", {.batch = 100}},
};

struct options {
  std::string binary, directory = "/tmp", json, during;
  std::optional<target> running;
  pid_t pid = 0;
  int runs = 1;
  int nodes = 1;
};

int usage() {
  fmt::print(
    "queen_bench SCENARIO [option value]...\n\n  --broker PATH  queend binary "
    "to start (default: the one from this build)\n  --url URL      use a "
    "running broker, such as http://127.0.0.1:6632;\n                 add "
    "--pid to measure its resource usage too\n  --dir DIR      parent of the "
    "data directories (default /tmp)\n  --nodes N      start a cluster of N "
    "nodes\n  --runs N       run N times, each on a fresh broker, and print "
    "the median\n  --json FILE    append one JSON line per run\n  --during CMD "
    "  shell command to run while the broker, $PID, is measured:\n             "
    "    'exec perf record -g -p $PID -o FILE'\n  --workers, --batch, "
    "--partitions, --bytes, --seconds\n  --steps N      "
    "guide, steps: steps per request, 1 to 64\n  --ack-last 1   steps: "
    "ack only the last message of a batch\n\n");
  for (auto& s : scenarios)
    fmt::print("  {:<16} {}\n", s.name, s.what);
  return 2;
}

// http://host:port
std::optional<target> parse_url(std::string text) {
  constexpr std::string_view scheme = "http://";
  if (text.starts_with(scheme))
    text.erase(0, scheme.size());
  auto colon = text.find(':');
  if (colon == text.npos)
    return std::nullopt;
  return target{text.substr(0, colon),
                static_cast<uint16_t>(std::atoi(text.c_str() + colon + 1))};
}

bool set(const std::string& name, const char* value, settings& s, options& o) {
  if (name == "--broker")
    o.binary = value;
  else if (name == "--url")
    return (o.running = parse_url(value)).has_value();
  else if (name == "--pid")
    o.pid = std::atoi(value);
  else if (name == "--dir")
    o.directory = value;
  else if (name == "--nodes")
    o.nodes = std::max(1, std::atoi(value));
  else if (name == "--runs")
    o.runs = std::max(1, std::atoi(value));
  else if (name == "--json")
    o.json = value;
  else if (name == "--during")
    o.during = value;
  else if (name == "--workers")
    s.workers = std::atoi(value);
  else if (name == "--batch")
    s.batch = std::atoi(value);
  else if (name == "--steps")
    return (s.steps = std::atoi(value)) >= 1 && s.steps <= 64;
  else if (name == "--partitions")
    s.partitions = std::strtoull(value, nullptr, 10);
  else if (name == "--bytes")
    s.payload_bytes = std::atoi(value);
  else if (name == "--seconds")
    s.seconds = std::atof(value);
  else if (name == "--ack-last")
    s.ack_last = std::atoi(value) != 0;
  else
    return false;
  return true;
}

double own_cpu_seconds() {
  rusage used{};
  ::getrusage(RUSAGE_SELF, &used);
  auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
  };
  return seconds(used.ru_utime) + seconds(used.ru_stime);
}

/// A command of the user's, for as long as this lives.
class companion {
public:
  companion(const std::string& command, pid_t broker) : child_(::fork()) {
    if (child_ != 0)
      return;
    ::setenv("PID", std::to_string(broker).c_str(), 1);
    ::execl("/bin/sh", "sh", "-c", command.c_str(), nullptr);
    ::_exit(127);
  }
  ~companion() {
    ::kill(child_, SIGINT);
    ::waitpid(child_, nullptr, 0);
  }

private:
  pid_t child_;
};

/// Until what a preparation left to do is done, a minute at most.
void wait_until_idle(const broker& node) {
  constexpr double idle_share = .02; // of one core
  auto used = node.read().cpu_seconds;
  for (int second = 0; second < 60; ++second) {
    std::this_thread::sleep_for(std::chrono::seconds(1));
    auto now = node.read().cpu_seconds;
    if (now - std::exchange(used, now) < idle_share)
      return;
  }
}

using lanes = std::map<std::string, double>; // seconds

/// By node, where there are several, and by what the first one's threads and
/// lanes do. Each of them has one processor at most, so the busiest bounds the
/// rate.
void add_cpu(figures& to, const broker::figures& before,
             const broker::figures& after, const lanes& lanes_before,
             const lanes& lanes_after, double operations) {
  auto each = [&](double from, double until) {
    return (until - from) * 1e6 / operations;
  };
  for (size_t i = 0; after.nodes.size() > 1 && i < after.nodes.size(); ++i)
    to.emplace_back(fmt::format("node_{}_cpu_us", i + 1),
                    each(before.nodes[i], after.nodes[i]));
  std::map<std::string, double> stages;
  double busiest = 0;
  for (auto& [id, thread] : after.threads) {
    auto known = before.threads.find(id);
    auto used = each(known == before.threads.end() ? 0 : known->second.seconds,
                     thread.seconds);
    stages[thread.name] += used;
    // These take turns with the lanes.
    if (thread.name != "actors")
      busiest = std::max(busiest, used);
  }
  for (auto& [lane, seconds] : lanes_after) {
    auto known = lanes_before.find(lane);
    auto used = each(known == lanes_before.end() ? 0 : known->second, seconds);
    stages["lane " + lane] = used;
    busiest = std::max(busiest, used);
  }
  for (auto& [name, used] : stages)
    if (used >= .5)
      to.emplace_back("cpu_us " + name, used);
  if (busiest > 0)
    to.emplace_back("busiest_allows_per_s", 1e6 / busiest);
}

figures measure(const entry& what, settings s, const options& o) {
  auto node = o.running
                ? std::make_unique<broker>(*o.running, o.pid, o.directory)
                : std::make_unique<broker>(o.binary, o.directory, o.nodes);
  s.nodes = node->where();
  std::optional<companion> beside;
  broker::figures before, after;
  lanes lanes_before, lanes_after;
  double own_before = 0, own_after = 0;
  auto read_lanes = [&] {
    return what.name.starts_with("redis-") ? lanes{} : node->lanes();
  };
  rig watch;
  watch.begin = [&] {
    if (!o.during.empty())
      beside.emplace(o.during, node->pid());
    lanes_before = read_lanes();
    before = node->read();
    own_before = own_cpu_seconds();
  };
  watch.end = [&] {
    after = node->read();
    lanes_after = read_lanes();
    own_after = own_cpu_seconds();
    beside.reset();
  };
  watch.settle = [&] { wait_until_idle(*node); };
  auto out = what.run(s, watch);
  if (out.operations == 0)
    throw std::runtime_error("nothing was done");
  auto operations = static_cast<double>(out.operations);
  auto messages = static_cast<double>(out.messages);
  auto server = after.cpu_seconds - before.cpu_seconds;
  auto own = own_after - own_before;
  auto each = [&](uint64_t from, uint64_t to) {
    return static_cast<double>(to - from) / operations;
  };
  auto& l = out.latency;
  figures all{
    {"rate_per_s", operations / out.seconds},
    {"messages_per_s", messages / out.seconds},
    {"p50_us", static_cast<double>(l.percentile(.5))},
    {"p90_us", static_cast<double>(l.percentile(.9))},
    {"p99_us", static_cast<double>(l.percentile(.99))},
    {"max_us", static_cast<double>(l.max())},
    {"server_cpu_us", server * 1e6 / operations},
    {"server_cpu_us_a_message", server * 1e6 / std::max(1.0, messages)},
    {"generator_cpu_us", own * 1e6 / operations},
    {"generator_share_percent", own * 100 / (own + server)},
    {"resident_mib", static_cast<double>(after.resident_bytes) / 1048576},
    {"disk_bytes", each(before.written_bytes, after.written_bytes)},
    {"disk_syncs", each(before.syncs, after.syncs)},
  };
  add_cpu(all, before, after, lanes_before, lanes_after, operations);
  all.insert(all.end(), out.extra.begin(), out.extra.end());
  return all;
}

int run(const entry& what, const settings& s, const options& o) {
  auto title =
    fmt::format("{} workers={} batch={} partitions={} bytes={}", what.name,
                s.workers, s.batch, s.partitions, s.payload_bytes);
  if (s.steps > 1)
    title += fmt::format(" steps={}", s.steps);
  std::vector<figures> runs;
  for (int i = 0; i < o.runs; ++i) {
    runs.push_back(measure(what, s, o));
    if (!o.json.empty())
      std::ofstream{o.json, std::ios::app} << to_json(title, runs.back());
  }
  print_table(title, runs);
  return 0;
}

} // namespace

int main(int count, char** words) {
  const entry* chosen = nullptr;
  for (auto& s : scenarios)
    if (count > 1 && s.name == words[1])
      chosen = &s;
  if (!chosen || count % 2 != 0)
    return usage();
  settings s = chosen->defaults;
  options o;
  o.binary = std::filesystem::read_symlink("/proc/self/exe").parent_path() /
             "../net/queend";
  for (int i = 2; i < count; i += 2)
    if (!set(words[i], words[i + 1], s, o))
      return usage();
  try {
    return run(*chosen, s, o);
  } catch (const std::exception& reason) {
    fmt::print(stderr, "{}: {}\n", chosen->name, reason.what());
    return 1;
  }
}
