#include "net/sdk/cpp/src/batch_source.hpp"

#include "net/sdk/cpp/client.hpp"
#include "net/sdk/cpp/src/suspect_gate.hpp"

#include <fmt/format.h>

#include <array>

#include <unistd.h>

namespace queen::sdk {

struct pop_call {
  size_t slot;
  leased_batch batch = {};
};

namespace {

std::string worker_name() {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  return fmt::format("{}:{}", http::percent_encode(host.data()), ::getpid());
}

void name_worker(http::request& request) {
  static const auto name = worker_name();
  request.headers["Queen-Worker"] = name;
}

int messages_for(const worker_context& worker, size_t partitions) {
  constexpr int64_t pop_batch_max = 25'000; // the broker's limit
  const int64_t batch = worker.options.batch;
  // A larger `batch` is sent as it is, so that the broker refuses it.
  return static_cast<int>(std::min(batch * static_cast<int64_t>(partitions),
                                   std::max(batch, pop_batch_max)));
}

std::string stated_filter(const worker_options& options) {
  return options.where.empty() ? "none" : options.where;
}

http::request batch_pop_request(const worker_context& worker, size_t partitions,
                                std::chrono::seconds wait) {
  auto& options = worker.options;
  auto request =
    pop_request(worker.source.name, {.group = options.group,
                                     .batch = messages_for(worker, partitions),
                                     .partitions = static_cast<int>(partitions),
                                     .wait = wait,
                                     .lease = options.lease,
                                     .from = options.from,
                                     .where = stated_filter(options)});
  request.target += "&conflation=false";
  if (partitions > 1)
    request.target += fmt::format("&perPartition={}", options.batch);
  if (options.state)
    request.target += "&state=" + http::percent_encode(options.state->ns);
  if (!options.once_field.empty())
    request.target += "&onceField=" + http::percent_encode(options.once_field);
  request.follows_leader = wait.count() > 0;
  name_worker(request);
  // An in-flight response holds a lease that must be released, so a stop waits
  // briefly for it before resetting the connection.
  request.stop = &worker.stopping;
  request.grace = std::chrono::seconds{1};
  return request;
}

/// A response that crossed the stop would hold its lease until it expires. A
/// stop does not wait for the end of an outage, so each node gets one short
/// attempt.
http::response recover_batch(channel& connection, http::request repeat) {
  // The timeout must come first, because only that marks the node as down.
  repeat.patience = std::chrono::seconds{2};
  repeat.grace = 2 * repeat.patience;
  for (auto left = connection.server_count();;) {
    auto response = connection.send_once(repeat);
    if (--left == 0 || !is_transient(response))
      return response;
    repeat.attempts.abandon(steady::now());
  }
}

/// Keeps one name until the broker responds or the worker stops.
http::response send_named_pop(worker_context& worker, channel& connection,
                              size_t partitions) {
  const auto name = http::new_idempotency_key();
  const auto poll_time = connection.has_one_address()
                           ? http::failover::one_address_poll
                           : std::chrono::seconds{25};
  http::attempt_count attempts;
  auto named_pop = [&](bool waits) {
    auto request = batch_pop_request(
      worker, partitions, waits ? poll_time : std::chrono::seconds{0});
    request.headers[pop_name_header] = name;
    request.attempts = attempts;
    request.queues.emplace(worker.source.name,
                           options_json(worker.source.options));
    return request;
  };
  auto send = [&](bool waits) {
    auto reply = worker.send(connection, named_pop(waits),
                             [&](const http::response& failed) {
                               return !waits || failed.status == 429;
                             });
    attempts = reply.attempts;
    return reply;
  };
  // A long poll could not tell that an outage has ended.
  auto response = send(!worker.in_outage());
  const milliseconds pause{connection.server_count() == 1 ? 100 : 0};
  if (is_transient(response) &&
      sleep_unless(with_jitter(pause), [&] { return worker.stopping.load(); }))
    response = send(false);
  if (worker.stopping && is_transient(response))
    return recover_batch(connection, named_pop(false));
  return response;
}

/// Only one batch gets each marker, because its step probably sets it.
void add_markers(const worker_options& options, json_view markers,
                 std::vector<leased_batch>& batches) {
  std::map<std::string, stored_row> by_key;
  for (auto marker : markers.elements())
    if (auto version = marker["version"].integer())
      by_key[marker["key"].string()] =
        *version == 0 ? stored_row{} : stored_row{"true", *version};
  if (by_key.empty())
    return;
  for (auto& batch : batches) {
    row_cache rows;
    for (auto& input : batch.messages)
      if (auto marker =
            by_key.extract(json_view{input.data}[options.once_field].string()))
        rows[once_marker(options.group, marker.key())] = marker.mapped();
    batch.markers.store(std::move(rows), steady::now());
  }
}

/// Returns how many calls are complete: those with a batch, and the first.
size_t send_pop(worker_context& worker, channel& connection,
                const std::vector<pop_call*>& calls) {
  if (worker.stopping)
    return calls.size();
  auto response = send_named_pop(worker, connection, calls.size());
  if (is_transient(response) || response.status == 204)
    return 1;
  auto batches = read_batches(worker, body_of(response));
  for (size_t i = 0; i < batches.size(); ++i) {
    calls.at(i)->batch = std::move(batches[i]);
    worker.pacer.enter(calls[i]->slot, slot_pacer::phase::running);
  }
  return std::max<size_t>(batches.size(), 1);
}

} // namespace

leased_batch pop_batch(worker_context& worker, channel& connection,
                       size_t slot) {
  auto await_gate = [&] {
    sleep_unless(std::chrono::minutes{1}, [&] {
      return !suspect_gate::pauses_pops() || worker.stopping;
    });
  };
  pop_call call{slot};
  if (worker.options.before_pop) { // it decides for each slot
    await_gate();
    send_pop(worker, connection, {&call});
    return std::move(call.batch);
  }
  size_t partitions = 0;
  worker.pops.submit(
    call,
    [&] {
      worker.pacer.await_slots(false);
      await_gate();
    },
    [&](const pop_call&) { return ++partitions <= leased_partitions_max; },
    [&](const std::vector<pop_call*>& calls) {
      return send_pop(worker, connection, calls);
    });
  return std::move(call.batch);
}

http::request steps_request(const worker_context& worker,
                            std::string_view steps, size_t partitions) {
  auto& options = worker.options;
  object_builder body;
  body.json("steps", fmt::format("[{}]", steps));
  if (partitions > 0) {
    object_builder next;
    next.text("queue", worker.source.name)
      .optional_text("consumerGroup", options.group)
      .number("batch", messages_for(worker, partitions))
      .number("partitions", static_cast<int64_t>(partitions))
      .number("perPartition", options.batch)
      .number("leaseSeconds", options.lease.count())
      .optional_text(start_parameter(options.from), options.from)
      .text("where", stated_filter(options))
      .json("conflation", "false")
      .optional_text("onceField", options.once_field);
    if (options.state)
      next.text("state", options.state->ns);
    body.json("next", next.finish());
  }
  http::request request{.method = "POST",
                        .target = "/api/v1/steps",
                        .body = body.finish(),
                        .expected_member = "results"};
  if (partitions > 0)
    request.headers[pop_name_header] = http::new_idempotency_key();
  name_worker(request);
  return request;
}

std::vector<leased_batch> read_batches(const worker_context& worker,
                                       json_view pop) {
  std::vector<leased_batch> batches;
  std::map<std::string, size_t> positions; // by partition name
  for (auto& input : read_messages(pop["messages"])) {
    auto [position, is_new] =
      positions.emplace(input.partition, batches.size());
    if (is_new)
      batches.emplace_back();
    batches[position->second].messages.push_back(std::move(input));
  }
  if (!worker.options.once_field.empty())
    add_markers(worker.options, pop["markers"], batches);
  if (!worker.options.state)
    return batches;
  for (auto row : pop["state"].elements()) {
    auto position = positions.find(row["key"].string());
    if (position == positions.end())
      continue;
    auto& stored = batches[position->second]
                     .rows[{worker.options.state->ns, position->first}];
    if (row["found"].is_true())
      stored = {std::string{row["value"].text()},
                row["version"].integer().value()};
  }
  return batches;
}

http::request hand_back_request(const message& first,
                                std::optional<milliseconds> delay) {
  return {"POST", "/api/v1/ack",
          ack_fields(first, {ack_status::retry, {}, delay}).finish()};
}

} // namespace queen::sdk
