#include "persistence/payload_key.hpp"

#include "config/ensure.hpp"

#include <charconv>
#include <vector>

#include <openssl/evp.h>

namespace queen::persistence {

namespace {

constexpr size_t tag_size = 16;

struct context_end {
  void operator()(EVP_CIPHER_CTX* what) const { EVP_CIPHER_CTX_free(what); }
};
using context = std::unique_ptr<EVP_CIPHER_CTX, context_end>;

const uint8_t* bytes_of(std::string_view text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}
uint8_t* bytes_of(std::string& text, size_t at) {
  return reinterpret_cast<uint8_t*>(text.data() + at);
}

bool read_hex(std::string_view text, std::array<uint8_t, 32>& out) {
  if (text.size() != 2 * out.size())
    return false;
  for (size_t i = 0; i < out.size(); ++i) {
    auto from = text.data() + 2 * i;
    auto read = std::from_chars(from, from + 2, out[i], 16);
    if (read.ec != std::errc{} || read.ptr != from + 2)
      return false;
  }
  return true;
}

bool read_base64(std::string_view text, std::array<uint8_t, 32>& out) {
  constexpr size_t characters = 44; // the last is the padding
  std::string padded{text};
  if (padded.size() == characters - 1)
    padded += '=';
  if (padded.size() != characters || padded.back() != '=' ||
      padded[characters - 2] == '=')
    return false;
  std::array<uint8_t, 33> bytes{};
  if (EVP_DecodeBlock(bytes.data(), bytes_of(padded), characters) != 33)
    return false;
  std::copy(bytes.begin(), bytes.end() - 1, out.begin());
  return true;
}

} // namespace

result<payload_key_ptr> payload_key::parse(std::string_view text) {
  payload_key out;
  if (!read_hex(text, out.bytes_) && !read_base64(text, out.bytes_))
    return error{errc::bad_setting, "QUEEN_ENCRYPTION_KEY must be 32 bytes, as "
                                    "64 hex digits or 44 characters of base64"};
  return std::make_shared<const payload_key>(out);
}

std::string payload_key::seal(std::string_view plain, const nonce& once) const {
  const size_t begin = 1 + once.size();
  std::string out(begin + plain.size() + tag_size, '\0');
  out[0] = mark;
  std::copy(once.begin(), once.end(), out.begin() + 1);
  context box{EVP_CIPHER_CTX_new()};
  int size = 0, rest = 0;
  bool done =
    EVP_EncryptInit_ex(box.get(), EVP_aes_256_gcm(), nullptr, bytes_.data(),
                       once.data()) == 1 &&
    EVP_EncryptUpdate(box.get(), bytes_of(out, begin), &size, bytes_of(plain),
                      static_cast<int>(plain.size())) == 1 &&
    EVP_EncryptFinal_ex(box.get(), bytes_of(out, begin + plain.size()),
                        &rest) == 1 &&
    EVP_CIPHER_CTX_ctrl(box.get(), EVP_CTRL_GCM_GET_TAG, tag_size,
                        bytes_of(out, begin + plain.size())) == 1;
  ENSURE(done); // it can only run out of memory
  return out;
}

std::optional<std::string> payload_key::open(std::string_view sealed) const {
  constexpr size_t begin = 1 + std::tuple_size_v<nonce>;
  if (!is_sealed(sealed) || sealed.size() < begin + tag_size)
    return std::nullopt;
  auto text = sealed.substr(begin, sealed.size() - begin - tag_size);
  std::string tag{sealed.substr(sealed.size() - tag_size)};
  std::string out(text.size(), '\0');
  context box{EVP_CIPHER_CTX_new()};
  int size = 0, rest = 0;
  uint8_t none = 0;
  bool done =
    EVP_DecryptInit_ex(box.get(), EVP_aes_256_gcm(), nullptr, bytes_.data(),
                       bytes_of(sealed.substr(1))) == 1 &&
    EVP_DecryptUpdate(box.get(), bytes_of(out, 0), &size, bytes_of(text),
                      static_cast<int>(text.size())) == 1 &&
    EVP_CIPHER_CTX_ctrl(box.get(), EVP_CTRL_GCM_SET_TAG, tag_size,
                        tag.data()) == 1 &&
    EVP_DecryptFinal_ex(box.get(), &none, &rest) == 1;
  return done ? std::optional{std::move(out)} : std::nullopt;
}

std::optional<std::string> opened(const payload_key_ptr& key,
                                  std::string_view payload) {
  if (!payload_key::is_sealed(payload))
    return std::string{payload};
  return key ? key->open(payload) : std::nullopt;
}

result<void> check_key(const payload_key_ptr& key, std::string_view proof) {
  if (key && key->open(proof))
    return {};
  return error{errc::bad_setting,
               key ? "QUEEN_ENCRYPTION_KEY is not the key of this data"
                   : "QUEEN_ENCRYPTION_KEY is not set, and this data has "
                     "payloads that only its key opens"};
}

} // namespace queen::persistence
