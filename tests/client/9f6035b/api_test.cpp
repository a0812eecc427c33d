// What the public API of the C++ library gained at 9f6035b (0.9.0). Frozen: a
// name or a signature that disappears or changes fails to compile here.

#include "tests/client/api_checks.hpp"

#include <queen/jobs.hpp>
#include <queen/worker.hpp>

#include <catch2/catch.hpp>

namespace api_9f6035b_test {

using namespace queen::api_checks;
using namespace queen::sdk;
using queen::sdk::client;
using queen::sdk::message;
using std::optional;
using std::string;
using std::vector;
using std::chrono::milliseconds;
using std::chrono::seconds;
using text = const string&;

static_assert(std::is_same_v<dead_letter_handler,
                             std::function<void(const message&, text, step&)>>);
static_assert(std::is_convertible_v<job_info*, job_progress*>);
static_assert(count_from_zero(retry_policy::limit, retry_policy::forever));
static_assert(count_from_zero(worker_health::phase::starting,
                              worker_health::phase::running,
                              worker_health::phase::stopping,
                              worker_health::phase::stopped));

static_assert(has<client, job_handle(text, text) const>(&client::job));
static_assert(
  has<client, job_page(text, const job_list_options&) const>(&client::jobs));
static_assert(has<client, int64_t(text, text) const>(&client::retry_jobs));
static_assert(
  has<client, string(const queue&, const timer&) const>(&client::ensure));
static_assert(has<job_handle, optional<job_info>() const>(&job_handle::status));
static_assert(
  has<job_handle, optional<job_cancellation>() const>(&job_handle::cancel));
static_assert(has<job_handle, bool(text) const>(&job_handle::retry));
static_assert(has<transaction, transaction&()>(&transaction::strict));
static_assert(
  has<transaction, transaction&(const queue&)>(&transaction::define));
static_assert(has<transaction, const std::map<string, string>&() const>(
  &transaction::definitions));
static_assert(
  has<step, string(const queue&, new_message, milliseconds)>(&step::push));
static_assert(has<worker, worker_health() const>(&worker::health));
static_assert(has<job_info, string>(&job_info::name));
static_assert(has<job_info, string>(&job_info::partition));
static_assert(has<job_info, string>(&job_info::transaction_id));
static_assert(has<job_info, string>(&job_info::created_at));
static_assert(has<job_info, optional<string>>(&job_info::data));
static_assert(has<job_info, header_map>(&job_info::headers));
static_assert(has<job_info, std::map<string, job_progress>>(&job_info::groups));

template <class Client>
constexpr bool has_defaults = requires(Client broker, text name) {
  broker.jobs(name);
  broker.retry_jobs(name);
  broker.job(name, name).retry();
};
static_assert(has_defaults<const client&>);

TEST_CASE("the aggregates of 0.9.0 keep their fields, in order") {
  CHECK(begins_with(
    field<vector<string>>(&client_options::urls),
    field<std::function<string()>>(&client_options::token),
    field<header_map>(&client_options::headers),
    field<milliseconds>(&client_options::timeout),
    field<bool>(&client_options::insecure),
    field<string>(&client_options::ca_file),
    field<std::function<void(const string&)>>(&client_options::logger),
    field<string>(&client_options::token_file),
    field<optional<milliseconds>>(&client_options::attempt_timeout)));
  CHECK(begins_with(field<string>(&push_result::message_id),
                    field<string>(&push_result::transaction_id),
                    field<int64_t>(&push_result::offset),
                    field<bool>(&push_result::duplicate),
                    field<string>(&push_result::job_name)));
  CHECK(begins_with(field<string>(&new_message::data),
                    field<string>(&new_message::partition),
                    field<header_map>(&new_message::headers),
                    field<string>(&new_message::transaction_id),
                    field<string>(&new_message::trace_id),
                    field<optional<milliseconds>>(&new_message::delay)));
  CHECK(begins_with(
    field<string>(&message::id), field<string>(&message::transaction_id),
    field<string>(&message::queue), field<string>(&message::partition),
    field<string>(&message::partition_id), field<int64_t>(&message::offset),
    field<string>(&message::group), field<string>(&message::lease_id),
    field<int64_t>(&message::delivery_attempt),
    field<string>(&message::created_at), field<string>(&message::trace_id),
    field<header_map>(&message::headers), field<string>(&message::data),
    field<string>(&message::original_id),
    field<optional<int64_t>>(&message::retry_count),
    field<string>(&message::original_transaction_id),
    field<bool>(&message::after_expiry)));
  CHECK(begins_with(
    field<string>(&timer::key), field<string>(&timer::data),
    field<optional<milliseconds>>(&timer::delay),
    field<optional<milliseconds>>(&timer::every), field<string>(&timer::cron),
    field<string>(&timer::time_zone), field<string>(&timer::partition),
    field<header_map>(&timer::headers), field<string>(&timer::transaction_id)));
  CHECK(begins_with(field<worker_event::kind>(&worker_event::type),
                    field<const message*>(&worker_event::input),
                    field<ack_status>(&worker_event::status),
                    field<string>(&worker_event::detail),
                    field<bool>(&worker_event::is_queue_full)));
  CHECK(begins_with(
    field<string>(&worker_options::group), field<string>(&worker_options::from),
    field<string>(&worker_options::where),
    field<optional<state_options>>(&worker_options::state),
    field<int>(&worker_options::concurrency),
    field<int>(&worker_options::batch), field<seconds>(&worker_options::lease),
    field<milliseconds>(&worker_options::timeout),
    field<milliseconds>(&worker_options::grace),
    field<milliseconds>(&worker_options::backoff),
    field<milliseconds>(&worker_options::backoff_max),
    field<optional<milliseconds>>(&worker_options::commit_timeout),
    field<bool>(&worker_options::rerun_on_conflict),
    field<bool>(&worker_options::dead_letter_oversized),
    field<bool>(&worker_options::handle_signals),
    field<std::function<void(const worker_event&)>>(&worker_options::on_event),
    field<std::function<void(int slot, std::stop_token)>>(
      &worker_options::before_pop),
    field<retry_policy>(&worker_options::retry),
    field<dead_letter_handler>(&worker_options::on_dead_letter),
    field<bool>(&worker_options::prefer_queue_retry_delay)));
  CHECK(begins_with(
    field<bool>(&worker_health::healthy),
    field<worker_health::phase>(&worker_health::state),
    field<bool>(&worker_health::connected), field<int>(&worker_health::slots),
    field<int>(&worker_health::busy), field<int>(&worker_health::running),
    field<int>(&worker_health::stuck),
    field<optional<milliseconds>>(&worker_health::oldest_handler),
    field<int64_t>(&worker_health::committed),
    field<int64_t>(&worker_health::retried),
    field<int64_t>(&worker_health::dead_lettered),
    field<int64_t>(&worker_health::leases_lost)));
  CHECK(begins_with(field<string>(&job_progress::status),
                    field<int64_t>(&job_progress::attempts),
                    field<int64_t>(&job_progress::retry_count),
                    field<string>(&job_progress::error),
                    field<string>(&job_progress::next_attempt_at),
                    field<string>(&job_progress::finished_at),
                    field<string>(&job_progress::worker)));
  CHECK(begins_with(field<bool>(&job_cancellation::changed),
                    field<string>(&job_cancellation::status)));
  CHECK(begins_with(field<string>(&job_list_options::status),
                    field<string>(&job_list_options::group),
                    field<string>(&job_list_options::partition),
                    field<int>(&job_list_options::limit),
                    field<string>(&job_list_options::after)));
  CHECK(begins_with(field<vector<job_info>>(&job_page::jobs),
                    field<std::map<string, int64_t>>(&job_page::counts),
                    field<bool>(&job_page::approximate),
                    field<string>(&job_page::next_after)));
}

TEST_CASE("the options of 0.9.0 keep their defaults") {
  client_options connection;
  CHECK(connection.timeout == seconds{30});
  CHECK(!connection.attempt_timeout);
  CHECK(!connection.insecure);
  pop_options pop;
  CHECK(pop.batch == 1);
  CHECK(pop.partitions == 1);
  CHECK(pop.wait == seconds{0});
  CHECK(job_list_options{}.limit == 100);
  worker_options options;
  CHECK(options.from == "all");
  CHECK(options.batch == 50);
  CHECK(options.lease == seconds{30});
  CHECK(options.timeout == seconds{300});
  CHECK(options.grace == seconds{25});
  CHECK(options.backoff == seconds{1});
  CHECK(options.backoff_max == seconds{300});
  CHECK(options.commit_timeout == seconds{300});
  CHECK(options.rerun_on_conflict);
  CHECK(options.dead_letter_oversized);
  CHECK(options.handle_signals);
  CHECK(options.retry == retry_policy::limit);
  CHECK(!options.prefer_queue_retry_delay);
}

} // namespace api_9f6035b_test
