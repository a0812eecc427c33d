#include "actors/domain/call_codec.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/domain/tally.hpp"
#include "actors/replication/peer/peer_message_codec.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/filled.hpp"
#include "tests/unit/actors/domain/golden.hpp"

#include <set>

namespace operations_test {

using namespace queen;
using namespace queen::domain;

namespace {

/// A struct that gained fields at level 2.
struct extended {
  std::string name;
  uint32_t delay = 0;         // since level 2
  std::vector<uint32_t> tags; // since level 2
};

template <class Codec>
void describe(Codec& field, extended& x) {
  field(x.name);
  field.since(2, x.delay);
  field.since(2, x.tags);
}

std::string written(extended value, format_level level) {
  field_writer out{0, level};
  out.byte(level);
  out(value);
  return out.done();
}

template <class... Ts>
std::set<uint8_t> numbers(const std::variant<Ts...>*) {
  return {operation<Ts>::number...};
}
template <class Variant>
bool distinct() {
  return numbers(static_cast<const Variant*>(nullptr)).size() ==
         std::variant_size_v<Variant>;
}

} // namespace

TEST_CASE("no two operations of a kind share a number") {
  CHECK(distinct<command>());
  CHECK(distinct<reply>());
  CHECK(distinct<effect>());
}

TEST_CASE("golden bytes of format level 2") {
  using samples::hex, samples::id;
  log_entry named{samples::noon, id(20), {name_cluster{id(1)}}, 2};
  golden::values encoded{
    {"name_cluster", hex(encode(named))},
    {"raise_format", hex(encode(command{raise_format{id(1), 2}}))},
    {"format_reply", hex(encode(reply{format_reply{{{1, 2}, {300, 1}}}}))}};
  auto add = [&]<class... Ts>(auto wrap, const Ts*...) {
    (encoded.emplace_back(std::string{operation<Ts>::name},
                          hex(encode(wrap(test::filler(0, 2).make<Ts>())))),
     ...);
  };
  add([](auto x) { return command{std::move(x)}; },
      static_cast<const transaction*>(nullptr),
      static_cast<const move_group*>(nullptr),
      static_cast<const subscribe_group*>(nullptr),
      static_cast<const replay_dead_letter*>(nullptr),
      static_cast<const remove_dead_letters*>(nullptr));
  add([](auto x) { return reply{std::move(x)}; },
      static_cast<const transaction_reply*>(nullptr),
      static_cast<const count_reply*>(nullptr),
      static_cast<const replay_reply*>(nullptr));
  add(
    [](auto x) {
      return log_entry{samples::noon, id(20), {std::move(x)}, 2};
    },
    static_cast<const put_outcome*>(nullptr),
    static_cast<const erase_cursor*>(nullptr),
    static_cast<const change_group*>(nullptr),
    static_cast<const erase_dead_letters*>(nullptr));
  golden::check("level_2.hex", encoded);
}

TEST_CASE("golden bytes of format level 3") {
  using samples::hex, samples::id;
  auto headers = std::string{R"({"type":"a"})"};
  push_item item;
  item.queue = "q";
  item.message_id = id(1);
  item.payload = slice::own("1");
  item.headers = headers;
  timer_op op;
  op.queue = "q";
  op.timer_key = "k";
  op.payload = slice::own("1");
  op.headers = headers;
  transaction request;
  request.pushes.push_back(item);
  request.timers.push_back(op);
  stored_message message;
  message.message_id = id(1);
  message.payload = slice::own("1");
  message.headers = headers;
  append added;
  added.queue = 1;
  added.partition = 2;
  added.messages.push_back(message);
  auto timer = samples::timer();
  timer.headers = headers;
  dead_letter_row dead_letter;
  dead_letter.id = id(3);
  dead_letter.payload = "1";
  dead_letter.headers = headers;
  log_entry entry{samples::noon, id(20), {added, put_timer{id(1), timer}}, 3};
  CHECK(level_needed(entry) == 3);
  CHECK(level_needed(command{request}) == 3);
  golden::values encoded{{"transaction", hex(encode(command{request}))},
                         {"append_and_put_timer", hex(encode(entry))},
                         {"append_row", hex(encode_append_row(added, 1, 2, 3))},
                         {"timer_row", hex(encode(timer, 3))},
                         {"dead_letter_row", hex(encode(dead_letter, 3))}};
  auto add = [&]<class... Ts>(auto wrap, const Ts*...) {
    (encoded.emplace_back(std::string{operation<Ts>::name},
                          hex(encode(wrap(test::filler(0, 4).make<Ts>())))),
     ...);
  };
  add([](auto x) { return command{std::move(x)}; },
      static_cast<const pop*>(nullptr), static_cast<const move_group*>(nullptr),
      static_cast<const pause_group*>(nullptr));
  add([](auto x) { return reply{std::move(x)}; },
      static_cast<const explain_reply*>(nullptr),
      static_cast<const seek_preview_reply*>(nullptr));
  add(
    [](auto x) {
      return log_entry{samples::noon, id(20), {std::move(x)}, 3};
    },
    static_cast<const put_queue*>(nullptr),
    static_cast<const put_cursor*>(nullptr),
    static_cast<const put_group*>(nullptr),
    static_cast<const put_kv*>(nullptr));
  // Requests and replies of acks and locks.
  transaction more;
  more.acks.push_back(test::filler(0, 4).make<ack_item>());
  more.kv.push_back(test::filler(0, 4).make<kv_op>());
  encoded.emplace_back("acks_and_locks", hex(encode(command{more})));
  transaction_reply response;
  response.kv.push_back(test::filler(0, 4).make<kv_result>());
  encoded.emplace_back("locks_reply", hex(encode(reply{response})));
  golden::check("level_3.hex", encoded);
}

TEST_CASE("golden bytes of format level 4") {
  using samples::hex, samples::id;
  golden::values encoded{
    {"timer_row", hex(encode(test::filler(0, 4).make<timer_record>(), 4))},
    {"space_row", hex(encode(test::filler(0, 4).make<namespace_row>(), 4))},
    {"trace_row", hex(encode(test::filler(0, 4).make<trace_row>(), 4))},
    {"trace_place", hex(encode(test::filler(0, 4).make<trace_location>(), 4))}};
  auto add = [&]<class... Ts>(auto wrap, const Ts*...) {
    (encoded.emplace_back(std::string{operation<Ts>::name},
                          hex(encode(wrap(test::filler(0, 4).make<Ts>())))),
     ...);
  };
  add([](auto x) { return command{std::move(x)}; },
      static_cast<const transaction*>(nullptr),
      static_cast<const add_trace*>(nullptr),
      static_cast<const watch_keys*>(nullptr));
  add([](auto x) { return reply{std::move(x)}; },
      static_cast<const peek_timer_reply*>(nullptr),
      static_cast<const watch_reply*>(nullptr));
  add(
    [](auto x) {
      return log_entry{samples::noon, id(20), {std::move(x)}, 4};
    },
    static_cast<const put_timer*>(nullptr),
    static_cast<const put_trace*>(nullptr),
    static_cast<const watch_space*>(nullptr),
    static_cast<const check_payload_key*>(nullptr));
  golden::check("level_4.hex", encoded);
}

TEST_CASE("golden bytes of format level 5") {
  using samples::hex;
  auto cursor = test::filler(0, 5).make<cursor_record>();
  put_cursor moved;
  moved.cursor = cursor;
  log_entry entry{samples::noon, samples::id(20), {moved}, 5};
  CHECK(level_needed(entry) == 5);
  golden::values encoded{{"cursor_row", hex(encode(cursor, 5))},
                         {"put_cursor", hex(encode(entry))}};
  auto add = [&]<class... Ts>(const Ts*...) {
    (encoded.emplace_back(std::string{operation<Ts>::name},
                          hex(encode(command{test::filler(0, 5).make<Ts>()}))),
     ...);
  };
  add(static_cast<const pop*>(nullptr), static_cast<const move_group*>(nullptr),
      static_cast<const pause_group*>(nullptr),
      static_cast<const configure_queue*>(nullptr));
  encoded.emplace_back(
    "peer_query",
    hex(encode(actors::peer_message{0, actors::peer_query{7, "member"}})));
  encoded.emplace_back(
    "peer_query_response",
    hex(encode(actors::peer_message{0, actors::peer_query_response{7, "{}"}})));
  golden::check("level_5.hex", encoded);
}

TEST_CASE("golden bytes of format level 6") {
  using samples::hex;
  auto queue = test::filler(0, 6).make<queue_record>();
  log_entry entry{samples::noon, samples::id(20), {put_queue{queue}}, 6};
  CHECK(level_needed(entry) == 6);
  command request{test::filler(0, 6).make<configure_queue>()};
  CHECK(level_needed(request) == 6);
  golden::values encoded{{"queue_row", hex(encode(queue, 6))},
                         {"put_queue", hex(encode(entry))},
                         {"configure_queue", hex(encode(request))}};
  golden::check("level_6.hex", encoded);
}

TEST_CASE("golden bytes of format level 7") {
  using samples::hex;
  auto filled = []<class T>(const T*) { return test::filler(0, 7).make<T>(); };
  auto added = test::filler(0, 7).make<append>();
  golden::values encoded{
    {"replay_origin", hex(encode(test::filler(0, 7).make<replay_origin>()))},
    {"append_row", hex(encode_append_row(added, 1, 2, 7))},
    {"cursor_row", hex(encode(test::filler(0, 7).make<cursor_record>(), 7))},
    {"group_row", hex(encode(test::filler(0, 7).make<group_record>(), 7))},
    {"timer_row", hex(encode(test::filler(0, 7).make<timer_record>(), 7))},
    {"dead_letter_row",
     hex(encode(test::filler(0, 7).make<dead_letter_row>(), 7))},
    {"queue_row", hex(encode(test::filler(0, 7).make<queue_record>(), 7))},
    {"partition_row", hex(encode(test::filler(0, 7).make<partition_row>(), 7))},
    {"accounts_row", hex(encode(test::filler(0, 7).make<queue_accounts>(), 7))},
    {"flow_row", hex(encode(test::filler(0, 7).make<flow_policy>(), 7))}};
  auto add = [&]<class... Ts>(auto wrap, const Ts*... kind) {
    (encoded.emplace_back(std::string{operation<Ts>::name},
                          hex(encode(wrap(filled(kind))))),
     ...);
  };
  add([](auto x) { return command{std::move(x)}; },
      static_cast<const transaction*>(nullptr),
      static_cast<const replay_dead_letter*>(nullptr),
      static_cast<const replay_dead_letters*>(nullptr),
      static_cast<const configure_queue*>(nullptr),
      static_cast<const set_flow*>(nullptr),
      static_cast<const describe_flow*>(nullptr));
  add([](auto x) { return reply{std::move(x)}; },
      static_cast<const transaction_reply*>(nullptr),
      static_cast<const pop_reply*>(nullptr),
      static_cast<const explain_reply*>(nullptr),
      static_cast<const flow_reply*>(nullptr),
      static_cast<const replays_reply*>(nullptr));
  add(
    [](auto x) {
      log_entry entry{samples::noon, samples::id(20), {std::move(x)}, 7};
      CHECK(level_needed(entry) == 7);
      return entry;
    },
    static_cast<const append*>(nullptr),
    static_cast<const put_cursor*>(nullptr),
    static_cast<const file_dead_letter*>(nullptr),
    static_cast<const change_group*>(nullptr),
    static_cast<const trim_partition*>(nullptr),
    static_cast<const put_flow*>(nullptr),
    static_cast<const survey_queue*>(nullptr),
    static_cast<const erase_partitions*>(nullptr));
  golden::check("level_7.hex", encoded);
}

TEST_CASE("golden bytes of format level 8") {
  using samples::hex;
  golden::values encoded;
  auto add = [&]<class... Ts>(auto wrap, const Ts*...) {
    (encoded.emplace_back(std::string{operation<Ts>::name},
                          hex(encode(wrap(test::filler(0, 8).make<Ts>())))),
     ...);
  };
  add([](auto x) { return command{std::move(x)}; },
      static_cast<const transaction*>(nullptr),
      static_cast<const configure_queue*>(nullptr),
      static_cast<const find_job*>(nullptr),
      static_cast<const cancel_job*>(nullptr),
      static_cast<const retry_jobs*>(nullptr));
  add([](auto x) { return reply{std::move(x)}; },
      static_cast<const pop_reply*>(nullptr),
      static_cast<const configure_reply*>(nullptr),
      static_cast<const flow_reply*>(nullptr),
      static_cast<const job_reply*>(nullptr));
  add(
    [](auto x) {
      return log_entry{samples::noon, samples::id(20), {std::move(x)}, 8};
    },
    static_cast<const put_cursor*>(nullptr),
    static_cast<const tally_queue*>(nullptr),
    static_cast<const cancel_messages*>(nullptr));
  partition_row job{"acme/7", 0, 0, 2, samples::noon, 9};
  job.cancelled_end = 1;
  job.cancelled_at = samples::noon + 1;
  job.marks = {{1, 2, true, false, true, job_status::cancelled, 3, 4}};
  queue_tally tally;
  tally.readers = {{"mailer", {subscription_mode::from_new, 5, 0}}};
  tally.add(job, 1);
  CHECK(*decode_partition(encode(job, 8)) == job);
  CHECK(*decode_tally(encode(tally, 8)) == tally);
  encoded.emplace_back("partition_row", hex(encode(job, 8)));
  encoded.emplace_back("tally_row", hex(encode(tally, 8)));
  for (const auto& [name, bytes] : encoded)
    CHECK(bytes.starts_with("08"));
  golden::check("level_8.hex", encoded);
}

TEST_CASE("golden bytes of dedup ids") {
  transaction schedule;
  schedule.timers.push_back(test::filler(0, 10).make<timer_op>());
  const command replay{test::filler(0, 10).make<replay_dead_letters>()};
  CHECK(level_needed(command{schedule}) == 10);
  golden::check("level_10_dedup_ids.hex",
                {{"timer_op", samples::hex(encode(command{schedule}))},
                 {"replay_dead_letters", samples::hex(encode(replay))}});
}

TEST_CASE("golden bytes of format level 9") {
  using samples::hex;
  golden::values encoded;
  auto add = [&]<class... Ts>(auto wrap, const Ts*...) {
    (encoded.emplace_back(std::string{operation<Ts>::name},
                          hex(encode(wrap(test::filler(0, 9).make<Ts>())))),
     ...);
  };
  add([](auto x) { return command{std::move(x)}; },
      static_cast<const enable_encryption*>(nullptr),
      static_cast<const pop*>(nullptr), static_cast<const add_trace*>(nullptr),
      static_cast<const cancel_job*>(nullptr),
      static_cast<const retry_jobs*>(nullptr),
      static_cast<const cancel_jobs*>(nullptr),
      static_cast<const replay_dead_letters*>(nullptr),
      static_cast<const set_flow*>(nullptr));
  add([](auto x) { return reply{std::move(x)}; },
      static_cast<const cancel_jobs_reply*>(nullptr),
      static_cast<const pop_reply*>(nullptr));
  add(
    [](auto x) {
      return log_entry{
        samples::noon, samples::id(20), {std::move(x)}, 9, "ada"};
    },
    static_cast<const encrypt_all*>(nullptr),
    static_cast<const put_outcome*>(nullptr),
    static_cast<const rewrite_values*>(nullptr),
    static_cast<const expire_outcomes*>(nullptr));
  const auto progress = test::filler(0, 9).make<rewrite_progress>();
  CHECK(*decode_rewrite_progress(encode(progress, 9)) == progress);
  encoded.emplace_back("rewrite_progress_row", hex(encode(progress, 9)));
  for (const auto& [name, bytes] : encoded)
    CHECK(bytes.starts_with("09"));
  golden::check("level_9.hex", encoded);
}

TEST_CASE("golden bytes of attempt stamps and fences") {
  using samples::hex;
  const log_entry entry{samples::noon,
                        samples::id(20),
                        {test::filler(0, 10).make<raise_fence>()},
                        10,
                        "ada"};
  const golden::values encoded{
    {"transaction",
     hex(encode(command{test::filler(0, 10).make<transaction>()}))},
    {"pop", hex(encode(command{test::filler(0, 10).make<pop>()}))},
    {"raise_fence", hex(encode(entry))},
    {"fence_key", hex(key::fence(samples::id(20), 7).str())},
    {"fence_row", hex(encode(fence_row{2, samples::noon}, 10))}};
  golden::check("level_10_attempts.hex", encoded);
}

TEST_CASE("an entry keeps its principal from level 9, and needs no level") {
  for (const format_level level : {8, 9}) {
    const log_entry entry{1, {}, {put_kv{}}, level, "ada"};
    CHECK(level_needed(entry) == first_level);
    const auto read =
      decode_entry(std::make_shared<const std::string>(encode(entry)));
    REQUIRE(read);
    CHECK(read->principal == (level == 9 ? "ada" : ""));
  }
}

TEST_CASE("options that a queue has by default need no later level") {
  queue_record plain;
  CHECK(level_needed(log_entry{samples::noon, {}, {put_queue{plain}}, 1}) == 1);
  plain.options.retention_sink_hold_max_seconds = 5;
  CHECK(level_needed(log_entry{samples::noon, {}, {put_queue{plain}}, 1}) == 6);
}

TEST_CASE("a later field is written from its level on, and read as written") {
  extended value{"a", 7, {1, 2}};
  CHECK(written(value, 1) == std::string{"\x01\x01"} + "a");
  for (format_level level : {1, 2}) {
    auto bytes = written(value, level);
    field_reader in{bytes};
    in.read_level();
    extended read;
    in(read);
    REQUIRE(in.done());
    CHECK(read.name == "a");
    CHECK(read.delay == (level < 2 ? 0 : 7));
    CHECK(read.tags.size() == (level < 2 ? 0 : 2));
  }
}

TEST_CASE("a value's format level follows from its contents") {
  CHECK(level_needed(extended{"a", 0, {}}) == 1);
  CHECK(level_needed(extended{"a", 7, {}}) == 2);
  CHECK(level_needed(std::vector<extended>{{"a", 0, {}}, {"b", 0, {1}}}) == 2);
  CHECK(level_needed(command{transaction{}}) == 1);
  CHECK(level_needed(command{raise_format{}}) == 2);
  CHECK(level_needed(reply{format_reply{}}) == 2);
  CHECK(level_needed(log_entry{1, {}, {end_lease{}, put_kv{}}}) == 1);
  CHECK(level_needed(log_entry{1, {}, {end_lease{}, name_cluster{}}}) == 2);
}

TEST_CASE("an entry needs the format level of the reply that it stores") {
  put_outcome outcome;
  outcome.encoded_reply = slice::own(encode(reply{transaction_reply{}}));
  CHECK(level_needed(log_entry{1, {}, {outcome}}) == 1);
  outcome.encoded_reply = slice::own(encode(reply{format_reply{}}));
  CHECK(level_needed(log_entry{1, {}, {outcome}}) == 2);
}

TEST_CASE("an effect is unknown below its level") {
  log_entry entry{1, {}, {name_cluster{}}, 2};
  auto bytes = encode(entry);
  auto read = decode_entry(std::make_shared<const std::string>(bytes));
  REQUIRE(read);
  CHECK(read->level == 2);
  bytes[0] = 1;
  CHECK_FALSE(decode_entry(std::make_shared<const std::string>(bytes)));
}

TEST_CASE("only commands that add data count as growing the disk") {
  CHECK_FALSE(grows(configure_queue{}));
  CHECK_FALSE(grows(delete_queue{}));
  CHECK_FALSE(grows(pop{}));
  transaction request;
  request.acks.emplace_back();
  request.kv.emplace_back().kind = kv_op_kind::erase;
  request.timers.emplace_back().kind = timer_op_kind::cancel;
  CHECK_FALSE(grows(request));
  request.pushes.emplace_back();
  CHECK(grows(request));
}

} // namespace operations_test
