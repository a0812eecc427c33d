#include "net/sdk/cpp/src/lease_renewer.hpp"

#include "net/sdk/cpp/client.hpp"

#include <algorithm>
#include <system_error>

namespace queen::sdk {

constexpr size_t idle_links_max = 16;

lease_renewer::lease_renewer(std::function<channel()> open_channel,
                             milliseconds timeout)
  : open_channel_(std::move(open_channel)), timeout_(timeout),
    thread_([this] { run(); }) {}

lease_renewer::~lease_renewer() {
  {
    std::lock_guard lock{mutex_};
    closing_ = true;
  }
  changed_.notify_one();
  thread_.join();
  renewals_.clear(); // waits for them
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
    if (wake_at_ > now) {
      changed_.wait_until(lock, wake_at_);
      continue;
    }
    next->second.renew_at = next->second.valid_until;
    const auto lease_id = next->first;
    lock.unlock();
    start_renewal(lease_id);
    lock.lock();
  }
}

void lease_renewer::start_renewal(const std::string& lease_id) {
  std::erase_if(renewals_, [](const auto& renewal) {
    return renewal.wait_for(milliseconds{0}) == std::future_status::ready;
  });
  try {
    renewals_.push_back(
      std::async(std::launch::async, [this, lease_id] { renew(lease_id); }));
  } catch (const std::system_error&) { // no thread is available
    renew(lease_id);
  }
}

void lease_renewer::renew(const std::string& lease_id) {
  std::unique_lock lock{mutex_};
  auto entry = leases_.find(lease_id);
  if (entry == leases_.end())
    return;
  if (idle_links_.empty())
    idle_links_.push_back(std::make_unique<channel>(open_channel_()));
  auto link = std::move(idle_links_.back());
  idle_links_.pop_back();
  auto& due = entry->second; // valid only until the unlock
  auto length = due.length;
  auto interval = milliseconds{length} / 3;
  auto request = renew_request(lease_id, length);
  if (due.call_id.empty())
    due.call_id = http::new_idempotency_key();
  request.headers["Queen-Attempt"] =
    std::to_string(due.attempts.number) + ";call=" + due.call_id;
  // Two thirds of the lease remain, and every server gets a turn in them.
  request.patience =
    std::min(timeout_, milliseconds{length} * 3 / 5 /
                         static_cast<int64_t>(link->server_count()));
  request.stop = &closing_;
  auto sent_at = steady::now();
  lock.unlock();
  auto response = link->send_once(std::move(request));
  lock.lock();
  if (idle_links_.size() < idle_links_max)
    idle_links_.push_back(std::move(link));
  changed_.notify_one();
  entry = leases_.find(lease_id);
  if (entry == leases_.end())
    return;
  auto& lease = entry->second;
  if (!response.good() || response.is_foreign) {
    if (has_unknown_outcome(response))
      lease.attempts.abandon(sent_at);
    lease.renew_at =
      std::min(lease.valid_until, sent_at + with_jitter(milliseconds{200}));
  } else if (json_view{response.body}["success"].is_true()) {
    lease.call_id.clear();
    lease.attempts = {};
    lease.renew_at = sent_at + interval;
    lease.valid_until = sent_at + length;
    auto ids = json_view{response.body}["partitionIds"].elements();
    std::erase_if(lease.on_lost, [&](auto& holder) {
      bool is_lost =
        !std::ranges::contains(ids, holder.first, &json_view::string);
      if (is_lost)
        holder.second();
      return is_lost;
    });
  } else {
    lease.valid_until = sent_at;
  }
}

} // namespace queen::sdk
