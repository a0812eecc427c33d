#include "tests/support/tokens.hpp"

#include <vector>

#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

namespace queen::test {

namespace {

const uint8_t* bytes_of(const std::string& text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}

std::string padded(const BIGNUM* value, int size) {
  std::string bytes(static_cast<size_t>(size), '\0');
  BN_bn2binpad(value, reinterpret_cast<uint8_t*>(bytes.data()), size);
  return bytes;
}

/// Converts a DER ECDSA signature to r and s concatenated.
std::string from_der(const std::string& der, int size) {
  const auto* cursor = bytes_of(der);
  auto* pair = d2i_ECDSA_SIG(nullptr, &cursor, static_cast<long>(der.size()));
  auto out =
    padded(ECDSA_SIG_get0_r(pair), size) + padded(ECDSA_SIG_get0_s(pair), size);
  ECDSA_SIG_free(pair);
  return out;
}

} // namespace

std::string base64url(const std::string& bytes) {
  std::string out((bytes.size() + 2) / 3 * 4 + 1, '\0');
  out.resize(static_cast<size_t>(
    EVP_EncodeBlock(reinterpret_cast<uint8_t*>(out.data()), bytes_of(bytes),
                    static_cast<int>(bytes.size()))));
  while (out.ends_with('='))
    out.pop_back();
  for (auto& c : out)
    c = c == '+' ? '-' : c == '/' ? '_' : c;
  return out;
}

signer::signer(std::string secret)
  : secret_(std::move(secret)), algorithm_("HS256") {}

signer::signer(kind key_kind, std::string id) : id_(std::move(id)) {
  constexpr const char* names[] = {"RS256", "EdDSA", "PS256", "ES256", "ES384"};
  algorithm_ = names[static_cast<size_t>(key_kind)];
  EVP_PKEY* key = nullptr;
  if (key_kind == kind::ed25519)
    key = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
  else if (key_kind == kind::p256 || key_kind == kind::p384)
    key = EVP_PKEY_Q_keygen(nullptr, nullptr, "EC",
                            key_kind == kind::p256 ? "P-256" : "P-384");
  else
    key = EVP_RSA_gen(2048);
  key_.reset(key, EVP_PKEY_free);
}

std::string signer::sign(const std::string& claims) const {
  auto expiring = claims;
  if (claims.starts_with('{') && !claims.contains(R"("exp")"))
    expiring.insert(1, claims == "{}" ? R"("exp":9999999999)"
                                      : R"("exp":9999999999,)");
  return sign(expiring, R"({"typ":"JWT","alg":")" + algorithm_ + '"' +
                          (id_.empty() ? "" : R"(,"kid":")" + id_ + '"') + "}");
}

std::string signer::sign(const std::string& claims,
                         const std::string& header) const {
  auto text = base64url(header) + "." + base64url(claims);
  std::string signature(512, '\0');
  auto buffer = reinterpret_cast<uint8_t*>(signature.data());
  size_t size = signature.size();
  if (!key_) {
    unsigned written = 0;
    HMAC(EVP_sha256(), secret_.data(), static_cast<int>(secret_.size()),
         bytes_of(text), text.size(), buffer, &written);
    size = written;
  } else {
    auto context = EVP_MD_CTX_new();
    const auto* digest = algorithm_ == "ES384" ? EVP_sha384() : EVP_sha256();
    EVP_PKEY_CTX* options = nullptr;
    EVP_DigestSignInit(context, &options,
                       algorithm_ == "EdDSA" ? nullptr : digest, nullptr,
                       key_.get());
    if (algorithm_ == "PS256") {
      EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING);
      EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST);
    }
    EVP_DigestSign(context, buffer, &size, bytes_of(text), text.size());
    EVP_MD_CTX_free(context);
  }
  signature.resize(size);
  if (algorithm_.starts_with("ES"))
    signature = from_der(signature, EVP_PKEY_get_bits(key_.get()) / 8);
  return text + "." + base64url(signature);
}

std::string signer::public_pem() const {
  auto out = BIO_new(BIO_s_mem());
  PEM_write_bio_PUBKEY(out, key_.get());
  char* text = nullptr;
  auto size = BIO_get_mem_data(out, &text);
  std::string pem{text, static_cast<size_t>(size)};
  BIO_free(out);
  return pem;
}

std::string signer::jwk() const {
  if (algorithm_ == "EdDSA") {
    std::string raw(32, '\0');
    size_t size = raw.size();
    EVP_PKEY_get_raw_public_key(key_.get(),
                                reinterpret_cast<uint8_t*>(raw.data()), &size);
    return R"({"kty":"OKP","crv":"Ed25519","kid":")" + id_ + R"(","x":")" +
           base64url(raw) + R"("})";
  }
  auto number = [&](const char* name, int size = 0) {
    BIGNUM* value = nullptr;
    EVP_PKEY_get_bn_param(key_.get(), name, &value);
    const auto bytes = padded(value, size > 0 ? size : BN_num_bytes(value));
    BN_free(value);
    return base64url(bytes);
  };
  if (algorithm_.starts_with("ES")) {
    const int bits = EVP_PKEY_get_bits(key_.get());
    return R"({"kty":"EC","crv":"P-)" + std::to_string(bits) + R"(","kid":")" +
           id_ + R"(","x":")" + number(OSSL_PKEY_PARAM_EC_PUB_X, bits / 8) +
           R"(","y":")" + number(OSSL_PKEY_PARAM_EC_PUB_Y, bits / 8) + R"("})";
  }
  return R"({"kty":"RSA","use":"sig","kid":")" + id_ + R"(","n":")" +
         number(OSSL_PKEY_PARAM_RSA_N) + R"(","e":")" +
         number(OSSL_PKEY_PARAM_RSA_E) + R"("})";
}

} // namespace queen::test
