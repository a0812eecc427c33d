// Wire tests are scripts of requests and their expected responses.
//
//   # a comment
//   env QUEEN_KV_MAX_VALUE_BYTES=100     a broker setting; before the first
//   case
//   == the first push creates the queue  starts a case
//   > POST /api/v1/push                  a request; `\xNN` is a byte
//   > Idempotency-Key: a                 a request header
//   {"items":[]}                         the request body, up to the `<`
//   < 201                                the expected status
//   < Retry-After: 1                     an expected header
//   []                                   the complete expected JSON
//
// In expected JSON, "<int>", "<uuid>", "<time>", "<text>" and "<any>" match any
// value of that kind, and "<int:x>" also captures it as $x for the rest of the
// script. "~QDUP" matches a string with that prefix. A member named "..."
// allows unlisted members. In a request, `repeat(N,text)` expands to N copies
// of the text.

#pragma once

#include "tests/support/broker.hpp"

#include <map>
#include <string>
#include <vector>

namespace queen::test {

struct exchange {
  size_t line = 0; // of its request
  std::string method, path, headers, body;
  int status = 0;
  std::map<std::string, std::string> expected_headers; // names in lower case
  std::string expected;                                // empty: no body at all
};

struct wire_case {
  std::string name;
  std::vector<exchange> exchanges;
};

struct wire_script {
  std::map<std::string, std::string> environment;
  std::vector<wire_case> cases;
};

/// Fails the test if the file is not a valid script.
wire_script read_script(const std::string& path);

using captured_values = std::map<std::string, std::string>;

std::string substitute(const std::string& text,
                       const captured_values& captured);

struct mismatch {
  std::string location; // "status", a header's name, or a path from "body"
  std::string description;
};

api_response send_request(client& api, const exchange& step,
                          const captured_values& captured);

std::string json_text_of(const rapidjson::Value& value);

/// Describes how `actual` differs from `expected`; empty if it matches.
/// Captures the values that the expectation names.
std::string difference(const std::string& expected, const std::string& actual,
                       captured_values& captured);

/// Sends the request, and fails the test if the response does not match.
api_response check_exchange(client& api, const exchange& step,
                            captured_values& captured);

} // namespace queen::test
