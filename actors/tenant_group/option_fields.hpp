// Maps the API names of queue options to their fields.

#pragma once

#include "actors/domain/commands.hpp"
#include "actors/domain/queue_options.hpp"

#include <string_view>

namespace queen::actors {

struct option_field {
  std::string_view name;
  uint32_t domain::queue_options::*number =
    nullptr; // exactly one of the pointers is set
  bool domain::queue_options::*flag = nullptr;
  double domain::queue_options::*real = nullptr;
  uint64_t domain::queue_options::*size = nullptr;

  void copy(domain::queue_options& to,
            const domain::queue_options& from) const {
    if (flag)
      to.*flag = from.*flag;
    else if (real)
      to.*real = from.*real;
    else if (size)
      to.*size = from.*size;
    else
      to.*number = from.*number;
  }
  void set(domain::queue_options& options,
           const domain::option_change& change) const {
    if (flag)
      options.*flag = change.number != 0;
    else if (real)
      options.*real = change.value();
    else if (size)
      options.*size = static_cast<uint64_t>(change.value());
    else
      options.*number = change.number;
  }
};

inline constexpr option_field option_fields[] = {
  {"leaseTime", &domain::queue_options::lease_time},
  {"retryLimit", &domain::queue_options::retry_limit},
  {"deliveryLimit", &domain::queue_options::delivery_limit},
  {"deadLetterQueue", nullptr, &domain::queue_options::dead_letter_queue},
  {"dlqAfterMaxRetries", nullptr,
   &domain::queue_options::dlq_after_max_retries},
  {"dedupWindowSeconds", &domain::queue_options::dedup_window_seconds},
  {"delayedProcessing", &domain::queue_options::delayed_processing},
  {"windowBuffer", &domain::queue_options::window_buffer},
  {"retentionEnabled", nullptr, &domain::queue_options::retention_enabled},
  {"retentionSeconds", &domain::queue_options::retention_seconds},
  {"completedRetentionSeconds",
   &domain::queue_options::completed_retention_seconds},
  {"maxWaitTimeSeconds", &domain::queue_options::max_wait_time_seconds},
  {"encryptionEnabled", nullptr, &domain::queue_options::encryption_enabled},
  {"retryDelay", &domain::queue_options::retry_delay},
  {.name = "unordered", .flag = &domain::queue_options::unordered},
  {"idlePartitionSeconds", &domain::queue_options::idle_partition_seconds},
  {.name = "retryBackoff", .real = &domain::queue_options::retry_backoff},
  {"retryDelayMax", &domain::queue_options::retry_delay_max},
  {.name = "retryJitter", .real = &domain::queue_options::retry_jitter},
  {.name = "maxStoredBytes", .size = &domain::queue_options::max_stored_bytes},
};

} // namespace queen::actors
