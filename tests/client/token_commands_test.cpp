// `token create` and `whoami`, against a broker that requires tokens.

#include "tests/client/shared_node.hpp"

#include <fstream>

namespace token_commands_test {

using namespace queen::test;
using Catch::Contains;

const std::string secret = "a secret of at least thirty-two bytes";

TEST_CASE("a created token has its role and scope, and whoami shows them") {
  broker node{{{"JWT_SECRET", secret}}};
  queenctl_runner queenctl{node.port()};
  const auto file = queenctl.home() + "/secret";
  std::ofstream{file} << secret << "\r\n";
  auto token = require_success(queenctl({"token", "create", "--sub", "billing",
                                         "--role", "read-write", "--queue",
                                         "orders.*", "--secret-file", file}))
                 .out;
  token.pop_back();
  CHECK(queenctl({"whoami"}).code == 3);
  queenctl.environment["QUEEN_TOKEN"] = token;
  CHECK_THAT(
    require_success(queenctl({"whoami", "-o", "ndjson"})).out,
    Contains(R"("user":"billing")") && Contains("expiresAt") &&
      Contains(R"("scope":{"queues":["orders.*"],"groups":[],"kv":[]})"));
  require_success(queenctl({"push", "orders.eu", "--data", "1"}));
  CHECK(queenctl({"push", "payroll", "--data", "1"}).code == 3);
}

TEST_CASE("token create names what is missing, and never widens a scope") {
  queenctl_runner queenctl{"http://127.0.0.1:1"};
  CHECK_THAT(queenctl({"token", "create", "--sub", "a", "--role", "admin"}).err,
             Contains("$JWT_SECRET"));
  queenctl.environment["JWT_SECRET"] = secret;
  CHECK_THAT(queenctl({"token", "create", "--sub", "a"}).err,
             Contains("--role is required"));
  auto unscoped = queenctl(
    {"token", "create", "--sub", "a", "--role", "admin", "--queue", ""});
  CHECK(unscoped.code == 1);
  CHECK(unscoped.out.empty());
}

} // namespace token_commands_test
