// Values with something in every field, made and compared by reflection over
// the struct itself (Boost.PFR): a field that a codec forgets comes back
// different, also one that was added yesterday.

#pragma once

#include "actors/domain/commands.hpp"
#include "actors/domain/level_finder.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/domain/replies.hpp"
#include "actors/domain/rows.hpp"
#include "actors/replication/peer/peer_messages.hpp"

#include <boost/pfr.hpp>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

namespace queen::test {

/// So many members at a struct's end came with level 3 or later, so many of
/// them with level 5 or later, and so many with level 6. Golden bytes of
/// earlier levels are made without them.
template <class T>
inline constexpr size_t later_members = 0;
template <>
inline constexpr size_t later_members<domain::push_item> = 1;
template <>
inline constexpr size_t later_members<domain::ack_item> = 1;
template <>
inline constexpr size_t later_members<domain::kv_op> = 1;
template <>
inline constexpr size_t later_members<domain::kv_result> = 1;
template <>
inline constexpr size_t later_members<domain::pop> = 3;
template <>
inline constexpr size_t later_members<domain::pop_reply> = 2;
template <>
inline constexpr size_t later_members<domain::subscribe_group> = 3;
template <>
inline constexpr size_t later_members<domain::remove_dead_letters> = 2;
template <>
inline constexpr size_t later_members<domain::move_group> = 3;
template <>
inline constexpr size_t later_members<domain::configure_queue> = 1;
template <>
inline constexpr size_t later_members<domain::delete_queue> = 1;
template <>
inline constexpr size_t later_members<domain::change_members> = 1;
template <>
inline constexpr size_t later_members<domain::replay_dead_letter> = 1;
template <>
inline constexpr size_t later_members<domain::queue_options> = 4;
template <>
inline constexpr size_t later_members<domain::option_change> = 1;
template <>
inline constexpr size_t later_members<domain::timer_op> = 4;
template <>
inline constexpr size_t later_members<domain::timer_view> = 2;
template <>
inline constexpr size_t later_members<domain::message_view> = 2; // and owner

template <class T>
inline constexpr size_t members_of_5 = 0;
template <>
inline constexpr size_t members_of_5<domain::transaction> = 1;
template <>
inline constexpr size_t members_of_5<domain::pop> = 1;
template <>
inline constexpr size_t members_of_5<domain::cursor_record> = 2;
template <>
inline constexpr size_t members_of_5<domain::subscribe_group> = 1;
template <>
inline constexpr size_t members_of_5<domain::remove_dead_letters> = 1;
template <>
inline constexpr size_t members_of_5<domain::move_group> = 1;
template <>
inline constexpr size_t members_of_5<domain::configure_queue> = 1;
template <>
inline constexpr size_t members_of_5<domain::delete_queue> = 1;
template <>
inline constexpr size_t members_of_5<domain::change_members> = 1;
template <>
inline constexpr size_t members_of_5<domain::replay_dead_letter> = 1;
template <>
inline constexpr size_t members_of_5<domain::replay_dead_letters> = 1;
template <>
inline constexpr size_t members_of_5<domain::pause_group> = 1;
template <>
inline constexpr size_t later_members<domain::transaction> = 1;

template <class T>
inline constexpr size_t members_of_6 = 0;
template <>
inline constexpr size_t members_of_6<domain::queue_options> = 3;
template <>
inline constexpr size_t members_of_6<domain::option_change> = 1;

/// Members that came with level 7. They follow all those counted above.
template <class T>
inline constexpr size_t members_of_7 = 0;
template <>
inline constexpr size_t members_of_7<domain::transaction> = 1;
template <>
inline constexpr size_t members_of_7<domain::pop> = 2;
template <>
inline constexpr size_t members_of_7<domain::transaction_reply> = 2;
template <>
inline constexpr size_t members_of_7<domain::popped_partition> = 1;
template <>
inline constexpr size_t members_of_7<domain::pop_reply> = 2;
template <>
inline constexpr size_t members_of_7<domain::extend_reply> = 1;
template <>
inline constexpr size_t members_of_7<domain::push_item> = 2;
template <>
inline constexpr size_t members_of_7<domain::timer_op> = 2;
template <>
inline constexpr size_t members_of_7<domain::recurrence> = 1;
template <>
inline constexpr size_t members_of_7<domain::replay_dead_letter> = 1;
template <>
inline constexpr size_t members_of_7<domain::replay_dead_letters> = 1;
template <>
inline constexpr size_t members_of_7<domain::cursor_record> = 3;
template <>
inline constexpr size_t members_of_7<domain::group_record> = 1;
template <>
inline constexpr size_t members_of_7<domain::stored_message> = 1;
template <>
inline constexpr size_t members_of_7<domain::file_dead_letter> = 1;
template <>
inline constexpr size_t members_of_7<domain::dead_letter_row> = 3;
template <>
inline constexpr size_t members_of_7<domain::message_view> = 1;
template <>
inline constexpr size_t members_of_7<domain::ack_result> = 1;
template <>
inline constexpr size_t members_of_7<domain::held_partition> = 1;
template <>
inline constexpr size_t members_of_7<domain::replays_reply> = 1;
template <>
inline constexpr size_t members_of_7<domain::queue_options> = 6;
template <>
inline constexpr size_t members_of_7<domain::option_change> = 1;
template <>
inline constexpr size_t members_of_7<domain::partition_row> = 3;
template <>
inline constexpr size_t members_of_7<domain::trim_partition> = 1;

/// Members that came with level 8. They follow those of level 7.
template <class T>
inline constexpr size_t members_of_8 = 0;
template <>
inline constexpr size_t members_of_8<domain::transaction> = 4; // 3 unencoded
template <>
inline constexpr size_t members_of_8<domain::cursor_record> = 1;
template <>
inline constexpr size_t members_of_8<domain::partition_row> = 3;
template <>
inline constexpr size_t members_of_8<domain::popped_partition> = 1;
template <>
inline constexpr size_t members_of_8<domain::configure_queue> = 1;
template <>
inline constexpr size_t members_of_8<domain::configure_reply> = 1;
template <>
inline constexpr size_t members_of_8<domain::flow_reply> = 1;

/// Members that came with level 9. They follow those of level 8.
template <class T>
inline constexpr size_t members_of_9 = 0;
template <>
inline constexpr size_t members_of_9<domain::pop> = 2;
template <>
inline constexpr size_t members_of_9<domain::pop_reply> = 1;
template <>
inline constexpr size_t members_of_9<domain::put_outcome> = 1;
template <>
inline constexpr size_t members_of_9<domain::cancel_job> = 1;
template <>
inline constexpr size_t members_of_9<domain::retry_jobs> = 1;
template <>
inline constexpr size_t members_of_9<domain::replay_dead_letters> = 2;
template <>
inline constexpr size_t members_of_9<domain::set_flow> = 1;
template <>
inline constexpr size_t members_of_9<domain::add_trace> = 1;
template <>
inline constexpr size_t members_of_9<domain::log_entry> = 1;

/// Members that came with level 10. They follow those of level 9.
template <class T>
inline constexpr size_t members_of_10 = 0;
template <>
inline constexpr size_t members_of_10<domain::remove_dead_letters> = 1;
template <>
inline constexpr size_t members_of_10<domain::timer_op> = 1;
template <>
inline constexpr size_t members_of_10<domain::replay_origin> = 1;
template <>
inline constexpr size_t members_of_10<domain::replay_dead_letters> = 1;
template <>
inline constexpr size_t members_of_10<domain::watch_reply> = 2;
template <>
inline constexpr size_t members_of_10<domain::transaction> = 2;
template <>
inline constexpr size_t members_of_10<domain::pop> = 3;
template <>
inline constexpr size_t members_of_10<domain::popped_partition> = 2;
template <>
inline constexpr size_t members_of_10<domain::cursor_record> = 2;
template <>
inline constexpr size_t members_of_10<domain::put_cursor> = 1;
template <>
inline constexpr size_t members_of_10<domain::trim_partition> = 1;
template <>
inline constexpr size_t members_of_10<domain::skip_versions> = 2;
template <>
inline constexpr size_t members_of_10<domain::count_reply> = 1;
template <>
inline constexpr size_t members_of_10<domain::seek_preview_reply> = 1;
template <>
inline constexpr size_t members_of_10<actors::forwarded_request> = 2;

template <class T>
inline constexpr size_t members_of_11 = 0;
template <>
inline constexpr size_t members_of_11<domain::pop> = 3;
template <>
inline constexpr size_t members_of_11<domain::queue_record> = 1;
template <>
inline constexpr size_t members_of_11<domain::configure_queue> = 2;
template <>
inline constexpr size_t members_of_11<domain::erase_queue> = 1;
template <>
inline constexpr size_t members_of_11<domain::replay_dead_letter> = 1;
template <>
inline constexpr size_t members_of_11<domain::ack_item> = 1;
template <>
inline constexpr size_t members_of_11<domain::cursor_record> = 1;

/// The members in the order in which they were added.
template <class T>
auto members_by_age(T& x) {
  return boost::pfr::structure_tie(x);
}
inline auto members_by_age(domain::queue_options& x) {
  auto members = std::tie(
    x.lease_time, x.retry_limit, x.dead_letter_queue, x.dlq_after_max_retries,
    x.dedup_window_seconds, x.delayed_processing, x.window_buffer,
    x.retention_enabled, x.retention_seconds, x.completed_retention_seconds,
    x.max_wait_time_seconds, x.encryption_enabled, x.priority, x.retry_delay,
    x.ttl, x.max_size, x.min_pop_wait_time, x.delivery_limit, x.max_queue_size,
    x.retention_sink_hold, x.retention_sink_hold_max_seconds, x.unordered,
    x.idle_partition_seconds, x.retry_backoff, x.retry_delay_max,
    x.retry_jitter, x.max_stored_bytes);
  static_assert(std::tuple_size_v<decltype(members)> ==
                boost::pfr::tuple_size_v<domain::queue_options>);
  return members;
}

class filler {
public:
  /// The digits of `pick` are the variants' alternatives, the outermost first:
  /// as many picks as the product of their sizes meet each within each.
  explicit filler(size_t pick, format_level upto = newest_level)
    : pick_(pick), upto_(upto) {}

