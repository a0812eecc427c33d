#include "tests/sim/disk_contents.hpp"

#include "persistence/directory_format.hpp"
#include "persistence/log/log_survey.hpp"

#include <charconv>

namespace queen::sim {

namespace {

constexpr const char *key_file = "key", *corruption_file = "corruption";

std::string store_path(uint32_t group) {
  return std::string{disk_contents::directory} + "/group-" +
         std::to_string(group);
}

void add_traced(std::string_view bytes, std::set<uint64_t>& out) {
  for (auto at = bytes.find(traced_payload); at != std::string_view::npos;
       at = bytes.find(traced_payload, at + 1)) {
    uint64_t number = 0;
    std::from_chars(bytes.data() + at + traced_payload.size(),
                    bytes.data() + bytes.size(), number);
    out.insert(number);
  }
}

} // namespace

result<std::string> disk_contents::store_key(const std::string& store,
                                             uint64_t fresh) {
  if (const auto* key = disk_.bytes(store + "/" + key_file))
    return *key;
  auto key = "store-" + std::to_string(fresh);
  TRY(disk_.make_directory(store));
  TRY(persistence::replace_file(disk_, store, key_file, key));
  return key;
}

disk_contents::store_state
disk_contents::state_of(const std::string& store) const {
  const auto* state = disk_.bytes(store + "/" + corruption_file);
  return state ? static_cast<store_state>(state->at(0)) : store_state::intact;
}

void disk_contents::corrupt_store(uint32_t group, store_state state) {
  if (disk_.bytes(store_path(group) + "/" + key_file))
    (void)persistence::replace_file(disk_, store_path(group), corruption_file,
                                    std::string(1, static_cast<char>(state)));
}

void disk_contents::remove_store(uint32_t group) {
  (void)disk_.remove_directory(store_path(group));
  (void)disk_.sync_directory(directory);
}

void disk_contents::flip_bit(const std::string& path, uint64_t position,
                             uint64_t bit) {
  const auto byte =
    static_cast<char>(disk_.bytes(path)->at(position) ^ 1 << bit % 8);
  if (auto file = disk_.open(path, persistence::buffering::system);
      file && (*file)->write_at(position, {&byte, 1}))
    (void)(*file)->sync();
}

void disk_contents::corrupt_format(uint64_t choice) {
  const auto path = std::string{directory} + "/FORMAT";
  // A higher level or another number of groups would need an operator.
  if (const auto* text = disk_.bytes(path))
    flip_bit(path, choice % 2 == 0 ? choice / 2 % 5 : text->find("groups") + 1,
             choice / 16);
}

void disk_contents::corrupt_log(uint64_t choice) {
  using namespace persistence;
  const auto log = std::string{directory} + "/log/";
  struct place {
    std::string path;
    uint64_t position = 0, bytes = 0, batch = 0;
  };
  std::vector<place> places;
  const auto names = disk_.list(log.substr(0, log.size() - 1));
  for (const auto& name : *names) {
    const std::string_view bytes{*disk_.bytes(log + name)};
    const auto header = decode_segment_header(bytes, name);
    if (!segment_sequence(name) || !header)
      continue;
    places.push_back({log + name, 0, 48, 0});
    for (uint64_t at = segment_header_bytes;;) {
      const auto record = parse_record(bytes.substr(at), header->incarnation);
      if (record.state != record_state::good)
        break;
      places.push_back(
        {log + name, at, record_header_bytes, record.where.batch});
      at += record.bytes;
    }
  }
  if (places.empty())
    return;
  const auto& [path, position, bytes, batch] = places[choice % places.size()];
  if (batch == 0 || batch < places.back().batch)
    flip_bit(path, position + (choice >> 16) % bytes, choice >> 32);
}

void disk_contents::zero_log_end(uint64_t choice) {
  using namespace persistence;
  const auto log = std::string{directory} + "/log";
  auto names = *disk_.list(log);
  std::erase_if(names,
                [](const auto& name) { return !segment_sequence(name); });
  auto bytes = *disk_.bytes(log + "/" + names.back());
  const auto erased = 1 + choice % (bytes.size() - segment_header_bytes);
  bytes.replace(bytes.size() - erased, erased, erased, '\0');
  (void)replace_file(disk_, log, names.back(), bytes);
}

void disk_contents::remove_quarantines() {
  const auto names = disk_.list(directory);
  for (const auto& name : *names)
    if (name.starts_with("corrupt-"))
      (void)disk_.remove_directory(std::string{directory} + "/" + name);
  (void)disk_.sync_directory(directory);
}

void disk_contents::find_payloads(const std::string& folder,
                                  std::set<uint64_t>& out) const {
  (void)persistence::survey_log(
    disk_, folder + "/log",
    {[&](const auto& record) { add_traced(*record.payload, out); }, [] {}});
  const auto names = disk_.list(folder);
  const auto prefix = folder + "/";
  for (const auto& name : *names)
    if (const auto* key = disk_.bytes(prefix + name + "/" + key_file))
      if (const auto rows = stores_.durable(*key))
        for (const auto& [row_key, value] : *rows)
          add_traced(value, out);
}

std::set<uint64_t> disk_contents::payloads(bool with_quarantines) const {
  std::set<uint64_t> out;
  find_payloads(directory, out);
  const auto names = disk_.list(directory);
  for (const auto& name : *names)
    if (with_quarantines && name.starts_with("corrupt-"))
      find_payloads(std::string{directory} + "/" + name, out);
  return out;
}

std::vector<raft::log_origin> disk_contents::origins(uint32_t groups) const {
  std::vector<raft::log_origin> out(groups, raft::log_origin::rejoining);
  persistence::directory_format format{disk_, directory};
  bool intact = format.load() && format.groups() == groups;
  (void)persistence::survey_log(
    disk_, std::string{directory} + "/log",
    {[&](const auto& record) {
       if (record.kind == persistence::record_kind::hard_state)
         out.at(record.group) = raft::origin_from(record.tag);
     },
     [&] { intact = false; }});
  for (uint32_t group = 0; group < groups; ++group)
    intact = intact && state_of(store_path(group)) == store_state::intact;
  return intact ? out : std::vector<raft::log_origin>{};
}

} // namespace queen::sim
