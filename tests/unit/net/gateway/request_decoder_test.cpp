#include "net/gateway/request_decoder.hpp"

#include "net/http/encodings.hpp"

#include <catch2/catch.hpp>

namespace request_decoder_test {

using namespace queen;
using namespace queen::net;

struct fixture : id_source {
  domain::uuid next() override { return {}; }

  void set_body(const std::string& bytes, const char* encoding) {
    context.body = std::make_shared<const std::string>(bytes);
    context.header =
      [encoding](std::string_view name) -> std::optional<std::string> {
      if (name == "content-encoding")
        return encoding;
      return std::nullopt;
    };
  }
  request_decoder::outcome decode_push() {
    const auto push =
      std::find_if(routes().begin(), routes().end(), [](const route& each) {
        return each.pattern == "/api/v1/push";
      });
    return decoder.decode(*push, context, memory);
  }

  std::shared_ptr<memory_budget> budget =
    std::make_shared<memory_budget>(1 << 20);
  request_decoder decoder{
    {}, budget, *this, [](const domain::uuid&, const std::string& queue) {
      return queue != "jobs";
    }};
  request_context context;
  memory_budget::allocation memory;
};

std::string push_of(size_t payload_bytes) {
  return R"({"items":[{"queue":"q","payload":")" +
         std::string(payload_bytes, 'x') + R"("}]})";
}

TEST_CASE_METHOD(fixture, "a compressed body waits for memory and holds none") {
  const auto plain = push_of(400'000);
  const auto compressed = to_gzip(plain);
  set_body(compressed, "gzip");
  memory_budget::allocation upload;
  REQUIRE(memory_budget::reserve_partial(budget, upload, 600'000));

  CHECK(std::holds_alternative<request_decoder::needs_memory>(decode_push()));
  CHECK(*context.body == compressed);
  CHECK(memory.bytes() <= compressed.size());

  upload.release();
  const auto decoded = std::get<request_decoder::decoded>(decode_push());
  CHECK(std::holds_alternative<parsed_command>(decoded.request));
  CHECK(decoded.size.bytes == plain.size());
}

TEST_CASE_METHOD(fixture, "a job is charged for a partition of its own") {
  const auto working_bytes = [&](const std::string& queue) {
    const auto item = R"({"queue":")" + queue + R"(","payload":1})";
    auto body = R"({"items":[)" + item;
    for (int i = 1; i < 1000; ++i)
      body += "," + item;
    set_body(body + "]}", "");
    return std::get<request_decoder::decoded>(decode_push()).size.working_bytes;
  };
  CHECK(working_bytes("jobs") > 1000 * (8 << 10));
  CHECK(working_bytes("logs") < 1000 * (2 << 10));
}

TEST_CASE_METHOD(fixture, "a corrupt body is decoded to a 400 response") {
  set_body(push_of(1), "gzip");
  const auto decoded = std::get<request_decoder::decoded>(decode_push());
  CHECK(std::get<http_response>(decoded.request).status == 400);
}

TEST_CASE_METHOD(fixture, "the tenant of a token overrides the default") {
  set_body("", "");
  CHECK(*decoder.tenant_of(context) == domain::default_tenant());
  context.principal.emplace().tenant =
    domain::parse_uuid("0190aaaa-0000-7000-8000-000000000001");
  CHECK(*decoder.tenant_of(context) == context.principal->tenant);
  // The broker stores its events under this one.
  context.principal->tenant =
    domain::parse_uuid("6576656e-7473-0000-0000-000000000000");
  CHECK_FALSE(decoder.tenant_of(context));
}

} // namespace request_decoder_test
