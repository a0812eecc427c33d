// Whole networks on loopback, each on its own thread. Tests wait for what must
// happen, never for time to pass.

#include "net/peer/peer_network.hpp"
#include "tests/support/certificates.hpp"

#include "actors/replication/peer/peer_message_codec.hpp"

#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scoped_actor.hpp>
#include <catch2/catch.hpp>
#include <spdlog/spdlog.h>

#include <condition_variable>

namespace peer_network_test {

using namespace queen;
using namespace queen::net;
using namespace std::chrono_literals;
using tcp = asio::ip::tcp;

namespace {

peer_options options_of(raft::node_id self) {
  peer_options out;
  out.self = self;
  out.listen = "127.0.0.1:0";
  out.token = "the token";
  // A busy machine is no test of these.
  out.introduction_max = out.silence_max = 60s;
  return out;
}

class station {
public:
  explicit station(peer_options options) : network(std::move(options)) {
    // As in a node, where the log is set up before any thread begins.
    spdlog::default_logger();
    auto got =
      network.start({[this](auto from, auto peer_message) {
                       std::lock_guard lock{mutex_};
                       messages_.emplace_back(from, std::move(peer_message));
                       changed_.notify_all();
                     },
                     [this](auto with) {
                       std::lock_guard lock{mutex_};
                       ++connected_[with];
                       changed_.notify_all();
                     },
                     [](auto) {},
                     [this](auto from, auto& told) {
                       std::lock_guard lock{mutex_};
                       told_[from] = told;
                       changed_.notify_all();
                     },
                     [this](const error&) {
                       std::lock_guard lock{mutex_};
                       failed_ = true;
                       changed_.notify_all();
                     }});
    REQUIRE(got);
    port = *got;
  }

  ~station() { network.stop(); } // what it calls is gone before it is

  /// As others name it.
  raft::member member() const {
    return {true, "127.0.0.1:" + std::to_string(port), ""};
  }
  void wait_connected(raft::node_id with, int times) {
    wait([&] { return connected_[with] >= times; });
  }
  /// The numbers of so many calls that arrived, in their order.
  std::vector<uint64_t> wait_calls(size_t count) {
    wait([&] { return messages_.size() >= count; });
    std::lock_guard lock{mutex_};
    std::vector<uint64_t> out;
    for (auto& [from, peer_message] : messages_)
      out.push_back(
        std::get<actors::forwarded_cancel>(peer_message.body).request_id);
    return out;
  }

  void wait_failed() {
    wait([&] { return failed_; });
  }
  std::string wait_told(raft::node_id by) {
    wait([&] { return told_.count(by) == 1; });
    std::lock_guard lock{mutex_};
    return told_[by];
  }

  peer_network network;
  uint16_t port = 0;

private:
  template <class Condition>
  void wait(Condition fulfilled) {
    std::unique_lock lock{mutex_};
    REQUIRE(changed_.wait_for(lock, 60s, fulfilled));
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::pair<raft::node_id, actors::peer_message>> messages_;
  std::map<raft::node_id, int> connected_;
  std::map<raft::node_id, std::string> told_;
  bool failed_ = false;
};

actors::post call(uint64_t number) {
  return {{7, actors::forwarded_cancel{number}}};
}

std::vector<uint64_t> numbers(uint64_t end) {
  std::vector<uint64_t> out;
  for (uint64_t i = 0; i < end; ++i)
    out.push_back(i);
  return out;
}

// A connection made by hand, for what no node would do.
struct stranger {
  asio::io_context io{1};
  tcp::socket socket{io};

  explicit stranger(uint16_t port) {
    socket.connect({asio::ip::address_v4::loopback(), port});
  }
  explicit stranger(tcp::acceptor& at) : socket(at.accept()) {}

