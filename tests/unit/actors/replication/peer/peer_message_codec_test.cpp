#include "actors/domain/call_codec.hpp"
#include "actors/replication/peer/peer_message_codec.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/filled.hpp"
#include "tests/unit/actors/domain/golden.hpp"

namespace peer_message_codec_test {

using namespace queen;
using namespace queen::actors;

namespace {

// The product of the variants' sizes, so that the picks cover every combination
// of alternatives.
constexpr size_t picks = 9 * 25 * 30 * 5;
static_assert(std::variant_size_v<decltype(peer_message::body)> == 9);
static_assert(std::variant_size_v<domain::reply> == 25);
static_assert(std::variant_size_v<domain::command> == 30);

auto shared(std::string bytes) {
  return std::make_shared<const std::string>(std::move(bytes));
}

// Clears the fields that later levels added.
domain::command at_first_level(domain::command value) {
  if (auto step = std::get_if<domain::transaction>(&value)) {
    step->explain = false;
    step->key_id = {};
    step->fingerprint = 0;
    step->removed.clear();
  }
  return value;
}
domain::reply at_first_level(domain::reply value) {
  if (auto step = std::get_if<domain::transaction_reply>(&value)) {
    step->votes.clear();
    step->first_request_id = {};
  }
  return value;
}
peer_message at_first_level(peer_message value) {
  if (auto call = std::get_if<forwarded_request>(&value.body))
    call->command =
      std::make_shared<const domain::command>(at_first_level(*call->command));
  if (auto response = std::get_if<forwarded_response>(&value.body))
    response->reply = at_first_level(response->reply);
  return value;
}

} // namespace

TEST_CASE("messages, commands and replies keep their level 1 encoding") {
  golden::values values;
  auto add = [&]<class Value>(const char* name, Value value) {
    values.emplace_back(
      name + std::to_string(values.size()),
      domain::samples::hex(encode(at_first_level(std::move(value)))));
  };
  for (size_t pick = 0; pick < 7; ++pick)
    add("message-", test::filler{pick, first_level}.make<peer_message>());
  for (size_t pick = 0; pick < 13; ++pick)
    add("command-", test::filler{pick, first_level}.make<domain::command>());
  for (size_t pick = 0; pick < 14; ++pick)
    add("reply-", test::filler{pick, first_level}.make<domain::reply>());
  golden::check("peer_messages.hex", values);
}

TEST_CASE("every field of every message survives a round trip") {
  for (size_t pick = 0; pick < picks; ++pick) {
    test::filler from{pick};
    auto sent = from.make<peer_message>();
    auto decoded = decode_peer_message(shared(encode(sent)));
    INFO("pick " << pick);
    REQUIRE(decoded);
    REQUIRE(test::same(*decoded, sent));
  }
}

TEST_CASE("commands and replies survive a round trip on their own") {
  for (size_t pick = 0; pick < 23; ++pick) {
    test::filler commands{pick}, replies{pick};
    auto command = commands.make<domain::command>();
    auto reply = replies.make<domain::reply>();
    auto same_command = domain::decode_whole<domain::command>(
      shared(encode(command)), "a command");
    auto same_reply = domain::decode_reply(shared(encode(reply)));
    REQUIRE(same_command);
    REQUIRE(same_reply);
    REQUIRE(test::same(*same_command, command));
    REQUIRE(test::same(*same_reply, reply));
  }
}

TEST_CASE("an entry without a payload stays without one") {
  raft::append_request request;
  request.entries = {{3, 8, raft::entry_kind::noop, nullptr},
                     {3, 9, raft::entry_kind::command, shared("")}};
  auto decoded = decode_peer_message(shared(
    encode(peer_message{1, raft_message{{1, 2, std::move(request)}, 5}})));
  REQUIRE(decoded);
  auto& entries = std::get<raft::append_request>(
                    std::get<raft_message>(decoded->body).body.body)
                    .entries;
  REQUIRE(entries.size() == 2);
  REQUIRE(entries[0].payload == nullptr);
  REQUIRE(entries[1].payload != nullptr);
}

TEST_CASE("decoded payloads refer into the received bytes") {
  auto bytes = shared(encode(peer_message{
    0, snapshot_chunk{1, 2, 3, 4, domain::slice::own("a long file")}}));
  auto decoded = decode_peer_message(bytes);
  REQUIRE(decoded);
  auto& chunk = std::get<snapshot_chunk>(decoded->body);
  REQUIRE(chunk.bytes.owner == bytes);
  REQUIRE(chunk.bytes.view.data() >= bytes->data());
  REQUIRE(chunk.bytes.view.data() < bytes->data() + bytes->size());
}

TEST_CASE("a truncated message is rejected as damaged") {
  for (size_t pick = 0; pick < 9 * 15; ++pick) {
    auto encoded = encode(test::filler{pick}.make<peer_message>());
    for (size_t size = 0; size < encoded.size(); ++size) {
      auto decoded = decode_peer_message(shared(encoded.substr(0, size)));
      INFO("pick " << pick << " cut to " << size << " of " << encoded.size());
      REQUIRE_FALSE(decoded);
      REQUIRE(decoded.reason().code == errc::damaged);
    }
    REQUIRE_FALSE(decode_peer_message(shared(encoded + "x")));
  }
}

namespace {

auto newer(std::string bytes, size_t at) {
  bytes[at] = newest_level + 1;
  return shared(std::move(bytes));
}

} // namespace

TEST_CASE("a message or reply of a newer level fails with format_newer") {
  auto decoded =
    decode_peer_message(newer(encode(peer_message{1, forwarded_cancel{7}}), 0));
  REQUIRE_FALSE(decoded);
  REQUIRE(decoded.reason().code == errc::format_newer);
  auto reply = domain::decode_reply(newer(encode(domain::reply{}), 0));
  REQUIRE_FALSE(reply);
  REQUIRE(reply.reason().code == errc::format_newer);
}

TEST_CASE(
  "an unreadable forwarded request or response still has its request id") {
  auto call = std::make_shared<const domain::command>(domain::list_queues{});
  // level, group, kind, request id, retry flag, then the command with its own
  // level
  auto request = decode_peer_message(
    newer(encode(peer_message{1, forwarded_request{7, true, call}}), 5));
  REQUIRE(request);
  CHECK(std::get<forwarded_request>(request->body).request_id == 7);
  CHECK(std::get<forwarded_request>(request->body).command == nullptr);
  auto decoded_response = decode_peer_message(
    newer(encode(peer_message{1, forwarded_response{7, {}}}), 4));
  REQUIRE(decoded_response);
  auto& response = std::get<forwarded_response>(decoded_response->body);
  CHECK(response.request_id == 7);
  CHECK(std::get<error>(response.reply).code == errc::cluster_version);
}

TEST_CASE("a huge count without elements allocates nothing") {
  // level, group, offer, snapshot number, term, index, then the largest file
  // count
  std::string bytes{1, 0, 4, 1, 1, 1};
  bytes += std::string(9, '\xff') + '\x01';
  auto decoded = decode_peer_message(shared(bytes));
  REQUIRE_FALSE(decoded);
  REQUIRE(decoded.reason().code == errc::damaged);
}

} // namespace peer_message_codec_test
