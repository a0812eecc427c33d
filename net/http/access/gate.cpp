#include "net/http/access/gate.hpp"

#include <boost/asio/dispatch.hpp>

#include <algorithm>

namespace queen::net {

static constexpr const char* no_token = "Authentication required";

bool gate::is_open(std::string_view path) const {
  return std::any_of(settings_.open_paths.begin(), settings_.open_paths.end(),
                     [&](const std::string& open) {
                       return path == open ||
                              (open.size() > 1 && open.ends_with('/') &&
                               path.starts_with(open));
                     });
}

gate::verdict gate::decide(const std::string& token, access_level needed,
                           int64_t now_s) {
  auto who = verified_.check(token, keys_->keys(), settings_.rules, now_s);
  if (auto wrong = std::get_if<denial>(&who))
    return std::move(*wrong);
  auto& speaks_for = std::get<identity>(who);
  bool foreign = needed == access_level::cluster && settings_.tenants &&
                 speaks_for.tenant.value_or(domain::default_tenant()) !=
                   domain::default_tenant();
  if (!passes(speaks_for.roles, needed) || foreign)
    return denial{403, "Insufficient permissions"};
  return std::optional{std::move(speaks_for)};
}

/// A request may name its tenant as well, but no other than its token's.
static bool names_another(std::string_view named, const gate::verdict& found) {
  auto who = std::get_if<std::optional<identity>>(&found);
  return who && *who && (*who)->tenant && !named.empty() &&
         domain::parse_uuid(named) != (*who)->tenant;
}

void gate::judge(const http_request& request, access_level needed,
                 const moment& now, std::function<void(verdict)> then) {
  if (is_open(request.path()))
    needed = access_level::everybody;
  // Only JWT_SKIP_PATHS opens a path. /auth/me demands a token by itself.
  else if (needed == access_level::everybody && request.path() != "/auth/me")
    needed = access_level::read_only;
  bool open = needed == access_level::everybody;
  std::string token{token_in(request.header("authorization").value_or(""))};
  if (token.empty())
    return then(open ? verdict{std::optional<identity>{}}
                     : denial{401, no_token});
  auto found = decide(token, needed, now.wall_s);
  auto wrong = std::get_if<denial>(&found);
  // Who needs no token is not refused for a bad one.
  auto answer = [open, then = std::move(then),
                 tenant =
                   std::string{request.header("x-queen-tenant").value_or("")}](
                  verdict found) {
    if (names_another(tenant, found))
      found = denial{403, "Insufficient permissions"};
    if (open && std::holds_alternative<denial>(found))
      found = std::optional<identity>{};
    then(std::move(found));
  };
  if (!wrong || !wrong->unknown_key)
    return answer(std::move(found));
  keys_->look_again(now.steady, [this, token, needed, answer, found,
                                 now_s = now.wall_s](bool looked) {
    boost::asio::dispatch(io_, [=, this] {
      answer(looked ? decide(token, needed, now_s) : found);
    });
  });
}

rendered refuse_access(const denial& why) {
  if (why.status == status_of(errc::forbidden))
    return plain_error(errc::forbidden, why.text);
  return plain_error(
    why.text == no_token ? errc::auth_required : errc::invalid_token, why.text);
}

} // namespace queen::net
