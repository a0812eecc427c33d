// Two ends of one connection on one io context: who gets in, and who does not.

#include "net/peer/peer_connection.hpp"
#include "tests/support/certificates.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <catch2/catch.hpp>

#include <future>
#include <thread>
#include <utility>

namespace peer_connection_test {

using namespace queen;
using namespace queen::net;
using namespace std::chrono_literals;
using tcp = asio::ip::tcp;

namespace {

peer_options node(raft::node_id self, std::string token = "the token") {
  peer_options out;
  out.self = self;
  out.address = "node" + std::to_string(self) + ":7000";
  out.token = std::move(token);
  out.introduction_max = 60s; // a busy machine is no test of it
  return out;
}

struct ends {
  peer_options options[2]; // the dialer's, the acceptor's
  asio::io_context io{1};
  std::shared_ptr<peer_connection> dialer, acceptor;
  std::optional<result<peer_hello>> met[2]; // whom the dialer met, the acceptor

  ends(peer_options dials, peer_options accepts)
    : options{std::move(dials), std::move(accepts)} {
    auto [a, b] = sockets();
    dialer = made(std::move(a), options[0]);
    acceptor = made(std::move(b), options[1]);
  }

  std::pair<tcp::socket, tcp::socket> sockets() {
    tcp::acceptor at{io, {asio::ip::address_v4::loopback(), 0}};
    tcp::socket a{io};
    a.connect(at.local_endpoint());
    return {std::move(a), at.accept()};
  }

  std::shared_ptr<peer_connection> made(tcp::socket socket,
                                        const peer_options& with) {
    std::shared_ptr<asio::ssl::context> tls;
    if (with.tls) {
      auto context = peer_tls_context(*with.tls);
      REQUIRE(context);
      tls = *context;
    }
    return std::make_shared<peer_connection>(std::move(socket), with, tls);
  }

  void introduce(const std::shared_ptr<peer_connection>& who, side as,
                 raft::node_id to) {
    asio::co_spawn(
      io,
      [this, who, as, to]() -> asio::awaitable<void> {
        met[as == side::acceptor] = co_await who->introduce(as, to);
      },
      asio::detached);
  }

  /// Both, as node 1 that looks for node 2.
  ends& introduce() {
    introduce(dialer, side::dialer, 2);
    introduce(acceptor, side::acceptor, 0);
    io.run();
    io.restart();
    REQUIRE(met[0]);
    REQUIRE(met[1]);
    return *this;
  }

  peer_connection::source sent_by_dialer = [] {
    return std::vector<std::string>{};
  };
  peer_connection::sink received;
  peer_connection::alive_sink heard_by_dialer = [](const std::string&) {};

  /// Carries what the three functions above define, until one end closes.
  void exchange() {
    const peer_connection::source nothing = [] {
      return std::vector<std::string>{};
    };
    const peer_connection::alive_sink ignored = [](const std::string&) {};
    asio::co_spawn(io, dialer->carry(sent_by_dialer, received, heard_by_dialer),
                   asio::detached);
    asio::co_spawn(io, acceptor->carry(nothing, received, ignored),
                   asio::detached);
    io.run();
  }

  /// Says nothing, and puts down why it ended.
  void carry(const std::shared_ptr<peer_connection>& who, std::string& why) {
    asio::co_spawn(
      io,
      [who, &why]() -> asio::awaitable<void> {
        peer_connection::source nothing = [] {
          return std::vector<std::string>{};
        };
        peer_connection::sink unused;
        peer_connection::alive_sink told = [](auto&) {};
        why = co_await who->carry(nothing, unused, told);
      },
      asio::detached);
  }

