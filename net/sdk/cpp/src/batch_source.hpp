// How a worker asks for batches: by a pop, or together with the commits that
// complete earlier batches.

#pragma once

#include "net/sdk/cpp/src/read_ahead.hpp"
#include "net/sdk/cpp/src/worker_context.hpp"

namespace queen::sdk {

/// The most partitions that one request can lease.
constexpr size_t leased_partitions_max = 64;

/// One partition's leased messages, and the rows that came with them.
struct leased_batch {
  std::vector<message> messages;
  row_cache rows;
  read_ahead markers;
};

/// Waits for a batch, in one long poll with the worker's other idle slots. The
/// batch is empty after a stop or a timeout, and may be after an outage.
leased_batch pop_batch(worker_context& worker, channel& connection,
                       size_t slot);
/// Commits `steps`, which are separated by commas, and then leases up to
/// `partitions` batches.
http::request steps_request(const worker_context& worker,
                            std::string_view steps, size_t partitions);
/// Reads the response of a pop, or the `next` of steps.
std::vector<leased_batch> read_batches(const worker_context& worker,
                                       json_view pop);
/// Ends the lease of `first`'s partition, and spends no retry.
http::request hand_back_request(const message& first,
                                std::optional<milliseconds> delay = {});

} // namespace queen::sdk
