// The keys of the state store. A string that another field follows is escaped:
// a zero byte becomes 00 ff and the string ends with 00 01, so that "a" sorts
// before "a\0b" and before "ab", and no string is a prefix of another one's
// range. The last string of a key is raw. Numbers are big-endian; times have
// their sign bit flipped, so that they sort as signed numbers.

#include "actors/domain/rows.hpp"
#include "actors/domain/tenant_keys.hpp"

#include <boost/endian/conversion.hpp>

namespace queen::domain::key {

namespace {

constexpr char escape_byte = '\x00';
constexpr char escaped_zero = '\xff';
constexpr char string_end = '\x01';
constexpr uint64_t sign_bit = uint64_t{1} << 63;

class builder {
public:
  explicit builder(char table) { bytes_.push_back(table); }

  builder& number(uint64_t value) {
    boost::endian::native_to_big_inplace(value);
    bytes_.append({reinterpret_cast<const char*>(&value), sizeof value});
    return *this;
  }

  builder& time(time_us value) {
    return number(static_cast<uint64_t>(value) ^ sign_bit);
  }

  builder& id(const uuid& value) {
    bytes_.append({reinterpret_cast<const char*>(value.bytes.data()), 16});
    return *this;
  }

  builder& text(std::string_view value) {
    for (size_t zero; (zero = value.find(escape_byte)) != value.npos;) {
      bytes_.append(value.substr(0, zero));
      bytes_.push_back(escape_byte);
      bytes_.push_back(escaped_zero);
      value.remove_prefix(zero + 1);
    }
    bytes_.append(value);
    bytes_.push_back(escape_byte);
    bytes_.push_back(string_end);
    return *this;
  }

  builder& last_text(std::string_view value) {
    bytes_.append(value);
    return *this;
  }

  const row_key& done() const { return bytes_; }

private:
  row_key bytes_;
};

/// Takes a key apart from the front; sticky on failure.
class parser {
public:
  parser(std::string_view key, char table) : rest_(key) {
    good_ = !rest_.empty() && rest_.front() == table;
    if (good_)
      rest_.remove_prefix(1);
  }

  parser& number(uint64_t& out) {
    if (!need(8))
      return *this;
    out = 0;
    for (char c : rest_.substr(0, 8))
      out = out << 8 | static_cast<uint8_t>(c);
    rest_.remove_prefix(8);
    return *this;
  }

  parser& time(time_us& out) {
    uint64_t raw = 0;
    number(raw);
    out = static_cast<time_us>(raw ^ sign_bit);
    return *this;
  }

  parser& id(uuid& out) {
    if (!need(16))
      return *this;
    for (size_t i = 0; i < 16; ++i)
      out.bytes[i] = static_cast<uint8_t>(rest_[i]);
    rest_.remove_prefix(16);
    return *this;
  }

  parser& text(std::string& out) {
    out.clear();
    while (good_) {
      size_t zero = rest_.find(escape_byte);
      if (zero == rest_.npos || zero + 1 >= rest_.size()) {
        good_ = false;
        break;
      }
      out.append(rest_.substr(0, zero));
      char mark = rest_[zero + 1];
      rest_.remove_prefix(zero + 2);
      if (mark == string_end)
        break;
      good_ = mark == escaped_zero;
      out.push_back('\0');
    }
    return *this;
  }

  bool last_text(std::string& out) {
    if (good_)
      out = rest_;
    return good_;
  }

  bool done() const { return good_ && rest_.empty(); }

private:
  bool need(size_t size) { return good_ = good_ && rest_.size() >= size; }

