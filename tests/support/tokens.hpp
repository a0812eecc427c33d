// Signs JSON Web Tokens, as an identity provider does.

#pragma once

#include <memory>
#include <string>

using EVP_PKEY = struct evp_pkey_st;

namespace queen::test {

std::string base64url(const std::string& bytes);

class signer {
public:
  /// HS256, with a secret.
  explicit signer(std::string secret);
  /// RS256, EdDSA, PS256, ES256 or ES384, with a fresh pair of keys.
  enum class kind { rsa, ed25519, rsa_pss, p256, p384 };
  explicit signer(kind key_kind, std::string id = "");

  /// `claims` is a JSON object. Without `exp`, it gets a distant one.
  std::string sign(const std::string& claims) const;
  /// With a custom header.
  std::string sign(const std::string& claims, const std::string& header) const;
  std::string public_pem() const;
  /// As an element of a key set.
  std::string jwk() const;

private:
  std::string secret_, id_, algorithm_;
  std::shared_ptr<EVP_PKEY> key_;
};

} // namespace queen::test
