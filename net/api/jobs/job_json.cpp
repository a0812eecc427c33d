#include "net/api/jobs/job_json.hpp"

#include "actors/domain/payloads.hpp"
#include "net/api/messages/headers.hpp"
#include "net/api/messages/replay_of.hpp"
#include "net/api/scope.hpp"

namespace queen::net {

namespace {

void write_job_progress(json_writer& out,
                        const domain::job_progress& progress) {
  out.text("status", job_status_name(progress.status))
    .number("attempts", progress.attempts)
    .number("retryCount", progress.retries)
    .text_or_null("error", progress.error)
    .time("nextAttemptAt", progress.next_attempt_at)
    .time("finishedAt", progress.finished_at)
    .text_or_null("worker", progress.worker)
    .id_or_null("leaseId", progress.lease)
    .time("leaseExpiresAt", progress.lease_expires_at);
}

} // namespace

void job_writer::write_groups(json_writer& out,
                              const domain::job_view& job) const {
  out.key("groups").begin_array();
  for (const auto& progress : job.groups) {
    if (progress.group.empty() || !scope.allows_group(progress.group))
      continue;
    write_job_progress(out.begin_object().text("consumerGroup", progress.group),
                       progress);
    out.end_object();
  }
  out.end_array();
}

void job_writer::write(json_writer& out, domain::job_view job) const {
  const bool readable = domain::decrypt_payload(job.payload, key) !=
                        domain::payload_state::key_missing;
  domain::decrypt_payload(job.headers, key);
  out.begin_object()
    .text("name", job.name)
    .text("queue", queue)
    .text("partition", job.producer_partition)
    .text("transactionId", job.transaction_id)
    .text_or_null("partitionId",
                  job.partition == 0 ? "" : std::to_string(job.partition))
    .id("id", job.message_id)
    .id_or_null("traceId", job.trace_id.value_or(domain::uuid{}))
    .time("createdAt", job.created_at)
    .boolean("payloadAvailable", readable)
    .raw("data", readable ? job.payload : std::string_view{"null"});
  write_headers(out, job.headers);
  hide_replay_group(scope, job.replay_of);
  write_replay_of(out, job.replay_of);
  const auto deciding =
    std::find_if(job.groups.begin(), job.groups.end(), [&](auto& progress) {
      return progress.status == job.status &&
             (progress.group.empty() || scope.allows_group(progress.group));
    });
  write_job_progress(
    out, deciding != job.groups.end()
           ? *deciding
           : domain::job_progress{.status = job.status,
                                  .next_attempt_at = job.deliver_at});
  write_groups(out, job);
  out.end_object();
}

} // namespace queen::net
