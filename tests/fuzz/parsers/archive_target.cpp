// The log files of an archive. An input is a file without its checksum, so that
// mutations reach the header, the decompression and the entries.

#include "persistence/archive/log_file.hpp"
#include "persistence/sha256.hpp"
#include "tests/fuzz/parsers/target.hpp"

namespace queen::fuzz {

namespace {

using namespace persistence;

void check(const std::string& input) {
  sha256 digest;
  digest.add(input);
  auto bytes = input + digest.take();
  const auto contents = decode_archive_file(bytes);
  if (!contents)
    return expect(contents.reason().code == errc::damaged ||
                    contents.reason().code == errc::format_newer,
                  "a rejection is corruption or a newer format");
  ++accepted_inputs;
  auto index = contents->previous.index;
  for (const auto& entry : contents->entries)
    expect(entry.position.index == ++index, "the entries are consecutive");
  const auto again = decode_archive_file(encode(*contents));
  expect(again && *again == *contents, "a file survives a round trip");
  const auto position = accepted_inputs % bytes.size();
  expect(!decode_archive_file(bytes.substr(0, position)),
         "a truncated file is rejected");
  bytes[position] ^= 1;
  expect(!decode_archive_file(bytes), "a flipped bit is detected");
}

} // namespace

std::vector<std::string> seeds() {
  archive_file contents;
  contents.cluster = "0198c0de-0000-7000-8000-000000000001";
  contents.previous = {6, 1, 1000};
  contents.commits = {9, 4};
  std::vector<std::string> out;
  for (const auto* payload : {"", "a payment", "abababababababababababab"}) {
    contents.entries.push_back({{7 + out.size(), 2, 2000},
                                1,
                                std::make_shared<const std::string>(payload)});
    const auto bytes = encode(contents);
    out.push_back(bytes.substr(0, bytes.size() - sha256{}.take().size()));
    contents.context = writer_context{{-5, 7}, {contents.previous, {4, 1, 9}}};
  }
  return out;
}

} // namespace queen::fuzz

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  queen::fuzz::check(queen::fuzz::as_text(data, size));
  return 0;
}
