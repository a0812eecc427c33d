// The worker name and the last error in the cursor row.

#include "tests/unit/actors/lease/leased_group.hpp"

namespace lease_holder_test {

using namespace queen;
using namespace queen::test;

namespace {

struct named_worker_group : group {
  void claim_as(const std::string& worker, bool auto_ack = false) {
    lease_state::claim_grant grant;
    grant.lease_id = lease = uuid_of(++leases);
    grant.from = state.row() ? state.row()->cursor : 0;
    grant.end = grant.from + 2;
    grant.expires_at = now + 60 * second;
    grant.auto_ack = auto_ack;
    grant.worker = worker;
    apply(state.grant(grant).effects);
  }
  void send_ack(const std::string& id, ack_status status,
                const std::string& error) {
    transaction request;
    request.kind = request_kind::ack;
    request.request_id = uuid_of(99);
    request.acks = {ack(id, status, lease)};
    request.acks[0].error = error;
    apply(state.prepare_acks(request, all_of(1), options, now, stored, level)
            .effects);
  }
  const cursor_record& row() const { return *state.row(); }
  uuid lease;
  uint8_t leases = 0;
};

} // namespace

TEST_CASE("the worker's name is stored until the lease ends") {
  named_worker_group g;
  g.claim_as("mailer-3");
  CHECK(g.row().worker == "mailer-3");
  g.send_ack("m0", completed, "");
  CHECK(g.row().worker == "mailer-3"); // m1 is still out
  g.send_ack("m1", completed, "");
  CHECK(g.row().worker.empty());
  g.claim_as("mailer-4", true);
  CHECK(g.row().worker.empty());
}

TEST_CASE("an ack's error is stored while its message is at the cursor") {
  named_worker_group g;
  g.claim_as("a");
  g.send_ack("m0", failed, "timeout");
  CHECK(g.row().last_error == "timeout");
  g.claim_as("b");
  CHECK(g.row().last_error == "timeout");
  g.send_ack("m0", completed, "");
  CHECK(g.row().last_error.empty());
}

TEST_CASE("an error is truncated to 512 bytes at a character boundary") {
  named_worker_group g;
  g.claim_as("a");
  g.send_ack("m0", failed,
             "x" + std::string(255, 'x') + std::string(254, 'y') + "y" + "ü" +
               "z");
  CHECK(g.row().last_error.size() == 511);
}

} // namespace lease_holder_test