  bool strangers() const { return !*met[0] && !*met[1]; }
  std::string why(side of) const {
    return met[of == side::acceptor]->reason().detail;
  }
};

bool says(const std::string& text, const char* part) {
  INFO(text);
  return text.find(part) != std::string::npos;
}

} // namespace

TEST_CASE("two nodes with the same token know each other") {
  ends pair{node(1), node(2)};
  pair.introduce();
  REQUIRE(*pair.met[0]);
  REQUIRE(*pair.met[1]);
  CHECK((*pair.met[0])->from == 2);
  CHECK((*pair.met[1])->from == 1);
  CHECK((*pair.met[1])->address == "node1:7000");
}

TEST_CASE("a node with another token, or none, does not get in") {
  for (auto token : {"", "the token ", "another"}) {
    ends pair{node(1, token), node(2)};
    CHECK(pair.introduce().strangers());
    CHECK(says(pair.why(side::acceptor), "has a different QUEEN_RAFT_TOKEN"));
    CHECK(says(pair.why(side::dialer), "QUEEN_RAFT_TOKEN"));
  }
}

TEST_CASE("a node that is not the one that was meant does not get in") {
  ends other{node(1), node(3)};
  CHECK(other.introduce().strangers());
  CHECK(says(other.why(side::dialer), "the peer is node 3"));
  ends itself{node(2), node(2)};
  itself.introduce();
  CHECK_FALSE(*itself.met[1]);
  CHECK(
    says(itself.why(side::acceptor), "is node 2 and expected to reach node 2"));
}

TEST_CASE("who sends a proof back to its maker proves nothing") {
  // The acceptor's side is played by hand: it repeats what the dialer says.
  ends pair{node(1), node(2)};
  auto [near, far] = pair.sockets();
  auto dialer = pair.made(std::move(near), pair.options[0]);
  pair.introduce(dialer, side::dialer, 2);
  std::thread echo{[&far = far] {
    boost::system::error_code ec;
    char buffer[1024];
    auto hello = encode(make_hello(2, 1, ""));
    far.read_some(asio::buffer(buffer), ec);
    asio::write(far, asio::buffer(frame_of(frame_kind::hello, hello)), ec);
    auto proof = far.read_some(asio::buffer(buffer), ec);
    asio::write(far, asio::buffer(buffer, proof), ec);
    while (!ec) // until it hangs up
      far.read_some(asio::buffer(buffer), ec);
  }};
  pair.io.run();
  echo.join();
  REQUIRE(pair.met[0]);
  REQUIRE_FALSE(*pair.met[0]);
  CHECK(says(pair.why(side::dialer), "has a different QUEEN_RAFT_TOKEN"));
}

TEST_CASE("who is slow to say who it is, is not waited for") {
  auto hasty = node(2);
  hasty.introduction_max = 20ms;
  ends pair{node(1), hasty};
  pair.introduce(pair.acceptor, side::acceptor, 0);
  pair.io.run();
  REQUIRE(pair.met[1]);
  CHECK(says(pair.why(side::acceptor), "handshake timed out"));
}

TEST_CASE("a node that cannot be reached leaves nothing to wait for") {
  ends pair{node(1), node(2)};
  auto port = tcp::acceptor{pair.io, {asio::ip::address_v4::loopback(), 0}}
                .local_endpoint()
                .port(); // closed again
  auto address = "127.0.0.1:" + std::to_string(port);
  auto dialer = pair.made(tcp::socket{pair.io}, pair.options[0]);
  bool reached = true;
  asio::co_spawn(
    pair.io,
    [&]() -> asio::awaitable<void> {
      host_lookup names{pair.io};
      auto got = co_await dialer->reach(address, names);
      reached = bool{got};
    },
    asio::detached);
  auto begun = std::chrono::steady_clock::now();
  pair.io.run();
  CHECK_FALSE(reached);
  // Well below the limit of an introduction.
  CHECK(std::chrono::steady_clock::now() - begun < 30s);
}

TEST_CASE("an end that falls silent is noticed") {
  auto listener = node(2);
  listener.silence_max = 50ms;
  ends pair{node(1), listener};
  pair.introduce();
  // The dialer's end stays open and says nothing: as if it were stopped.
  std::string why;
  pair.carry(pair.acceptor, why);
  pair.io.run();
  CHECK(says(why, "stopped sending heartbeats"));
}

TEST_CASE("ends that have nothing to say stay connected") {
  auto a = node(1), b = node(2);
  a.silence_max = b.silence_max = 50ms;
  ends pair{a, b};
  pair.introduce();
  std::string why[2];
  asio::steady_timer longer{pair.io, 250ms};
  longer.async_wait([&](auto) { pair.dialer->close("it was long enough"); });
  pair.carry(pair.dialer, why[0]);
  pair.carry(pair.acceptor, why[1]);
  pair.io.run();
  CHECK(why[0] == "it was long enough");
  CHECK_FALSE(why[1].empty());
  CHECK_FALSE(says(why[1], "silent"));
}

TEST_CASE("heartbeats go on while a large message is decoded, and no message "
          "overtakes it") {
  auto sender = node(1), listener = node(2);
  sender.silence_max = 60s;
  listener.silence_max = 250ms;
  ends pair{sender, listener};
  constexpr uint32_t large_bytes = 3 << 20;
  std::vector frames{
    frame_of(frame_kind::peer_message, std::string(large_bytes, 'x')),
    frame_of(frame_kind::peer_message, "x")};
  pair.sent_by_dialer = [&] { return std::exchange(frames, {}); };
  // More heartbeats than the listener waits for a silent peer.
  std::promise<void> enough_heartbeats;
  std::atomic<bool> decoding{false};
  int heartbeats = 0;
  pair.heard_by_dialer = [&](const std::string&) {
    if (decoding && ++heartbeats == 8)
      enough_heartbeats.set_value();
  };
  auto waited = std::future_status::timeout;
  pair.received.decode = [&](const std::string& bytes) {
    if (!decoding.exchange(true))
      waited = enough_heartbeats.get_future().wait_for(60s);
    return actors::peer_message{static_cast<uint32_t>(bytes.size()),
                                actors::forwarded_cancel{}};
  };
  std::vector<uint32_t> sizes;
  pair.received.deliver = [&](const peer_connection::decoded& message) {
    sizes.push_back(message->group);
    return result<void>{};
  };
  pair.introduce().exchange();
  CHECK(waited == std::future_status::ready);
  CHECK(sizes == std::vector<uint32_t>{large_bytes, 1});
}

TEST_CASE("a message that arrives too slowly is reported once") {
  auto sender = node(1), listener = node(2);
  sender.silence_max = 600s;
  listener.silence_max = 250ms;
  listener.slow_message_time = 100ms;
  std::vector<raft::node_id> reported;
  listener.on_slow_message = [&](raft::node_id peer, size_t bytes) {
    CHECK(bytes > 0);
    reported.push_back(peer);
  };
  ends pair{sender, listener};
  // Each heartbeat of the listener releases one more byte.
  std::vector pieces{
    frame_of(frame_kind::peer_message, std::string(100, 'x')).substr(0, 10)};
  pair.sent_by_dialer = [&] { return std::exchange(pieces, {}); };
  int heartbeats = 0;
  pair.heard_by_dialer = [&](const std::string&) {
    if (++heartbeats > 15)
      return;
    pieces.emplace_back("x");
    pair.dialer->wake();
  };
  pair.introduce().exchange();
  CHECK(reported == std::vector<raft::node_id>{1});
}

TEST_CASE("with certificates, both sides are verified against the authority") {
  test::certificates made;
  auto with = [&](raft::node_id self, const std::string& name,
                  const std::string& authority) {
    auto out = node(self);
    out.tls = peer_tls_files{made.cert(name, authority), made.key(name),
                             made.authority(authority)};
    return out;
  };
  auto one = with(1, "one", "ours"), two = with(2, "two", "ours");
  ends known{one, two};
  known.introduce();
  CHECK(*known.met[0]);
  CHECK(*known.met[1]);

  CHECK(ends{with(1, "alien", "theirs"), two}.introduce().strangers());
  CHECK(ends{one, with(2, "alien", "theirs")}.introduce().strangers());
  // Signed by another authority, though it trusts ours.
  auto mixed = one;
  mixed.tls->cert = made.cert("alien", "theirs");
  mixed.tls->key = made.key("alien");
  CHECK(ends{mixed, two}.introduce().strangers());
  CHECK(ends{node(1), two}.introduce().strangers()); // no TLS at all
  // The token counts too.
  auto other_token = one;
  other_token.token = "another";
  CHECK(ends{other_token, two}.introduce().strangers());

  auto missing = *one.tls;
  missing.key = "/nowhere";
  CHECK(says(peer_tls_context(missing).reason().detail, "QUEEN_RAFT_TLS_KEY"));
}

} // namespace peer_connection_test
