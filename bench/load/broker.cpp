#include "bench/load/broker.hpp"

#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <list>
#include <sstream>
#include <thread>

#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

namespace queen::bench {

namespace {

namespace fs = std::filesystem;

// Flushes of its write cache that the disk below `path` has done.
uint64_t flushes_of(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0)
    return 0;
  std::ifstream in{"/sys/dev/block/" + std::to_string(major(info.st_dev)) +
                   ":" + std::to_string(minor(info.st_dev)) + "/stat"};
  constexpr int flushes = 16; // Documentation/block/stat.rst
  uint64_t value = 0;
  for (int i = 0; i < flushes; ++i)
    in >> value;
  return in ? value : 0;
}

// Some servers are several processes.
std::vector<pid_t> children_of(pid_t pid) {
  auto id = std::to_string(pid);
  std::ifstream in{"/proc/" + id + "/task/" + id + "/children"};
  return {std::istream_iterator<pid_t>{in}, {}};
}

double cpu_seconds_of(pid_t pid) {
  clockid_t clock{};
  timespec used{};
  if (::clock_getcpuclockid(pid, &clock) != 0 ||
      ::clock_gettime(clock, &used) != 0)
    return 0;
  auto seconds =
    static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
  for (auto child : children_of(pid))
    seconds += cpu_seconds_of(child);
  return seconds;
}

/// In bytes. What several processes share counts once.
uint64_t memory_of(pid_t pid, bool is_child = false) {
  const auto children = children_of(pid);
  const auto name = is_child || !children.empty() ? "Pss:" : "Rss:";
  std::ifstream in{"/proc/" + std::to_string(pid) + "/smaps_rollup"};
  uint64_t bytes = 0;
  for (std::string word; in >> word;)
    if (word == name && in >> bytes)
      bytes <<= 10;
  for (auto child : children)
    bytes += memory_of(child, true);
  return bytes;
}

// Bound and not listening: a node may listen there, and no connection of the
// machine gets the port before it does.
uint16_t free_port() {
  static asio::io_context io;
  static std::list<asio::ip::tcp::acceptor> kept;
  auto& port = kept.emplace_back(io, asio::ip::tcp::v4());
  port.set_option(asio::ip::tcp::acceptor::reuse_address(true));
  port.bind({asio::ip::make_address("127.0.0.1"), 0});
  return port.local_endpoint().port();
}

// What is answered there; empty when nobody does.
std::string get(const target& where, const std::string& path) {
  asio::io_context io;
  asio::ip::tcp::socket socket{io};
  boost::system::error_code failed;
  socket.connect({asio::ip::make_address(where.host), where.port}, failed);
  if (failed)
    return {};
  std::string asked =
    "GET " + path + " HTTP/1.1\r\nHost: bench\r\nConnection: close\r\n\r\n";
  asio::write(socket, asio::buffer(asked), failed);
  std::string answer;
  asio::read(socket, asio::dynamic_buffer(answer), failed);
  return answer;
}

} // namespace

broker::broker(std::string binary, const std::string& directory, int nodes)
  : binary_(std::move(binary)),
    data_(directory + "/queen-bench-" + std::to_string(::getpid())) {
  fs::remove_all(data_);
  std::string peers;
  for (int i = 1; i <= nodes; ++i) {
    auto& n = nodes_.emplace_back();
    n.where.port = free_port();
    auto id = std::to_string(i);
    auto port = std::to_string(n.where.port);
    n.environment["PORT"] = port;
    n.environment["QUEEN_BIND_ADDR"] = "127.0.0.1";
    n.environment["QUEEN_RAFT_DIR"] = data_ + "/" + id;
    if (nodes > 1)
      n.environment["QUEEN_RAFT_NODE_ID"] = id;
    peers += (i > 1 ? "," : "") + id +
             "=127.0.0.1:" + std::to_string(free_port()) + "/127.0.0.1:" + port;
  }
  for (auto& n : nodes_) {
    if (nodes > 1)
      n.environment["QUEEN_RAFT_PEERS"] = peers;
    start(n);
  }
  for (auto& n : nodes_)
    wait_ready(n);
  // Which leads in the end, wherever the first election went.
  constexpr int seconds_max = 15;
  for (int i = 0; leader() != 0 && i < seconds_max; ++i)
    std::this_thread::sleep_for(std::chrono::seconds{1});
  // A fresh node writes the next segment of its log first, beside its first
  // calls.
  std::this_thread::sleep_for(std::chrono::seconds{1});
}

