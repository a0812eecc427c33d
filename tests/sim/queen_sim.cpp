// The simulator as a tool: runs seeds, and repeats, traces and shrinks the one
// that fails. docs/testing.md has its manual.

#include "tests/sim/run.hpp"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <fstream>
#include <iostream>
#include <map>
#include <sstream>

#include <unistd.h>

namespace {

using namespace queen::sim;

constexpr const char* usage =
  R"(queen_sim: a whole cluster in one thread, by seed

  --seed N            one run (1)
  --seeds A..B        all of these, and a summary
  --trace FILE        a line a message: virtual seconds, node, actor, message
  --first             stop at the first run that fails
  --shrink            look for a smaller run that fails, too

The seed chooses one of these scenarios, unless it is given:
  --workloads         clients under random faults
  --gray              slow and one-way links, small disks and unequal settings
  --archives          incidents around the archive
  --disasters         faults beyond the fault model

These imply --workloads:
  --nodes N           1 to 7; without it, as the seed says
  --workload W,...    which clients; without it, as the seed says:
                      %W
  --faults F,...      what may go wrong: all (default), none, or some of
                      %F
  --modes M,...       without it, as the seed says; none, or some of
                      priorities switches limits liveness upgrade old-data
  --only-faults N,... of the faults that the seed drew, these numbers
  --calls N           how much the clients ask for, roughly (200)
  --steps N           a run that takes more messages than this has failed
  --break B           break a promise on purpose, to see it found:
                      %B
)";

std::string joined(const std::vector<std::string>& words) {
  std::string out;
  for (auto& w : words)
    out += (out.empty() ? "" : " ") + w;
  return out;
}

std::vector<std::string> workload_names() {
  std::vector<std::string> out;
  for (const auto& type : workload_types())
    out.push_back(type.name);
  return out;
}

[[noreturn]] void stop(const std::string& why) {
  std::string text = usage;
  text.replace(text.find("%W"), 2, joined(workload_names()));
  text.replace(text.find("%F"), 2, joined(fault_names()));
  text.replace(text.find("%B"), 2, joined(sabotage_names()));
  std::cerr << text << (why.empty() ? "" : "\n" + why + "\n");
  std::exit(2);
}

std::vector<std::string> split(const std::string& text) {
  std::vector<std::string> out;
  std::istringstream in{text};
  for (std::string word; std::getline(in, word, ',');)
    out.push_back(word);
  return out;
}

uint64_t number(const std::string& text) {
  if (text.empty() || text.find_first_not_of("0123456789") != std::string::npos)
    stop("'" + text + "' is no number");
  return std::stoull(text);
}

size_t place_in(const std::vector<std::string>& names,
                const std::string& word) {
  auto i = std::find(names.begin(), names.end(), word);
  if (i == names.end())
    stop("there is no " + word + " among " + joined(names));
  return static_cast<size_t>(i - names.begin());
}

std::set<fault_kind> faults_of(const std::string& text) {
  if (text == "all")
    return all_faults();
  std::set<fault_kind> out;
  auto& names = fault_names();
  for (auto& word : split(text)) {
    if (word == "none")
      continue;
    out.insert(static_cast<fault_kind>(place_in(names, word)));
  }
  return out;
}

struct arguments {
  uint64_t first = 1, last = 1;
  choice from;
  uint64_t steps = 20'000'000;
  std::string trace;
  sabotage broken = sabotage::none;
  bool shrink = false, first_only = false;
  std::string faults = "all";
};

arguments parse(const std::vector<std::string>& words) {
  arguments out;
  const auto choose = [&](scenario kind, const std::string& option) {
    if (out.from.kind.value_or(kind) != kind)
      stop(option + " conflicts with an option of another scenario");
    out.from.kind = kind;
  };
  for (size_t i = 0; i < words.size(); ++i) {
    auto& name = words[i];
    if (name.starts_with("--") &&
        std::ranges::contains(scenario_names(), name.substr(2))) {
      choose(static_cast<scenario>(place_in(scenario_names(), name.substr(2))),
             name);
      continue;
    }
    if (name == "--shrink" || name == "--first") {
      (name == "--first" ? out.first_only : out.shrink) = true;
      continue;
    }
    if (name == "--help" || i + 1 == words.size())
      stop(name == "--help" ? "" : name + ": what?");
    auto& value = words[++i];
    if (name != "--seed" && name != "--seeds" && name != "--trace")
      choose(scenario::workloads, name);
    if (name == "--seed") {
      out.first = out.last = number(value);
    } else if (name == "--seeds") {
      auto dots = value.find("..");
      if (dots == std::string::npos)
        stop("--seeds takes A..B");
      out.first = number(value.substr(0, dots));
      out.last = number(value.substr(dots + 2));
    } else if (name == "--nodes") {
      out.from.nodes = static_cast<uint32_t>(number(value));
    } else if (name == "--workload") {
      out.from.workloads = split(value);
    } else if (name == "--faults") {
      out.faults = value;
    } else if (name == "--modes") {
      out.from.modes.emplace();
      for (auto& mode : split(value))
        if (mode != "none")
          out.from.modes->insert(mode_names()[place_in(mode_names(), mode)]);
    } else if (name == "--only-faults") {
      for (auto& n : split(value))
        out.from.only_faults.insert(static_cast<uint32_t>(number(n)));
    } else if (name == "--calls") {
      out.from.calls = static_cast<uint32_t>(number(value));
    } else if (name == "--steps") {
      out.steps = number(value);
    } else if (name == "--break") {
      out.broken = static_cast<sabotage>(place_in(sabotage_names(), value));
    } else if (name == "--trace") {
      out.trace = value;
    } else {
      stop("there is no " + name);
    }
  }
  out.from.faults = faults_of(out.faults);
  for (auto& w : out.from.workloads)
    place_in(workload_names(), w);
  return out;
}

