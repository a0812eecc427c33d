#include "net/auth/authorizer.hpp"

#include <boost/asio/dispatch.hpp>

#include <algorithm>

namespace queen::net {

static constexpr const char* no_token = "Authentication required";

/// Whether a key that this node could not fetch might verify the token.
static bool lacks_key(const denial& denied, key_source::fetch_status status) {
  using enum key_source::fetch_status;
  return (denied.unknown_key && status != current) ||
         (denied.wrong_public_key && status == missing);
}

static bool is_unavailable(const denial& denied) {
  return denied.status == status_of(errc::keys_unavailable);
}

authorizer::decision authorizer::decide(const std::string& token,
                                        access_level required,
                                        const request_time& now) {
  // Read before the keys, which a fetch replaces first.
  const auto url_status = keys_->url_status();
  auto checked =
    verified_.check(token, keys_->keys(), settings_.rules, now.wall_s);
  if (auto denied = std::get_if<denial>(&checked)) {
    if (lacks_key(*denied, url_status))
      return denial{status_of(errc::keys_unavailable),
                    "this node cannot verify the token, because it could not "
                    "fetch the keys from JWT_JWKS_URL; retry later",
                    true};
    return std::move(*denied);
  }
  auto& caller = std::get<identity>(checked);
  if (has_level_10_access(now.level))
    caller.scope = caller.level_10_scope;
  else if (caller.never_expires)
    return denial{
      401, "The token has no expiry; issue one with an exp claim in seconds"};
  bool other_tenant =
    (required == access_level::cluster || required == access_level::monitor) &&
    settings_.multi_tenant &&
    caller.tenant.value_or(domain::default_tenant()) !=
      domain::default_tenant();
  if (!permits(caller.roles, required) || other_tenant)
    return denial{403, "Insufficient permissions"};
  return std::optional{std::move(caller)};
}

/// A request may name a tenant only if it is the tenant of its token.
static bool names_other_tenant(std::string_view tenant_header,
                               const authorizer::decision& result) {
  auto caller = std::get_if<std::optional<identity>>(&result);
  return caller && *caller && (*caller)->tenant && !tenant_header.empty() &&
         domain::parse_uuid(tenant_header) != (*caller)->tenant;
}

void authorizer::authorize(const http_request& request, access_level required,
                           const request_time& now,
                           std::function<void(decision)> on_decision) {
  // A public route ignores the token, so a probe never waits for a provider.
  if (required == access_level::anonymous)
    return on_decision(std::optional<identity>{});
  std::string token{bearer_token(request.header("authorization").value_or(""))};
  if (token.empty())
    return on_decision(denial{401, no_token});
  auto result = decide(token, required, now);
  auto denied = std::get_if<denial>(&result);
  auto finish = [on_decision = std::move(on_decision),
                 tenant =
                   std::string{request.header("x-queen-tenant").value_or("")}](
                  decision result) {
    if (names_other_tenant(tenant, result))
      result = denial{403, "Insufficient permissions"};
    on_decision(std::move(result));
  };
  if (!denied || !denied->unknown_key)
    return finish(std::move(result));
  // Unverified clients must not tie up the memory budget.
  constexpr size_t held_body_bytes_max = 16 << 10;
  const bool may_wait =
    !is_unavailable(*denied) &&
    (!request.body || request.body->size() <= held_body_bytes_max);
  refresh_keys({token, required, now, may_wait, finish});
}

void authorizer::refresh_keys(const pending_request& request) {
  keys_->refresh_for_unknown_key(
    request.arrived.steady, request.may_wait, [this, request](auto outcome) {
      boost::asio::dispatch(
        io_, [this, request, outcome] { on_refreshed(request, outcome); });
    });
}

// Only a fetch that began after the request proves that its key does not exist.
void authorizer::on_refreshed(const pending_request& request,
                              key_source::refresh_outcome outcome) {
  using enum key_source::refresh_outcome;
  auto result = decide(request.token, request.required, request.arrived);
  const auto* denied = std::get_if<denial>(&result);
  if (outcome == refreshed || !denied || !denied->unknown_key ||
      is_unavailable(*denied))
    return request.finish(std::move(result));
  if (outcome == overlapped)
    return refresh_keys(request);
  request.finish(
    denial{status_of(errc::keys_unavailable),
           "this node does not know the token's key, and cannot fetch the keys "
           "from JWT_JWKS_URL again yet; retry later",
           true});
}

http_response render_denial(const denial& denied) {
  if (denied.status == status_of(errc::forbidden))
    return error_response(errc::forbidden, denied.text);
  if (is_unavailable(denied))
    return error_response(errc::keys_unavailable, denied.text);
  return error_response(denied.text == no_token ? errc::auth_required
                                                : errc::invalid_token,
                        denied.text);
}

} // namespace queen::net
