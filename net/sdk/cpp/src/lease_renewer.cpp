#include "net/sdk/cpp/src/lease_renewer.hpp"

#include "net/sdk/cpp/client.hpp"

#include <algorithm>

namespace queen::sdk {

lease_renewer::lease_renewer(channel link)
  : link_(std::move(link)), thread_([this] { run(); }) {}

lease_renewer::~lease_renewer() {
  {
    std::lock_guard lock{mutex_};
    closing_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void lease_renewer::keep(const message& input, std::chrono::seconds length,
                         std::function<void()> on_lost) {
  auto now = steady::now();
  auto renew_at = now + milliseconds{length} / 3;
  std::lock_guard lock{mutex_};
  leases_
    .try_emplace(input.lease_id, kept_lease{length, renew_at, now + length})
    .first->second.on_lost.insert_or_assign(input.partition_id,
                                            std::move(on_lost));
  if (renew_at < wake_at_)
    changed_.notify_one();
}

void lease_renewer::forget(const message& input) {
  std::lock_guard lock{mutex_};
  auto entry = leases_.find(input.lease_id);
  if (entry == leases_.end())
    return;
  entry->second.on_lost.erase(input.partition_id);
  if (entry->second.on_lost.empty())
    leases_.erase(entry);
}

void lease_renewer::run() {
  std::unique_lock lock{mutex_};
  while (!closing_) {
    auto now = steady::now();
    std::erase_if(leases_, [&](auto& entry) {
      bool expired = entry.second.valid_until <= now;
      if (expired)
        for (auto& [partition_id, on_lost] : entry.second.on_lost)
          on_lost();
      return expired;
    });
    auto next =
      std::min_element(leases_.begin(), leases_.end(), [](auto& a, auto& b) {
        return a.second.renew_at < b.second.renew_at;
      });
    wake_at_ = next == leases_.end() ? now + std::chrono::hours{1}
                                     : next->second.renew_at;
    if (wake_at_ > now)
      changed_.wait_until(lock, wake_at_);
    else
      renew(std::string{next->first}, lock);
  }
}

void lease_renewer::renew(const std::string& lease_id,
                          std::unique_lock<std::mutex>& lock) {
  auto& due = leases_.at(lease_id); // valid only until the unlock
  auto length = due.length;
  auto interval = milliseconds{length} / 3;
  auto request = renew_request(lease_id, length);
  if (due.call_id.empty())
    due.call_id = http::new_idempotency_key();
  request.headers["Queen-Attempt"] =
    std::to_string(due.attempts.number) + ";call=" + due.call_id;
  // Short enough to try every server before the lease ends.
  request.patience = interval / static_cast<int64_t>(link_.server_count());
  request.stop = &closing_;
  auto sent_at = steady::now();
  lock.unlock();
  auto response = link_.send_once(std::move(request));
  lock.lock();
  auto entry = leases_.find(lease_id);
  if (entry == leases_.end())
    return;
  auto& lease = entry->second;
  if (!response.good() || response.is_foreign) {
    if (has_unknown_outcome(response))
      lease.attempts.abandon(sent_at);
    lease.renew_at = steady::now() + with_jitter(milliseconds{200});
  } else if (json_view{response.body}["success"].is_true()) {
    lease.call_id.clear();
    lease.attempts = {};
    lease.renew_at = sent_at + interval;
    lease.valid_until = sent_at + length;
    auto renewed = json_view{response.body}["partitionIds"];
    auto ids = renewed.elements();
    std::erase_if(lease.on_lost, [&](auto& holder) {
      bool is_lost =
        renewed.is_array() &&
        std::ranges::find(ids, holder.first, &json_view::string) == ids.end();
      if (is_lost)
        holder.second();
      return is_lost;
    });
  } else {
    lease.valid_until = sent_at;
  }
}

} // namespace queen::sdk
