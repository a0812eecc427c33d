#include "actors/protocol/format_agreement.hpp"

#include <catch2/catch.hpp>

namespace format_agreement_test {

using namespace queen;
using namespace queen::actors;

namespace {

struct three_nodes {
  format_agreement agreement{1, {2, 0, {}, "0.2.0"}};

  three_nodes() {
    agreement.set_members(0, {{1, {}}, {2, {}}, {3, {false, "", ""}}});
  }
  void announce(raft::node_id from, uint32_t reads) {
    agreement.on_announcement(from, {reads, 0, {}, "0.2.0"});
  }
  std::string rejection(format_level level = 2) const {
    auto read = agreement.check_members(0, level);
    return read ? "" : read.reason().detail;
  }
};

} // namespace

TEST_CASE(
  "a group writes only levels that every member reads, learners included") {
  three_nodes nodes;
  CHECK(nodes.rejection() == "this needs format level 2, and node 2 has not "
                             "announced its format level yet");
  nodes.announce(2, 2);
  nodes.announce(3, 1);
  CHECK(nodes.rejection() ==
        "this needs format level 2, and node 3 reads up to level 1");
  nodes.announce(3, 3);
  CHECK(nodes.rejection().empty());
  CHECK(nodes.rejection(3).find("node 1 reads up to level 2") !=
        std::string::npos);
  CHECK(nodes.agreement.check_node(3, 3));
}

TEST_CASE("an announcement is read by earlier and later versions") {
  domain::uuid cluster;
  cluster.bytes[3] = 7;
  auto bytes = encode(announcement{2, 1, cluster, "0.2.0"});
  for (auto text : {bytes, bytes + "more"}) {
    auto read = decode_announcement(text);
    CHECK(read.reads == 2);
    CHECK(read.holds == 1);
    CHECK(read.cluster == cluster);
    CHECK(read.version == "0.2.0");
  }
  CHECK(decode_announcement("").reads == first_level);
  CHECK(decode_announcement(bytes.substr(0, 1)).reads == 2);
  CHECK(decode_announcement(bytes.substr(0, 1)).holds == 0);
}

TEST_CASE("an announcement without its last fields keeps the others") {
  announcement sent{serving_level, 0, {}, "0.11.0"};
  sent.clocks.boot_id = 5;
  sent.fitness = 2;
  sent.settings = "settings";
  auto bytes = encode(sent);
  bytes.resize(bytes.size() - sent.recovery.bytes.size());
  CHECK(decode_announcement(bytes).settings == "settings");
  bytes.pop_back();
  const auto received = decode_announcement(bytes);
  CHECK(received.settings.empty());
  CHECK(received.fitness == 2);
  CHECK(received.clocks.boot_id == 5);
}

TEST_CASE("a key is accepted once every other member has announced it") {
  queen::actors::announcement with_key;
  with_key.payload_keys = {7, 8};
  const auto received = queen::actors::decode_announcement(encode(with_key));
  queen::actors::format_agreement agreement{1, {}};
  agreement.set_members(0, {{1, {}}, {2, {}}, {3, {}}});
  agreement.on_announcement(2, received);
  CHECK_FALSE(agreement.peers_accept_key(0, 8));
  agreement.on_announcement(3, received);
  CHECK(agreement.peers_accept_key(0, 8));
  CHECK_FALSE(agreement.peers_accept_key(0, 9));
  agreement.on_reconnect(3); // it may have restarted with other keys
  CHECK_FALSE(agreement.peers_accept_key(0, 8));
}

} // namespace format_agreement_test
