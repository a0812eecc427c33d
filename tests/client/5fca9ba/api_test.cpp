// The public API of the C++ library at 5fca9ba (0.11.0). Frozen: a name or a
// signature that disappears or changes fails to compile here.

#include "tests/client/api_checks.hpp"

#include <queen/client.hpp>
#include <queen/flow.hpp>
#include <queen/jobs.hpp>
#include <queen/transaction.hpp>
#include <queen/types.hpp>
#include <queen/worker.hpp>

#include <catch2/catch.hpp>

namespace api_5fca9ba_test {

using namespace queen::api_checks;
using namespace queen::sdk;
using queen::sdk::client;
using queen::sdk::error;
using queen::sdk::message;
using std::is_constructible_v;
using std::is_convertible_v;
using std::is_same_v;
using std::optional;
using std::string;
using std::string_view;
using std::vector;
using std::chrono::milliseconds;
using std::chrono::seconds;
using text = const string&;

static_assert(is_same_v<header_map, std::map<string, string>>);
static_assert(is_same_v<handler, std::function<void(const message&, step&)>>);
static_assert(is_same_v<queue::validator, std::function<void(string_view)>>);
static_assert(is_same_v<decltype(json_string), string(string_view)>);
static_assert(is_same_v<decltype(forever), const expiry>);

static_assert(count_from_zero(ack_status::completed, ack_status::failed,
                              ack_status::retry, ack_status::dlq));
static_assert(count_from_zero(flow_limit::none, flow_limit::rate,
                              flow_limit::concurrency));
static_assert(count_from_zero(abort_reason::none, abort_reason::lease_lost,
                              abort_reason::timeout, abort_reason::shutdown));
static_assert(count_from_zero(worker_event::kind::committed,
                              worker_event::kind::retried,
                              worker_event::kind::dead_lettered,
                              worker_event::kind::lease_lost,
                              worker_event::kind::connection));

static_assert(is_convertible_v<error*, std::runtime_error*>);
static_assert(is_constructible_v<error, int, string, text>);
static_assert(has<error, int() const noexcept>(&error::status));
static_assert(has<error, text() const noexcept>(&error::code));
static_assert(is_convertible_v<non_retryable*, std::runtime_error*>);
static_assert(is_constructible_v<non_retryable, text>);
static_assert(is_convertible_v<retry_after*, std::runtime_error*>);
static_assert(is_constructible_v<retry_after, milliseconds>);
static_assert(is_constructible_v<retry_after, milliseconds, text>);
static_assert(has<retry_after, milliseconds>(&retry_after::delay));

static_assert(is_convertible_v<const char*, queue> &&
              is_convertible_v<string, queue>);
static_assert(is_constructible_v<queue, string, queue_options>);
static_assert(
  is_constructible_v<queue, string, queue_options, queue::validator>);
static_assert(has<queue, string>(&queue::name));
static_assert(has<queue, queue_options>(&queue::options));
static_assert(has<queue, queue::validator>(&queue::schema));
static_assert(is_convertible_v<std::chrono::hours, expiry>);
static_assert(is_constructible_v<expiry, std::nullopt_t>);
static_assert(has<expiry, const optional<seconds>&() const>(&expiry::ttl));
static_assert(std::equality_comparable<expiry> &&
              std::equality_comparable<flow_rate> &&
              std::equality_comparable<flow_limits> &&
              std::equality_comparable<flow_key> &&
              std::equality_comparable<flow_policy>);

static_assert(std::semiregular<transaction> && std::copyable<client> &&
              std::copyable<worker>);
static_assert(is_constructible_v<client, client_options> &&
              is_constructible_v<client, text>);
static_assert(
  is_constructible_v<worker, const client&, queue, worker_options, handler>);

static_assert(has<client, void(const queue&) const>(&client::configure));
static_assert(has<client, bool(text) const>(&client::delete_queue));
static_assert(
  has<client, optional<queue_description>(text) const>(&client::describe));
static_assert(
  has<client, vector<waiting_partition>(text, text) const>(&client::explain));
static_assert(has<client, flow_policy(text, text, const flow_policy&) const>(
  &client::set_flow));
static_assert(has<client, flow_status(text, text) const>(&client::get_flow));
static_assert(has<client, void(text, text) const>(&client::clear_flow));
static_assert(
  has<client, vector<push_result>(const queue&, const vector<new_message>&)
                const>(&client::push));
static_assert(has<client, push_result(const queue&, const new_message&) const>(
  &client::push_one));
static_assert(
  has<client, vector<message>(text, const pop_options&) const>(&client::pop));
static_assert(has<client, ack_result(const message&, const ack_options&) const>(
  &client::ack));
static_assert(has<client, bool(text, seconds) const>(&client::renew));
static_assert(
  has<client, commit_result(const transaction&) const>(&client::commit));
static_assert(has<client, optional<kv_entry>(text, text) const>(&client::get));
static_assert(has<client, vector<kv_entry>(text, const vector<string>&) const>(
  &client::get_many));
static_assert(has<client, vector<kv_entry>(text, text, text, int) const>(
  &client::get_prefix));
static_assert(has<client, kv_result(text, text, text, expiry, optional<int64_t>)
                            const>(&client::put));
static_assert(
  has<client, kv_result(text, text, optional<int64_t>) const>(&client::remove));
static_assert(has<client, kv_result(text, text, int64_t, expiry, incr_bounds)
                            const>(&client::incr));
static_assert(
  has<client, string(const queue&, const timer&) const>(&client::schedule));
static_assert(has<client, bool(const queue&, text) const>(&client::cancel));
static_assert(has<client, optional<permit>(text, text, seconds, int) const>(
  &client::acquire));
static_assert(
  has<client, optional<permit>(const permit&, seconds) const>(&client::renew));
static_assert(has<client, bool(const permit&) const>(&client::release));
static_assert(has<client, vector<dead_letter>(text, text, int, int) const>(
  &client::dead_letters));
static_assert(has<client, bool(text) const>(&client::replay));
static_assert(has<client, string(text, text, text) const>(&client::call));

static_assert(
  has<transaction, transaction&(const message&, const ack_options&)>(
    &transaction::ack));
static_assert(has<transaction, transaction&(const queue&, const new_message&)>(
  &transaction::push));
static_assert(
  has<transaction, transaction&(text, text, text, expiry, optional<int64_t>)>(
    &transaction::put));
static_assert(has<transaction, transaction&(text, text, optional<int64_t>)>(
  &transaction::remove));
static_assert(has<transaction, transaction&(text, text, int64_t, expiry,
                                            incr_bounds)>(&transaction::incr));
static_assert(
  has<transaction, transaction&(text, text, int64_t)>(&transaction::check));
static_assert(
  has<transaction, transaction&(text, text, expiry)>(&transaction::once));
static_assert(
  has<transaction, transaction&(const permit&)>(&transaction::guard));
static_assert(has<transaction, transaction&(const queue&, const timer&)>(
  &transaction::schedule));
static_assert(has<transaction, transaction&(const queue&, const timer&)>(
  &transaction::ensure));
static_assert(
  has<transaction, transaction&(const queue&, text)>(&transaction::cancel));
static_assert(
  has<transaction, transaction&(string_view)>(&transaction::push_json));
static_assert(
  has<transaction, transaction&(string_view)>(&transaction::kv_json));
static_assert(
  has<transaction, transaction&(string_view)>(&transaction::timer_json));
static_assert(
  has<transaction, transaction&(const transaction&)>(&transaction::append));
static_assert(has<transaction, size_t() const>(&transaction::ack_count));
static_assert(has<transaction, size_t() const>(&transaction::push_count));
static_assert(has<transaction, size_t() const>(&transaction::kv_count));
static_assert(has<transaction, size_t() const>(&transaction::timer_count));
static_assert(has<transaction, size_t() const>(&transaction::size_bytes));
static_assert(has<transaction, bool() const>(&transaction::empty));
static_assert(has<transaction, string() const>(&transaction::body));

static_assert(has<step, optional<string>()>(&step::state));
static_assert(has<step, void(const optional<string>&)>(&step::set_state));
static_assert(has<step, void(const queue&, new_message)>(&step::push));
static_assert(has<step, void(const queue&, timer)>(&step::schedule));
static_assert(has<step, void(const queue&, text)>(&step::cancel));
static_assert(has<step, optional<string>(text, text)>(&step::get));
static_assert(has<step, void(text, text, text, expiry)>(&step::put));
static_assert(has<step, void(text, text)>(&step::remove));
static_assert(
  has<step, void(text, text, int64_t, expiry, incr_bounds)>(&step::incr));
static_assert(has<step, bool(text, expiry)>(&step::once));
static_assert(has<step, void(const permit&)>(&step::guard));
static_assert(has<step, void(const transaction&)>(&step::include));
static_assert(has<step, string() const>(&step::key));
static_assert(has<step, std::stop_token() const>(&step::stop_token));
static_assert(has<step, abort_reason() const>(&step::why_aborted));
static_assert(has<step, void(const std::function<void()>&)>(&step::outside));

static_assert(has<worker, void(std::stop_token)>(&worker::run));
static_assert(has<worker, void()>(&worker::stop));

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

static_assert(has<client, flow_policy(text, text, const flow_policy&) const>(
  &client::ensure_flow));
static_assert(
  has<client, int64_t(text, const job_filter&) const>(&client::cancel_jobs));
static_assert(has<job_handle, bool(text) const>(&job_handle::replay));
static_assert(has<worker_options, string>(&worker_options::once_field));
static_assert(has<client, int64_t(text) const>(&client::retry_jobs));
static_assert(
  has<client, int64_t(text, text) const>(&client::retry_group_jobs));

/// Calls that rely on default arguments.
template <class Client, class Transaction, class Step, class Worker>
constexpr bool has_defaults = requires(Client broker, Transaction operations,
                                       Step current, Worker instance,
                                       message input, text name) {
  broker.explain(name);
  broker.pop(name);
  broker.ack(input);
  broker.get_prefix(name, name);
  broker.put(name, name, name, forever);
  broker.remove(name, name);
  broker.incr(name, name, 1, forever);
  broker.acquire(name, name, seconds{1});
  broker.dead_letters(name);
  broker.call(name, name);
  broker.jobs(name);
  broker.job(name, name).retry();
  operations.ack(input);
  operations.put(name, name, name, forever);
  operations.remove(name, name);
  operations.incr(name, name, 1, forever);
  current.incr(name, name, 1, forever);
  instance.run();
};
static_assert(has_defaults<const client&, transaction&, step&, worker&>);

TEST_CASE("the aggregates of 0.11.0 keep their fields, in order") {
  CHECK(
    begins_with(field<optional<seconds>>(&queue_options::lease_time),
                field<optional<int64_t>>(&queue_options::retry_limit),
                field<optional<milliseconds>>(&queue_options::retry_delay),
                field<optional<int64_t>>(&queue_options::delivery_limit),
                field<optional<seconds>>(&queue_options::dedup_window),
                field<std::map<string, string>>(&queue_options::other),
                field<optional<bool>>(&queue_options::unordered),
                field<optional<seconds>>(&queue_options::idle_partition_time),
                field<optional<double>>(&queue_options::retry_backoff),
                field<optional<milliseconds>>(&queue_options::retry_delay_max),
                field<optional<double>>(&queue_options::retry_jitter),
                field<optional<int64_t>>(&queue_options::max_stored_bytes)));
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
    field<bool>(&message::after_expiry), field<string>(&message::tenant),
    field<string>(&message::timeline)));
  CHECK(begins_with(field<ack_status>(&ack_options::status),
                    field<string>(&ack_options::error),
                    field<optional<milliseconds>>(&ack_options::delay)));
  CHECK(begins_with(field<string>(&kv_entry::key),
                    field<string>(&kv_entry::value),
                    field<int64_t>(&kv_entry::version)));
  CHECK(begins_with(field<optional<int64_t>>(&incr_bounds::min),
                    field<optional<int64_t>>(&incr_bounds::max)));
  CHECK(begins_with(
    field<string>(&timer::key), field<string>(&timer::data),
    field<optional<milliseconds>>(&timer::delay),
    field<optional<milliseconds>>(&timer::every), field<string>(&timer::cron),
    field<string>(&timer::time_zone), field<string>(&timer::partition),
    field<header_map>(&timer::headers), field<string>(&timer::transaction_id)));
  CHECK(begins_with(field<string>(&permit::name), field<string>(&permit::owner),
                    field<int64_t>(&permit::slot),
                    field<int64_t>(&permit::token)));
  CHECK(begins_with(field<int64_t>(&flow_rate::messages),
                    field<milliseconds>(&flow_rate::per),
                    field<optional<int64_t>>(&flow_rate::burst)));
  CHECK(begins_with(field<optional<int64_t>>(&flow_limits::concurrency),
                    field<optional<flow_rate>>(&flow_limits::rate)));
  CHECK(begins_with(field<optional<int64_t>>(&flow_key::concurrency),
                    field<optional<flow_rate>>(&flow_key::rate),
                    field<int64_t>(&flow_key::weight),
                    field<int64_t>(&flow_key::priority)));
  CHECK(begins_with(field<optional<int64_t>>(&flow_policy::concurrency),
                    field<optional<flow_rate>>(&flow_policy::rate),
                    field<string>(&flow_policy::key_separator),
                    field<flow_limits>(&flow_policy::per_key),
                    field<std::map<string, flow_key>>(&flow_policy::keys)));
  CHECK(begins_with(field<string>(&flow_key_status::key),
                    field<int64_t>(&flow_key_status::leased),
                    field<int64_t>(&flow_key_status::waiting),
                    field<bool>(&flow_key_status::approximate),
                    field<flow_limit>(&flow_key_status::held_by),
                    field<string>(&flow_key_status::until)));
  CHECK(begins_with(field<optional<flow_policy>>(&flow_status::policy),
                    field<int64_t>(&flow_status::leased),
                    field<flow_limit>(&flow_status::held_by),
                    field<string>(&flow_status::until),
                    field<std::vector<flow_key_status>>(&flow_status::keys)));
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
  CHECK(begins_with(
    field<string>(&pop_options::group), field<string>(&pop_options::partition),
    field<int>(&pop_options::batch), field<int>(&pop_options::partitions),
    field<milliseconds>(&pop_options::wait),
    field<optional<seconds>>(&pop_options::lease),
    field<string>(&pop_options::from), field<string>(&pop_options::where)));
  CHECK(begins_with(field<bool>(&ack_result::success),
                    field<bool>(&ack_result::dead_lettered),
                    field<string>(&ack_result::error)));
  CHECK(begins_with(
    field<bool>(&kv_result::applied), field<string>(&kv_result::reason),
    field<string>(&kv_result::value), field<int64_t>(&kv_result::version)));
  CHECK(begins_with(field<bool>(&commit_result::committed),
                    field<string>(&commit_result::response)));
  CHECK(begins_with(
    field<string>(&dead_letter::id), field<string>(&dead_letter::partition),
    field<string>(&dead_letter::group), field<string>(&dead_letter::error),
    field<string>(&dead_letter::data)));
  CHECK(begins_with(field<int64_t>(&queue_description::partition_count),
                    field<int64_t>(&queue_description::pending),
                    field<int64_t>(&queue_description::processing),
                    field<int64_t>(&queue_description::dead_letters),
                    field<int64_t>(&queue_description::retained_bytes),
                    field<optional<int64_t>>(&queue_description::stored_bytes),
                    field<string>(&queue_description::options)));
  CHECK(begins_with(field<string>(&waiting_partition::partition),
                    field<int64_t>(&waiting_partition::pending),
                    field<string>(&waiting_partition::state),
                    field<string>(&waiting_partition::until)));
  CHECK(begins_with(field<worker_event::kind>(&worker_event::type),
                    field<const message*>(&worker_event::input),
                    field<ack_status>(&worker_event::status),
                    field<string>(&worker_event::detail),
                    field<bool>(&worker_event::is_queue_full)));
  CHECK(begins_with(
    field<string>(&state_options::ns), field<expiry>(&state_options::lifetime),
    field<optional<string>>(&state_options::initial),
    field<std::function<string(text)>>(&state_options::migrate)));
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
    field<dead_letter_handler>(&worker_options::on_dead_letter)));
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
  CHECK(begins_with(field<optional<string>>(&job_filter::status),
                    field<optional<string>>(&job_filter::partition)));
}

TEST_CASE("the options of 0.11.0 keep their defaults") {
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
  CHECK(options.from.empty()); // the broker starts at the oldest message
  CHECK(options.batch == 50);
  CHECK(options.lease == seconds{30});
  CHECK(options.timeout == seconds{300});
  CHECK(options.grace == seconds{25});
  CHECK(options.backoff == seconds{0});
  CHECK(options.backoff_max == seconds{300});
  CHECK(options.commit_timeout == seconds{300});
  CHECK(options.rerun_on_conflict);
  CHECK(options.dead_letter_oversized);
  CHECK(options.handle_signals);
  CHECK(options.retry == retry_policy::limit);
}

} // namespace api_5fca9ba_test
