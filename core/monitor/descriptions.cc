#include "core/monitor/descriptions.h"

#include <algorithm>

namespace aspen::monitor {
namespace {

struct Description {
  std::string_view name, help;
};

constexpr Description kDescriptions[] = {
    {"up", "1 if the node answered the request for its metrics."},
    {"node_build_info", "The release that the node runs."},
    {"node_role", "The node's role: leader, follower, candidate, learner, stopped or client."},
    {"node_uptime_ns", "Time since the node opened."},
    {"node_ticket_expiry_timestamp_ns", "Unix time at which the node's ticket expires; absent if never."},
    {"net_connections", "Established connections to other nodes."},
    {"monitor_quorum_losses_total", "Times that this member lost the quorum."},
    {"raft_has_leader", "1 if this member knows a leader."},
    {"raft_is_leader", "1 if this member leads."},
    {"raft_term", "The Raft term, which rises with each election."},
    {"raft_commit_index", "The last log entry known to be committed."},
    {"raft_applied_index", "The last log entry applied to the store."},
    {"raft_voters", "Members that count towards the quorum."},
    {"raft_learners", "Members that only replicate."},
    {"raft_groups", "Programs' Raft groups on this member."},
    {"raft_member_active", "On the leader: 1 if the member answered within an election timeout."},
    {"raft_member_lag_entries", "On the leader: committed entries that the member lacks."},
    {"store_requests_total", "Store requests that this member admitted."},
    {"store_watches", "Watches that this member serves."},
    {"store_compacted_revision", "The revision up to which history is compacted."},
    {"store_cluster_version", "The cluster version."},
    {"disk_size_bytes", "Size of the data directory's file system."},
    {"disk_free_bytes", "Free space on the data directory's file system."},
    {"disk_trouble", "1 if the disk is full or stalled."},
    {"disk_sync_ns", "Time to write and sync one batch of the journal."},
    {"mesh_alive", "Peers that answer probes, including this node."},
    {"mesh_suspect", "Peers that missed a probe."},
    {"mesh_failed", "Peers that stopped answering."},
    {"mesh_left", "Peers that recently left in order."},
    {"mesh_records_refused_total", "Peer records that were invalid or over a limit."},
    {"revocation_revoked", "Revoked tickets and nodes."},
    {"revocation_lists_refused_total", "Revocation lists that could not be verified."},
    {"admin_audit_pending", "Audit entries that this member holds until the leader has written them."},
    {"admin_audit_dropped_total", "Audit entries that this member could not have written."},
    {"channels_published_total", "Messages that this node published."},
    {"channels_delivered_total", "Messages delivered to this node's subscriptions."},
    {"channels_missed_total", "Messages that this node's subscriptions lost."},
    {"channels_refused_total", "Incoming messages that this node refused."},
    {"channels_sent_total", "Messages published, by channel."},
    {"channels_received_total", "Messages received, by channel."},
    {"channels_subscriptions", "Open subscriptions of this node."},
    {"channels_subscribers", "Subscriptions that this node publishes to."},
    {"channels_frozen_subscribers", "Subscribers that have stopped reading."},
    {"channels_queued_bytes", "Bytes queued for subscribers."},
    {"channels_waiting_bytes", "Bytes of publishes that wait for queue space."},
    {"channels_unread_bytes", "Received bytes that the program has not read."},
    {"channels_producers", "Open producers of this node."},
    {"channels_retained", "Retained messages that this node keeps."},
    {"channels_backpressure_total", "Publishes refused because a subscriber was full."},
    {"channels_dropped_total", "Messages dropped for slow subscribers."},
    {"channels_redelivered_total", "Messages that were sent again."},
    {"channels_datagrams_total", "Datagrams received for lossy subscriptions."},
    {"channels_disconnected_total", "Subscriptions of this node that ended by overflow."},
    {"channels_subscribers_disconnected_total", "Subscribers of this node that ended by overflow."},
    {"rpc_calls_started_total", "Calls that this node made."},
    {"rpc_calls_failed_total", "Calls of this node that failed."},
    {"rpc_calls_retried_total", "Calls that this node sent again."},
    {"rpc_calls_pending", "Calls of this node that have not ended."},
    {"rpc_streams_open", "Open streaming calls of this node."},
    {"rpc_services", "Services that this node provides."},
    {"rpc_requests_started_total", "Requests handed to this node's handlers."},
    {"rpc_requests_refused_total", "Requests that this node refused."},
    {"rpc_requests_pending", "Requests that are queued or running."},
    {"rpc_served_total", "Requests served, by service."},
    {"rpc_failed_total", "Requests that failed, by service."},
    {"rpc_active", "Requests in progress, by service."},
    {"rpc_retries_total", "Attempts that a retry policy added."},
    {"rpc_hedges_total", "Attempts that hedging added."},
    {"rpc_breaker_rejections_total", "Calls refused by an open circuit breaker."},
    {"rpc_shed_total", "Requests refused because of overload."},
    {"rpc_repeats_total", "Requests recognised as repeats of an earlier one."},
    {"daemon_kinds", "Daemon kinds that this node can host."},
    {"daemon_instances", "Daemon instances on this node."},
    {"daemon_senders", "Daemons that this node sends events to."},
    {"daemon_running", "Daemons on this node, by kind."},
    {"daemon_events_total", "Events processed, by kind."},
    {"daemon_migrating", "The phase of a migration from this node, from 1 (snapshot) to 6 (complete)."},
    {"daemon_migrations_total", "Migrations from this node."},
    {"daemon_quarantined_total", "Events set aside after crashing their daemon repeatedly."},
    {"daemon_event_failures_total", "Events whose processing failed."},
    {"daemon_events_refused_total", "Events that a mailbox refused."},
    {"daemon_outputs_total", "Outputs to channels and other daemons."},
    {"daemon_outputs_dropped_total", "Outputs that could not be delivered."},
    {"daemon_checkpoints_total", "Checkpoints written."},
    {"daemon_snapshot_failures_total", "Snapshots that failed."},
    {"daemon_migration_failures_total", "Migrations from this node that failed."},
    {"fleet_restarts_total", "Restarts of supervised daemons."},
    {"fleet_groups", "Daemon groups that this node supervises."},
    {"fleet_monitors", "Open monitors of daemons."},
    {"fleet_cordoned", "1 if this node takes no new daemons."},
    {"fleet_frozen", "1 if placement is frozen."},
    {"coord_leases", "Coordination leases that this node renews."},
    {"coord_leases_lost_total", "Coordination leases that this node lost."},
    {"coord_holds", "Holds that depend on this node's leases."},
    {"coord_waiting", "Acquisitions that wait for their turn."},
    {"coord_steps_total", "Coordination commands that this node sent."},
    {"locks_held", "Locks, permits and leaderships that this node holds."},
    {"locks_acquired_total", "Locks, permits and leaderships acquired."},
    {"locks_observers", "Open observers of elections."},
    {"locks_barriers", "Barriers that this node takes part in."},
    {"numbers_sequences", "Sequences of which this node holds a block."},
    {"numbers_rate_limited_total", "Requests that a rate limiter held back."},
    {"collections_reads_total", "Reads of replicated collections."},
    {"collections_writes_total", "Writes to replicated collections."},
    {"collections_watches", "Open watches of collections."},
    {"registry_endpoints", "Endpoints that this node has registered."},
    {"registry_watches", "Open watches of the registry."},
    {"registry_leases_lost_total", "Registration leases that this node lost."},
    {"queues_workers", "Workers on this node."},
    {"queues_handlers_running", "Items that this node's workers are handling."},
    {"queues_ready", "Items that can be taken. Every member reports the same queues."},
    {"queues_in_flight", "Items taken and not yet acknowledged."},
    {"queues_dead", "Dead letters."},
    {"queues_acked_total", "Items acknowledged."},
};

}  // namespace

bool is_described(std::string_view name) {
  return std::ranges::find(kDescriptions, name, &Description::name) != std::end(kDescriptions);
}

std::string describe(std::string_view name) {
  const auto* found = std::ranges::find(kDescriptions, name, &Description::name);
  if (found != std::end(kDescriptions)) return std::string(found->help);
  std::string words(name);
  std::ranges::replace(words, '_', ' ');
  return words;
}

}  // namespace aspen::monitor
