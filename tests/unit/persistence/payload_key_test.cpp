#include "persistence/payload_key.hpp"

#include <absl/strings/escaping.h>
#include <catch2/catch.hpp>

#include <future>

namespace payload_key_test {

using namespace queen::persistence;

namespace {

const std::string hex(64, 'a'); // 32 bytes of 0xaa

payload_key_ptr key(const std::string& text) {
  auto out = payload_key::parse(text);
  REQUIRE(out);
  return *out;
}

} // namespace

TEST_CASE("payload key: 32 bytes, as hex or base64") {
  auto encrypted = key(hex)->encrypt("text", {1});
  // The same bytes.
  for (auto text : {std::string(64, 'A'),
                    std::string{"qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqo="},
                    std::string{"qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqo"}})
    CHECK(key(text)->decrypt(encrypted) == "text");
  for (auto wrong : {std::string{}, std::string(63, 'a'), std::string(65, 'a'),
                     std::string(64, 'g'), std::string(43, '!'),
                     std::string{"qqqq"}, std::string(44, '=')})
    CHECK_FALSE(payload_key::parse(wrong));
}

TEST_CASE("payload key: decryption needs the same key and an intact payload") {
  for (auto text :
       {std::string{}, std::string{"{}"}, std::string(100000, 'x')}) {
    auto encrypted = key(hex)->encrypt(text, {1, 2, 3});
    CHECK(payload_key::is_encrypted(encrypted));
    CHECK(key(hex)->decrypt(encrypted) == text);
    CHECK(plaintext_of(key(hex), encrypted) == text);
    CHECK_FALSE(plaintext_of(nullptr, encrypted));
    CHECK_FALSE(key(std::string(64, 'b'))->decrypt(encrypted));
    for (size_t at : {size_t{1}, size_t{13}, encrypted.size() - 1}) {
      auto corrupt = encrypted;
      corrupt[at] = static_cast<char>(corrupt[at] ^ 1);
      CHECK_FALSE(key(hex)->decrypt(corrupt));
    }
    CHECK_FALSE(key(hex)->decrypt(encrypted.substr(0, 20)));
  }
  CHECK(plaintext_of(nullptr, R"({"a":1})") == R"({"a":1})");
  CHECK_FALSE(payload_key::is_encrypted(""));
}

TEST_CASE("payload key: named ciphertext is XAES-256-GCM") {
  // The first test vector of c2sp.org/XAES-256-GCM.
  const auto vector_key = key(absl::BytesToHexString(std::string(32, '\x01')));
  const std::string letters = "ABCDEFGHIJKLMNOPQRSTUVWX";
  payload_key::nonce unique{};
  std::copy(letters.begin(), letters.end(), unique.begin());
  const auto encrypted = vector_key->encrypt("XAES-256-GCM", unique);
  CHECK(absl::BytesToHexString(encrypted) ==
        "02" + key_id_text(vector_key->id()) + absl::BytesToHexString(letters) +
          "ce546ef63c9cc60765923609b33a9a1974e96e52daf2fcf7075e2271");
}

TEST_CASE("payload key: the ciphertext of releases before 0.8.0 is read") {
  const auto stored = absl::HexStringToBytes(
    "0100017000800000000000002af623a1956f11f92c09cf98d5ba6f1fdbf966f25f");
  CHECK(key(hex)->decrypt(stored) == "text");
  const std::string new_text(64, 'b');
  const auto both = *payload_key::parse(new_text, {hex});
  CHECK(both->decrypt(stored) == "text");
  CHECK(both->key_of(stored) == key(hex)->id());
  CHECK_FALSE(key(new_text)->key_of(stored));
}

TEST_CASE("payload key: an accepted key decrypts, and the own key encrypts") {
  const auto old_key = key(hex);
  const std::string new_text(64, 'b');
  const auto both = *payload_key::parse(new_text, {hex, new_text});
  CHECK(both->ids() == std::vector{key(new_text)->id(), old_key->id()});
  const auto encrypted = old_key->encrypt("text", {1});
  CHECK(both->decrypt(encrypted) == "text");
  CHECK(both->key_of(encrypted) == old_key->id());
  CHECK(key(new_text)->key_of(encrypted) == old_key->id());
  CHECK(key(new_text)->decrypt(both->encrypt("text", {2})) == "text");
  CHECK_FALSE(payload_key::parse(hex, {"short"}));
}

TEST_CASE("a ciphertext does not depend on the thread's earlier work") {
  const auto first = *payload_key::parse(std::string(64, '1'), {});
  const auto second = *payload_key::parse(std::string(64, '2'), {});
  // The bits choose the key and the two halves of the nonce.
  const auto key_of = [&](unsigned bits) { return bits & 1U ? first : second; };
  const auto encrypt = [&](unsigned bits) {
    payload_key::nonce unique{};
    unique.front() = bits & 2U;
    unique.back() = bits & 4U;
    return key_of(bits)->encrypt("text", unique);
  };
  for (unsigned bits = 0; bits < 8; ++bits) {
    const auto expected = std::async(std::launch::async, encrypt, bits).get();
    for (unsigned earlier = 0; earlier < 8; ++earlier) {
      auto corrupt = encrypt(earlier);
      CHECK(encrypt(bits) == expected);
      ++corrupt.back();
      CHECK_FALSE(key_of(earlier)->decrypt(corrupt));
      CHECK(key_of(bits)->decrypt(expected) == "text");
    }
  }
}

} // namespace payload_key_test
