#include "tests/sim/damage.hpp"

#include "persistence/segment.hpp"

namespace queen::sim {

namespace {

constexpr uint64_t header_bytes = 56; // of a segment that are used
constexpr const char *log = "node/log", *format = "node/FORMAT",
                     *first_store = "node/group-0";

void flip_bit(std::string& of, uint64_t place, uint64_t bit) {
  of[place] = static_cast<char>(of[place] ^ 1 << bit % 8);
}

// Of the oldest segment, where every byte counts: its header, or, when another
// segment follows, its first record. What ends the log may be torn, and is cut.
damage wrong_byte_in_log(persistence::simulated_disk& disk, uint64_t which) {
  auto names = disk.list(log);
  if (!names)
    return {};
  std::erase_if(*names,
                [](auto& n) { return !persistence::segment_sequence(n); });
  if (names->empty())
    return {};
  auto place = which % header_bytes;
  if (names->size() > 1 && which / header_bytes % 2 == 0)
    place += persistence::segment_header_bytes;
  auto path = std::string{log} + "/" + names->front();
  flip_bit(*disk.bytes(path), place, which / 64);
  return {path, true, std::nullopt, nullptr};
}

} // namespace

damage spoil(persistence::simulated_disk& disk,
             persistence::memory_volume& stores, uint64_t which) {
  switch (which >> 16 & 7) {
  case 0:
    if (auto text = disk.bytes(format)) {
      flip_bit(*text, which % text->size(), which / 64);
      // A refusal may name the directory; a lower level is as good.
      return {"node", false, std::nullopt, nullptr};
    }
    return {};
  case 1: {
    if (!disk.bytes(format))
      return {}; // it has no log yet
    damage out{log, true, disk, nullptr};
    (void)disk.remove_directory(log);
    return out;
  }
  case 2: {
    // The log may still have all that was in the store.
    damage out{first_store, false, std::nullopt, stores.durable(first_store)};
    stores.replace(first_store, nullptr);
    return out;
  }
  default:
    return wrong_byte_in_log(disk, which);
  }
}

void corrupt_log_tail(persistence::simulated_disk& disk, uint64_t which) {
  using namespace persistence;
  auto names = disk.list(log);
  if (!names)
    return;
  std::erase_if(*names, [](auto& n) { return !segment_sequence(n); });
  if (names->empty())
    return;
  const auto path = std::string{log} + "/" + names->back();
  auto bytes = *disk.bytes(path);
  auto header = decode_segment_header(bytes, path);
  if (!header)
    return;
  uint64_t begin = segment_header_bytes, end = begin, batch = 0;
  for (;;) {
    auto record =
      parse_record(std::string_view{bytes}.substr(end), header->incarnation);
    if (record.state != record_state::good)
      break;
    if (std::exchange(batch, record.where.batch) != record.where.batch)
      begin = end;
    end += record.bytes;
  }
  if (begin == end)
    return;
  if (which % 2 == 0)
    flip_bit(bytes, begin + which / 16 % record_header_bytes, which / 2);
  else
    std::fill(bytes.begin() + static_cast<long>(begin), bytes.end(), '\0');
  if (auto file = disk.open(path, buffering::system);
      file && (*file)->write_at(0, bytes))
    (void)(*file)->sync();
}

void undo(const damage& done, persistence::simulated_disk& disk,
          persistence::memory_volume& stores) {
  if (done.disk)
    disk = *done.disk;
  if (done.store)
    stores.replace(first_store, done.store);
}

} // namespace queen::sim
