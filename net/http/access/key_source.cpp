#include "net/http/access/key_source.hpp"

#include "net/http/file_content.hpp"

#include <boost/asio/dispatch.hpp>
#include <spdlog/spdlog.h>

namespace queen::net {

namespace {

// Whoever sends made-up key ids must not make the node ask all the time.
constexpr auto unknown_every = std::chrono::seconds{5};

} // namespace

key_source::key_source(boost::asio::io_context& io, key_places places)
  : io_(io), places_(std::move(places)) {}

result<std::shared_ptr<key_source>>
key_source::open(boost::asio::io_context& io, key_places places) {
  std::shared_ptr<key_source> out{new key_source{io, std::move(places)}};
  auto& from = out->places_;
  if (!from.secret.empty())
    out->fixed_.push_back(token_key::secret(from.secret));
  if (!from.public_key.empty()) {
    auto key = token_key::from_pem(from.public_key);
    if (!key)
      return key.reason();
    out->fixed_.push_back(std::move(*key));
    from.file.clear();
    from.url.clear();
  }
  out->publish();
  if (!from.url.empty()) {
    out->address_ = read_address(from.url);
    if (!out->address_)
      return error{errc::bad_setting,
                   "JWT_JWKS_URL must be an http or https address"};
  }
  if (!from.file.empty())
    if (auto read = out->read_file(); !read)
      return read.reason();
  if (out->keys_->empty() && !out->address_)
    return error{errc::bad_setting,
                 "JWT_ENABLED=true needs a key: JWT_SECRET, JWT_PUBLIC_KEY, "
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
  std::lock_guard lock{mutex_};
  keys_ = std::make_shared<const std::vector<token_key>>(std::move(all));
}

result<void> key_source::read_file() {
  auto text = file_content(places_.file);
  if (!text)
    return error{errc::bad_setting,
                 "JWT_JWKS_FILE: " + places_.file + " cannot be read"};
  if (text == file_text_)
    return {};
  auto set = read_key_set(*text);
  // An empty set withdraws all keys, but at boot it is a mistake.
  if (!set || (set->empty() && !file_text_))
    return error{errc::bad_setting,
                 "JWT_JWKS_FILE: " + places_.file +
                   " has no RSA, P-256, P-384 or Ed25519 key"};
  file_text_ = std::move(text);
  from_file_ = std::move(*set);
  publish();
  return {};
}

void key_source::reload(time_point now) {
  asked_ = {};
  tick(now);
}

void key_source::tick(time_point now) {
  // A file that is being written is read again the next time.
  if (!places_.file.empty())
    if (auto read = read_file(); !read)
      spdlog::warn("{}; the keys from before go on", read.reason().detail);
  if (address_ &&
      (asked_ == time_point{} || now - asked_ >= places_.refresh_every))
    ask(now);
}

void key_source::look_again(time_point now, std::function<void(bool)> then) {
  boost::asio::dispatch(
    io_, [self = shared_from_this(), now, then = std::move(then)]() mutable {
      if (!self->address_ ||
          (!self->asking_ && self->asked_for_unknown_ != time_point{} &&
           now - self->asked_for_unknown_ < unknown_every))
        return then(false);
      self->waiting_.push_back(std::move(then));
      if (self->asking_)
        return;
      self->asked_for_unknown_ = now;
      self->ask(now);
    });
}

void key_source::ask(time_point now) {
  asked_ = now;
  if (std::exchange(asking_, true))
    return;
  fetch(io_, *address_, places_.patience,
        [weak = weak_from_this()](result<std::string> set) {
          if (auto self = weak.lock())
            self->take(std::move(set));
        });
}

void key_source::take(result<std::string> set) {
  asking_ = false;
  auto read =
    set ? read_key_set(*set) : result<std::vector<token_key>>{set.reason()};
  if (!read || read->empty())
    spdlog::warn("no keys from JWT_JWKS_URL: {}",
                 read ? "the set has no usable key" : read.reason().detail);
  // A failed fetch keeps the keys; a valid set replaces them, even if empty.
  if (read) {
    from_url_ = std::move(*read);
    publish();
  }
  for (auto& then : std::exchange(waiting_, {}))
    then(true);
}

} // namespace queen::net
