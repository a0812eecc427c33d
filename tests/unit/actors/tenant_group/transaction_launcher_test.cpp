// How transactions get their coordinators, and in which order they are
// prepared.

#include "tests/unit/actors/tenant_group/slow_node.hpp"

namespace transaction_launcher_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using namespace std::chrono_literals;

TEST_CASE_METHOD(slow_node, "launcher: transactions that name their "
                            "participants in opposite orders do not deadlock") {
  std::vector<std::shared_ptr<port>> requests;
  for (int n = 0; n < 10; ++n) {
    auto command =
      n % 2 == 0 ? pushes("q", {"a", "b"}) : pushes("q", {"b", "a"});
    for (auto& item : command.pushes)
      item.transaction_id = "same";
    send(command, requests.emplace_back(std::make_shared<port>()));
  }
  for (const auto& request : requests)
    CHECK(finish<transaction_reply>(request).reason ==
          (request == requests.front() ? abort_reason::none
                                       : abort_reason::duplicate));
}

TEST_CASE_METHOD(
  slow_node,
  "launcher: the planner's rejection releases the other participants") {
  auto command = pushes("q", {"a", std::string(name_bytes_max + 1, 'x')});
  command.pushes[0].transaction_id = "id";
  CHECK(std::get<transaction_reply>(execute(command)).reason ==
        abort_reason::name_too_long);
  command.pushes.pop_back();
  CHECK(std::get<transaction_reply>(execute(command)).reason ==
        abort_reason::none);
}

TEST_CASE_METHOD(
  slow_node,
  "launcher: a transaction without participants follows earlier entries") {
  begin(pushes("q", {"a"}));
  const auto empty = begin(empty_transaction());
  CHECK_FALSE(empty->reply);
  CHECK(finish<transaction_reply>(empty).reason == abort_reason::none);
}

} // namespace transaction_launcher_test
