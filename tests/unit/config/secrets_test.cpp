#include "config/secrets.hpp"
#include "config/settings.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>

#include <unistd.h>

namespace secrets_test {

using namespace queen::config;
using strings = std::vector<std::string>;

struct secret_file {
  explicit secret_file(const std::string& content) {
    std::ofstream{path} << content;
  }
  ~secret_file() { ::unlink(path.c_str()); }
  secret_file(const secret_file&) = delete;
  secret_file& operator=(const secret_file&) = delete;

  std::string path = std::filesystem::temp_directory_path() /
                     ("queen-secret-" + std::to_string(::getpid()));
};

TEST_CASE("a secret is read from its file, without the final line break") {
  const secret_file file{GENERATE("s3cret", "s3cret\n", "s3cret\r\n")};
  const auto read = read_settings({{"QUEEN_RAFT_TOKEN_FILE", file.path},
                                   {"JWT_SECRET", ""},
                                   {"JWT_SECRET_FILE", file.path}});
  REQUIRE(read);
  CHECK(read->raft_token == "s3cret");
  CHECK(read->jwt_secret == "s3cret");
  CHECK(read->warnings ==
        std::vector<std::string>{
          "JWT_SECRET is shorter than 32 bytes and may be guessed"});
  for (const auto& line : effective(*read))
    CHECK(line.find("s3cret") == std::string::npos);
}

TEST_CASE("a secret file that cannot be used stops the boot") {
  const secret_file empty{"\n"};
  for (const auto& path : {empty.path, empty.path + ".missing",
                           std::filesystem::temp_directory_path().string()}) {
    const auto read = read_settings({{"QUEEN_ENCRYPTION_KEY_FILE", path}});
    REQUIRE_FALSE(read);
    CHECK(
      read.reason().detail.starts_with("QUEEN_ENCRYPTION_KEY_FILE=" + path));
  }
}

TEST_CASE("a secret cannot be given twice, nor a list without its secret") {
  const secret_file file{"a"};
  CHECK_FALSE(
    read_settings({{"JWT_SECRET", "b"}, {"JWT_SECRET_FILE", file.path}}));
  CHECK_FALSE(read_settings({{"QUEEN_RAFT_TOKEN_ACCEPTED", "a"}}));
  CHECK_FALSE(read_settings({{"QUEEN_ENCRYPTION_KEY_ACCEPTED", "a"}}));
}

TEST_CASE(
  "a list is separated by commas in a variable and by lines in a file") {
  auto list = [](const environment& variables) {
    return secret_list(read_settings(variables)->jwt_secret_accepted);
  };
  CHECK(list({{"JWT_SECRET_ACCEPTED", "a,,b,"}}) == strings{"a", "b"});
  const secret_file file{"a,b\r\n\nc\n"};
  CHECK(list({{"JWT_SECRET_ACCEPTED_FILE", file.path}}) == strings{"a,b", "c"});
}

} // namespace secrets_test
