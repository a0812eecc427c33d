#include "net/http/open_queries.hpp"

#include "net/http/encodings.hpp"

#include <algorithm>

namespace queen::net {

using actors::request_room;

void response_options::apply(rendered& response) const {
  if (!ignored.empty())
    response.headers.emplace_back("Queen-Ignored", ignored);
  auto has = [&](std::string_view name) {
    return std::any_of(response.headers.begin(), response.headers.end(),
                       [&](auto& header) { return header.first == name; });
  };
  constexpr size_t compressed_from = 1024;
  // An ETag identifies the bytes that it came with.
  if (!gzip || response.body.size() <= compressed_from ||
      has("Content-Encoding") || has("ETag"))
    return;
  response.body = to_gzip(response.body);
  response.body.shrink_to_fit();
  response.headers.emplace_back("Content-Encoding", "gzip");
  response.headers.emplace_back("Vary", "Accept-Encoding");
}

uint64_t open_queries::add(responder client, response_options options,
                           time_point deadline) {
  const auto id = ++last_id_;
  queries_.emplace(id, query{std::move(client), std::move(options), deadline,
                             std::make_shared<std::atomic<bool>>(false)});
  return id;
}

void open_queries::run(std::function<rendered()> build, responder client,
                       response_options options, time_point deadline) {
  const auto id = add(client, std::move(options), deadline);
  queries_.at(id).build = std::move(build);
  submit(id, std::make_shared<share>());
  client.on_closed([this, id] { finish(id, std::nullopt); });
}

void open_queries::submit(uint64_t id, std::shared_ptr<share> reserved) {
  const auto& entry = queries_.at(id);
  auto answer = port_of(id);
  auto work = [this, id, answer, port = port_, room = room_,
               build = entry.build, options = entry.options,
               reserved = std::move(reserved)] {
    auto response = build();
    options.apply(response);
    const auto bytes = response.body.size();
    if (!request_room::reserve_response(room, *reserved, bytes))
      return port->post([this, id, bytes] { wait_for_memory(id, bytes); });
    response.memory = std::move(*reserved);
    answer(std::move(response));
  };
  executor_.submit({std::move(work), entry.cancelled,
                    [answer](const error& why) { answer(render_error(why)); }});
}

void open_queries::wait_for_memory(uint64_t id, uint64_t bytes) {
  auto memory = std::make_shared<share>();
  request_room::defer_response(room_, *memory, 0);
  waiting_.add([this, id, bytes, memory] {
    if (!queries_.contains(id))
      return true;
    if (!request_room::reserve_response(room_, *memory, bytes))
      return false;
    submit(id, memory);
    return true;
  });
}

open_queries::handle open_queries::open(responder client,
                                        response_options options,
                                        time_point deadline) {
  const auto id = add(client, {}, deadline);
  auto send = port_of(id);
  handle out;
  out.answer = [send, room = room_,
                options = std::move(options)](rendered response) {
    options.apply(response);
    if (response.body.size() > request_room::small_response_bytes)
      request_room::keep(room, response.memory, response.body.size());
    send(std::move(response));
  };
  out.read = [&executor = executor_, send, room = room_,
              cancelled =
                queries_.at(id).cancelled](std::function<void()> work) {
    auto fail = [send](const error& why) { send(render_error(why)); };
    // Such a handler cannot be repeated, so the budget is checked up front.
    auto guarded = [room, fail, work = std::move(work)] {
      if (room->answers_wait())
        return fail({errc::overloaded, "too many response bytes are unread"});
      work();
    };
    executor.submit({std::move(guarded), cancelled, fail});
  };
  client.on_closed([this, id] { finish(id, std::nullopt); });
  return out;
}

answer_port open_queries::port_of(uint64_t id) {
  return [this, id, port = port_](rendered response) {
    port->post(
      [this, id, kept = std::make_shared<rendered>(std::move(response))] {
        finish(id, std::move(*kept));
      });
  };
}

void open_queries::finish(uint64_t id, std::optional<rendered> response) {
  auto entry = queries_.extract(id);
  if (!entry)
    return;
  *entry.mapped().cancelled = true;
  if (response)
    entry.mapped().client.send(std::move(*response));
}

void open_queries::tick(time_point now) {
  std::vector<uint64_t> late;
  for (const auto& [id, entry] : queries_)
    if (entry.deadline <= now)
      late.push_back(id);
  for (auto id : late)
    finish(id, render_error({errc::timeout, "the query did not finish within "
                                            "QUEEN_STMT_TIMEOUT_MS"}));
  waiting_.retry();
}

void open_queries::clear() {
  while (!queries_.empty())
    finish(queries_.begin()->first, std::nullopt);
  waiting_.clear();
}

} // namespace queen::net
