// The keys that verify tokens: from the settings, from a file that may change,
// or from a URL that is fetched periodically. Belongs to one io thread; other
// threads may call `keys`, `url_status` and `refresh_for_unknown_key`.

#pragma once

#include "net/auth/key_fetch.hpp"
#include "net/auth/token_keys.hpp"

#include <atomic>
#include <mutex>

namespace queen::net {

struct key_locations {
  std::string secret, public_key; // a public key overrides `file` and `url`
  std::vector<std::string> accepted_secrets;
  std::string file, url; // JSON Web Key Sets
  std::chrono::seconds refresh_interval{3600};
  std::chrono::milliseconds fetch_timeout{5000};
};

class key_source : public std::enable_shared_from_this<key_source> {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Fails with bad_setting if no location is configured or it holds no key.
  static result<std::shared_ptr<key_source>> open(boost::asio::io_context& io,
                                                  key_locations locations);

  using key_list = std::shared_ptr<const std::vector<token_key>>;
  key_list keys() const;
  enum class fetch_status : uint8_t {
    current, // or there is no URL
    stale,   // the last fetch failed
    missing  // no fetch has brought a key yet
  };
  fetch_status url_status() const { return url_status_; }
  /// False until the URL has delivered keys, unless a file supplies a key set.
  bool is_ready() const {
    return url_status_ != fetch_status::missing || !locations_.file.empty();
  }
  /// Called periodically: fetches the key set when that is due.
  void tick(time_point now);
  /// Rereads the file. May wait for a disk, so one other thread calls it.
  void reload_file();
  /// Fetches the key set now.
  void reload(time_point now);
  enum class refresh_outcome : uint8_t {
    refreshed,  // by a fetch that began after the request, or there is no URL
    overlapped, // by an earlier fetch, which may have missed a new key
    throttled   // no fetch is permitted yet
  };
  using refresh_callback = std::function<void(refresh_outcome)>;
  /// Fetches the key set because the token of a request named an unknown key.
  /// If the last such fetch was too recent, a request that `may_wait` is held
  /// for the next one. Calls `done` on this source's thread.
  void refresh_for_unknown_key(time_point arrived, bool may_wait,
                               refresh_callback done);

private:
  key_source(boost::asio::io_context& io, key_locations locations);
  result<void> read_file();
  /// Requires `mutex_` once other threads have access.
  void publish();
  void on_fetched(result<std::string> body);
  void start_fetch(time_point now);
  bool permits_unknown_key_fetch(time_point now) const;
  void join_fetch(time_point arrived, bool may_wait, refresh_callback done);

  boost::asio::io_context& io_;
  key_locations locations_;
  std::vector<token_key> fixed_;
  mutable std::mutex mutex_; // guards `keys_`, `from_file_` and `from_url_`
  key_list keys_;
  std::optional<std::string> file_text_; // the source of `from_file_`
  std::vector<token_key> from_file_, from_url_;
  std::optional<key_set_address> address_;
  time_point last_fetch_{}, fetch_began_{}, last_unknown_key_fetch_{};
  bool fetching_ = false;
  std::atomic<fetch_status> url_status_{fetch_status::current};
  std::string last_problem_;           // logged once while it lasts
  std::vector<refresh_callback> held_; // for the next fetch
  std::vector<std::pair<refresh_callback, refresh_outcome>> waiting_;
};

} // namespace queen::net
