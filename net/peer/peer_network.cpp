#include "net/peer/peer_network.hpp"

#include "actors/replication/peer/peer_message_codec.hpp"
#include "actors/runtime/caf_internals/thread_name.hpp"
#include "actors/runtime/inspection.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <fmt/format.h>
#include <spdlog/spdlog.h>

namespace queen::net {

namespace {

using tcp = asio::ip::tcp;
using std::chrono::steady_clock;

// One system call takes so much; a message of raft's waits for no more.
constexpr size_t write_bytes = 1 << 20;
// Another node of this id is looked for so often, after the first few times.
constexpr std::chrono::milliseconds look_again_max{30000};
// Further urgent frames for a peer are dropped; Raft repeats them.
constexpr size_t urgent_frames_max = 1024;

using urgent_sender = std::function<void(const actors::peer_message&)>;

send_priority lane_of(const actors::peer_message& peer_message) {
  if (std::holds_alternative<actors::raft_message>(peer_message.body))
    return send_priority::raft;
  bool snapshot =
    std::holds_alternative<actors::snapshot_offer>(peer_message.body) ||
    std::holds_alternative<actors::snapshot_chunk>(peer_message.body);
  return snapshot ? send_priority::snapshots : send_priority::requests;
}

class running_link {
public:
  running_link(raft::node_id to, std::shared_ptr<message_queue> messages,
               size_t bytes_max, std::shared_ptr<peer_traffic> traffic,
               urgent_sender send_urgent)
    : to_(to), messages_(std::move(messages)), bytes_max_(bytes_max),
      traffic_(std::move(traffic)), send_urgent_(std::move(send_urgent)) {}

  void post(const actors::post& p) const {
    if (actors::is_urgent(p.message))
      return send_urgent_(p.message);
    auto frame = actors::encode(p.message, frame_head_bytes);
    if (frame.size() > bytes_max_)
      return spdlog::error(
        "dropped a message of {} bytes to node {}: the limit is {} bytes",
        frame.size(), to_, bytes_max_);
    write_frame_head(frame, frame_kind::peer_message);
    auto bytes = frame.size();
    if (messages_->put(lane_of(p.message), std::move(frame)))
      peer_traffic::add(traffic_->sent, channel_of(p.message), bytes);
  }

  actors::actor_status inspect(bool whole) const {
    auto waiting = messages_->count();
    actors::actor_status out;
    out.active = waiting.raft_bytes + waiting.reliable_bytes != 0;
    if (whole)
      out.state.number("to", to_)
        .number("raftBytes", waiting.raft_bytes)
        .number("otherBytes", waiting.reliable_bytes)
        .number("droppedBytes", waiting.dropped_bytes);
    return out;
  }

private:
  raft::node_id to_;
  std::shared_ptr<message_queue> messages_;
  size_t bytes_max_;
  std::shared_ptr<peer_traffic> traffic_;
  urgent_sender send_urgent_;
};

actors::peer_link_actor::behavior_type
peer_link(actors::peer_link_actor::pointer self,
          std::shared_ptr<running_link> run) {
  enable_inspection(self, run.get());
  return {[run = std::move(run)](const actors::post& p) { run->post(p); }};
}

} // namespace

struct peer_network::way {
  way(asio::io_context& io, raft::node_id id, std::string where)
    : to(id), address(std::move(where)), names(io), pause(io) {}

  bool wanted() const { return !ended && !messages.expired(); }
  void end(const char* why) {
    ended = true;
    pause.cancel();
    names.cancel();
    if (auto waiting = messages.lock())
      waiting->close();
    if (connection)
      connection->close(why);
  }

