// One connection between two nodes. The side that dialed sends messages, the
// other only urgent ones; both say that they are alive when they have nothing
// else to say, and a silent one is closed: a stopped process and a vanished
// machine send no FIN. Lives on the io thread.

#pragma once

#include "net/peer/frames.hpp"
#include "net/peer/message_queue.hpp"
#include "net/peer/peer_stream.hpp"
#include "net/peer/peer_traffic.hpp"

#include <boost/asio/steady_timer.hpp>

#include <chrono>
#include <set>

namespace queen::net {

struct peer_options {
  raft::node_id self = 0;
  std::string listen; // host:port
  /// Where the others reach this node; they are told. Empty: where it listens.
  std::string address;
  /// The nodes whose addresses are in this node's settings. Any other is also
  /// dialed where it says that it is, because it may have moved.
  std::set<raft::node_id> listed;
  /// Tells this process from others that say they are the same node.
  std::string process = random_text();
  std::string token;
  /// Peers may prove one of these instead of `token`.
  std::vector<std::string> accepted_tokens;
  std::optional<peer_tls_files> tls;
  /// Twice the usual election timeout: what a new leader has to tell can wait
  /// no longer for a connection that leads nowhere.
  std::chrono::milliseconds silence_max{2000};
  /// From the first byte to the last proof.
  std::chrono::milliseconds introduction_max{2000};
  /// Between tries to reach a node; doubles from the first to the second.
  std::chrono::milliseconds retry_first{50}, retry_max{1000};
  /// Connections that have proved nothing yet; one more closes the oldest.
  size_t strangers_max = 64;
  /// What this node tells with each sign that it is alive, at first and then a
  /// few times a second.
  std::function<std::string()> alive = [] { return std::string{}; };
  /// Twice what QUEEN_RAFT_ENTRY_MAX_BYTES may be.
  size_t peer_message_bytes_max = 2ull << 30;
  /// A message that takes this long to arrive is reported to `on_slow_message`
  /// once, with the sender and the bytes that have arrived by then.
  std::chrono::milliseconds slow_message_time{15000};
  std::function<void(raft::node_id, size_t)> on_slow_message = [](raft::node_id,
                                                                  size_t) {};
  message_queue::limits waiting;
  std::shared_ptr<peer_traffic> traffic = std::make_shared<peer_traffic>();
};

/// The arguments of its coroutines must live until these are done.
class peer_connection : public std::enable_shared_from_this<peer_connection> {
public:
  using tcp = asio::ip::tcp;

  /// The options must outlive it.
  peer_connection(tcp::socket socket, const peer_options& options,
                  std::shared_ptr<asio::ssl::context> tls);

  /// To a host:port.
  asio::awaitable<result<void>> reach(const std::string& address,
                                      host_lookup& names);
  /// Who the other side is, once it has proved that it knows the token. A
  /// dialer says whom it means.
  asio::awaitable<result<peer_hello>> introduce(side as, raft::node_id to);
  /// Sets a callback that runs just before a dialer sends its proof. From then
  /// on, the other side may consider the connection established.
  void before_proof(std::function<void()> call) {
    before_proof_ = std::move(call);
  }

  /// What to send next; empty for nothing yet.
  using source = std::function<std::vector<std::string>()>;
  using decoded = result<actors::peer_message>;
  struct sink {
    /// For a large message, this runs on another thread.
    std::function<decoded(std::string bytes)> decode;
    /// Runs on the I/O thread, in the order of arrival.
    std::function<result<void>(decoded)> deliver;
  };
  /// What the other side tells with its signs that it is alive; a node of the
  /// first version tells nothing.
  using alive_sink = std::function<void(const std::string&)>;
  /// Until either side closes it. Says why.
  asio::awaitable<std::string> carry(const source& next, const sink& arrived,
                                     const alive_sink& alive);
  /// The source has something again.
  void wake();
  void close(std::string why);
  std::string other_end() const { return stream_.other_end(); }
  /// Whether bytes have arrived in this beat or the last one.
  bool is_receiving() const { return heard_ || silent_beats_ == 0; }
  /// The other side was this process, looking for others of its id.
  bool met_itself() const { return met_itself_; }

private:
  using text = result<std::string>;

  asio::awaitable<result<peer_hello>> meet(raft::node_id whom);
  asio::awaitable<result<peer_hello>> be_met();
  asio::awaitable<peer_stream::error_code> say(frame_kind kind,
                                               const std::string& body);
  asio::awaitable<text> ask(frame_kind kind, const std::string& body,
                            frame_kind answer);
  asio::awaitable<text> read_frame(frame_kind wanted);
  asio::awaitable<void> send(const source& next);
  asio::awaitable<void> receive_large(std::string& bytes, const sink& arrived);
  void deliver(decoded message, const sink& arrived);
  void watch_slow_message();
  std::string sign_of_life();
  void limit_introduction();
  void watch_silence();
  error failed(const peer_stream::error_code& ec);

  const peer_options& options_;
  peer_stream stream_;
  asio::steady_timer limit_; // of the introduction, then of silence
  asio::steady_timer rest_;  // of the sender, until the next beat
  frame_reader frames_{handshake_bytes_max};
  std::vector<char> buffer_;
  std::string_view unread_; // in buffer_
  std::string why_;
  std::function<void()> before_proof_;
  raft::node_id peer_ = 0;
  int silent_beats_ = 0;
  int frame_beats_ = 0;   // since the incomplete frame began
  bool decoding_ = false; // nothing is read meanwhile
  side side_ = side::dialer;
  bool introduced_ = false;
  bool met_itself_ = false;
  bool heard_ = false; // since the last beat
  bool closed_ = false;
};

} // namespace queen::net
