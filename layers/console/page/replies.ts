// What the page uses of the API's replies. API.md is the reference.

export type Value = { size: number; text?: string; base64?: string; truncated?: boolean };
export type Page<Item> = { items: Item[]; next: string | number | null };
type Texts<Name extends string> = Record<Name, string>;
type Numbers<Name extends string> = Record<Name, number>;

export type Session = { node: string; store: string; read_only: boolean; can_sign: boolean };
export type Member = Texts<'node_id' | 'address' | 'role' | 'trouble'> & {
  leader: boolean;
  reachable: boolean | null;
  lag: number | null;
};
export type Peer = Texts<'id' | 'state' | 'host' | 'program'> & { pid: number; addresses: string[]; tags: string[] };
export type Path = Texts<'node' | 'path'> & { round_trip_ms?: number };
export type Finding = Texts<'check' | 'verdict' | 'node' | 'detail' | 'remedy'>;
export type Samples = Record<string, Record<string, Record<string, number>>>; // by node, metric and label
export type Activity = Record<'kind' | 'name' | 'object' | 'store' | 'awaits' | 'node' | 'host' | 'program', string> &
  Record<'depth' | 'pid' | 'age_ms' | 'time_left_ms', number>;
export type Claim = Texts<'name' | 'kind' | 'node' | 'host' | 'program'> &
  Numbers<'token' | 'since_ms' | 'pid' | 'holders' | 'waiters'> & { waiting: boolean; shared: boolean };
export type Quota = Numbers<'bytes' | 'bytes_max' | 'keys' | 'keys_max'> & {
  prefix?: string;
  prefix_base64?: string;
  use: Record<string, number>;
};
export type Audited = Texts<'by' | 'ticket' | 'action' | 'target' | 'detail'> & Numbers<'revision' | 'time_ms'>;
export type Service = { name: string; methods: string[]; providers: string[] };
export type Message = Texts<'channel' | 'publisher'> & { missed: number; value: Value };
export type Queue = { name: string } & Numbers<
  'ready' | 'delayed' | 'blocked' | 'in_flight' | 'dead' | 'bytes' | 'takers' | 'acked' | 'attempts_max'
>;
export type QueueItem = Texts<'key' | 'reason' | 'state'> & Numbers<'id' | 'attempt'> & { value: Value };
export const JOB_STATES = ['blocked', 'delayed', 'ready', 'running', 'succeeded', 'failed', 'cancelled'] as const;
export type JobKind = { name: string; paused: boolean; workers: number } & Numbers<(typeof JOB_STATES)[number]>;
export type Job = Texts<'id' | 'kind' | 'state' | 'note' | 'error' | 'worker' | 'result_blob'> &
  Numbers<'attempt' | 'attempts_max' | 'steps' | 'percent' | 'priority' | 'submitted_ms' | 'started_ms' | 'finished_ms'>;
export type JobFailure = Texts<'worker' | 'error' | 'trace'> & Numbers<'attempt' | 'time_ms'>;
export type JobEvent = Texts<'kind' | 'name'> & Numbers<'attempt' | 'time_ms'> & { value: Value };
export type JobWait = Texts<'kind' | 'name'> & Numbers<'until_ms'>;
export type Schedule = Texts<'kind' | 'name' | 'cron' | 'time_zone' | 'last_job'> & Numbers<'every_ms' | 'next_ms'>;
export type Daemon = Texts<'name' | 'kind' | 'host' | 'phase' | 'target' | 'group' | 'exit_reason' | 'problem'> &
  Numbers<'epoch' | 'version'> & { subscriptions: string[] };
export type Actor = Texts<'name' | 'kind' | 'id' | 'host'> & Numbers<'version' | 'state_bytes'> & { timers: string[] };
export type Group = Texts<'name' | 'kind' | 'failure'> & { size: number };
export type GroupMember = Texts<'name' | 'host' | 'phase' | 'last_exit'> & { exits: number };
export type Host = Texts<'id' | 'state' | 'problem'> & { daemons: number };
export type Entry = Numbers<'create_revision' | 'mod_revision' | 'version'> & {
  key?: string;
  key_base64?: string;
  folder?: boolean;
  lease?: string;
  value: Value;
};
export type Log = Texts<'name' | 'id' | 'leader'> & Numbers<'first' | 'end' | 'bytes' | 'replicas'>;
export type Blob = { digest: string; holders: string[]; pins: string[] } & Numbers<'size' | 'replicas'>;
export type Cell = null | number | string | { blob?: string; integer?: string; real?: string };