  raft::node_id to;
  std::string address;
  std::weak_ptr<message_queue> messages; // the link's actor has it
  std::shared_ptr<peer_connection> connection;
  host_lookup names;
  asio::steady_timer pause; // between tries
  seldom complaint;
  bool told = false; // that it is connected
  bool ended = false;
  bool has_failed = false; // the last attempt at `address`
};

bool peer_network::seldom::now() {
  auto at = steady_clock::now();
  if (at < next_)
    return false;
  next_ = at + std::chrono::seconds{30};
  return true;
}

peer_network::peer_network(peer_options options)
  : options_(std::move(options)) {}

peer_network::~peer_network() {
  stop();
}

result<uint16_t> peer_network::start(listener tell) {
  tell_ = std::move(tell);
  TRY(tls_.reload());
  auto [host, service] = split_address(options_.listen);
  boost::system::error_code ec;
  auto found = tcp::resolver{io_}.resolve(host, service, ec);
  tcp::endpoint at = ec ? tcp::endpoint{} : found.begin()->endpoint();
  if (!ec)
    acceptor_.open(at.protocol(), ec);
  if (!ec)
    acceptor_.set_option(tcp::acceptor::reuse_address(true), ec);
  if (!ec)
    acceptor_.bind(at, ec);
  if (!ec)
    acceptor_.listen(tcp::acceptor::max_listen_connections, ec);
  if (ec)
    return error{errc::io_failed, "listening for other nodes on " +
                                    options_.listen + ": " + ec.message()};
  auto port = acceptor_.local_endpoint(ec).port();
  if (options_.address.empty())
    options_.address = host + ":" + std::to_string(port);
  asio::co_spawn(io_, listen(), asio::detached);
  asio::co_spawn(io_, look_for_double(), asio::detached);
  thread_ = std::thread{[this] {
    actors::set_thread_name("peers");
    io_.run();
  }};
  return port;
}

void peer_network::stop() {
  if (!thread_.joinable())
    return;
  // Everything ends by itself, and then the thread has nothing left to do.
  asio::post(io_, [this] {
    stopping_ = true;
    boost::system::error_code ec;
    acceptor_.close(ec);
    for (auto& stranger : strangers_)
      stranger->close("this node is stopping");
    next_look_.cancel();
    own_name_.cancel();
    if (look_)
      look_->close("this node is stopping");
    for (auto& [id, caller] : callers_)
      caller.connection->close("this node is stopping");
    for (auto& [id, way] : ways_)
      way->end("this node is stopping");
  });
  thread_.join();
}

// -- those who call -----------------------------------------------------------

asio::awaitable<void> peer_network::listen() {
  asio::steady_timer timer{io_};
  while (!stopping_) {
    tcp::socket socket{io_};
    boost::system::error_code ec;
    co_await acceptor_.async_accept(
      socket, asio::redirect_error(asio::use_awaitable, ec));
    if (stopping_)
      break;
    if (ec) { // out of descriptors, for one
      co_await pause(timer, options_.retry_max);
      continue;
    }
    if (strangers_.size() >= options_.strangers_max) {
      strangers_.front()->close("too many unauthenticated connections");
      strangers_.pop_front();
    }
    strangers_.push_back(std::make_shared<peer_connection>(
      std::move(socket), options_, tls_.context()));
    asio::co_spawn(io_, welcome(strangers_.back()), asio::detached);
  }
}

asio::awaitable<void>
peer_network::welcome(std::shared_ptr<peer_connection> stranger) {
  auto place = stranger->other_end();
  auto who = co_await stranger->introduce(side::acceptor, 0);
  strangers_.remove(stranger);
  if (!who) {
    if (!stranger->met_itself() && refusals_.now())
      spdlog::warn("refused a connection from {}: {}", place,
                   who.reason().detail);
    co_return;
  }
  auto id = who->from;
  if (is_duplicate(*who)) {
    if (duplicates_.now())
      spdlog::error("refused node {} at {}: another running node has this id, "
                    "at {}. If the node has moved, stop its old machine",
                    id, who->address, callers_.at(id).address);
    stranger->close("another running node has this id");
    co_return;
  }
  if (former_addresses_.contains({id, who->address}) && former_callers_.now())
    spdlog::warn("node {} has connected from its former address {}. If it was "
                 "replaced, stop that machine; if it has moved back, restart "
                 "this node",
                 id, who->address);
  auto& caller = callers_[id];
  if (caller.connection) {
    caller.connection->close("the peer reconnected");
    tell_.disconnected(id); // before it hears of the new one
  }
  caller = {stranger, who->address};
  // It is there, so it can be called.
  auto back = ways_.find(id);
  if (back != ways_.end())
    back->second->pause.cancel();
  tell_.connected(id);
  const peer_connection::source urgent = [this, id] {
    const auto current = callers_.find(id);
    return current == callers_.end()
             ? std::vector<std::string>{}
             : std::exchange(current->second.urgent, {});
  };
  const auto read = sink_for(id, [this, id](actors::peer_message message) {
    tell_.arrived(id, std::move(message));
    return result<void>{};
  });
  peer_connection::alive_sink alive = [this, id](const std::string& told) {
    tell_.alive(id, told);
  };
  auto why = co_await stranger->carry(urgent, read, alive);
  spdlog::debug("connection from node {} at {} closed: {}", id, place, why);
  auto last = callers_.find(id);
  if (last == callers_.end() || last->second.connection != stranger)
    co_return; // another one took its place
  callers_.erase(last);
  tell_.disconnected(id);
}

void peer_network::record_address(raft::node_id node,
                                  const std::string& address) {
  if (auto former = std::exchange(addresses_[node], address); !former.empty())
    former_addresses_.emplace(node, std::move(former));
  former_addresses_.erase({node, address});
}

// A listed address is current, but a stored one may be outdated. The machine at
// a former address has been replaced, although it may still run.
bool peer_network::may_have_moved(raft::node_id node,
                                  const std::string& announced) const {
  return !options_.listed.contains(node) &&
         !former_addresses_.contains({node, announced});
}

// The old machine of a node that has moved finds no duplicate at its own
// address. The two would keep replacing each other's connections.
bool peer_network::is_duplicate(const peer_hello& hello) const {
  const auto connected = callers_.find(hello.from);
  if (connected == callers_.end() || connected->second.address == hello.address)
    return false;
  const auto dialed = ways_.find(hello.from);
  return may_have_moved(hello.from, connected->second.address) ||
         (dialed != ways_.end() &&
          connected->second.address == dialed->second->address);
}

peer_connection::sink peer_network::sink_for(raft::node_id from,
                                             receiver receive) const {
  peer_connection::sink out;
  out.decode = [traffic = options_.traffic](std::string bytes) {
    const auto size = frame_head_bytes + bytes.size();
    auto message = actors::decode_peer_message(
      std::make_shared<const std::string>(std::move(bytes)));
    if (message)
      peer_traffic::add(traffic->received, channel_of(*message), size);
    return message;
  };
  out.deliver = [this, from, receive = std::move(receive)](
                  peer_connection::decoded message) -> result<void> {
    if (message)
      return receive(std::move(*message));
    if (message.reason().code == errc::format_newer)
      tell_.failed(
        {errc::format_newer,
         fmt::format("node {} sent a message that this version cannot read: {}",
                     from, message.reason().detail)});
    return message.reason();
  };
  return out;
}

// -- urgent messages ----------------------------------------------------------

void peer_network::post_urgent(raft::node_id to,
                               const actors::peer_message& message) {
  auto frame = actors::encode(message, frame_head_bytes);
  write_frame_head(frame, frame_kind::peer_message);
  asio::post(io_, [this, to, frame = std::move(frame)]() mutable {
    send_urgent(to, std::move(frame));
  });
}

void peer_network::send_urgent(raft::node_id to, std::string frame) {
  const auto found = callers_.find(to);
  if (found == callers_.end() ||
      found->second.urgent.size() >= urgent_frames_max)
    return;
  peer_traffic::add(options_.traffic->sent, channel::control, frame.size());
  found->second.urgent.push_back(std::move(frame));
  found->second.connection->wake();
}

result<void> peer_network::receive_urgent(raft::node_id from,
                                          actors::peer_message message) {
  if (!actors::is_urgent(message))
    return error{errc::damaged, "an unexpected message"};
  // A leader whose entries are stuck, and not just slow, must lose its term.
  if (const auto found = callers_.find(from);
      found != callers_.end() && found->second.connection->is_receiving())
    tell_.arrived(from, std::move(message));
  return {};
}

// -- those who are called -----------------------------------------------------

actors::peer_link_actor peer_network::link_to(caf::actor_system& system,
                                              raft::node_id to,
                                              const raft::member& where) {
  auto made = std::make_shared<way>(io_, to, where.raft);
  auto wake = [this, made] {
    asio::post(io_, [made] {
      auto messages = made->messages.lock();
      if (!made->connection || !messages)
        return;
      if (messages->overfull())
        made->connection->close("the peer reads too slowly");
      made->connection->wake();
    });
  };
  auto messages = std::make_shared<message_queue>(options_.waiting, wake);
  made->messages = messages;
  asio::post(io_, [this, made] {
    if (!made->address.empty())
      record_address(made->to, made->address);
    if (stopping_)
      return;
    auto& here = ways_[made->to];
    if (here) {
      here->end("replaced by a new link");
      lost(*here);
    }
    here = made;
    asio::co_spawn(io_, keep_calling(made), asio::detached);
  });
  auto urgent = [this, to](const actors::peer_message& message) {
    post_urgent(to, message);
  };
  return system.spawn(
    peer_link, std::make_shared<running_link>(to, std::move(messages),
                                              options_.peer_message_bytes_max,
                                              options_.traffic, urgent));
}

// Settings that were copied give two nodes one id; or one runs on a copy of the
// other's data. The one that is not reached at its own address must end, and
// says nothing to the others before it has looked.
asio::awaitable<void> peer_network::look_for_double() {
  auto longest = options_.retry_first;
  while (!stopping_) {
    doubled_ = co_await meets_double();
    looked_ = true;
    look_ = nullptr;
    for (auto& [id, way] : ways_)
      way->pause.cancel();
    if (doubled_) {
      error why{
        errc::bad_setting,
        fmt::format(
          "QUEEN_RAFT_NODE_ID={}: another running node has this id, at {}",
          options_.self, options_.address)};
      spdlog::error("{}", why.detail);
      tell_.failed(why);
    }
    if (stopping_)
      break;
    co_await pause(next_look_, longest);
    longest = std::min(2 * longest, look_again_max);
  }
}

asio::awaitable<bool> peer_network::meets_double() {
  look_ = std::make_shared<peer_connection>(tcp::socket{io_}, options_,
                                            tls_.context());
  auto here = look_;
  auto reached = co_await here->reach(options_.address, own_name_);
  if (!reached)
    co_return false;
  auto who = co_await here->introduce(side::dialer, options_.self);
  here->close("the duplicate id check is complete");
  co_return who && !made_by(options_.process, *who);
}

asio::awaitable<void> peer_network::keep_calling(std::shared_ptr<way> to) {
  auto longest = options_.retry_first;
  while (to->wanted()) {
    if (!looked_ || doubled_) {
      co_await pause(to->pause, options_.retry_max);
      continue;
    }
    auto since = steady_clock::now();
    auto why = co_await call(to);
    to->connection = nullptr;
    if (auto messages = to->messages.lock())
      messages->close();
    lost(*to);
    if (!to->wanted())
      break;
    tell_.reachable(to->to, false);
    if (!why.empty() && to->complaint.now())
      spdlog::warn("no connection to node {}: {}", to->to, why);
    if (steady_clock::now() - since > options_.retry_max)
      longest = options_.retry_first;
    co_await pause(to->pause, longest);
    longest = std::min(2 * longest, options_.retry_max);
  }
  auto last = ways_.find(to->to);
  if (last != ways_.end() && last->second == to)
    ways_.erase(last);
}

// While neither works, the stored address alternates with the announced one.
std::string peer_network::next_address(way& to) const {
  const bool has_failed = std::exchange(to.has_failed, false);
  const auto connected = callers_.find(to.to);
  if (connected == callers_.end())
    return to.address;
  const auto& announced = connected->second.address;
  return to.address.empty() || (has_failed && may_have_moved(to.to, announced))
           ? announced
           : to.address;
}

asio::awaitable<std::string> peer_network::call(std::shared_ptr<way> to) {
  const auto address = next_address(*to);
  if (address.empty())
    co_return std::string{}; // until it calls
  auto connection = std::make_shared<peer_connection>(tcp::socket{io_},
                                                      options_, tls_.context());
  to->connection = connection;
  to->has_failed = address == to->address;
  auto reached = co_await connection->reach(address, to->names);
  if (!reached)
    co_return address + ": " + reached.reason().detail;
  // The peer repeats its open requests as soon as it has the proof, and does so
  // on its own connection. Their responses wait here until it is authenticated.
  connection->before_proof([queue = to->messages] {
    if (auto messages = queue.lock())
      messages->open();
  });
  auto who = co_await connection->introduce(side::dialer, to->to);
  if (!who)
    co_return address + ": " + who.reason().detail;
  to->has_failed = false;
  to->complaint.reset();
  spdlog::info("connected to node {} at {}", to->to, address);
  to->told = true;
  tell_.reachable(to->to, true);
  tell_.connected(to->to);
  peer_connection::source next = [to, at = connection.get()] {
    if (auto messages = to->messages.lock())
      return messages->take(write_bytes);
    at->close("the peer is no longer a member of any Raft group");
    return std::vector<std::string>{};
  };
  const auto urgent =
    sink_for(to->to, [this, id = to->to](actors::peer_message message) {
      return receive_urgent(id, std::move(message));
    });
  peer_connection::alive_sink alive = [this, id = to->to](const auto& told) {
    tell_.alive(id, told);
  };
  auto why = co_await connection->carry(next, urgent, alive);
  co_return address + ": " + why;
}

void peer_network::lost(way& to) {
  if (std::exchange(to.told, false))
    tell_.disconnected(to.to);
}

asio::awaitable<void> peer_network::pause(asio::steady_timer& timer,
                                          std::chrono::milliseconds longest) {
  // Not in step with the others that lost the same node.
  auto half = longest.count() / 2;
  timer.expires_after(std::chrono::milliseconds{
    half + static_cast<long>(chance_() % static_cast<unsigned>(half + 1))});
  boost::system::error_code ec;
  co_await timer.async_wait(asio::redirect_error(asio::use_awaitable, ec));
}

} // namespace queen::net
