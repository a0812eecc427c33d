#include "actors/replication/peer/peer_message_codec.hpp"
#include "raft/membership.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/filled.hpp"
#include "tests/unit/actors/domain/golden.hpp"

namespace raft_bytes_test {

using namespace queen;
using namespace queen::actors;
using domain::samples::hex;

TEST_CASE("Raft messages and state keep their level 1 encoding") {
  golden::values values;
  constexpr size_t kinds = 5; // of level 1
  for (size_t pick = 0; pick < kinds; ++pick)
    values.emplace_back(
      "message-" + std::to_string(pick),
      hex(encode(peer_message{
        3, raft_message{test::filler{pick}.make<raft::message>(), 5}})));
  raft::append_request request;
  auto payload = std::make_shared<const std::string>("payload");
  request.entries = {{3, 8, raft::entry_kind::noop, nullptr},
                     {3, 9, raft::entry_kind::command, payload},
                     {3, 10, raft::entry_kind::members, payload}};
  values.emplace_back(
    "entries", hex(encode(peer_message{3, raft_message{{1, 2, request}, 5}})));
  values.emplace_back("hard_state", hex(raft::encode(raft::hard_state{5, 3})));
  raft::members members{{1, {true, "a:7400", "a:6632"}},
                        {300, {false, "", ""}}};
  values.emplace_back("members", hex(raft::encode(members)));
  golden::check("raft.hex", values);
}

TEST_CASE("a keep-alive keeps its level 10 encoding") {
  CHECK(hex(encode(
          peer_message{3, raft_message{{1, 2, raft::keep_alive{7}}, 5}})) ==
        "0a0300010205070500000000000000");
}

} // namespace raft_bytes_test
