#include "net/api/messages/pop_hints.hpp"

#include "actors/domain/feature_levels.hpp"
#include "config/ensure.hpp"
#include "net/api/idempotency.hpp"

#include <openssl/sha.h>

#include <algorithm>
#include <array>

namespace queen::net {

namespace {

constexpr size_t once_field_bytes_max = 255;

// The hash is cryptographic, so that no caller can construct another's name.
domain::uuid scoped_pop_name(std::string_view name, std::string_view subject,
                             const domain::pop& pop) {
  auto input = to_string(pop.tenant);
  const auto add = [&input](std::string_view part) {
    input.append(std::to_string(part.size())).append(":").append(part);
  };
  add(subject);
  add(pop.queue.value_or(""));
  add(pop.partition ? "/" + *pop.partition : "");
  add(pop.name_space);
  add(pop.task);
  add(pop.group);
  add(name);
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  const auto* hashed =
    SHA256(reinterpret_cast<const unsigned char*>(input.data()), input.size(),
           digest.data());
  ENSURE(hashed != nullptr);
  domain::uuid out;
  std::copy_n(digest.begin(), out.bytes.size(), out.bytes.begin());
  return out;
}

} // namespace

result<void> read_pop_hints(const request_context& request,
                            std::optional<std::string> once_field,
                            domain::pop& pop) {
  const auto& principal = request.principal;
  if (once_field && once_field->size() <= once_field_bytes_max)
    pop.once_field = std::move(*once_field);
  const auto name = request.header("queen-pop-id");
  pop.older_sdk = (name || request.header("queen-worker")) &&
                  request.client_level < feature::current_sdks_only;
  if (!name)
    return {};
  if (!is_valid_key(*name))
    return error{errc::bad_request,
                 "Queen-Pop-Id must have 1 to 255 printable characters"};
  if (!pop.auto_ack && !pop.explain)
    pop.name = scoped_pop_name(*name, principal ? principal->subject : "", pop);
  return {};
}

} // namespace queen::net