  template <class T>
  T make() {
    T value{};
    fill(value);
    return value;
  }

private:
  template <class T>
  void fill(T& x) {
    if constexpr (std::is_same_v<T, bool>) {
      x = true;
    } else if constexpr (std::is_enum_v<T>) {
      x = static_cast<T>(1); // all have it
    } else if constexpr (std::is_integral_v<T>) {
      x = static_cast<T>(next_ += 1000);
    } else if constexpr (std::is_floating_point_v<T>) {
      x = static_cast<T>(next_ += 1000) + 0.5;
    } else if constexpr (std::is_same_v<T, domain::slice>) {
      x = domain::slice::own(text());
    } else if constexpr (std::is_same_v<T, std::string_view>) {
      static std::set<std::string> kept; // a value outlives its filler
      x = *kept.insert(text()).first;
    } else if constexpr (std::is_same_v<T, std::string>) {
      x = text();
    } else if constexpr (std::is_same_v<T, domain::uuid>) {
      x = domain::make_uuid_v7(1, next_ += 1000, 7);
    } else {
      auto end =
        boost::pfr::tuple_size_v<T> - (upto_ < 11 ? members_of_11<T> : 0) -
        (upto_ < 10 ? members_of_10<T> : 0) -
        (upto_ < 9 ? members_of_9<T> : 0) - (upto_ < 8 ? members_of_8<T> : 0) -
        (upto_ < 7 ? members_of_7<T> : 0) -
        (upto_ < 3   ? later_members<T>
         : upto_ < 5 ? std::max(members_of_5<T>, members_of_6<T>)
         : upto_ < 6 ? members_of_6<T>
                     : 0);
      size_t index = 0;
      std::apply(
        [&](auto&... member) {
          ((index++ < end ? this->fill(member) : void()), ...);
        },
        members_by_age(x));
    }
  }
  template <class T>
  void fill(std::optional<T>& x) {
    fill(x.emplace());
  }
  template <domain::field_list List>
  void fill(List& x) {
    for (int i = 0; i < 2; ++i)
      fill(x.emplace_back());
  }
  template <class T>
  void fill(std::shared_ptr<const T>& x) {
    x = std::make_shared<const T>(make<T>());
  }
  void fill(std::shared_ptr<const void>&) {} // keeps views alive, is no value
  void fill(std::optional<domain::job_change>&) {}    // never leaves the leader
  void fill(std::shared_ptr<const domain::kv_op>&) {} // likewise
  void fill(std::shared_ptr<const domain::fire_failure>&) {}
  template <class... Ts>
  void fill(std::variant<Ts...>& x) {
    constexpr size_t all = std::variant_size_v<std::variant<Ts...>>;
    auto digit = pick_ % all;
    pick_ /= all;
    choose<0>(x, digit);
  }
  template <class... Ts>
  void fill(domain::one_of<void, Ts...>& x) {
    fill(static_cast<std::variant<Ts...>&>(x));
  }
  template <size_t I, class Variant>
  void choose(Variant& x, size_t digit) {
    if constexpr (I < std::variant_size_v<Variant>) {
      if (I == digit)
        return fill(x.template emplace<I>());
      choose<I + 1>(x, digit);
    }
  }
  std::string text() { return "text " + std::to_string(next_ += 1000); }

