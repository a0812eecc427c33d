#include "net/api/request_size.hpp"

#include "actors/domain/feature_levels.hpp"
#include "net/api/request_context.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::net {

static result<void> check_request_limit(const request_context& request,
                                        uint64_t count, uint64_t count_max,
                                        std::string_view noun) {
  if (count <= count_max || request.level < feature::request_limits)
    return {};
  return error{errc::payload_too_large,
               fmt::format("a request may have at most {} {}; send several "
                           "smaller requests",
                           count_max, noun)};
}

result<void> count_items(const request_context& request, size_t count) {
  return check_request_limit(request, request.size.items += count,
                             request_items_max,
                             "messages, acks and timer operations together");
}

result<void> count_required_lease(const request_context& request) {
  return check_request_limit(request, ++request.size.required_leases,
                             request_items_max, "elements of requiredLeases");
}

result<void> count_decoded_bytes(const request_context& request,
                                 const limits& bounds, uint64_t bytes) {
  return check_request_limit(request, request.size.decoded_bytes += bytes,
                             bounds.body_bytes_max,
                             "bytes after decompression");
}

result<void> check_totals(const request_context& request, const limits& bounds,
                          const request_totals& totals) {
  TRY(check_request_limit(request, totals.queues, request_queues_max,
                          "different queues"));
  TRY(check_request_limit(request, totals.required_leases, request_leases_max,
                          "different leases in requiredLeases"));
  return check_request_limit(
    request, totals.weight,
    std::max<uint64_t>(request_weight_max, bounds.body_bytes_max),
    "bytes, where each item adds 1 KiB, and a message's partition and "
    "transactionId count four times");
}

} // namespace queen::net