broker::broker(target where, pid_t pid, std::string directory)
  : data_(std::move(directory)), nodes_{{std::move(where), pid, {}}} {}

broker::~broker() {
  if (binary_.empty())
    return;
  for (auto& n : nodes_)
    ::kill(n.pid, SIGTERM);
  for (auto& n : nodes_)
    ::waitpid(n.pid, nullptr, 0);
  std::error_code ignored;
  fs::remove_all(data_, ignored);
}

void broker::start(node& which) const {
  fs::create_directories(which.environment.at("QUEEN_RAFT_DIR"));
  which.pid = ::fork();
  if (which.pid != 0)
    return;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL); // a bench that dies leaves no node behind
  ::setenv("LOG_LEVEL", "warn", 0);
  for (auto& [name, value] : which.environment)
    ::setenv(name.c_str(), value.c_str(), 1);
  ::execl(binary_.c_str(), binary_.c_str(), nullptr);
  std::perror(binary_.c_str());
  ::_exit(127);
}

void broker::wait_ready(const node& which) const {
  constexpr int attempts = 6000; // a minute
  for (int i = 0; i < attempts; ++i) {
    if (get(which.where, "/health").find(" 200 ") != std::string::npos)
      return;
    if (::waitpid(which.pid, nullptr, WNOHANG) == which.pid)
      break;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  std::fprintf(stderr, "%s did not come up\n", binary_.c_str());
  std::exit(1);
}

size_t broker::leader() const {
  for (size_t i = 0; i < nodes_.size(); ++i)
    if (get(nodes_[i].where, "/health").find("\"role\":\"leader\"") !=
        std::string::npos)
      return i;
  return 0;
}

std::vector<target> broker::where() const {
  std::vector<target> out;
  for (auto& n : nodes_)
    out.push_back(n.where);
  std::swap(out.front(), out[leader()]);
  return out;
}

std::map<pid_t, broker::thread> broker::threads_of(pid_t pid) {
  std::map<pid_t, thread> out;
  std::error_code gone;
  for (fs::directory_iterator i{"/proc/" + std::to_string(pid) + "/task", gone},
       end;
       !gone && i != end; i.increment(gone)) {
    uint64_t nanoseconds = 0;
    std::ifstream{i->path() / "schedstat"} >> nanoseconds;
    thread one;
    std::getline(std::ifstream{i->path() / "comm"}, one.name);
    // The first thread has the program's name; it serves clients.
    auto id = std::stoi(i->path().filename());
    if (id == pid)
      one.name = "http";
    one.seconds = static_cast<double>(nanoseconds) / 1e9;
    out.emplace(id, std::move(one));
  }
  return out;
}

std::map<std::string, double> broker::lanes() const {
  constexpr std::string_view name = "queen_lane_cpu_seconds_total{lane=\"";
  std::map<std::string, double> out;
  std::istringstream lines{get(nodes_.front().where, "/metrics/prometheus")};
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(name))
      out[line.substr(name.size(), line.find('"', name.size()) - name.size())] =
        std::atof(line.c_str() + line.rfind(' '));
  return out;
}

broker::figures broker::read() const {
  figures out;
  out.threads = threads_of(nodes_.front().pid);
  out.syncs = flushes_of(data_);
  for (auto& n : nodes_) {
    if (n.pid == 0)
      continue;
    auto used = cpu_seconds_of(n.pid);
    out.cpu_seconds += used;
    out.nodes.push_back(used);
    auto base = "/proc/" + std::to_string(n.pid);
    out.resident_bytes += memory_of(n.pid);
    std::ifstream io{base + "/io"};
    std::string word;
    uint64_t value = 0;
    while (io >> word >> value)
      if (word == "write_bytes:")
        out.written_bytes += value;
  }
  return out;
}

} // namespace queen::bench