  size_t pick_;
  const format_level upto_;
  uint64_t next_ = 0;
};

/// Are these two the same, field by field?
struct sameness {
  template <class T>
  static bool of(const T& a, const T& b) {
    if constexpr (std::is_same_v<T, domain::slice>) {
      return a.view == b.view;
    } else if constexpr (std::is_scalar_v<T> ||
                         std::is_same_v<T, std::string> ||
                         std::is_same_v<T, std::string_view> ||
                         std::is_same_v<T, domain::uuid>) {
      return a == b;
    } else {
      return [&]<size_t... I>(std::index_sequence<I...>) {
        return (of(boost::pfr::get<I>(a), boost::pfr::get<I>(b)) && ...);
      }
      (std::make_index_sequence<boost::pfr::tuple_size_v<T>>{});
    }
  }

  template <class T>
  static bool of(const std::optional<T>& a, const std::optional<T>& b) {
    return a.has_value() == b.has_value() && (!a || of(*a, *b));
  }
  template <domain::field_list List>
  static bool of(const List& a, const List& b) {
    bool equal = a.size() == b.size();
    for (size_t i = 0; equal && i < a.size(); ++i)
      equal = of(a[i], b[i]);
    return equal;
  }
  static bool of(const std::shared_ptr<const void>&,
                 const std::shared_ptr<const void>&) {
    return true;
  }
  template <class T>
  static bool of(const std::shared_ptr<const T>& a,
                 const std::shared_ptr<const T>& b) {
    return !a == !b && (!a || of(*a, *b));
  }
  template <class... Ts>
  static bool of(const domain::one_of<void, Ts...>& a,
                 const domain::one_of<void, Ts...>& b) {
    using plain = std::variant<Ts...>;
    return of(static_cast<const plain&>(a), static_cast<const plain&>(b));
  }
  template <class... Ts>
  static bool of(const std::variant<Ts...>& a, const std::variant<Ts...>& b) {
    return a.index() == b.index() &&
           std::visit(
             [&b](const auto& value) {
               return of(value, std::get<std::decay_t<decltype(value)>>(b));
             },
             a);
  }
};

template <class T>
bool same(const T& a, const T& b) {
  return sameness::of(a, b);
}

} // namespace queen::test
