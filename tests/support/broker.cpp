#include "tests/support/broker.hpp"

#include "tests/support/production.hpp"
#include "tests/support/tls_channel.hpp"

#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <catch2/catch.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <list>
#include <thread>

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

namespace queen::test {

namespace asio = boost::asio;
namespace fs = std::filesystem;
using asio::ip::tcp;

rapidjson::Document api_response::json() const {
  rapidjson::Document out;
  out.Parse(body.data(), body.size());
  INFO("status " << status << ", body " << body);
  REQUIRE_FALSE(out.HasParseError());
  return out;
}

struct client::connection {
  asio::io_context io;
  tcp::socket socket{io};
  tcp::endpoint where;
  std::string buffered;
  int patience = 90;
  std::optional<tls_channel> tls;

  bool open() {
    if (socket.is_open())
      return true;
    boost::system::error_code failed;
    socket.connect(where, failed);
    if (failed) {
      socket.close(failed);
      return false;
    }
    socket.set_option(tcp::no_delay(true));
    // A test that waits for ever says nothing: bounded instead.
    timeval limit{patience, 0};
    ::setsockopt(socket.native_handle(), SOL_SOCKET, SO_RCVTIMEO, &limit,
                 sizeof limit);
    if (const auto access = endpoints().find(where.port());
        !access.authority.empty())
      if (!tls.emplace(socket.native_handle(), access.authority).handshake())
        close();
    return socket.is_open();
  }
  void close() {
    boost::system::error_code ignored;
    socket.close(ignored);
    buffered.clear();
    tls.reset();
  }
  bool more() {
    if (tls)
      return tls->read(buffered);
    char piece[65536];
    auto got = ::recv(socket.native_handle(), piece, sizeof piece, 0);
    if (got <= 0)
      return false;
    buffered.append(piece, static_cast<size_t>(got));
    return true;
  }
  api_response read();
};

api_response client::connection::read() {
  api_response out;
  size_t end = 0;
  for (;;) {
    while ((end = buffered.find("\r\n\r\n")) == std::string::npos)
      if (!more())
        return close(), api_response{};
    out = {};
    out.status = std::atoi(buffered.c_str() + 9);
    size_t at = buffered.find("\r\n") + 2;
    while (at < end + 2) {
      auto line_end = buffered.find("\r\n", at);
      auto line = buffered.substr(at, line_end - at);
      auto colon = line.find(':');
      auto name = line.substr(0, colon);
      std::transform(name.begin(), name.end(), name.begin(), ::tolower);
      auto value = line.substr(std::min(line.size(), colon + 1));
      out.headers[name] =
        value.substr(std::min(value.size(), value.find_first_not_of(' ')));
      at = line_end + 2;
    }
    if (out.status != 100)
      break;
    buffered.erase(0, end + 4);
  }
  size_t length = 0;
  if (auto given = out.headers.find("content-length");
      given != out.headers.end())
    length = std::stoull(given->second);
  while (buffered.size() < end + 4 + length)
    if (!more())
      return close(), api_response{};
  out.body = buffered.substr(end + 4, length);
  buffered.erase(0, end + 4 + length);
  if (out.headers["connection"] == "close")
    close();
  return out;
}

client::client(uint16_t port, int timeout_seconds)
  : connection_(new connection) {
  connection_->patience = timeout_seconds;
  connection_->where = {asio::ip::make_address("127.0.0.1"), port};
}
client::~client() = default;
client::client(client&&) noexcept = default;
client& client::operator=(client&&) noexcept = default;

void client::close() {
  connection_->close();
}

void client::send(std::string_view bytes) {
  if (!connection_->open())
    return;
  if (connection_->tls) {
    connection_->tls->write(bytes); // a failure shows when the response is read
    return;
  }
  boost::system::error_code failed;
  asio::write(connection_->socket, asio::buffer(bytes.data(), bytes.size()),
              failed);
}

void client::send_call(std::string_view method, std::string_view path,
                       std::string_view body) {
  send(request(method, path, body, {}));
}

api_response client::raw(std::string_view bytes) {
  send(bytes);
  if (!connection_->socket.is_open()) {
    api_response none;
    none.connected = false;
    return none;
  }
  // An early refusal may close before all was sent; its answer counts.
  return connection_->read();
}

api_response client::call(std::string_view method, std::string_view path,
                          std::string_view body,
                          std::string_view more_headers) {
  return raw(request(method, path, body, more_headers));
}

api_response client::call_with_retry(std::string_view method,
                                     std::string_view path,
                                     std::string_view body,
                                     std::string_view more_headers) {
  constexpr int tries = 100;
  api_response out;
  for (int i = 0; i < tries; ++i) {
    out = call(method, path, body, more_headers);
    if (out.status != 503)
      break;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return out;
}

std::string client::request(std::string_view method, std::string_view path,
                            std::string_view body,
                            std::string_view more_headers) const {
  std::string out;
  out.append(method).append(" ").append(path).append(" HTTP/1.1\r\n");
  out.append("Host: test\r\n").append(more_headers);
  if (const auto access = endpoints().find(connection_->where.port());
      !access.token.empty() &&
      more_headers.find("Authorization:") == more_headers.npos)
    out.append("Authorization: Bearer ").append(access.token).append("\r\n");
  if (!body.empty() || method == "POST" || method == "PUT")
    out.append("Content-Type: application/json\r\nContent-Length: ")
      .append(std::to_string(body.size()))
      .append("\r\n");
  out.append("\r\n").append(body);
  return out;
}

// -- the process --------------------------------------------------------------

// Bound and not listening: a node may listen there, but no connection gets the
// port for its own end while the node is down.
uint16_t free_port() {
  static asio::io_context io;
  static std::list<tcp::acceptor> kept;
  auto& port = kept.emplace_back(io, tcp::v4());
  port.set_option(tcp::acceptor::reuse_address(true));
  port.bind({asio::ip::make_address("127.0.0.1"), 0});
  return port.local_endpoint().port();
}

namespace {

std::string fresh_directory() {
  static std::atomic<int> count{0};
  auto base = std::getenv("QUEEN_TEST_DIR");
  auto out = (base ? fs::path{base} : fs::temp_directory_path()) /
             ("queen-test-" + std::to_string(::getpid()) + "-" +
              std::to_string(++count));
  fs::remove_all(out);
  fs::create_directories(out);
  return out.string();
}

/// All that a node wrote from a sanitizer's first line on.
std::string sanitizer_report(const std::string& output) {
  std::ifstream said{output};
  std::string out;
  for (std::string line; std::getline(said, line);)
    if (!out.empty() || line.find("Sanitizer: ") != std::string::npos ||
        line.find(": runtime error: ") != std::string::npos)
      out += line + "\n";
  return out;
}

} // namespace

std::string broker::built_program() {
  const char* chosen = std::getenv("QUEEND");
  return chosen ? chosen : QUEEND_BINARY;
}

broker::broker(environment more, deferred)
  : environment_(std::move(more)), program_(built_program()),
    directory_(fresh_directory()),
    machine_(test::machine::at((directory_ + "/machine").c_str())) {
  REQUIRE(machine_ != nullptr);
}

broker::broker(environment more) : broker(std::move(more), deferred{}) {
  start();
}

broker::~broker() {
  if (pid_ > 0)
    kill();
  // Tests that kill and start nodes would not notice one that ended over it.
  if (auto report = sanitizer_report(directory_ + "/output"); !report.empty())
    FAIL_CHECK(report);
  std::error_code ignored;
  fs::remove_all(directory_, ignored);
}

pid_t broker::spawn(const std::string& output, environment given) {
  given.insert(environment_.begin(), environment_.end());
  if (auto cores = std::getenv("QUEEN_TEST_CORES"))
    given.emplace("QUEEN_CORES", cores);
  if (production_profile())
    add_production_settings(given);
  auto fixed = given.find("PORT");
  const auto port = fixed == given.end()
                      ? free_port()
                      : static_cast<uint16_t>(std::stoul(fixed->second));
  endpoints().set(port, access_for(given));
  port_ = port;
  given.emplace("LOG_LEVEL", "warn");
  given["PORT"] = std::to_string(port_);
  given["QUEEN_BIND_ADDR"] = "127.0.0.1";
  given["QUEEN_RAFT_DIR"] = directory_ + "/data";
  auto& preloaded = given["LD_PRELOAD"]; // a test's own library comes first
  preloaded += preloaded.empty() ? "" : ":";
  preloaded += WORSE_MACHINE_LIBRARY;
  given["WORSE_MACHINE"] = directory_ + "/machine";
  std::vector<std::string> texts;
  for (auto& [name, value] : given)
    texts.push_back(name + "=" + value);
  // Kept: sanitizers read their options from here. ASan wants to be the first
  // library, and works as the second.
  for (const char* kept :
       {"PATH", "HOME", "UBSAN_OPTIONS", "TSAN_OPTIONS", "LD_LIBRARY_PATH"})
    if (auto value = std::getenv(kept))
      texts.push_back(std::string{kept} + "=" + value);
  auto asan = std::getenv("ASAN_OPTIONS");
  texts.push_back(std::string{"ASAN_OPTIONS="} + (asan ? asan : "") +
                  ":verify_asan_link_order=0");
  std::vector<char*> environment;
  for (auto& t : texts)
    environment.push_back(t.data());
  environment.push_back(nullptr);
  auto pid = ::fork();
  if (pid == 0) {
    auto to = ::open(output.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
    ::dup2(to, 1);
    ::dup2(to, 2);
    ::close_range(3, ~0u, 0); // the test's connections are not the node's
    char* words[] = {program_.data(), nullptr};
    ::execve(program_.c_str(), words, environment.data());
    ::_exit(127);
  }
  return pid;
}

void broker::start() {
  launch();
  wait_until_healthy();
}

void broker::launch() {
  pid_ = spawn(directory_ + "/output", {});
}

void broker::wait_until_healthy() {
  for (int i = 0; i < 6000; ++i) {
    int status = 0;
    if (::waitpid(pid_, &status, WNOHANG) == pid_) {
      pid_ = 0;
      std::ifstream text{directory_ + "/output"};
      FAIL("queend ended at boot: "
           << std::string{std::istreambuf_iterator<char>{text}, {}});
    }
    if (connect().get("/health").status == 200)
      return;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  FAIL("queend did not become healthy");
}

void broker::kill() {
  ::kill(pid_, SIGKILL);
  int status = 0;
  ::waitpid(pid_, &status, 0);
  pid_ = 0;
}

void broker::lose_data() {
  fs::remove_all(directory_ + "/data");
}

int broker::terminate() {
  ::kill(pid_, SIGTERM);
  int status = 0;
  ::waitpid(pid_, &status, 0);
  pid_ = 0;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

std::pair<int, std::string>
broker::start_expecting_failure(const environment& more) {
  auto output = directory_ + "/refused";
  fs::remove(output);
  auto pid = spawn(output, more);
  int status = 0;
  std::string health;
  for (int i = 0; i < 6000 && ::waitpid(pid, &status, WNOHANG) == 0; ++i) {
    auto got = connect().get("/health");
    health = std::move(got.body);
    if (got.status == 200)
      break;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  const bool runs =
    ::kill(pid, SIGKILL) == 0 && ::waitpid(pid, &status, 0) == pid;
  std::ifstream text{output};
  std::string said{std::istreambuf_iterator<char>{text}, {}};
  if (runs)
    FAIL("queend came up where a refusal was expected: " << said << health);
  return {WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status),
          std::move(said)};
}

uint64_t broker::resident_bytes() const {
  std::ifstream statm{"/proc/" + std::to_string(pid_) + "/statm"};
  uint64_t pages = 0, resident = 0;
  statm >> pages >> resident;
  return resident * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

uint64_t scale(const char* name, uint64_t usual) {
  auto given = std::getenv((std::string{"QUEEN_TEST_"} + name).c_str());
  return given ? std::strtoull(given, nullptr, 10) : usual;
}

} // namespace queen::test
