// Workers extend a lease by a few seconds, abandon that attempt in a proxy, and
// repeat it under the same call id. They then extend the lease by minutes. An
// extension sets the expiry, so the late attempt would shorten the lease.

#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class extensions_workload : public workload {
  static constexpr const char* queue = "extensions";
  static constexpr int workers = 6, calls_per_lease = 10;
  static constexpr uint32_t short_max_seconds = 2, long_seconds = 300;

public:
  using workload::workload;

  void start() override {
    for (int n = 0; n < workers; ++n)
      work();
  }
  complaints check() override { return {}; }

private:
  /// One call, with all of its attempts.
  struct extension {
    domain::extend_lease command;
    envelope http;
    std::optional<domain::extend_reply> result;
  };

  extension new_extension(const std::string& lease, uint32_t seconds) {
    extension out{{options_.tenant, lease, seconds}, {}, {}};
    out.http.call_id = in_.fresh_uuid();
    return out;
  }
  world::asking next_attempt(extension& subject) {
    ++subject.http.call_attempt;
    return in_.ask(subject.command, 0, subject.http);
  }
  domain::pop pop_of(const std::string& partition) {
    domain::pop out;
    out.request_id = in_.fresh_uuid();
    out.tenant = options_.tenant;
    out.queue = queue;
    out.partition = partition;
    out.lease_seconds = long_seconds;
    return out;
  }

  /// The node never learns that the client has left.
  client abandon(extension first, int64_t delay_us) {
    const client_scope scope{*this};
    co_await in_.sleep(delay_us);
    co_await next_attempt(first);
  }

  client work() {
    const client_scope scope{*this};
    for (int calls = 0; more(); ++calls) {
      if (calls % calls_per_lease != 0)
        continue;
      const auto partition = fresh_name("lease-");
      auto push = call(domain::request_kind::push);
      push.pushes.push_back(message(queue, partition, partition, "1"));
      co_await in_.ask(std::move(push));
      auto pop = pop_of(partition);
      const auto popped = co_await in_.ask(std::move(pop));
      const auto* batch = popped.as<domain::pop_reply>();
      if (!batch || batch->partitions.empty()) {
        co_await pause(second / 2);
        continue;
      }
      const auto lease = to_string(batch->lease_id);

      const auto seconds = static_cast<uint32_t>(1 + below(short_max_seconds));
      auto shorter = new_extension(lease, seconds);
      // Some abandoned attempts race with their repeat or with the next call.
      static constexpr uint64_t delays_max_us[] = {5000, 50'000, 3 * second};
      const auto delay_us = static_cast<int64_t>(
        below(delays_max_us[below(std::size(delays_max_us))]));
      abandon(shorter, delay_us);
      ++shorter.http.call_attempt;
      const auto shortened_expiry =
        in_.now_us() + delay_us + (seconds + 1) * second;

      auto longer = new_extension(lease, long_seconds);
      auto probe = new_extension(lease, long_seconds);
      for (auto* current : {&shorter, &longer, &probe}) {
        if (current == &probe)
          co_await in_.sleep(
            std::max<int64_t>(0, shortened_expiry - in_.now_us()));
        while (!current->result) {
          const auto response = co_await next_attempt(*current);
          if (const auto* reply = response.as<domain::extend_reply>())
            current->result = *reply;
          else
            co_await in_.sleep(second / 4);
        }
      }
      check_lease(partition, longer, probe);
    }
  }

  void check_lease(const std::string& partition, const extension& longer,
                   const extension& probe) {
    const auto now = in_.cluster_time(in_.group_of(probe.command));
    if (longer.result->renewed != 0 && probe.result->renewed == 0 && now &&
        *now < longer.result->expires_at)
      in_.complain("the lease on " + partition + " has ended " +
                   std::to_string(longer.result->expires_at - *now) +
                   " us before the expiry that its last extension reported");
  }
};

} // namespace

std::unique_ptr<workload> late_extensions(world& cluster,
                                          const workload_options& options) {
  return std::make_unique<extensions_workload>(cluster, options);
}

} // namespace queen::sim
