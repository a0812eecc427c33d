#include "persistence/payload_key.hpp"

#include "config/ensure.hpp"

#include <algorithm>
#include <charconv>
#include <vector>

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

namespace queen::persistence {

namespace {

constexpr size_t tag_size = 16, gcm_nonce_size = 12, key_id_size = 4;
constexpr size_t named_header_size = 1 + key_id_size + 2 * gcm_nonce_size;

using aes_key = std::array<uint8_t, 32>;

struct cipher_deleter {
  void operator()(EVP_CIPHER_CTX* cipher) const { EVP_CIPHER_CTX_free(cipher); }
};
using cipher_ptr = std::unique_ptr<EVP_CIPHER_CTX, cipher_deleter>;

const uint8_t* bytes_of(std::string_view text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}
uint8_t* bytes_of(std::string& text, size_t offset) {
  return reinterpret_cast<uint8_t*>(text.data() + offset);
}

bool read_hex(std::string_view text, aes_key& out) {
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

bool read_base64(std::string_view text, aes_key& out) {
  // Abseil also accepts white space, and dots as padding.
  if (text.size() == 44 && text.ends_with('='))
    text.remove_suffix(1);
  std::string bytes;
  if (text.size() != 43 ||
      !absl::Base64Unescape({text.data(), text.size()}, &bytes) ||
      bytes.size() != out.size())
    return false;
  std::copy(bytes.begin(), bytes.end(), out.begin());
  return true;
}

payload_key::key_id read_key_id(const uint8_t* bytes) {
  payload_key::key_id id = 0;
  for (size_t i = 0; i < key_id_size; ++i)
    id = id << 8 | bytes[i];
  return id;
}

payload_key::key_id id_of_key(const aes_key& key) {
  std::string input{"queen key id"};
  input.append(key.begin(), key.end());
  std::array<uint8_t, 32> hash{};
  ENSURE(EVP_Digest(input.data(), input.size(), hash.data(), nullptr,
                    EVP_sha256(), nullptr) == 1);
  return read_key_id(hash.data());
}

cipher_ptr make_cipher(const char* algorithm) {
  cipher_ptr out{EVP_CIPHER_CTX_new()};
  auto* fetched = EVP_CIPHER_fetch(nullptr, algorithm, nullptr);
  ENSURE(out && fetched &&
         EVP_EncryptInit_ex(out.get(), fetched, nullptr, nullptr, nullptr) ==
           1);
  EVP_CIPHER_free(fetched);
  return out;
}

constexpr size_t aes_block_size = 16;

struct cmac_context {
  cipher_ptr aes = make_cipher("AES-256-ECB");
  std::optional<aes_key> key;
  std::array<uint8_t, aes_block_size> subkey{};
};

const cmac_context& cmac_context_of(const aes_key& key) {
  constexpr auto block = aes_block_size;
  thread_local cmac_context cmac;
  if (cmac.key && CRYPTO_memcmp(cmac.key->data(), key.data(), key.size()) == 0)
    return cmac;
  cmac.key = key;
  std::array<uint8_t, block> zero_block{};
  int size = 0;
  ENSURE(EVP_EncryptInit_ex(cmac.aes.get(), nullptr, nullptr, key.data(),
                            nullptr) == 1 &&
         EVP_EncryptUpdate(cmac.aes.get(), zero_block.data(), &size,
                           zero_block.data(), block) == 1);
  // CMAC's first subkey doubles the encrypted zero block in GF(2^128).
  for (size_t i = 0; i < block; ++i)
    cmac.subkey[i] = static_cast<uint8_t>(
      zero_block[i] << 1 ^
      (i + 1 < block ? zero_block[i + 1] >> 7 : (zero_block[0] >> 7) * 0x87));
  return cmac;
}

/// The key derivation of XAES-256-GCM: two CMACs of the nonce's first half.
aes_key derive_key(const aes_key& key, const uint8_t* nonce) {
  constexpr auto block = aes_block_size;
  const auto& cmac = cmac_context_of(key);
  aes_key derived{};
  for (size_t half = 0; half < 2; ++half) {
    auto* message = derived.data() + half * block;
    message[1] = static_cast<uint8_t>(half + 1);
    message[2] = 'X';
    std::copy_n(nonce, gcm_nonce_size, message + 4);
    for (size_t i = 0; i < block; ++i)
      message[i] ^= cmac.subkey[i];
  }
  int size = 0;
  ENSURE(EVP_EncryptUpdate(cmac.aes.get(), derived.data(), &size,
                           derived.data(), 2 * block) == 1);
  return derived;
}

/// `salt` is the first half of an XAES nonce, or empty to use `key` itself.
/// Setting up a context and its key costs more than encrypting a small payload,
/// so each thread keeps its last.
EVP_CIPHER_CTX* gcm_context(const aes_key& key, std::string_view salt) {
  struct keyed_context {
    cipher_ptr gcm = make_cipher("AES-256-GCM");
    std::optional<aes_key> key;
    std::string salt;
  };
  thread_local keyed_context last;
  if (!last.key || last.salt != salt ||
      CRYPTO_memcmp(last.key->data(), key.data(), key.size()) != 0) {
    last.salt = salt;
    last.key = key;
    const auto used = salt.empty() ? key : derive_key(key, bytes_of(salt));
    ENSURE(EVP_EncryptInit_ex(last.gcm.get(), nullptr, nullptr, used.data(),
                              nullptr) == 1);
  }
  return last.gcm.get();
}

std::string_view salt_of(std::string_view named) {
  return named.substr(1 + key_id_size, gcm_nonce_size);
}

/// Appends the ciphertext and its tag.
void gcm_encrypt(std::string& out, EVP_CIPHER_CTX* gcm, const uint8_t* nonce,
                 std::string_view plain) {
  const auto start = out.size();
  out.resize(start + plain.size() + tag_size);
  auto* tag = bytes_of(out, start + plain.size());
  int size = 0;
  // These fail only for lack of memory.
  ENSURE(EVP_EncryptInit_ex(gcm, nullptr, nullptr, nullptr, nonce) == 1 &&
         EVP_EncryptUpdate(gcm, bytes_of(out, start), &size, bytes_of(plain),
                           static_cast<int>(plain.size())) == 1 &&
         EVP_EncryptFinal_ex(gcm, tag, &size) == 1 &&
         EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_GET_TAG, tag_size, tag) == 1);
}

/// `input` is the nonce, the ciphertext and the tag.
std::optional<std::string> gcm_decrypt(EVP_CIPHER_CTX* gcm,
                                       std::string_view input) {
  if (input.size() < gcm_nonce_size + tag_size)
    return std::nullopt;
  const auto text =
    input.substr(gcm_nonce_size, input.size() - gcm_nonce_size - tag_size);
  std::array<char, tag_size> tag{};
  input.copy(tag.data(), tag_size, input.size() - tag_size);
  std::string out(text.size(), '\0');
  int size = 0;
  const bool authentic =
    EVP_DecryptInit_ex(gcm, nullptr, nullptr, nullptr, bytes_of(input)) == 1 &&
    EVP_DecryptUpdate(gcm, bytes_of(out, 0), &size, bytes_of(text),
                      static_cast<int>(text.size())) == 1 &&
    EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_SET_TAG, tag_size, tag.data()) == 1 &&
    EVP_DecryptFinal_ex(gcm, bytes_of(out, out.size()), &size) == 1;
  return authentic ? std::optional{std::move(out)} : std::nullopt;
}

} // namespace

