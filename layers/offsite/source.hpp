// `aspen offsite source`: gives the files of one backup to the commands that verify and restore.
#pragma once

#include "layers/offsite/repository.hpp"

namespace offsite {

// Answers the requests on standard input until it ends (README.md, "Format"). The location is a repository or
// REPOSITORY/ID. `find` is called with the first request, so that its errors become answers.
void serve_source(const std::function<Access()>& find);

}  // namespace offsite
