// Generates the pages of docs/ that come from tables in the code.

#include "config/error.hpp"
#include "config/settings.hpp"
#include "net/api/openapi/document.hpp"

#include <cstdio>
#include <fstream>
#include <string>

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fputs("queen_docs DIRECTORY: writes configuration.md, errors.md and "
               "openapi.json there\n",
               stderr);
    return 2;
  }
  std::string directory = argv[1];
  std::ofstream configuration{directory + "/configuration.md"};
  configuration << queen::config::settings_page();
  std::ofstream errors{directory + "/errors.md"};
  errors << queen::errors_page();
  std::ofstream api{directory + "/openapi.json"};
  api << queen::net::openapi::document();
  return configuration.good() && errors.good() && api.good() ? 0 : 1;
}
