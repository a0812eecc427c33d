// Wire format of a peer message: format level (1 byte), Raft group, message
// number (1 byte, from operations.def), then the fields as field_codec.hpp
// encodes them.
// The level is the lowest one that can express the message. Before sending a
// newer message, the sender must know that the peer supports it.

#include "actors/replication/peer/peer_message_codec.hpp"

#include "actors/domain/call_codec.hpp"

namespace queen::domain {

#define PEER_MESSAGE(type, on_the_wire, first)                                 \
  template <>                                                                  \
  struct operation<actors::type> {                                             \
    static constexpr uint8_t number = on_the_wire;                             \
    static constexpr format_level since = first;                               \
  };
#define RAFT_MESSAGE(type, on_the_wire, first)                                 \
  template <>                                                                  \
  struct operation<raft::type> {                                               \
    static constexpr uint8_t number = on_the_wire;                             \
    static constexpr format_level since = first;                               \
  };
#include "actors/domain/operations.def"

} // namespace queen::domain

namespace queen::raft {

template <class Codec>
void describe(Codec& field, entry& x) {
  field(x.term);
  field(x.index);
  field.choice(x.kind, entry_kind_last, entry_kind::command);
  if (x.kind != entry_kind::noop)
    field.pointed(x.payload);
}

template <class Codec>
void describe(Codec& field, vote_request& x) {
  field(x.term);
  field(x.last_index);
  field(x.last_term);
  field(x.pre_vote);
  field(x.transfer);
}

template <class Codec>
void describe(Codec& field, vote_response& x) {
  field(x.term);
  field(x.granted);
  field(x.pre_vote);
}

template <class Codec>
void describe(Codec& field, append_request& x) {
  field(x.term);
  field(x.before_index);
  field(x.before_term);
  field(x.commit);
  field(x.round);
  field(x.sent);
  field(x.entries);
  field(x.done_with);
}

template <class Codec>
void describe(Codec& field, append_response& x) {
  field(x.term);
  field(x.accepted);
  field(x.index);
  field(x.before_index);
  field(x.round);
  field(x.sent);
}

template <class Codec>
void describe(Codec& field, timeout_now& x) {
  field(x.term);
}

template <class Codec>
void describe(Codec& field, keep_alive& x) {
  field(x.term);
}

template <class Codec>
void describe(Codec& field, message& x) {
  field(x.from);
  field(x.to);
  field.alternative(x.body);
}

} // namespace queen::raft

namespace queen::actors {

template <class Codec>
void describe(Codec& field, raft_message& x) {
  field(x.body);
  field(x.clock);
}

template <class Codec>
void describe(Codec& field, forwarded_request& x) {
  field(x.request_id);
  field(x.is_retry);
  field.since(10, x.call_id);
  field.since(10, x.call_attempt);
  if (!field.readable([&] { field.pointed(x.command); }))
    x.command = nullptr;
}

template <class Codec>
void describe(Codec& field, forwarded_response& x) {
  field(x.request_id);
  if (!field.readable([&] { field(x.reply); }))
    x.reply =
      error{errc::cluster_version, "the responding node runs a newer version"};
}

template <class Codec>
void describe(Codec& field, forwarded_cancel& x) {
  field(x.request_id);
}

template <class Codec>
void describe(Codec& field, snapshot_file& x) {
  field(x.name);
  field(x.bytes);
}

template <class Codec>
void describe(Codec& field, snapshot_offer& x) {
  field(x.snapshot);
  field(x.term);
  field(x.index);
  field(x.files);
}

template <class Codec>
void describe(Codec& field, snapshot_chunk& x) {
  field(x.snapshot);
  field(x.file);
  field(x.position);
  field(x.checksum);
  field(x.bytes);
}

template <class Codec>
void describe(Codec& field, snapshot_progress& x) {
  field(x.snapshot);
  field(x.file);
  field(x.position);
  field.choice(x.status, snapshot_status::rejected);
}

template <class Codec>
void describe(Codec& field, peer_query& x) {
  field(x.query_id);
  field(x.text);
}

template <class Codec>
void describe(Codec& field, peer_query_response& x) {
  field(x.query_id);
  field(x.text);
}

template <class Codec>
void describe(Codec& field, peer_message& x) {
  field.leveled(x, [&] {
    field(x.group);
    field.alternative(x.body);
  });
}

std::string encode(const peer_message& message, size_t header_bytes) {
  return domain::encode_whole(message, header_bytes);
}

result<peer_message>
decode_peer_message(std::shared_ptr<const std::string> bytes) {
  return domain::decode_whole<peer_message>(bytes, "a message");
}

} // namespace queen::actors