  std::string_view rest_;
  bool good_;
};

} // namespace

std::string meta(std::string_view name) {
  return builder('M').last_text(name).done();
}

row_key queue(const uuid& tenant, std::string_view name) {
  return builder('Q').id(tenant).last_text(name).done();
}

std::string all_queues() {
  return builder('Q').done();
}
std::string queues_of(const uuid& tenant) {
  return builder('Q').id(tenant).done();
}

std::string queue_by_id(queue_id queue) {
  return builder('q').number(queue).done();
}

row_key partition(queue_id queue, partition_id partition) {
  return builder('P').number(queue).number(partition).done();
}

std::string partitions_of(queue_id queue) {
  return builder('P').number(queue).done();
}

row_key partition_by_name(queue_id queue, std::string_view name) {
  return builder('n').number(queue).last_text(name).done();
}

std::string partition_names_of(queue_id queue) {
  return builder('n').number(queue).done();
}

std::string owner(partition_id partition) {
  return builder('o').number(partition).done();
}

row_key append(queue_id queue, partition_id partition, offset_t first) {
  return builder('a').number(queue).number(partition).number(first).done();
}

std::string appends_of(queue_id queue, partition_id partition) {
  return builder('a').number(queue).number(partition).done();
}

std::string appends_of_queue(queue_id queue) {
  return builder('a').number(queue).done();
}

row_key cursor(queue_id queue, std::string_view group, partition_id partition) {
  return builder('c').number(queue).text(group).number(partition).done();
}

std::string cursors_of(queue_id queue, std::string_view group) {
  return builder('c').number(queue).text(group).done();
}

std::string cursors_of_queue(queue_id queue) {
  return builder('c').number(queue).done();
}

row_key lease(const uuid& lease_id, partition_id partition) {
  return builder('l').id(lease_id).number(partition).done();
}

std::string leases_of(const uuid& lease_id) {
  return builder('l').id(lease_id).done();
}

std::string all_leases() {
  return builder('l').done();
}

std::string group(const uuid& tenant, std::string_view queue,
                  std::string_view group) {
  return builder('g').id(tenant).text(queue).last_text(group).done();
}

std::string groups_of(const uuid& tenant, std::string_view queue) {
  return builder('g').id(tenant).text(queue).done();
}

std::string groups_from(const uuid& tenant, std::string_view queue) {
  return builder('g').id(tenant).last_text(queue).done();
}

std::string dead_letter(queue_id queue, const uuid& id) {
  return builder('d').number(queue).id(id).done();
}

std::string dead_letters_of(queue_id queue) {
  return builder('d').number(queue).done();
}

row_key dead_letter_age(queue_id queue, time_us failed_at, const uuid& id) {
  return builder('D').number(queue).time(failed_at).id(id).done();
}

std::string dead_letter_ages_of(queue_id queue) {
  return builder('D').number(queue).done();
}

row_key kv(const uuid& tenant, std::string_view ns, std::string_view key) {
  return builder('k').id(tenant).text(ns).last_text(key).done();
}

std::string kv_of(const uuid& tenant, std::string_view ns) {
  return builder('k').id(tenant).text(ns).done();
}

std::string keys_of_tenant(const uuid& tenant) {
  return builder('k').id(tenant).done();
}
std::string timers_of_tenant(const uuid& tenant) {
  return builder('t').id(tenant).done();
}

row_key kv_version(const uuid& tenant) {
  return builder('v').id(tenant).done();
}

std::string kv_forgotten(const uuid& tenant) {
  return builder('f').id(tenant).done();
}

std::string watched_namespace(const uuid& tenant, std::string_view ns) {
  return builder('W').id(tenant).last_text(ns).done();
}

std::string all_watched_namespaces() {
  return builder('W').done();
}

std::string change(const uuid& tenant, std::string_view ns, version_t version,
                   std::string_view key) {
  return builder('w').id(tenant).text(ns).number(version).last_text(key).done();
}

std::string changes_of(const uuid& tenant, std::string_view ns) {
  return builder('w').id(tenant).text(ns).done();
}

std::string trace(const uuid& tenant, const trace_location& of,
                  const uuid& id) {
  return builder('T')
    .id(tenant)
    .number(of.partition)
    .number(of.txn_hash)
    .id(id)
    .done();
}

std::string traces_of(const uuid& tenant, const trace_location& of) {
  return builder('T')
    .id(tenant)
    .number(of.partition)
    .number(of.txn_hash)
    .done();
}

std::string trace_name(const uuid& tenant, std::string_view name,
                       const uuid& trace_id) {
  return builder('y').id(tenant).text(name).id(trace_id).done();
}

std::string traces_named(const uuid& tenant, std::string_view name) {
  return builder('y').id(tenant).text(name).done();
}

std::string trace_names(const uuid& tenant) {
  return builder('y').id(tenant).done();
}

row_key timer(const uuid& tenant, std::string_view queue,
              std::string_view key) {
  return builder('t').id(tenant).text(queue).last_text(key).done();
}

std::string timers_of(const uuid& tenant, std::string_view queue) {
  return builder('t').id(tenant).text(queue).done();
}

row_key timer_due(time_us at, const uuid& tenant, std::string_view queue,
                  std::string_view key) {
  return builder('u').time(at).id(tenant).text(queue).last_text(key).done();
}

std::string timers_due() {
  return "u";
}

std::string timers_due_from(time_us at) {
  return builder('u').time(at).done();
}

row_key outcome(uint64_t range, const uuid& request_id) {
  return builder('r').number(range).id(request_id).done();
}

std::string outcomes_of(uint64_t range) {
  return builder('r').number(range).done();
}

std::string kept_outcome(const uuid& request_id) {
  return builder('i').id(request_id).done();
}

row_key fence(const uuid& id, uint64_t scope) {
  return builder('b').id(id).number(scope).done();
}

row_key retention_index(queue_id queue, time_us since, partition_id partition) {
  return builder('x').number(queue).time(since).number(partition).done();
}

std::string retention_index_of(queue_id queue) {
  return builder('x').number(queue).done();
}

row_key expiry_index(time_us at, std::string_view row_key) {
  return builder('e').time(at).last_text(row_key).done();
}

std::string expiry_index_prefix() {
  return builder('e').done();
}

std::string accounts(queue_id queue) {
  return builder('A').number(queue).done();
}

std::string all_accounts() {
  return builder('A').done();
}

row_key idle_index(queue_id queue, time_us last_at, partition_id partition) {
  return builder('z').number(queue).time(last_at).number(partition).done();
}

std::string idle_index_of(queue_id queue) {
  return builder('z').number(queue).done();
}

std::string flow(queue_id queue, std::string_view group) {
  return builder('F').number(queue).last_text(group).done();
}

std::string flows_of(queue_id queue) {
  return builder('F').number(queue).done();
}

std::string traces_of_partition(const uuid& tenant, partition_id partition) {
  return builder('T').id(tenant).number(partition).done();
}

std::string tally(queue_id queue) {
  return builder('J').number(queue).done();
}

std::string all_tallies() {
  return builder('J').done();
}

row_key tally_index(queue_id queue, uint64_t section, time_us at,
                    partition_id partition) {
  return builder('j')
    .number(queue)
    .number(section)
    .time(at)
    .number(partition)
    .done();
}

std::string tally_section(queue_id queue, uint64_t section) {
  return builder('j').number(queue).number(section).done();
}

std::string tally_index_of(queue_id queue) {
  return builder('j').number(queue).done();
}

std::string prefix_end(std::string_view prefix) {
  std::string end{prefix};
  while (!end.empty() && static_cast<uint8_t>(end.back()) == 0xff)
    end.pop_back();
  if (!end.empty())
    end.back() = static_cast<char>(static_cast<uint8_t>(end.back()) + 1);
  return end;
}

bool parse_partition(std::string_view key, queue_id& queue,
                     partition_id& partition) {
  return parser(key, 'P').number(queue).number(partition).done();
}

bool parse_append(std::string_view key, queue_id& queue,
                  partition_id& partition, offset_t& first) {
  return parser(key, 'a').number(queue).number(partition).number(first).done();
}

bool parse_cursor(std::string_view key, queue_id& queue, std::string& group,
                  partition_id& partition) {
  return parser(key, 'c').number(queue).text(group).number(partition).done();
}

bool parse_lease(std::string_view key, uuid& lease_id,
                 partition_id& partition) {
  return parser(key, 'l').id(lease_id).number(partition).done();
}

bool parse_queue(std::string_view key, uuid& tenant, std::string& name) {
  return parser(key, 'Q').id(tenant).last_text(name);
}

bool parse_group(std::string_view key, uuid& tenant, std::string& queue,
                 std::string& group) {
  return parser(key, 'g').id(tenant).text(queue).last_text(group);
}

bool parse_kv(std::string_view key, uuid& tenant, std::string& ns,
              std::string& key_text) {
  return parser(key, 'k').id(tenant).text(ns).last_text(key_text);
}

bool parse_watched_namespace(std::string_view key, uuid& tenant,
                             std::string& ns) {
  return parser(key, 'W').id(tenant).last_text(ns);
}

bool parse_change(std::string_view key, uuid& tenant, std::string& ns,
                  version_t& version, std::string& key_text) {
  return parser(key, 'w').id(tenant).text(ns).number(version).last_text(
    key_text);
}

bool parse_trace_name(std::string_view key, uuid& tenant, std::string& name,
                      uuid& trace_id) {
  return parser(key, 'y').id(tenant).text(name).id(trace_id).done();
}

bool parse_timer(std::string_view key, uuid& tenant, std::string& queue,
                 std::string& timer_key) {
  return parser(key, 't').id(tenant).text(queue).last_text(timer_key);
}

bool parse_timer_due(std::string_view key, time_us& at, uuid& tenant,
                     std::string& queue, std::string& timer_key) {
  return parser(key, 'u').time(at).id(tenant).text(queue).last_text(timer_key);
}

bool parse_retention_index(std::string_view key, queue_id& queue,
                           time_us& since, partition_id& partition) {
  return parser(key, 'x').number(queue).time(since).number(partition).done();
}

bool parse_expiry_index(std::string_view key, time_us& at,
                        std::string& row_key) {
  return parser(key, 'e').time(at).last_text(row_key);
}

bool parse_tally_index(std::string_view key, time_us& at,
                       partition_id& partition) {
  uint64_t queue = 0, section = 0;
  return parser(key, 'j')
    .number(queue)
    .number(section)
    .time(at)
    .number(partition)
    .done();
}

bool parse_dead_letter_age(std::string_view key, queue_id& queue,
                           time_us& failed_at, uuid& id) {
  return parser(key, 'D').number(queue).time(failed_at).id(id).done();
}

bool parse_accounts(std::string_view key, queue_id& queue) {
  return parser(key, 'A').number(queue).done();
}

bool parse_idle_index(std::string_view key, queue_id& queue, time_us& last_at,
                      partition_id& partition) {
  return parser(key, 'z').number(queue).time(last_at).number(partition).done();
}

} // namespace queen::domain::key