result<payload_key_ptr>
payload_key::parse(std::string_view text,
                   const std::vector<std::string>& accepted) {
  payload_key out;
  auto add = [&](std::string_view key,
                 std::string_view setting) -> result<void> {
    entry added;
    if (!read_hex(key, added.bytes) && !read_base64(key, added.bytes))
      return error{
        errc::bad_setting,
        fmt::format(
          "{} must be 32 bytes, as 64 hex digits or 44 characters of base64",
          setting)};
    added.id = id_of_key(added.bytes);
    const auto* known = out.find(added.id);
    if (known && known->bytes != added.bytes)
      return error{
        errc::bad_setting,
        "two encryption keys have the same id; generate another new key"};
    if (!known)
      out.keys_.push_back(added);
    return {};
  };
  TRY(add(text, "QUEEN_ENCRYPTION_KEY"));
  for (const auto& key : accepted)
    TRY(add(key, "each key of QUEEN_ENCRYPTION_KEY_ACCEPTED"));
  return std::make_shared<const payload_key>(std::move(out));
}

const payload_key::entry* payload_key::find(key_id id) const {
  const auto found =
    std::find_if(keys_.begin(), keys_.end(),
                 [id](const entry& key) { return key.id == id; });
  return found == keys_.end() ? nullptr : &*found;
}

