// `aspen offsite source`: gives the files of one backup to the commands that verify and restore.
#pragma once

#include "layers/offsite/repository.hpp"

namespace offsite {

struct SourcePlan {
  // The location is a repository or REPOSITORY/ID. It is called with the first request, so that its errors
  // become answers.
  std::function<Access()> find;
  std::function<aspen::Node()> connect;  // to check outside objects
  bool is_for_cluster = false;           // the one that `connect` reaches, which wants its own history
  bool takes_newest = false;             // also if the histories leave a doubt
};

// Answers the requests on standard input until it ends (README.md, "Format").
void serve_source(const SourcePlan& plan);

}  // namespace offsite
