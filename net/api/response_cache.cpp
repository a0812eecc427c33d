#include "net/api/response_cache.hpp"

#include "actors/runtime/environment.hpp"

#include <algorithm>
#include <utility>

namespace queen::net {

response_cache::fill_callback
response_cache::on_io_thread(const node_services& services,
                             fill_callback fill) {
  return [post = services.post, fill = std::move(fill)](
           const http_response& response, int64_t worked_us) {
    post([fill, status = response.status, body = response.body, worked_us] {
      fill({status, body, {}}, worked_us);
    });
  };
}

void response_cache::get(const domain::uuid& tenant, actors::environment& env,
                         response_callback respond,
                         const std::function<void(fill_callback)>& compute) {
  if (responses_.size() >= tenants_max && !responses_.contains(tenant))
    std::erase_if(responses_,
                  [](auto& entry) { return entry.second->waiting.empty(); });
  auto& cached = responses_[tenant];
  if (!cached)
    cached = std::make_shared<cached_response>();
  // A test on the manual clock must see the effect of its last request.
  if (!env.manual() && cached->waiting.empty() &&
      env.steady_us() < cached->expires_us)
    return respond({200, cached->body, {}});
  cached->waiting.push_back(std::move(respond));
  if (cached->waiting.size() > 1)
    return;
  compute([cached, &env, min_ttl = min_ttl_us_, max_ttl = max_ttl_us_](
            const http_response& response, int64_t worked_us) {
    if (response.status == 200) {
      cached->body = response.body;
      cached->expires_us =
        env.steady_us() + std::clamp(ttl_factor * worked_us, min_ttl, max_ttl);
    }
    for (auto& waiter : std::exchange(cached->waiting, {}))
      waiter({response.status, response.body, response.headers});
  });
}

} // namespace queen::net
