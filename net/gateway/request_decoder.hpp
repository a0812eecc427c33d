// Turns a routed request into what its route asks for: resolves the tenant,
// decompresses the body and runs the route's parser. Decompressed bytes and
// parsed items are charged to the memory budget. Belongs to one io thread.

#pragma once

#include "config/memory_budget.hpp"
#include "net/api/routes.hpp"

namespace queen::net {

class request_decoder {
public:
  using allocation = memory_budget::allocation;

  struct command_memory {
    uint64_t bytes = 0;         // of its body or its payloads
    uint64_t working_bytes = 0; // what it takes beyond those until its reply
  };
  struct decoded {
    parsed_request request;
    command_memory size = {};
  };
  /// Decode the request again once its reservation has grown to `bytes`.
  struct needs_memory {
    uint64_t bytes = 0;
  };
  using outcome = std::variant<decoded, needs_memory>;

  /// False for an unordered queue, and for one whose kind is unknown.
  using queue_test =
    std::function<bool(const domain::uuid& tenant, const std::string& queue)>;

  request_decoder(const limits& bounds, std::shared_ptr<memory_budget> budget,
                  id_source& ids, queue_test is_ordered)
    : bounds_(bounds), budget_(std::move(budget)), ids_(ids),
      is_ordered_(std::move(is_ordered)) {}

  /// From the token, or else from the request's header. Errors: bad_tenant.
  result<domain::uuid> tenant_of(const request_context& context) const;
  /// An invalid request is decoded to its error response. After `needs_memory`,
  /// `context` and `memory` hold only the body as it was received.
  outcome decode(const route& target, request_context& context,
                 allocation& memory) const;

private:
  /// Returns the bytes to wait for, or 0 once the body is decompressed.
  result<uint64_t> decompress(request_context& context,
                              allocation& memory) const;
  outcome parse(const route& target, request_context& context,
                allocation& memory) const;

  limits bounds_;
  std::shared_ptr<memory_budget> budget_;
  id_source& ids_;
  queue_test is_ordered_;
};

} // namespace queen::net