export type Repo = Texts<'name' | 'id' | 'description' | 'default_branch'> & { updated: number };
export type Commit = Texts<'id' | 'author' | 'subject' | 'message'> & {
  time: number;
  parents: string[];
  status: string | null;
};
export type Changes = { diff: string; next: string | null };
export type CommitStatus = Texts<'context' | 'state' | 'description'>;
export type Topic = Texts<'id' | 'title' | 'state' | 'author'> & Numbers<'time' | 'comments'>;
export type TopicEvent = Texts<'id' | 'op' | 'author' | 'key'> &
  Partial<Texts<'body' | 'title' | 'commit' | 'verdict'>> & { time: number; maintainer: boolean };
export type Thread = Topic & { body: string; key: string; events: TopicEvent[]; next: string | null };
export type Patch = Topic & Texts<'target' | 'commit'> & { reviewed: boolean; status: string | null };
export type Step = Texts<'name' | 'state' | 'error'> &
  Numbers<'attempt' | 'started_ms' | 'finished_ms'> & {
    needs: string[];
    artifacts: { path: string; digest: string; size: number }[];
  };
export type Run = Texts<'ref' | 'commit' | 'subject' | 'state' | 'error' | 'patch'> &
  Numbers<'run' | 'created_ms' | 'finished_ms'> & { steps: Step[] };

export interface Replies {
  session: Session;
  'stores/list': Page<{ name: string }>;
  'cluster/status': { members: Member[]; term: number };
  'cluster/peers': Page<Peer>;
  'cluster/paths': Page<Path>;
  'cluster/health': { state: string; problems: string[] };
  'cluster/ready': { latency_ms: number };
  'cluster/doctor': Page<Finding>;
  'cluster/metrics': { nodes: Samples };
  'inspector/list': Page<Activity>;
  'locks/list': Page<Claim>;
  'quotas/list': Page<Quota>;
  'audit/list': Page<Audited>;
  'services/list': Page<Service>;
  'queues/list': Page<Queue>;
  'queues/get': Queue;
  'queues/items': Page<QueueItem>;
  'jobs/kinds': Page<JobKind>;
  'jobs/list': Page<Job>;
  'jobs/get': Job & { payload: Value; result?: Value };
  'jobs/failures': Page<JobFailure>;
  'jobs/history': Page<JobEvent> & { omitted: number };
  'jobs/waits': Page<JobWait>;
  'jobs/values': Page<{ name: string; value: Value }>;
  'jobs/log': Page<Numbers<'number' | 'time_ms' | 'attempt'> & { text: string }>;
  'jobs/schedules': Page<Schedule>;
  'daemons/list': Page<Daemon>;
  'daemons/get': Daemon;
  'daemons/quarantine': Page<{ id: number; reason: string; data: Value }>;
  'daemons/statistics': Numbers<'processed' | 'failed' | 'mailbox' | 'state_bytes' | 'timers' | 'quarantined'>;
  'actors/list': Page<Actor>;
  'actors/get': Actor & { state: Value };
  'actors/dead': Page<Texts<'name' | 'kind' | 'id' | 'method' | 'reason'> & { arguments: Value; failed_at_ms: number }>;
  'groups/list': Page<Group>;
  'groups/members': Page<GroupMember>;
  'hosts/list': Page<Host>;
  'keys/list': Page<Entry>;
  'keys/get': Entry;
  'logs/list': Page<Log>;
  'logs/read': Page<Numbers<'offset' | 'time_ms'> & { value: Value }> & {
    log: Log;
    cursors: { name: string; offset: number }[];
  };
  'blobs/list': Page<Blob>;
  'blobs/read': Blob & { value: Value };
  'sql/query': { columns: string[]; rows: Cell[][]; summary: Numbers<'revision' | 'rows_read'> };
  'mirror/list': { mirrors: Mirror[] };
  'forge/repos': { repos: Repo[]; next: string | null };
  'forge/repo': Repo & { refs: number };
  'forge/refs': { refs: Texts<'name' | 'id'>[] };
  'forge/tree': { entries: (Texts<'name' | 'type'> & { size: number | null })[]; next: string | null };
  'forge/file': { size: number; binary: boolean; text?: string; next: number | null };
  'forge/log': { commits: Commit[]; next: string | null };
  'forge/commit': Commit & Changes & { statuses: CommitStatus[] };
  'forge/issues': { issues: Topic[]; next: string | null };
  'forge/issue': Thread;
  'forge/patches': { patches: Patch[]; next: string | null };
  'forge/patch': Patch & Thread & { statuses: CommitStatus[] };
  'forge/patch_diff': Changes;
  'ci/list': { runs: Run[]; more: boolean };
  'ci/get': Run;
  'ci/log': { text: string; offset: number; done: boolean };
}

export type Mirror = Texts<'name' | 'kind' | 'into' | 'state' | 'cause' | 'problem'> &
  Numbers<'lag_ms' | 'behind' | 'received_bytes'> & { path: string[]; last_contact_ms: number | null };
