// Binary bodies of pushes and transactions.

#include "config/json/json_reader.hpp"
#include "config/json/json_text.hpp"
#include "net/api/messages/binary.hpp"
#include "tests/fuzz/parsers/target.hpp"
#include "tests/support/binary_body.hpp"

namespace queen::fuzz {

namespace {

struct counted_ids : net::id_source {
  domain::uuid next() override { return domain::make_uuid_v7(1, ++last, 0); }
  uint64_t last = 0;
};

void check_body(const result<net::binary_body>& body) {
  if (!body)
    return expect(body.reason().code != errc::internal &&
                    is_utf8(body.reason().detail),
                  "a rejection is the client's error, with a printable reason");
  ++accepted_inputs;
  for (auto& item : body->pushes) {
    expect(is_json(item.payload.view), "every payload is JSON");
    expect(item.headers.empty() || is_json(item.headers), "headers are JSON");
    expect(is_utf8(item.queue) && is_utf8(item.partition) &&
             is_utf8(item.transaction_id),
           "names and ids are UTF-8");
  }
}

void check(std::string bytes) {
  net::request_context request;
  request.body = std::make_shared<const std::string>(std::move(bytes));
  counted_ids ids;
  if (net::is_binary(request, net::binary_push))
    check_body(net::read_binary_push(request, {}, ids));
  else if (net::is_binary(request, net::binary_transaction))
    check_body(net::read_binary_transaction(request, {}, ids));
}

} // namespace

std::vector<std::string> seeds() {
  using test::body_writer;
  constexpr uint8_t compressed_body = 1, has_ids = 4, compressed_frames = 8;
  constexpr uint32_t one = 1;
  auto plain = body_writer{}
                 .number(one)
                 .text<uint16_t>("orders")
                 .text<uint16_t>("customer-1")
                 .number(one)
                 .text<uint16_t>("order-7")
                 .text<uint32_t>(R"({"total":[7,"euros"]})")
                 .str();
  auto frames = test::compressed_group(
    "orders", "p", {{"a", "1"}, {"", "[2]", {{"type", "paid"}}, 2}});
  return {body_writer{}.raw("QPB1").number(has_ids).raw(plain).str(),
          body_writer{}
            .raw("QPB1")
            .number(uint8_t{compressed_body | has_ids})
            .number(static_cast<uint32_t>(plain.size()))
            .raw(test::zstd(plain))
            .str(),
          body_writer{}
            .raw("QPB1")
            .number(compressed_frames)
            .number(one)
            .raw(frames)
            .str(),
          body_writer{}
            .raw("QTB1")
            .number(uint8_t{0})
            .text<uint32_t>(R"({"kv":[]})")
            .number(one)
            .raw(frames)
            .str()};
}

} // namespace queen::fuzz

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  queen::fuzz::check(queen::fuzz::as_text(data, size));
  return 0;
}
