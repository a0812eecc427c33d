// Translates between HTTP and the actors: a request becomes a command for its
// tenant's Raft group, and the reply becomes a response. `admission` decides
// which requests proceed and when they time out. Belongs to one io thread; only
// `deliver` and `load` may be called from others.

#pragma once

#include "actors/node/admission/attempt_stamper.hpp"
#include "net/gateway/open_queries.hpp"
#include "net/gateway/ordered_queues.hpp"
#include "net/gateway/reply_budget.hpp"
#include "net/gateway/request_decoder.hpp"
#include "net/gateway/response_queue.hpp"
#include "net/gateway/scope_guard.hpp"
#include "net/gateway/shared_services.hpp"
#include "net/gateway/store_currency.hpp"
#include "net/http/server.hpp"

namespace queen::net {

class gateway : public domain::reply_port,
                public std::enable_shared_from_this<gateway>,
                private actors::admission::delegate {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// The arguments must outlive the run of `io`. Node tasks run on the thread
  /// of the primary gateway.
  gateway(asio::io_context& io, shared_services& shared, bool primary);

  /// Handles a routed request. `memory` is the reservation for its body.
  void handle(const route& target, request_context context,
              memory_budget::allocation memory, responder client);
  /// Submits a command of the node itself; see `node_services::submit`.
  /// `call_id` is set if it does so for a numbered attempt of a client.
  void submit(std::shared_ptr<const domain::command> command,
              std::chrono::milliseconds timeout,
              std::function<void(const domain::reply&)> on_reply,
              const domain::uuid& call_id = {}, uint64_t call_attempt = 0);
  /// The response to a request that never reached the actors.
  http_response reject(const route& target, const error& reason);
  /// Submits the pending requests. `executor` is set when the calling thread
  /// runs the actors inline.
  void flush(caf::execution_unit* executor = nullptr);
  /// Requests that wait for `flush`.
  size_t pending() const { return pending_; }
  /// Requests without a response, not counting long polls.
  size_t inflight() const { return admission_.open(); }
  /// While at most this many requests are in flight, all of them wait for
  /// `flush`.
  void set_batch_limit(size_t requests) { batch_limit_ = requests; }
  /// Sends the responses to at most `max_count` queued replies.
  void send_responses(size_t max_count);
  /// Called every 100 ms to enforce deadlines.
  void tick(time_point now, bool disk_full);
  /// As of the last `publish_load`, which every tick calls.
  request_load load() const;
  void publish_load();
  /// Ends long polls, now and from now on.
  void drain() { admission_.drain(); }
  /// True when the actors have replied to every request.
  bool idle() const {
    return admission_.idle() && queries_.empty() && scope_guard_.empty();
  }

  void deliver(uint64_t ticket, domain::reply reply) override;
  /// Replies that arrive after this call are dropped.
  void close();

private:
  struct client_request : actors::admission::pending_request {
    const route* target = nullptr;
    reply_renderer render = nullptr;
    responder output;
    std::string ignored; // Queen-Ignored
    std::string client_address;
    domain::token_scope scope;
    int64_t start_us = 0;
    domain::uuid call_id;
    uint64_t call_attempt = 0;
    /// Set instead of `output` when the node itself sent the request.
    std::function<void(const domain::reply&)> on_reply;
  };
  class id_generator : public id_source {
  public:
    explicit id_generator(actors::environment& env) : env_(env) {}
    /// Reads the clock once per request, which may need hundreds of ids.
    void begin_request() { wall_us_ = env_.wall_us(); }
    domain::uuid next() override { return env_.new_uuid(wall_us_); }
    // Microseconds replace the first 12 random bits (RFC 9562, section 6.2).
    domain::uuid next_sortable() override {
      return domain::make_uuid_v7(wall_us_ / 1000,
                                  wall_us_ % 1000 * 4096 / 1000, env_.random());
    }

  private:
    actors::environment& env_;
    int64_t wall_us_ = 0;
  };

  // -- admission decisions ----------------------------------------------------
  void send_to_core(uint64_t id,
                    const actors::admission::pending_request& request) override;
  void cancel(const actors::admission::pending_request& request,
              uint64_t done) override;
  void reject(actors::admission::pending_request& request,
              const error& reason) override;
  bool has_leader(uint32_t group) const override;
  int64_t steady_us() const override { return env_.steady_us(); }

  /// Returns 0 once the request is dealt with, or the bytes that it needs.
  uint64_t decode_and_dispatch(const route& target, request_context& context,
                               memory_budget::allocation& memory,
                               const responder& client);
  void wait_to_decode(const route& target, request_context context,
                      memory_budget::allocation memory, uint64_t needed,
                      const responder& client);
  /// Sets the levels in `context`. Errors: as in level_check.hpp.
  result<void> read_levels(const route& target, uint32_t group,
                           request_context& context) const;
  void admit_in_scope(const route& target, const request_context& context,
                      parsed_command command,
                      request_decoder::command_memory size,
                      memory_budget::allocation memory,
                      const responder& client);
  void admit(const route& target, const request_context& context,
             parsed_command command, request_decoder::command_memory size,
             memory_budget::allocation memory, const responder& client);
  void end_waiting_pop(uint64_t id);
  void run(local_query query, const request_context& context, responder client);
  void run(const route& target, const node_task& task,
           const request_context& context, responder client);
  void advance_clock(const clock_step& step, responder client);
  domain::time_us now(uint32_t group) const;

  void submit_batch(uint32_t group, caf::execution_unit* executor = nullptr);
  void release_undelivered(std::shared_ptr<const domain::command> command,
                           uint32_t group);
  void wait_for_memory(uint64_t request, uint64_t bytes,
                       std::optional<domain::reply> held);
  void respond(response_queue::item reply);

  asio::io_context& io_;
  shared_services& shared_;
  const bool primary_;
  const node_services& services_;
  const gateway_settings& settings_;
  actors::node& node_;
  actors::environment& env_;
  id_generator ids_;
  request_decoder decoder_;
  actors::admission admission_;
  std::vector<std::vector<actors::request>> batches_; // by group
  std::vector<actors::attempt_stamper> stampers_;     // by group
  std::vector<store_currency> currency_;              // by group
  size_t pending_ = 0, batch_limit_ = 0;
  std::shared_ptr<io_port> port_;
  open_queries queries_;
  ordered_queues ordered_queues_;
  scope_guard scope_guard_;
  reply_budget reply_budget_;
  response_queue responses_;
  memory_queue waiting_;
  uint64_t rejected_ = 0; // with 429
  struct {
    std::atomic<uint64_t> parked{0}, held{0}, rejected{0};
  } load_;
  time_point now_{};
  bool disk_full_ = false;
};

} // namespace queen::net
