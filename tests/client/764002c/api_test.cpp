// What the public API of the C++ library gained at 764002c (0.10.0). Frozen: a
// name or a signature that disappears or changes fails to compile here.

#include "tests/client/api_checks.hpp"

#include <queen/jobs.hpp>
#include <queen/worker.hpp>

#include <catch2/catch.hpp>

namespace api_764002c_test {

using namespace queen::api_checks;
using namespace queen::sdk;
using queen::sdk::client;
using queen::sdk::flow_policy;
using queen::sdk::job_filter;
using std::optional;
using std::string;
using text = const string&;

static_assert(has<client, flow_policy(text, text, const flow_policy&) const>(
  &client::ensure_flow));
static_assert(
  has<client, int64_t(text, const job_filter&) const>(&client::cancel_jobs));
static_assert(has<job_handle, bool(text) const>(&job_handle::replay));
static_assert(has<worker_options, string>(&worker_options::once_field));

TEST_CASE("the aggregates of 0.10.0 keep their fields in order") {
  CHECK(begins_with(field<optional<string>>(&job_filter::status),
                    field<optional<string>>(&job_filter::partition)));
  CHECK(begins_with(
    &state_options::ns, &state_options::lifetime, &state_options::initial,
    field<std::function<string(text)>>(&state_options::migrate)));
}

} // namespace api_764002c_test
