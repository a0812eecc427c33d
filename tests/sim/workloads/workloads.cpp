#include "tests/sim/workloads/workloads.hpp"

#include <algorithm>
#include <span>

namespace queen::sim {

namespace {

struct named {
  const char* name;
  workload_maker* make;
};

constexpr named all[] = {
  {"pipeline", pipeline},
  {"queue", queues},
  {"log", log_readers},
  {"retries", retries},
  {"register", registers},
  {"counter", counters},
  {"claim", claims},
  {"many-keys", many_keys},
  {"timers", timers},
  {"dead-letters", dead_letters},
  {"locks", locks},
  {"tenants", tenants},
  {"members", members},
  {"turnover", turnover},
  {"waiters", waiters},
  {"rush", rushes},
  {"subscribers", subscribers},
  {"many", many},
  {"restarts", restarts},
  {"acks", acks},
  {"starts", starts},
  {"expiry", expiry},
  {"retention", retention},
  {"filters", filters},
  {"recurring", recurring},
  {"watches", watches},
  {"keyed", keyed},
  {"changes", changes},
  {"looks", inspections},
  {"deadlines", deadlines},
  {"steps", step_batches},
};

constexpr named extra[] = {{"jobs", jobs},
                           {"flow", flow_policies},
                           {"cancels", cancellations},
                           {"deletions", deletions},
                           {"trims", trims},
                           {"named-pops", repeated_pops},
                           {"sweeps", sweeps},
                           {"hot-keys", hot_keys},
                           {"hot-leases", hot_leases},
                           {"busy-leases", busy_leases},
                           {"late-attempts", late_attempts}};

// Seeds do not draw these: each backup is read and restored whole, key
// rotations and long freezes restart the cluster, and the last two mostly wait.
constexpr named rare[] = {
  {"backups", backups},         {"archive", archives},
  {"encryption", encryption},   {"attempts", abandoned_attempts},
  {"freezes", frozen_attempts}, {"extensions", late_extensions}};

template <size_t Size>
std::vector<std::string> names_of(const named (&workloads)[Size]) {
  std::vector<std::string> out;
  for (auto& w : workloads)
    out.emplace_back(w.name);
  return out;
}

} // namespace

std::unique_ptr<workload> make_workload(const std::string& name, world& in,
                                        const workload_options& what) {
  for (auto list :
       std::initializer_list<std::span<const named>>{all, extra, rare})
    for (auto& w : list)
      if (w.name == name)
        return w.make(in, what);
  return nullptr;
}

const std::vector<std::string>& workload_names() {
  static const auto names = names_of(all);
  return names;
}

const std::vector<std::string>& extra_workload_names() {
  static const auto names = names_of(extra);
  return names;
}

const std::vector<std::string>& rare_workload_names() {
  static const auto names = names_of(rare);
  return names;
}

} // namespace queen::sim
