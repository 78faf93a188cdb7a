// The types that node.h only names. Their headers include most of the engine.
#pragma once

#include <string>
#include <vector>

namespace aspen::raft {
class StateMachine;
struct Status;
}  // namespace aspen::raft

namespace aspen::node {
class JobQueue;
struct BackupManifest;
struct BackupOptions;
struct Directory;
struct DirectoryList;
struct DirectoryListRequest;
struct DirectoryRequest;
struct GroupSpec;
struct RangeErased;
using DirectoryPath = std::vector<std::string>;
}  // namespace aspen::node
