#include "net/http/api/queues.hpp"

#include "actors/domain/tenant_keys.hpp"
#include "actors/query/depth.hpp"
#include "actors/query/long_read.hpp"
#include "net/http/api/answer_board.hpp"
#include "net/http/api/configure.hpp"
#include "net/http/metrics/census.hpp"
#include "persistence/range_sizes.hpp"

namespace queen::net {

namespace {

// What nobody has been given takes a look at each partition.
constexpr uint64_t unread_partitions_max = 10'000;

/// The queue that the path names, or why it cannot be one.
std::string read_path(const http_call& call, const limits& bounds,
                      std::string& queue) {
  if (!call.path.empty())
    queue = call.path[0];
  return path_problem("queue", queue, bounds);
}

void write_counts(json_writer& out, uint64_t pending, uint64_t processing,
                  uint64_t completed) {
  out.number("pending", pending)
    .number("processing", processing)
    .number("completed", completed);
}

/// What the leader does not tell with its counts, from this node's rows.
struct stored_numbers {
  uint64_t bytes = 0;
  std::optional<uint64_t> unread; // none: there are too many partitions
};

stored_numbers stored(const persistence::store& rows, domain::time_us now,
                      const domain::queue_summary& summary) {
  stored_numbers out;
  out.bytes = retained_bytes(rows, summary.queue.id);
  if (summary.partitions > unread_partitions_max)
    return out;
  out.unread = 0;
  for (auto& one :
       actors::browse::depth_of(rows, now, summary.queue, std::nullopt))
    *out.unread += one.unread;
  return out;
}

void write_messages(json_writer& out, std::string_view name,
                    const domain::queue_summary& summary,
                    const stored_numbers& more) {
  out.key(name).begin_object().number("total", summary.messages);
  write_counts(out, summary.pending, summary.processing, summary.completed);
  out.number("deadLetter", summary.dead_letter);
  if (more.unread)
    out.number("unread", *more.unread);
  else
    out.null("unread");
  out.end_object();
}

void write_summary(json_writer& out, const domain::queue_summary& summary,
                   const stored_numbers& more) {
  const auto& queue = summary.queue;
  out.digits("id", queue.id)
    .text("name", queue.name)
    .text("queue", queue.name)
    .text("namespace", queue.name_space)
    .text("task", queue.task)
    .time("createdAt", queue.created_at);
  write_messages(out, "messages", summary, more);
  write_counts(out, summary.pending, summary.processing, summary.completed);
  out.number("deadLetter", summary.dead_letter)
    .number("retainedBytes", more.bytes)
    .key("segments")
    .begin_object()
    .number("segments", summary.partitions)
    .number("messages", summary.messages)
    .end_object()
    .text("storage", "segments")
    .boolean("kafkaTopic", false)
    .key("options");
  write_options(out, queue.options);
}

void write_partition(json_writer& out, const persistence::store& rows,
                     domain::queue_id queue,
                     const domain::partition_counts& counts) {
  auto times = actors::browse::times_of(rows, queue, counts.id);
  out.begin_object()
    .digits("id", counts.id)
    .text("name", counts.name)
    .text("partition", counts.name)
    .digits("partitionId", counts.id)
    .time("createdAt", times.first)
    .time("oldestMessage", times.oldest)
    .time("newestMessage", times.newest)
    .key("offsets")
    .begin_object()
    .number("start", counts.log_start)
    .number("next", counts.next)
    .end_object();
  write_counts(out, counts.pending, counts.processing, counts.completed);
  out.key("stats").begin_object().number("total",
                                         counts.next - counts.log_start);
  write_counts(out, counts.pending, counts.processing, counts.completed);
  out.null("failed").number("deadLetter", 0).end_object().end_object();
}

} // namespace

namespace {

void write_listed(json_writer& out, const persistence::store& rows,
                  domain::time_us now, const domain::queue_summary& summary) {
  out.begin_object();
  write_summary(out, summary, stored(rows, now, summary));
  out.number("partitions", summary.partitions).end_object();
}

std::string listed(const persistence::store& rows, domain::time_us now,
                   const domain::uuid& tenant, const std::string& queue) {
  auto read = actors::queries::long_read_of(
    domain::describe_queue{tenant, queue}, now, SIZE_MAX);
  for (size_t some = SIZE_MAX; !read->go_on(rows, some); some = SIZE_MAX) {
  }
  auto reply = read->take();
  auto& summary = std::get<domain::describe_queue_reply>(reply).queue;
  json_writer out{1200};
  if (summary)
    write_listed(out, rows, now, *summary);
  return out.take();
}

void write_size(json_writer& out, std::string_view rows_name,
                std::string_view bytes_name, const persistence::store& rows,
                const std::string& prefix) {
  auto is =
    persistence::size_of_range(rows, prefix, domain::key::prefix_end(prefix));
  out.number(rows_name, is.rows).number(bytes_name, is.bytes);
}

rendered write_list(const persistence::store& rows, domain::time_us now,
                    const domain::uuid& tenant,
                    const domain::list_queues_reply& reply) {
  json_writer out{64 + reply.queues.size() * 1200};
  out.begin_object().key("queues").begin_array();
  for (const auto& summary : reply.queues)
    write_listed(out, rows, now, summary);
  out.end_array();
  write_size(out, "kvRows", "kvBytes", rows,
             domain::key::keys_of_tenant(tenant));
  write_size(out, "timerRows", "timerBytes", rows,
             domain::key::timers_of_tenant(tenant));
  return {200, out.end_object().take(), {}};
}

rendered write_description(const persistence::store& rows, domain::time_us now,
                           const std::string& name,
                           const domain::describe_queue_reply& reply,
                           uint64_t default_retry_delay_ms) {
  if (!reply.queue)
    return plain_error(errc::not_found, "no queue is named " + name);
  const auto& summary = *reply.queue;
  auto more = stored(rows, now, summary);
  json_writer out{1024 + summary.detail.size() * 320};
  out.begin_object();
  write_summary(out, summary, more);
  write_messages(out, "totals", summary, more);
  if (default_retry_delay_ms != 0)
    out.key("defaults")
      .begin_object()
      .number("retryDelay", default_retry_delay_ms)
      .end_object();
  out.number("partitionCount", summary.partitions)
    .key("partitions")
    .begin_array();
  for (const auto& counts : summary.detail)
    write_partition(out, rows, summary.queue.id, counts);
  return {200, out.end_array().end_object().take(), {}};
}

/// The leader counts, so that what was written a moment ago is in it; this
/// node's rows add what costs it nothing.
template <class Reply>
node_call counted_by_leader(
  domain::uuid tenant, domain::command asked,
  std::function<rendered(const persistence::store&, const Reply&)> write) {
  auto what = std::make_shared<const domain::command>(std::move(asked));
  return [=](const node_services& of, const answer_port& answer) {
    of.submit(what, {}, [=](const domain::reply& reply) {
      auto counted = std::get_if<Reply>(&reply);
      if (!counted)
        return answer(render_error(std::get<error>(reply)));
      auto rows = of.node.rows(of.group_of(tenant));
      of.read([=, counted = *counted] { answer(write(*rows, counted)); });
    });
  };
}

} // namespace

parsed<node_call> list_all_queues(const http_call& call) {
  return counted_by_leader<domain::list_queues_reply>(
    call.tenant, domain::list_queues{call.tenant},
    [now = call.now, tenant = call.tenant](auto& rows, auto& reply) {
      return write_list(rows, now, tenant, reply);
    });
}

node_call recently(node_call list, const domain::uuid& tenant) {
  return [list = std::move(list), tenant](const node_services& of,
                                          const answer_port& answer) {
    // To pack a long list takes a while, which the io thread has not.
    auto elsewhere = [read = of.read, answer](rendered made) {
      read([answer, status = made.status, body = std::move(made.body)] {
        answer({status, body, {}});
      });
    };
    of.queue_lists->ask(tenant, of.env, elsewhere, [&](const auto& put) {
      auto& env = of.env;
      list(of.shared(), [post = of.post, put, &env,
                         begun = env.steady_us()](const rendered& made) {
        post([put, status = made.status, body = made.body,
              worked_us = env.steady_us() - begun] {
          put({status, body, {}}, worked_us);
        });
      });
    });
  };
}

parsed<look> list_queue_page(const http_call& call, list_request asked) {
  return [tenant = call.tenant, asked = std::move(asked)](
           const persistence::store& rows, domain::time_us now) {
    std::vector<list_element> all;
    for (auto& queue : actors::browse::queues_of(rows, tenant))
      all.push_back({queue.name, [&rows, now, tenant, name = queue.name] {
                       return listed(rows, now, tenant, name);
                     }});
    return render_page("queues", page_of(std::move(all), asked));
  };
}

parsed<node_call> describe_one_queue(const http_call& call,
                                     const limits& bounds) {
  std::string name;
  if (auto wrong = read_path(call, bounds, name); !wrong.empty())
    return plain_error(errc::bad_request, wrong);
  return node_call{[tenant = call.tenant, now = call.now, name](
                     const node_services& services, const answer_port& answer) {
    counted_by_leader<domain::describe_queue_reply>(
      tenant, domain::describe_queue{tenant, name},
      [now, name, delay_ms = services.settings.retry_delay_ms](auto& rows,
                                                               auto& reply) {
        return write_description(rows, now, name, reply, delay_ms);
      })(services, answer);
  }};
}

parsed<domain::delete_queue> parse_delete_queue(const http_call& call,
                                                const limits& bounds) {
  domain::delete_queue out;
  out.tenant = call.tenant;
  auto wrong = read_path(call, bounds, out.queue);
  if (!wrong.empty())
    return plain_error(errc::bad_request, wrong);
  return out;
}

rendered render_delete_queue(const domain::delete_queue& asked,
                             const domain::delete_queue_reply& reply) {
  json_writer out;
  out.begin_object()
    .boolean("deleted", reply.existed)
    .boolean("existed", reply.existed)
    .text("queue", asked.queue)
    .end_object();
  return {200, out.take(), {}};
}

} // namespace queen::net
