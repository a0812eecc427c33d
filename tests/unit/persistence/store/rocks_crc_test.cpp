#include <boost/crc.hpp>
#include <catch2/catch.hpp>
#include <rocksdb/file_checksum.h>

#include <algorithm>
#include <random>

TEST_CASE("a file's checksum is CRC-32C at every length and alignment") {
  std::string bytes(100, '\0');
  std::generate(bytes.begin(), bytes.end(), std::mt19937{1});
  for (size_t size = 0; size <= bytes.size(); ++size) {
    boost::crc_optimal<32, 0x1EDC6F41, ~0U, ~0U, true, true> expected;
    expected.process_bytes(bytes.data(), size);
    for (size_t split = 0; split <= size; ++split) {
      const auto generator =
        rocksdb::GetFileChecksumGenCrc32cFactory()->CreateFileChecksumGenerator(
          {});
      generator->Update(bytes.data(), split);
      generator->Update(bytes.data() + split, size - split);
      generator->Finalize();
      uint32_t actual = 0;
      for (const char byte : generator->GetChecksum())
        actual = actual << 8 | static_cast<uint8_t>(byte);
      REQUIRE(actual == expected.checksum());
    }
  }
}