  void send(std::string_view bytes) {
    boost::system::error_code ec; // it may have been thrown out already
    asio::write(socket, asio::buffer(bytes), ec);
  }
  std::string read_until_closed() {
    std::string all;
    boost::system::error_code ec;
    asio::read(socket, asio::dynamic_buffer(all), ec);
    return all;
  }
};

/// Node 2, which node 1 dials. It reads and writes only when told to.
class scripted_peer {
public:
  raft::member member() const {
    const auto port = acceptor_.local_endpoint().port();
    return {true, "127.0.0.1:" + std::to_string(port), ""};
  }
  /// Performs the handshake, except for its last frame.
  void accept() {
    connection_.emplace(acceptor_);
    const auto theirs = next_body(), mine = encode(make_hello(2, 1, ""));
    connection_->send(frame_of(frame_kind::hello, mine));
    REQUIRE(next_body() == prove("the token", side::dialer, theirs, mine));
    proof_ = prove("the token", side::acceptor, theirs, mine);
  }
  void send_proof() { connection_->send(frame_of(frame_kind::proof, proof_)); }
  /// Returns what arrives until the dialer closes the connection.
  std::string send_wrong_proof() {
    connection_->send(frame_of(frame_kind::proof, "wrong"));
    return std::string{unread_} + connection_->read_until_closed();
  }
  actors::peer_message next_message() {
    auto message = actors::decode_peer_message(
      std::make_shared<const std::string>(next_body()));
    REQUIRE(message);
    return std::move(*message);
  }

private:
  std::string next_body() {
    for (;;) {
      while (auto frame = frames_.take(unread_))
        if (frame->kind != frame_kind::alive)
          return std::move(frame->body);
      REQUIRE_FALSE(frames_.broken());
      unread_ = {buffer_.data(),
                 connection_->socket.read_some(asio::buffer(buffer_))};
    }
  }

