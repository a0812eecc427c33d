// Between the HTTP edge and the engine: a request becomes a command for its
// tenant's raft group, the engine's reply becomes a response. Lives on an io
// thread; only `deliver` and `load` are called from elsewhere. Which calls go
// on, and for how long, is for `admission` to say. Where there are several, the
// first one also answers for the node as a whole.

#pragma once

#include "actors/admission/admission.hpp"
#include "actors/node/node.hpp"
#include "net/http/node_health.hpp"
#include "net/http/open_queries.hpp"
#include "net/http/reply_budget.hpp"
#include "net/http/routes.hpp"
#include "net/http/server.hpp"

#include <map>
#include <mutex>

namespace queen::net {

/// Moves the time of the broker, and tells the state of it from any thread.
using mover = std::function<void(clock_step, std::function<void(clock_state)>)>;

struct gateway_settings {
  limits bounds;
  std::map<domain::uuid, uint32_t> pinned_tenants;
  actors::admission_limits admission;
  uint32_t disk_high_percent = 85;
  std::chrono::milliseconds ready_lag{5000};
};

class gateway : public domain::reply_port,
                public std::enable_shared_from_this<gateway>,
                private actors::admission::world {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// All must outlive the io context's run. `first`: the one that answers for
  /// the node; null: this one.
  gateway(asio::io_context& io, const node_services& of, read_executor& reads,
          gateway_settings settings, gateway* first = nullptr);

  /// What the server calls for each request; the path has been routed. `room`
  /// is what the body took while it arrived.
  void handle(const route& to, http_call call, actors::request_room::share room,
              responder client);
  /// The answer to a call that never reached the engine.
  rendered refuse(const route& from, const error& why);
  /// At the end of a turn of the io loop: hands over what the turn read, to
  /// `here` when the calling thread is to run the engine.
  void flush(caf::execution_unit* here = nullptr);
  /// Calls that wait for `flush`.
  size_t unsent() const { return unsent_; }
  /// Calls that are not over, but for those that are parked.
  size_t open() const { return calls_.open(); }
  /// While no more calls are open than this, all of them wait for `flush`.
  void gather_up_to(size_t calls) { gathers_ = calls; }
  /// Sends the answers that the engine has given, so many at most.
  void send_answers(size_t most);
  /// Every 100 ms: deadlines and admission. `disk_used_percent` of the data
  /// directory's file system.
  void tick(time_point now, unsigned disk_used_percent);
  rendered health() { return health_.health(now_, draining_, disk_full_); }
  rendered metrics() { return health_.metrics(now_, services_.numbers); }
  /// From any thread; not quite up to date there.
  call_load load() const;
  /// For what runs beside the calls of clients.
  const node_services& services() const { return services_; }
  /// Answers what is parked, and parks nothing any more.
  void drain();
  /// The engine has said its last word on every call.
  bool settled() const { return calls_.settled() && queries_.empty(); }
  /// Only where the clock is moved by hand.
  void move_time_by(mover what) { mover_ = std::move(what); }
  /// For bodies that arrive.
  const std::shared_ptr<actors::request_room>& room() const {
    return calls_.room();
  }

  void deliver(uint64_t ticket, domain::reply answer) override;
  /// The io context ends; answers that come later are dropped.
  void close();

private:
  struct client_call : actors::admission::call {
    const route* to = nullptr;
    rendering render = nullptr;
    responder client;
    std::string ignored; // Queen-Ignored
    int64_t begun_us = 0;
    /// Of a call by the node itself, in place of a client.
    std::function<void(const domain::reply&)> told;
  };
  class minting : public id_source {
  public:
    explicit minting(actors::environment& env) : env_(env) {}
    /// A request may want hundreds, and the clock costs more than the rest.
    void begin_request() { wall_us_ = env_.wall_us(); }
    domain::uuid next() override { return env_.new_uuid(wall_us_); }

  private:
    actors::environment& env_;
    int64_t wall_us_ = 0;
  };

  // -- what admission decides -------------------------------------------------
  void hand_over(uint64_t id, const actors::admission::call& what) override;
  void forget(const actors::admission::call& what, uint64_t done) override;
  void refuse(actors::admission::call& what, const error& why) override;
  bool led(uint32_t group) const override;

  uint32_t group_of(const domain::uuid& tenant) const;
  void hand_over(uint32_t group, caf::execution_unit* here = nullptr);
  /// Decompresses the body. Returns the bytes to wait for if they are not free.
  result<uint64_t> decompress(http_call& call,
                              actors::request_room::share& room) const;
  /// Returns 0 when the request is dealt with, else the bytes that it needs.
  uint64_t dispatch(const route& to, http_call& call,
                    actors::request_room::share& room, const responder& client);
  void admit(const route& to, const http_call& call, command_ptr command,
             uint64_t bytes, actors::request_room::share room,
             const responder& client);
  void run(look question, const domain::uuid& tenant, responder client,
           response_options options);
  void run(const route& to, const node_call& question, responder client,
           response_options options);
  void submit(std::shared_ptr<const domain::command> what,
              std::chrono::milliseconds wait,
              std::function<void(const domain::reply&)> told);
  void move_time(const clock_step& by, responder client);
  domain::time_us now(uint32_t group) const;
  void answer_later();
  void unseen(std::shared_ptr<const domain::command> what, uint32_t group);
  /// A reply with the memory that was reserved for its response.
  struct arrival {
    uint64_t request;
    domain::reply reply;
    actors::request_room::share memory;
  };
  void arrive(arrival reply);
  void wait_for_memory(uint64_t request, uint64_t bytes,
                       std::optional<domain::reply> held);
  void finish(arrival reply);
  void note_load();

  asio::io_context& io_;
  node_services services_;
  actors::node& node_;
  actors::environment& env_;
  minting ids_;
  gateway_settings settings_;
  actors::admission calls_;
  node_health health_;
  std::vector<std::vector<actors::request>> turn_; // by group
  size_t unsent_ = 0, gathers_ = 0;
  std::shared_ptr<io_port> port_;
  open_queries queries_;
  reply_budget budget_;
  memory_queue waiting_;
  mover mover_;
  gateway* const first_;
  std::vector<const gateway*> others_; // the first one knows them
  uint64_t refused_ = 0;               // for want of room
  struct {
    std::atomic<uint64_t> parked{0}, held{0}, refused{0};
  } load_;
  time_point now_{};
  bool disk_full_ = false;
  bool draining_ = false;

  // Taken out of `arrived_`, and how many of them are sent.
  std::vector<arrival> leaving_;
  size_t left_ = 0;

  std::mutex mutex_;
  std::vector<arrival> arrived_;
  bool closed_ = false;
};

} // namespace queen::net
