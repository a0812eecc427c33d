#include "net/auth/key_source.hpp"

#include "net/http/file_content.hpp"

#include <boost/asio/dispatch.hpp>
#include <spdlog/spdlog.h>

namespace queen::net {

namespace {

// Rate limit, so that tokens with invented key ids cannot cause a flood of
// fetches.
constexpr auto unknown_key_interval = std::chrono::seconds{5};
constexpr size_t held_requests_max = 256;
// Between fetches while they fail.
constexpr auto key_fetch_retry_interval = std::chrono::seconds{2};

} // namespace

key_source::key_source(boost::asio::io_context& io, key_locations locations)
  : io_(io), locations_(std::move(locations)) {}

result<std::shared_ptr<key_source>>
key_source::open(boost::asio::io_context& io, key_locations locations) {
  std::shared_ptr<key_source> out{new key_source{io, std::move(locations)}};
  auto& configured = out->locations_;
  if (!configured.secret.empty())
    out->fixed_.push_back(token_key::secret(configured.secret));
  for (const auto& secret : configured.accepted_secrets)
    out->fixed_.push_back(token_key::secret(secret));
  if (!configured.public_key.empty()) {
    out->fixed_.push_back(TRY(token_key::from_pem(configured.public_key)));
    configured.file.clear();
    configured.url.clear();
  }
  out->publish();
  if (!configured.url.empty()) {
    out->address_ = parse_key_set_url(configured.url);
    if (!out->address_)
      return error{errc::bad_setting,
                   "JWT_JWKS_URL must be an http or https address"};
    out->url_status_ = fetch_status::missing;
  }
  if (!configured.file.empty())
    TRY(out->read_file());
  if (out->keys_->empty() && !out->address_)
    return error{errc::bad_setting,
                 "tokens need a key: JWT_SECRET, JWT_PUBLIC_KEY, "
                 "JWT_JWKS_URL or JWT_JWKS_FILE"};
  return out;
}

key_source::key_list key_source::keys() const {
  std::lock_guard lock{mutex_};
  return keys_;
}

void key_source::publish() {
  auto all = fixed_;
  all.insert(all.end(), from_file_.begin(), from_file_.end());
  all.insert(all.end(), from_url_.begin(), from_url_.end());
  keys_ = std::make_shared<const std::vector<token_key>>(std::move(all));
}

result<void> key_source::read_file() {
  auto text = file_content(locations_.file);
  if (!text)
    return error{errc::bad_setting,
                 "JWT_JWKS_FILE: " + locations_.file + " cannot be read"};
  if (text == file_text_)
    return {};
  auto set = read_key_set(*text);
  // An empty set withdraws all keys, but at boot it is a mistake.
  if (!set || (set->empty() && !file_text_))
    return error{errc::bad_setting,
                 "JWT_JWKS_FILE: " + locations_.file +
                   " has no RSA, P-256, P-384 or Ed25519 key"};
  file_text_ = std::move(text);
  std::lock_guard lock{mutex_};
  from_file_ = std::move(*set);
  publish();
  return {};
}

void key_source::reload_file() {
  // A partly written file is read again by the next call.
  if (!locations_.file.empty())
    if (auto loaded = read_file(); !loaded)
      spdlog::warn("{}; keeping the previous keys", loaded.reason().detail);
}

void key_source::reload(time_point now) {
  last_fetch_ = {};
  tick(now);
}

void key_source::tick(time_point now) {
  if (!held_.empty() && permits_unknown_key_fetch(now)) {
    last_unknown_key_fetch_ = now;
    start_fetch(now);
  }
  const auto interval =
    url_status_ == fetch_status::current
      ? locations_.refresh_interval
      : std::min(locations_.refresh_interval, key_fetch_retry_interval);
  if (address_ &&
      (last_fetch_ == time_point{} || now - last_fetch_ >= interval))
    start_fetch(now);
}

bool key_source::permits_unknown_key_fetch(time_point now) const {
  return last_unknown_key_fetch_ == time_point{} ||
         now - last_unknown_key_fetch_ >= unknown_key_interval;
}

void key_source::refresh_for_unknown_key(time_point arrived, bool may_wait,
                                         refresh_callback done) {
  boost::asio::dispatch(io_, [self = shared_from_this(), arrived, may_wait,
                              done = std::move(done)]() mutable {
    self->join_fetch(arrived, may_wait, std::move(done));
  });
}

void key_source::join_fetch(time_point arrived, bool may_wait,
                            refresh_callback done) {
  using enum refresh_outcome;
  if (!address_)
    return done(refreshed);
  if (!fetching_ && permits_unknown_key_fetch(arrived)) {
    last_unknown_key_fetch_ = arrived;
    start_fetch(arrived);
  }
  if (fetching_)
    waiting_.emplace_back(std::move(done),
                          fetch_began_ >= arrived ? refreshed : overlapped);
  else if (may_wait && held_.size() < held_requests_max)
    held_.push_back(std::move(done));
  else
    done(throttled);
}

void key_source::start_fetch(time_point now) {
  last_fetch_ = now;
  if (std::exchange(fetching_, true))
    return;
  fetch_began_ = now;
  for (auto& done : std::exchange(held_, {}))
    waiting_.emplace_back(std::move(done), refresh_outcome::refreshed);
  fetch_key_set(io_, *address_, locations_.fetch_timeout,
                [weak = weak_from_this()](result<std::string> body) {
                  if (auto self = weak.lock())
                    self->on_fetched(std::move(body));
                });
}

void key_source::on_fetched(result<std::string> body) {
  fetching_ = false;
  auto loaded =
    body ? read_key_set(*body) : result<std::vector<token_key>>{body.reason()};
  const std::string problem = !loaded           ? loaded.reason().detail
                              : loaded->empty() ? "the set has no usable key"
                                                : "";
  if (!problem.empty() && problem != last_problem_)
    spdlog::warn("no keys from JWT_JWKS_URL: {}", problem);
  else if (problem.empty() && !last_problem_.empty())
    spdlog::info("loaded the keys from JWT_JWKS_URL");
  last_problem_ = problem;
  // A failed fetch keeps the keys; a valid set replaces them, even if empty.
  if (loaded) {
    std::lock_guard lock{mutex_};
    from_url_ = std::move(*loaded);
    publish();
  }
  if (url_status_ != fetch_status::missing || !from_url_.empty())
    url_status_ = loaded ? fetch_status::current : fetch_status::stale;
  for (auto& [done, outcome] : std::exchange(waiting_, {}))
    done(outcome);
}

} // namespace queen::net