void tell(const plan& what, const report& got, const arguments& given) {
  std::cout << text_of(what) << "\n";
  for (auto& w : got.wrong)
    std::cout << "  WRONG at " << w << "\n";
  std::cout << "  repeat: queen_sim " << command_of(what);
  if (what.kind == scenario::workloads)
    std::cout << " --faults " << given.faults;
  std::cout << std::endl; // seen at once in a long run
}

void print_coverage(const std::map<std::string, uint64_t>& runs) {
  std::cout << "runs by scenario, mode and workload:";
  for (const auto& name : full_coverage())
    std::cout << ' ' << name << '='
              << (runs.contains(name) ? runs.at(name) : 0);
  std::cout << '\n';
}

report run_and_report(plan what, const arguments& given, std::ostream* trace) {
  what.steps_max = given.steps;
  what.broken = given.broken;
  auto got = run(what, trace);
  if (given.first == given.last) {
    std::cout << text_of(what) << "\n  " << got.calls << " calls, trace "
              << std::hex << got.trace << std::dec << ", actors at rest:";
    for (auto count : got.actors)
      std::cout << ' ' << count;
    std::cout << "\n";
  }
  if (got.wrong.empty())
    return got;
  tell(what, got, given);
  if (given.shrink) {
    what = shrink(what, [](const plan& less) {
      std::cerr << "still fails: " << less.faults.size() << " faults, "
                << less.workloads.size() << " workloads, " << less.calls
                << " calls, " << less.nodes << " nodes\n";
    });
    tell(what, run(what), given);
  }
  return got;
}

uint64_t running = 0;

// An ENSURE that fails ends the process, and so does a wrong address: say at
// least where.
void aborted(int signal) {
  auto text = "seed " + std::to_string(running) + ": the process aborted\n";
  (void)!write(STDERR_FILENO, text.data(), text.size());
  std::signal(signal, SIG_DFL);
  std::raise(signal);
}

} // namespace

int main(int count, char** words) {
  auto given = parse({words + 1, words + count});
  std::signal(SIGABRT, aborted);
  // A sanitizer has its own handler, which says more.
  struct sigaction before {};
  if (sigaction(SIGSEGV, nullptr, &before) == 0 && before.sa_handler == SIG_DFL)
    std::signal(SIGSEGV, aborted);
  std::ofstream trace;
  if (!given.trace.empty())
    trace.open(given.trace);
  trace << std::unitbuf; // the last line counts when it stops by itself
  auto begun = std::chrono::steady_clock::now();
  uint64_t failed = 0, steps = 0, traces = 0;
  int64_t virtual_us = 0;
  std::map<std::string, uint64_t> runs;
  for (auto seed = given.first; seed <= given.last; ++seed) {
    running = seed;
    auto* lines = trace.is_open() ? &trace : nullptr;
    const auto drawn = draw_plan(seed, given.from);
    for (const auto& name : coverage_of(drawn))
      ++runs[name];
    const auto got = run_and_report(drawn, given, lines);
    steps += got.steps;
    traces = traces * 31 + got.trace;
    virtual_us += got.virtual_us;
    if (got.wrong.empty())
      continue;
    ++failed;
    if (given.first_only)
      break;
  }
  std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
  if (given.first != given.last)
    print_coverage(runs);
  std::cout << given.last - given.first + 1 << " runs, " << failed
            << " failed; " << steps << " steps, "
            << static_cast<double>(virtual_us) / 1e6 << " virtual seconds in "
            << took.count() << " s; traces " << std::hex << traces << "\n";
  return failed ? 1 : 0;
}
