// The append row. Numbers here are fixed and little-endian, so that the hashes
// can be read in place:
//
//   format level (1)  created_at (8)  raft index (8)  count (4)
//   id hash (8) x count
//   message x count (field_codec.hpp)

#include "actors/domain/record_codec.hpp"
#include "actors/domain/rows.hpp"
#include "config/ensure.hpp"

namespace queen::domain {

namespace {

constexpr size_t header_bytes = 1 + 8 + 8 + 4;
constexpr size_t prefetch_distance = 4; // messages

} // namespace

[[gnu::flatten]] std::string encode_append_row(const append& effect,
                                               time_us created_at,
                                               uint64_t index,
                                               format_level level) {
  const auto& messages = effect.messages;
  ENSURE(messages.size() <= UINT32_MAX);
  size_t bytes_max = header_bytes;
  for (const auto& message : messages)
    bytes_max += 8 + message_bytes_max(message);
  field_writer out{bytes_max, level};
  out.byte(level);
  out.fixed(static_cast<uint64_t>(created_at));
  out.fixed(index);
  out.fixed(static_cast<uint32_t>(messages.size()));
  for (const auto& message : messages)
    out.fixed(message.transaction_id.empty()
                ? id_hash(view_of(text_of(message.message_id)))
                : id_hash(message.transaction_id));
  for (const auto& message : messages) {
    // Only 36 characters can be a uuid's text: most ids are told by length.
    bool own = !message.transaction_id.empty() &&
               (message.transaction_id.size() != 36 ||
                message.transaction_id != view_of(text_of(message.message_id)));
    write_message(out, message, own);
  }
  return out.done();
}

[[gnu::flatten]] result<block_ptr>
append_block::parse(persistence::shared_row row, offset_t first) {
  auto damaged = [&](const char* what) {
    return error{errc::damaged,
                 "append row at offset " + std::to_string(first) + ": " + what};
  };
  field_reader in{row.bytes};
  in.read_level();
  if (in.newer())
    return error{errc::format_newer,
                 "append row of format level " + std::to_string(in.level())};
  if (row.bytes.size() > UINT32_MAX)
    return damaged("too long");
  auto block = std::make_shared<append_block>();
  block->first_ = first;
  block->created_at_ = static_cast<time_us>(in.fixed<uint64_t>());
  block->index_ = in.fixed<uint64_t>();
  size_t count = in.fixed<uint32_t>();
  // Bounds what a damaged count can make us reserve, too.
  if (!in.good() || count == 0 || count > in.left() / (8 + message_bytes_min))
    return damaged("count");
  in.raw(8 * count);
  block->records_.reserve(count);
  for (size_t i = 0; i < count; ++i) {
    record entry{static_cast<uint32_t>(in.position()), own_id};
    message_fields message = read_message(in);
    if (!in.good())
      return damaged("cut message");
    block->has_replays_ |= !message.replay_of.empty();
    if (!(message.flags & message_flag::transaction_id)) {
      entry.generated = static_cast<uint32_t>(block->generated_ids_.size());
      if (entry.generated == 0)
        block->generated_ids_.reserve(count - i);
      block->generated_ids_.push_back(text_of(message.message_id));
    }
    block->records_.push_back(entry);
  }
  if (!in.done())
    return damaged("trailing bytes");
  block->row_ = std::move(row);
  return block_ptr{std::move(block)};
}

uint64_t append_block::hash(uint32_t i) const {
  ENSURE(i < records_.size());
  uint64_t value = 0;
  std::memcpy(&value, row_.bytes.data() + header_bytes + 8 * size_t{i}, 8);
  return boost::endian::little_to_native(value);
}

std::string_view append_block::transaction_id(uint32_t i) const {
  const record& entry = records_[i];
  if (entry.generated != own_id)
    return view_of(generated_ids_[entry.generated]);
  field_reader in{row_.bytes.substr(entry.position)};
  in.raw(16 + 1);
  return in.text();
}

[[gnu::flatten]] message_view append_block::view(const block_ptr& self,
                                                 uint32_t i) {
  // Messages are read in order, and those of a backlog are not in the cache.
  const auto ahead =
    std::min<size_t>(i + prefetch_distance + 1, self->records_.size());
  for (size_t next = i + 1; next < ahead; ++next)
    __builtin_prefetch(self->row_.bytes.data() + self->records_[next].position);
  const record& entry = self->records_[i];
  field_reader in{self->row_.bytes.substr(entry.position)};
  message_fields message = read_message(in);
  message_view view;
  view.offset = self->first_ + i;
  view.message_id = message.message_id;
  view.transaction_id = entry.generated == own_id
                          ? message.transaction_id
                          : view_of(self->generated_ids_[entry.generated]);
  view.trace_id = message.trace_id;
  view.payload = message.payload;
  view.headers = message.headers;
  view.replay_of = message.replay_of;
  view.producer_sub = message.producer_sub;
  view.created_at = self->created_at_;
  view.owner = self;
  return view;
}

uint64_t stored_bytes_of(const block_ptr& block) {
  uint64_t bytes = 0;
  for (uint32_t i = 0; i < block->count(); ++i) {
    const auto message = append_block::view(block, i);
    bytes += message.payload.size() + message.transaction_id.size() +
             message.headers.size();
  }
  return bytes;
}

} // namespace queen::domain