std::vector<payload_key::key_id> payload_key::ids() const {
  std::vector<key_id> out;
  out.reserve(keys_.size());
  for (const auto& key : keys_)
    out.push_back(key.id);
  return out;
}

std::string payload_key::encrypt(std::string_view plain, const nonce& unique,
                                 key_id with) const {
  const auto* key = find(with);
  ENSURE(key != nullptr);
  std::string out;
  out.reserve(named_header_size + plain.size() + tag_size);
  out += named_mark;
  for (size_t i = key_id_size; i-- > 0;)
    out += static_cast<char>(key->id >> (8 * i));
  out.append(unique.begin(), unique.end());
  gcm_encrypt(out, gcm_context(key->bytes, salt_of(out)),
              unique.data() + gcm_nonce_size, plain);
  return out;
}

std::optional<std::string>
payload_key::decrypt(std::string_view encrypted) const {
  if (encrypted.starts_with(unnamed_mark))
    for (const auto& key : keys_)
      if (auto plain =
            gcm_decrypt(gcm_context(key.bytes, {}), encrypted.substr(1)))
        return plain;
  if (!is_named(encrypted) || encrypted.size() < named_header_size)
    return std::nullopt;
  const auto* key = find(read_key_id(bytes_of(encrypted) + 1));
  if (!key)
    return std::nullopt;
  return gcm_decrypt(gcm_context(key->bytes, salt_of(encrypted)),
                     encrypted.substr(named_header_size - gcm_nonce_size));
}

std::optional<payload_key::key_id>
payload_key::named_key(std::string_view payload) {
  if (!is_named(payload) || payload.size() < named_header_size)
    return std::nullopt;
  return read_key_id(bytes_of(payload) + 1);
}

size_t payload_key::plaintext_size(std::string_view payload) {
  const auto overhead = is_named(payload) ? named_header_size + tag_size : 0;
  return payload.size() - std::min(payload.size(), overhead);
}

std::optional<payload_key::key_id>
payload_key::key_of(std::string_view encrypted) const {
  if (const auto named = named_key(encrypted))
    return named;
  if (encrypted.starts_with(unnamed_mark))
    for (const auto& key : keys_)
      if (gcm_decrypt(gcm_context(key.bytes, {}), encrypted.substr(1)))
        return key.id;
  return std::nullopt;
}

std::string key_id_text(payload_key::key_id id) {
  return fmt::format("{:08x}", id);
}

std::optional<std::string> plaintext_of(const payload_key_ptr& key,
                                        std::string_view payload) {
  if (!payload_key::is_encrypted(payload))
    return std::string{payload};
  return key ? key->decrypt(payload) : std::nullopt;
}

result<void> check_key(const payload_key_ptr& key, std::string_view proof) {
  if (key && key->decrypt(proof))
    return {};
  return error{
    errc::bad_setting,
    key ? "QUEEN_ENCRYPTION_KEY is not the key that this data was encrypted "
          "with, and QUEEN_ENCRYPTION_KEY_ACCEPTED does not list that key"
        : "the data directory contains encrypted payloads; set "
          "QUEEN_ENCRYPTION_KEY"};
}

} // namespace queen::persistence
