#include "net/ctl/outbox/libpq.hpp"

#include "net/ctl/arguments.hpp"

#include <fmt/format.h>

#include <dlfcn.h>

namespace queen::ctl::outbox {

namespace {

void* require_loaded(void* address) {
  if (!address)
    throw command_error{
      exit_code::usage_error,
      fmt::format("cannot load libpq, PostgreSQL's client library: {}; install "
                  "it with \"apt install libpq5\"",
                  ::dlerror())};
  return address;
}

libpq load_libpq() {
  auto library = require_loaded(::dlopen("libpq.so.5", RTLD_NOW));
  auto bind = [&]<class Function>(Function*& function, const char* name) {
    function =
      reinterpret_cast<Function*>(require_loaded(::dlsym(library, name)));
  };
  libpq api{};
  bind(api.conninfoParse, "PQconninfoParse");
  bind(api.conninfoFree, "PQconninfoFree");
  bind(api.connectdbParams, "PQconnectdbParams");
  bind(api.finish, "PQfinish");
  bind(api.status, "PQstatus");
  bind(api.errorMessage, "PQerrorMessage");
  bind(api.parameterStatus, "PQparameterStatus");
  bind(api.setClientEncoding, "PQsetClientEncoding");
  bind(api.socket, "PQsocket");
  bind(api.host, "PQhost");
  bind(api.port, "PQport");
  bind(api.db, "PQdb");
  bind(api.escapeLiteral, "PQescapeLiteral");
  bind(api.freemem, "PQfreemem");
  bind(api.sendQuery, "PQsendQuery");
  bind(api.consumeInput, "PQconsumeInput");
  bind(api.isBusy, "PQisBusy");
  bind(api.getResult, "PQgetResult");
  bind(api.resultStatus, "PQresultStatus");
  bind(api.resultErrorField, "PQresultErrorField");
  bind(api.ntuples, "PQntuples");
  bind(api.nfields, "PQnfields");
  bind(api.getvalue, "PQgetvalue");
  bind(api.clear, "PQclear");
  return api;
}

} // namespace

const libpq& pq() {
  static const libpq api = load_libpq();
  return api;
}

} // namespace queen::ctl::outbox
