// The keys of a node: those of its settings, of a file that may change, or of
// an address that is asked again and again. Lives on one io thread; others may
// read the keys, and ask for newer ones.

#pragma once

#include "net/http/access/key_fetch.hpp"
#include "net/http/access/token_keys.hpp"

#include <mutex>

namespace queen::net {

struct key_places {
  std::string secret, public_key; // as they are; the others count without them
  std::string file, url;          // of key sets
  std::chrono::seconds refresh_every{3600};
  std::chrono::milliseconds patience{5000};
};

class key_source : public std::enable_shared_from_this<key_source> {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Errors: bad_setting, when there is no place to get a key from, or it holds
  /// none.
  static result<std::shared_ptr<key_source>> open(boost::asio::io_context& io,
                                                  key_places places);

  using key_list = std::shared_ptr<const std::vector<token_key>>;
  key_list keys() const;
  /// Now and then: a file may have changed, or a set be old.
  void tick(time_point now);
  /// Reads the file and fetches the key set now.
  void reload(time_point now);
  /// For a token whose key is not among them. `then` is called on this source's
  /// thread: with false when it has been tried just now or there is nowhere to
  /// look, else when it is done.
  void look_again(time_point now, std::function<void(bool looked)> then);

private:
  key_source(boost::asio::io_context& io, key_places places);
  result<void> read_file();
  void publish();
  void take(result<std::string> set);
  void ask(time_point now);

  boost::asio::io_context& io_;
  key_places places_;
  std::vector<token_key> fixed_;
  mutable std::mutex mutex_; // of the keys
  key_list keys_;
  std::optional<std::string> file_text_; // that `from_file_` was read from
  std::vector<token_key> from_file_, from_url_;
  std::optional<key_set_address> address_;
  time_point asked_{}, asked_for_unknown_{};
  bool asking_ = false;
  std::vector<std::function<void(bool)>> waiting_;
};

} // namespace queen::net
