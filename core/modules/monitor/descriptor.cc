#include "core/module/wiring.h"
#include "core/modules/monitor/monitor.h"
#include "core/modules/monitor/monitor_host.h"
#include "core/modules/stores/stores.h"

namespace aspen::monitor {
namespace {

constexpr module::Metric kMetrics[] = {
    {"up", "1 if the node answered the request for its metrics."},
    {"node_build_info", "The release that the node runs."},
    {"node_role", "The node's role: leader, follower, candidate, learner, stopped or client."},
    {"node_uptime_ns", "Time since the node opened."},
    {"node_ticket_expiry_timestamp_ns", "Unix time at which the node's ticket expires; absent if never."},
    {"net_connections", "Established connections to other nodes."},
    {"net_socket_receive_buffer_bytes", "The receive buffer of the node's UDP socket."},
    {"net_socket_send_buffer_bytes", "The send buffer of the node's UDP socket."},
    {"net_socket_descriptors", "UDP descriptors: the node's own, those of waiting peers, and spare ports."},
    {"net_socket_receive_drops_total", "Packets that found the receive buffer full."},
    {"net_socket_send_drops_total", "Packets that found a queue of this host full."},
    {"monitor_quorum_losses_total", "Times that this member lost the quorum."},
    {"raft_has_leader", "1 if this member knows a leader."},
    {"raft_is_leader", "1 if this member leads."},
    {"raft_term", "The Raft term, which rises with each election."},
    {"raft_commit_index", "The last log entry known to be committed."},
    {"raft_applied_index", "The last log entry applied to the store."},
    {"raft_voters", "Members that count towards the quorum."},
    {"raft_learners", "Members that only replicate."},
    {"raft_data_members", "Members that hold logs, blobs and named stores, but not the default store."},
    {"raft_groups", "Programs' Raft groups on this member."},
    {"raft_member_active", "On the leader: 1 if the member answered within an election timeout."},
    {"raft_member_lag_entries", "On the leader: committed entries that the member lacks."},
    {"store_requests_total", "Store requests that this member admitted."},
    {"store_watches", "Watches that this member serves."},
    {"store_compacted_revision", "The revision up to which history is compacted."},
    {"store_cluster_version", "The cluster version."},
    {"disk_size_bytes", "Size of the data directory's file system."},
    {"disk_free_bytes", "Free space on the data directory's file system."},
    {"disk_objects_bytes", "What all queues, collections, jobs and coordination objects store."},
    {"disk_object_capacity_bytes", "The most that they may store while this member leads."},
    {"disk_trouble", "1 if the disk is full or stalled."},
    {"disk_sync_ns", "Time to write and sync one batch of the journal."},
    {"limit_used_percent",
     "Use of a limit that can stop service. Of a limit for each object, that of the fullest."},
    {"monitor_fullest_percent", "The same with the name of that object, from 80% on."},
    {"net_client_ticket_expiry_timestamp_ns", "Unix time at which a connected client's ticket expires."},
};

constexpr module::Limit kLimits[] = {
    {"leases", "leases",
     "revoke some, shorten their TTLs, or attach many keys to one; see `aspen lease list`"},
    {"engine_leases", "leases of locks, workers and hosts", "use fewer nodes or fewer distinct TTLs"},
    {"watches", "watches", "close some, or watch prefixes instead of keys"},
    {"indexes", "indexes", "drop some"},
    {"quotas", "quotas", "remove some"},
    {"quota_use", "data under a quota", "delete data or raise the quota; see `aspen quota list`"},
    {"object_capacity", "bytes of queues, collections and jobs",
     "remove some, which `aspen object list` shows, or raise `--object-capacity` on all members"},
    {"disk", "disk space", "delete data, or enlarge the disk"},
    {"groups", "Raft groups", "delete logs or stores, or add members"},
    {"members", "members", "remove those that are gone"},
    {"connections", "connections", "share one node in each process, or raise connections in ASPEN_LIMITS"},
};

module::Made make_module(const module::Wiring& wiring) {
  return Monitor::make(wiring.context, wiring.get<mesh::Mesh>(), wiring.get<stores::Stores>(),
                       node::make_monitor_host(wiring.node));
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "monitor",
                                            .needs = "fitness event_logs mesh stores copies reports",
                                            .make = make_module,
                                            .metrics = kMetrics,
                                            .limits = kLimits};

}  // namespace aspen::monitor