  asio::io_context io_;
  tcp::acceptor acceptor_{io_, {asio::ip::address_v4::loopback(), 0}};
  std::optional<stranger> connection_;
  frame_reader frames_{1 << 20};
  std::string buffer_ = std::string(1 << 20, '\0');
  std::string_view unread_;
  std::string proof_;
};

} // namespace

TEST_CASE("messages arrive once and in order, both ways") {
  station one{options_of(1)}, two{options_of(2)};
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto to_two = one.network.link_to(system, 2, two.member());
  auto to_one = two.network.link_to(system, 1, one.member());
  one.wait_connected(2, 2); // it called, and was called
  two.wait_connected(1, 2);
  constexpr uint64_t count = 20000;
  for (uint64_t i = 0; i < count; ++i) {
    caf::anon_send(to_two, call(i));
    caf::anon_send(to_one, call(i));
  }
  CHECK(two.wait_calls(count) == numbers(count));
  CHECK(one.wait_calls(count) == numbers(count));
}

TEST_CASE("a node that nobody named is called back where it says it is") {
  station joiner{options_of(4)}, leader{options_of(1)};
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto back = joiner.network.link_to(system, 1, {});
  auto link = leader.network.link_to(system, 4, joiner.member());
  joiner.wait_connected(1, 2); // it was called, and called back
  caf::anon_send(back, call(0));
  CHECK(leader.wait_calls(1) == numbers(1));
}

TEST_CASE("of two nodes with one id, the one that is not where the others look "
          "for it is told, and says nothing to them") {
  station one{options_of(1)}, two{options_of(2)};
  auto copied = options_of(2);
  copied.address = two.member().raft;
  station twin{copied};
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto link = twin.network.link_to(system, 1, one.member());
  twin.wait_failed();
  auto real = two.network.link_to(system, 1, one.member());
  two.wait_connected(1, 1);
  caf::anon_send(link, call(5));
  caf::anon_send(real, call(0));
  CHECK(one.wait_calls(1) == numbers(1));
}

TEST_CASE("what a node tells with its signs of life arrives, both ways") {
  auto options = options_of(1);
  options.alive = [] { return std::string{"level 2"}; };
  station one{options}, two{options_of(2)};
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto link = one.network.link_to(system, 2, two.member());
  CHECK(two.wait_told(1) == "level 2");
  CHECK(one.wait_told(2).empty());
}

TEST_CASE("a node that comes back is found again") {
  station one{options_of(1)};
  auto again = options_of(2);
  std::optional<station> two{again};
  again.listen = two->member().raft;
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto link = one.network.link_to(system, 2, two->member());
  for (int life = 1; life <= 3; ++life) {
    one.wait_connected(2, life);
    caf::anon_send(link, call(0));
    CHECK(two->wait_calls(1) == numbers(1));
    two.reset();
    two.emplace(again);
  }
}

TEST_CASE("a later link to a node takes the place of the earlier") {
  station one{options_of(1)}, two{options_of(2)}, moved{options_of(2)};
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto before = one.network.link_to(system, 2, two.member());
  one.wait_connected(2, 1);
  auto after = one.network.link_to(system, 2, moved.member());
  one.wait_connected(2, 2);
  caf::anon_send(before, call(5));
  caf::anon_send(after, call(0));
  CHECK(moved.wait_calls(1) == numbers(1));
}

TEST_CASE("strangers are thrown out, and the others notice nothing") {
  auto options = options_of(1);
  options.strangers_max = 2;
  station one{options}, two{options_of(2)};
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto link = two.network.link_to(system, 1, one.member());
  two.wait_connected(1, 1);
  std::mt19937 random{3};
  for (int i = 0; i < 50; ++i) {
    stranger odd{one.port};
    std::string bytes(random() % 3000, '\0');
    for (auto& byte : bytes)
      byte = static_cast<char>(random());
    if (i % 2) // a good start
      bytes = frame_of(frame_kind::hello, encode(make_hello(3, 1, ""))) + bytes;
    odd.send(bytes + std::string(5, '\0')); // no frame has this head
    odd.read_until_closed();
  }
  // Those who say nothing make room for those who come later.
  stranger first{one.port}, second{one.port}, third{one.port};
  CHECK(first.read_until_closed().empty());
  caf::anon_send(link, call(0));
  CHECK(one.wait_calls(1) == numbers(1));
}

TEST_CASE("a message that is posted after the proof awaits the peer's proof") {
  station one{options_of(1)};
  scripted_peer two;
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto link = one.network.link_to(system, 2, two.member());
  two.accept();
  // The peer's repeated request has overtaken its proof; this is the response.
  caf::scoped_actor self{system};
  self->request(link, caf::infinite, call(1))
    .receive([] {}, [](caf::error&) { FAIL("the link is gone"); });
  uint64_t expected = 1;
  SECTION("and is sent if that is right") {}
  SECTION("and is dropped if that is wrong") {
    CHECK(two.send_wrong_proof().empty());
    two.accept();
    expected = 2;
  }
  two.send_proof();
  one.wait_connected(2, 1);
  caf::anon_send(link, call(2));
  const auto first = two.next_message();
  CHECK(std::get<actors::forwarded_cancel>(first.body).request_id == expected);
}

TEST_CASE("a node that does not read costs raft's messages, and no others") {
  auto options = options_of(1);
  options.waiting.raft_bytes = 1 << 20;
  station one{options};
  scripted_peer two;
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto link = one.network.link_to(system, 2, two.member());
  two.accept();
  two.send_proof();
  one.wait_connected(2, 1);

  // Far more than the kernel's buffers take.
  constexpr uint64_t rounds = 1000;
  auto payload =
    std::make_shared<const std::string>(std::string(64 << 10, 'x'));
  caf::scoped_actor self{system};
  for (uint64_t i = 0; i < rounds; ++i) {
    raft::append_request append;
    append.commit = i;
    append.entries = {{1, i, raft::entry_kind::command, payload}};
    caf::anon_send(link,
                   actors::post{{0, actors::raft_message{{1, 2, append}}}});
    self->request(link, caf::infinite, call(i))
      .receive([] {}, [](caf::error&) { FAIL("the link is gone"); });
  }
  std::vector<uint64_t> calls;
  uint64_t appends = 0, last_append = 0;
  while (calls.size() < rounds || last_append + 1 < rounds) {
    auto peer_message = two.next_message();
    if (auto forget =
          std::get_if<actors::forwarded_cancel>(&peer_message.body)) {
      calls.push_back(forget->request_id);
      continue;
    }
    auto& append = std::get<raft::append_request>(
      std::get<actors::raft_message>(peer_message.body).body.body);
    ++appends;
    last_append = append.commit;
  }
  CHECK(calls == numbers(rounds));
  CHECK(appends < rounds);
}

TEST_CASE("what may not be dropped ends the connection when it is too much") {
  auto options = options_of(1);
  options.waiting.reliable_bytes = 1 << 20;
  station one{options}, two{options_of(2)};
  caf::actor_system_config config;
  caf::actor_system system{config};
  auto link = one.network.link_to(system, 2, two.member());
  one.wait_connected(2, 1);
  // Faster than any socket: the queue grows past its limit at some time.
  auto bytes = domain::slice::own(std::string(4 << 20, 'x'));
  for (int i = 0; i < 3; ++i)
    caf::anon_send(
      link, actors::post{{0, actors::snapshot_chunk{1, 2, 3, 4, bytes}}});
  one.wait_connected(2, 2);
}

} // namespace peer_network_test
