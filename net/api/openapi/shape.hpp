// A compact notation for the types of requests and responses, compiled to JSON
// Schema:
//
//   any text int number bool null uuid time digits binary
//   'word'                      a string literal
//   1..64   0..                 an integer within bounds
//   [type]                      a list
//   {name: type, other?: type}  an object; with ? a member may be left out
//   {*: type}                   an object with any names
//   a | b                       one of them
//   type "what it is"           with a description
//   Name                        a type that has been defined: Name = type
//
// Members may be separated by newlines instead of commas.

#pragma once

#include <rapidjson/document.h>

#include <string>
#include <string_view>

namespace queen::net::openapi {

using json = rapidjson::Value;
using allocator = rapidjson::Document::AllocatorType;

/// Parses type definitions from the source code. A syntax error aborts the
/// process.
class shape_reader {
public:
  shape_reader(std::string_view text, allocator& memory)
    : text_(text), memory_(memory) {}

  bool at_end();
  json type();
  /// Consumes the next token if it equals `word`.
  bool accept(std::string_view word);
  std::string word();

private:
  json single_type();
  json union_of(json& options);
  void add_null(json& schema);
  json object();
  json range(const std::string& minimum);
  std::string quoted(char quote);
  char peek(); // skips whitespace and commas
  [[noreturn]] void fail(std::string_view expected) const;
  json string(std::string_view value) const;
  json of_type(std::string_view name) const;

  std::string_view text_;
  allocator& memory_;
  size_t position_ = 0;
};

} // namespace queen::net::openapi
