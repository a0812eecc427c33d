// The part of libpq's stable ABI that queenctl uses. The library is loaded on
// first use, so neither the build nor any other command needs it.

#pragma once

#include <cstddef>

namespace queen::ctl::outbox {

struct pg_connection;
struct pg_result;

/// PQconninfoOption.
struct pg_option {
  char* keyword;
  char* variable;
  char* fallback;
  char* value;
  char* label;
  char* display;
  int display_size;
};

/// Each member is the function with that name and the prefix `PQ`.
struct libpq {
  static constexpr int connection_ok = 0;
  static constexpr int command_ok = 1;
  static constexpr int tuples_ok = 2;
  static constexpr int sqlstate_field = 'C';
  static constexpr int message_field = 'M';

  pg_option* (*conninfoParse)(const char*, char**);
  void (*conninfoFree)(pg_option*);
  pg_connection* (*connectdbParams)(const char* const*, const char* const*,
                                    int);
  void (*finish)(pg_connection*);
  int (*status)(const pg_connection*);
  char* (*errorMessage)(const pg_connection*);
  const char* (*parameterStatus)(const pg_connection*, const char*);
  int (*setClientEncoding)(pg_connection*, const char*);
  int (*socket)(const pg_connection*);
  char* (*host)(const pg_connection*);
  char* (*port)(const pg_connection*);
  char* (*db)(const pg_connection*);
  char* (*escapeLiteral)(pg_connection*, const char*, size_t);
  void (*freemem)(void*);
  int (*sendQuery)(pg_connection*, const char*);
  int (*consumeInput)(pg_connection*);
  int (*isBusy)(pg_connection*);
  pg_result* (*getResult)(pg_connection*);
  int (*resultStatus)(const pg_result*);
  char* (*resultErrorField)(const pg_result*, int);
  int (*ntuples)(const pg_result*);
  int (*nfields)(const pg_result*);
  char* (*getvalue)(const pg_result*, int, int);
  void (*clear)(pg_result*);
};

/// Throws `command_error` if the library cannot be loaded.
const libpq& pq();

} // namespace queen::ctl::outbox
