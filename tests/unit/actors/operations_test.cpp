#include "actors/domain/call_codec.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/peer/peer_message_codec.hpp"
#include "tests/support/filled.hpp"
#include "tests/unit/actors/domain_samples.hpp"
#include "tests/unit/actors/golden.hpp"

#include <set>

using namespace queen;
using namespace queen::domain;

namespace {

/// A struct as a later level leaves it.
struct grown {
  std::string name;
  uint32_t delay = 0;         // since level 2
  std::vector<uint32_t> tags; // since level 2
};

template <class Codec>
void describe(Codec& field, grown& x) {
  field(x.name);
  field.since(2, x.delay);
  field.since(2, x.tags);
}

std::string written(grown what, format_level level) {
  field_writer out{0, level};
  out.byte(level);
  out(what);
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

TEST_CASE("the bytes of what level 2 brought") {
  using samples::hex, samples::id;
  log_entry named{samples::noon, id(20), {name_cluster{id(1)}}, 2};
  golden::values all{
    {"name_cluster", hex(encode(named))},
    {"raise_format", hex(encode(command{raise_format{id(1), 2}}))},
    {"format_reply", hex(encode(reply{format_reply{{{1, 2}, {300, 1}}}}))}};
  auto add = [&]<class... Ts>(auto wrap, const Ts*...) {
    (all.emplace_back(std::string{operation<Ts>::name},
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
  golden::check("level_2.hex", all);
}

TEST_CASE("the bytes of what level 3 brought") {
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
  transaction call;
  call.pushes.push_back(item);
  call.timers.push_back(op);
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
  dead_letter_row letter;
  letter.id = id(3);
  letter.payload = "1";
  letter.headers = headers;
  log_entry entry{samples::noon, id(20), {added, put_timer{id(1), timer}}, 3};
  CHECK(level_needed(entry) == 3);
  CHECK(level_needed(command{call}) == 3);
  golden::values all{{"transaction", hex(encode(command{call}))},
                     {"append_and_put_timer", hex(encode(entry))},
                     {"append_row", hex(encode_append_row(added, 1, 2, 3))},
                     {"timer_row", hex(encode(timer, 3))},
                     {"dead_letter_row", hex(encode(letter, 3))}};
  auto add = [&]<class... Ts>(auto wrap, const Ts*...) {
    (all.emplace_back(std::string{operation<Ts>::name},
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
  // What acks and locks are asked, and answered.
  transaction more;
  more.acks.push_back(test::filler(0, 4).make<ack_item>());
  more.kv.push_back(test::filler(0, 4).make<kv_op>());
  all.emplace_back("acks_and_locks", hex(encode(command{more})));
  transaction_reply answer;
  answer.kv.push_back(test::filler(0, 4).make<kv_result>());
  all.emplace_back("locks_reply", hex(encode(reply{answer})));
  golden::check("level_3.hex", all);
}

TEST_CASE("the bytes of what level 4 brought") {
  using samples::hex, samples::id;
  golden::values all{
    {"timer_row", hex(encode(test::filler(0, 4).make<timer_record>(), 4))},
    {"space_row", hex(encode(test::filler(0, 4).make<space_row>(), 4))},
    {"trace_row", hex(encode(test::filler(0, 4).make<trace_row>(), 4))},
    {"trace_place", hex(encode(test::filler(0, 4).make<trace_place>(), 4))}};
  auto add = [&]<class... Ts>(auto wrap, const Ts*...) {
    (all.emplace_back(std::string{operation<Ts>::name},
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
  golden::check("level_4.hex", all);
}

TEST_CASE("the bytes of what level 5 brought") {
  using samples::hex;
  auto cursor = test::filler(0, 5).make<cursor_record>();
  put_cursor moved;
  moved.cursor = cursor;
  log_entry entry{samples::noon, samples::id(20), {moved}, 5};
  CHECK(level_needed(entry) == 5);
  golden::values all{{"cursor_row", hex(encode(cursor, 5))},
                     {"put_cursor", hex(encode(entry))}};
  auto add = [&]<class... Ts>(const Ts*...) {
    (all.emplace_back(std::string{operation<Ts>::name},
                      hex(encode(command{test::filler(0, 5).make<Ts>()}))),
     ...);
  };
  add(static_cast<const pop*>(nullptr), static_cast<const move_group*>(nullptr),
      static_cast<const pause_group*>(nullptr),
      static_cast<const configure_queue*>(nullptr));
  all.emplace_back(
    "node_question",
    hex(encode(actors::peer_message{0, actors::node_question{7, "member"}})));
  all.emplace_back(
    "node_answer",
    hex(encode(actors::peer_message{0, actors::node_answer{7, "{}"}})));
  golden::check("level_5.hex", all);
}

TEST_CASE("the bytes of what level 6 brought") {
  using samples::hex;
  auto queue = test::filler(0).make<queue_record>();
  log_entry entry{samples::noon, samples::id(20), {put_queue{queue}}, 6};
  CHECK(level_needed(entry) == 6);
  command call{test::filler(0).make<configure_queue>()};
  CHECK(level_needed(call) == 6);
  golden::values all{{"queue_row", hex(encode(queue, 6))},
                     {"put_queue", hex(encode(entry))},
                     {"configure_queue", hex(encode(call))}};
  golden::check("level_6.hex", all);
}

TEST_CASE("the bytes of what level 7 brought") {
  using samples::hex;
  auto filled = []<class T>(const T*) { return test::filler(0, 7).make<T>(); };
  auto added = test::filler(0, 7).make<append>();
  golden::values all{
    {"replay_origin", hex(encode(test::filler(0, 7).make<replay_origin>()))},
    {"append_row", hex(encode_append_row(added, 1, 2, 7))},
    {"cursor_row", hex(encode(test::filler(0, 7).make<cursor_record>(), 7))},
    {"group_row", hex(encode(test::filler(0, 7).make<group_record>(), 7))},
    {"timer_row", hex(encode(test::filler(0, 7).make<timer_record>(), 7))},
    {"dead_letter_row",
     hex(encode(test::filler(0, 7).make<dead_letter_row>(), 7))}};
  auto add = [&]<class... Ts>(auto wrap, const Ts*... kind) {
    (all.emplace_back(std::string{operation<Ts>::name},
                      hex(encode(wrap(filled(kind))))),
     ...);
  };
  add([](auto x) { return command{std::move(x)}; },
      static_cast<const transaction*>(nullptr),
      static_cast<const replay_dead_letter*>(nullptr),
      static_cast<const replay_dead_letters*>(nullptr));
  add([](auto x) { return reply{std::move(x)}; },
      static_cast<const transaction_reply*>(nullptr),
      static_cast<const pop_reply*>(nullptr),
      static_cast<const explain_reply*>(nullptr),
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
    static_cast<const change_group*>(nullptr));
  golden::check("level_7.hex", all);
}

TEST_CASE("options that a queue has by default need no later level") {
  queue_record plain;
  CHECK(level_needed(log_entry{samples::noon, {}, {put_queue{plain}}, 1}) == 1);
  plain.options.retention_sink_hold_max_seconds = 5;
  CHECK(level_needed(log_entry{samples::noon, {}, {put_queue{plain}}, 1}) == 6);
}

TEST_CASE("a later field is written from its level on, and read as written") {
  grown what{"a", 7, {1, 2}};
  CHECK(written(what, 1) == std::string{"\x01\x01"} + "a");
  for (format_level level : {1, 2}) {
    auto bytes = written(what, level);
    field_reader in{bytes};
    in.read_level();
    grown read;
    in(read);
    REQUIRE(in.done());
    CHECK(read.name == "a");
    CHECK(read.delay == (level < 2 ? 0 : 7));
    CHECK(read.tags.size() == (level < 2 ? 0 : 2));
  }
}

TEST_CASE("what a value needs follows from what is in it") {
  CHECK(level_needed(grown{"a", 0, {}}) == 1);
  CHECK(level_needed(grown{"a", 7, {}}) == 2);
  CHECK(level_needed(std::vector<grown>{{"a", 0, {}}, {"b", 0, {1}}}) == 2);
  CHECK(level_needed(command{transaction{}}) == 1);
  CHECK(level_needed(command{raise_format{}}) == 2);
  configure_queue what;
  what.options.push_back({"deliveryLimit", false, 0, {}});
  CHECK(level_needed(command{what}) == 1);
  what.options[0].number = 5; // the queue's record needs it
  CHECK(level_needed(command{what}) == 3);
  CHECK(level_needed(reply{format_reply{}}) == 2);
  CHECK(level_needed(log_entry{1, {}, {end_lease{}, put_kv{}}}) == 1);
  CHECK(level_needed(log_entry{1, {}, {end_lease{}, name_cluster{}}}) == 2);
}

TEST_CASE("an entry needs what the answer that it keeps needs") {
  put_outcome outcome;
  outcome.answer = slice::own(encode(reply{transaction_reply{}}));
  CHECK(level_needed(log_entry{1, {}, {outcome}}) == 1);
  outcome.answer = slice::own(encode(reply{format_reply{}}));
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

TEST_CASE("a full disk refuses what it would grow by") {
  CHECK(grows(configure_queue{}));
  CHECK_FALSE(grows(delete_queue{}));
  CHECK_FALSE(grows(pop{}));
  transaction call;
  call.acks.emplace_back();
  call.kv.emplace_back().kind = kv_op_kind::erase;
  call.timers.emplace_back().kind = timer_op_kind::cancel;
  CHECK_FALSE(grows(call));
  call.pushes.emplace_back();
  CHECK(grows(call));
}
