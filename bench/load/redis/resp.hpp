// The Redis protocol, as far as the Redis scenarios need it.

#pragma once

#include "bench/load/connection.hpp"

#include <vector>

namespace queen::bench::resp {

/// The caller appends `extra_words` further words.
void append_command(std::string& out,
                    std::initializer_list<std::string_view> words,
                    size_t extra_words = 0);
void append_word(std::string& out, std::string_view word);
/// Appends `count` XADD commands.
void append_adds(std::string& out, std::string_view stream,
                 std::string_view payload, uint64_t count);

/// The next `count` replies, valid until the next read. Throws for an error
/// reply.
awaitable<std::string_view> read_replies(connection& link, size_t count);

/// The ids in a reply to XREADGROUP, such as 1734690000000-0.
std::vector<std::string_view> entry_ids(std::string_view reply);

} // namespace queen::bench::resp
