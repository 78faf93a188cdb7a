'use strict';

const api = require('./generated/api_gen.js');
const native = require('./native.js');
const { exiting } = require('./base/exit.js');
const { bytes, text, nanoseconds, checkOptions, count, run, runOn } = require('./call.js');
const { beforeClose } = require('./base/before_close.js');
const { RELEASE, checkRelease, defaultsOf, environmentRelease } = require('./base/defaults.js');
const channels = require('./messaging/channel.js');
const typedStreams = require('./messaging/typed_stream.js');
const { openBus } = require('./messaging/bus.js');
const { handOver } = require('./daemons/supervision.js');
const named = require('./generated/named_gen.js');
const { refuseInDaemon } = require('./daemons/daemon_event.js');
const { EventLog, listEventLogs } = require('./event_log/event_log.js');
const { Memories, Tasks } = require('./event_log/model.js');
const { openGroup } = require('./group.js');
const { backup, forgetGroup, removeMember, transferLeadership } = require('./keeping.js');
const { moveReplicas, placements, recoverGroup, recoverStore } = require('./cluster/placement.js');
const { Blobs } = require('./storage/blob.js');
const { Mesh, capabilityJson, watchConnection } = require('./cluster/mesh.js');
const { invoke, knownOptions, tagList } = require('./base/operation.js');
const monitor = require('./monitoring/monitor.js');
const revocation = require('./cluster/revocation.js');
const rpc = require('./rpc/rpc.js');
const { callAll } = require('./rpc/rpc_all.js');
const { drainServices, serve } = require('./rpc/service.js');
const { rulesOf, setRelease } = require('./base/handle_rules.js');
const { checkKnown } = require('./base/options.js');
const { handling, install } = require('./monitoring/interceptors.js');
const { QueueItem, itemDetails } = require('./coordination/queue.js');
const { Stored, Stores } = require('./storage/store.js');
const { openPartitions } = require('./storage/partitions.js');
const { Wasm } = require('./plugins/wasm.js');
const { noteRelease } = require('./payload/protobuf.js');
const { isolated } = require('./base/context.js');
const { forgetNode, retain, stopRetaining } = require('./base/retained.js');

const EMBEDDED = 0;
const FOUND = 1;
const JOIN = 2;
const CLIENT = 3;

const ROLES = new Map([['client', 1], ['member', 2]]);

// The sum of their numbers; 0, all that can be given, when not given.
function roleMask(roles) {
  if (roles === undefined) return 0;
  if (!Array.isArray(roles) || roles.length === 0 || !roles.every((role) => ROLES.has(role))) {
    throw new TypeError("roles must be an array of 'client' and 'member', at least one of them");
  }
  return Array.from(new Set(roles), (role) => ROLES.get(role)).reduce((sum, number) => sum + number);
}

// Whether others use a node, even if its program never does again.
const servesOthers = ({ listen, listenTcp, relay, tags, capabilities }) =>
  Boolean(listen || listenTcp || relay) || tags.length + capabilities.length > 0;

// An open node. See index.d.ts.
class Node extends Stored {
  #handle;
  #owner;
  #stores;
  #hasServed = false;
  #closing;
  #loops = new Set();  // of the state machines of its groups

  constructor(handle, request) {
    const { mode, defaults: release } = request;
    setRelease(handle, release);
    const owner = { handle, closed: false, interceptors: undefined, release };
    super(owner);
    this.#handle = handle;
    this.#owner = owner;
    this.#stores = new Stores(owner, this);
    const [id, address] = native.identity(handle);
    Object.defineProperties(this, {
      id: { value: id, enumerable: true },
      address: { value: address, enumerable: true },
      [RELEASE]: { value: release },
      blobs: { value: new Blobs(this.#owner) },
      wasm: { value: new Wasm(this.#owner) },
      mesh: { value: new Mesh(this.#owner) },
    });
    // A member serves others, like a listening server; others have only their own calls to wait for.
    if (mode === FOUND || mode === JOIN) this.ref();
    if (mode !== EMBEDDED && servesOthers(request)) retain(owner);
    noteRelease(release);
  }

  store(name) {
    return this.#stores.get(name);
  }

  createStore(name, options) {
    return this.#stores.create(name, options);
  }

  setStoreReplicas(name, replicas, options) {
    return this.#stores.setReplicas(name, replicas, options);
  }

  deleteStore(name, options) {
    return this.#stores.delete(name, options);
  }

  stores(options) {
    return this.#stores.list(options);
  }

  partitions(name, partitionCount, options) {
    return openPartitions(this, this.#owner, name, partitionCount, options);
  }

  async status(options) {
    checkKnown(rulesOf(this.#handle), 'node.status', options);
    const document = JSON.parse(await this.#run(options, (...call) => native.status(...call)));
    return {
      nodeId: document.node_id,
      networkId: document.network_id,
      mode: document.mode,
      role: document.role,
      trouble: document.trouble,
      address: document.address,
      leader: document.leader,
      term: BigInt(document.term),
      commit: BigInt(document.commit),
      applied: BigInt(document.applied),
      clusterVersion: document.cluster_version,
      members: document.members.map((member) => ({
        nodeId: member.node_id,
        address: member.address,
        role: member.role,
        leader: member.leader,
        reachable: member.reachable,
        lag: member.lag,
        trouble: member.trouble,
        version: member.version,
      })),
      groups: document.groups.map((group) => ({
        id: BigInt(group.id),
        role: group.role,
        leader: group.leader,
        term: BigInt(group.term),
        commit: BigInt(group.commit),
        applied: BigInt(group.applied),
        voters: group.voters,
        learners: group.learners,
      })),
    };
  }

  async ticket(options) {
    const { validMs, roles, prefix, allow, tags } = knownOptions(
      options, 'validMs', 'roles', 'prefix', 'allow', 'tags');
    if (allow !== undefined && !Array.isArray(allow)) throw new TypeError('allow must be an array of strings');
    const rest = [
      nanoseconds(validMs, 'validMs'),
      roleMask(roles === undefined && prefix !== undefined ? ['client'] : roles),
      bytes(prefix === undefined ? '' : prefix, 'prefix'),
      allow && Array.from(allow, (entry) => text(entry, 'a permission')),
      tags === undefined ? undefined : tagList(tags),
    ];
    return this.#run(options, (...call) => native.ticket(...call, ...rest));
  }

  async removeMember(nodeId, options) {
    checkKnown(rulesOf(this.#handle), 'node.removeMember', options, 'removeMember');
    return removeMember(this.#handle, nodeId, options);
  }

  async placements(options) {
    checkKnown(rulesOf(this.#handle), 'node.placements', options, 'placements');
    return placements(this.#handle, options);
  }

  async moveReplicas(name, options) {
    checkKnown(rulesOf(this.#handle), 'node.moveReplicas', options, 'moveReplicas');
    return moveReplicas(this.#handle, name, options);
  }

  async recoverStore(name, options) {
    return recoverStore(this.#handle, name, options);
  }

  async recoverGroup(id, options) {
    return recoverGroup(this.#handle, id, options);
  }

  async forgetGroup(id, options) {
    return forgetGroup(this.#handle, id, options);
  }

  async health(options) {
    return monitor.health(this.#owner, options);
  }

  async checkReady(options) {
    return monitor.checkReady(this.#owner, options);
  }

  async inspect(options) {
    return monitor.inspect(this.#owner, options);
  }

  async diagnose(options) {
    return monitor.diagnose(this.#owner, options);
  }

  async metrics(options) {
    return monitor.metrics(this.#owner, options);
  }

  async sign(purpose, data, options) {
    return invoke(api.sign, this.#owner.handle, options, text(purpose, 'purpose'), bytes(data, 'data'));
  }

  async revoke(target, options) {
    return revocation.revoke(this.#owner, target, options);
  }

  async revokeMember(nodeId, options) {
    return revocation.revokeMember(this.#owner, nodeId, options);
  }

  async revocations(options) {
    return revocation.list(this.#owner, options);
  }

  async belongings(target, options) {
    return revocation.belongings(this.#owner, target, options);
  }

  async waitRevoked(options) {
    return revocation.wait(this.#owner, options);
  }

  watchConnection(options) {
    return watchConnection(this.#owner, options);
  }

  async transferLeadership(nodeId, options) {
    checkKnown(rulesOf(this.#handle), 'node.transferLeadership', options);
    return transferLeadership(this.#handle, nodeId, options);
  }

  async openGroup(id, machine, options) {
    checkKnown(rulesOf(this.#handle), 'node.openGroup', options, 'openGroup');
    return openGroup(this.#handle, this.#loops, id, machine, options);
  }

  async backup(target, options) {
    checkKnown(rulesOf(this.#handle), 'node.backup', options, 'backup');
    return backup(this.#handle, target, options);
  }

  async storeRestore(name, dir, options) {
    refuseInDaemon();
    return named.storeRestore(this.#handle, name, dir, options);
  }

  async eventLogRestore(name, dir, options) {
    refuseInDaemon();
    return named.eventLogRestore(this.#handle, name, dir, options);
  }

  async upgradeHold(options) {
    refuseInDaemon();
    return named.upgradeHold(this.#handle, options);
  }

  async upgradeFinish(options) {
    refuseInDaemon();
    return named.upgradeFinish(this.#handle, options);
  }

  async upgradeStatus(options) {
    return named.upgradeStatus(this.#handle, options);
  }

  eventLog(name) {
    return new EventLog(this.#owner, name);
  }

  eventLogs(options) {
    return listEventLogs(this.#owner, options);
  }

  tasks(name, options) {
    return Tasks.open(this.#owner, name, options);
  }

  memories(name, options) {
    return Memories.open(this.#owner, name, options);
  }

  bus(name, options) {
    return openBus(this.#owner, name, options);
  }

  publish(channel, data, options) {
    return channels.publish(this.#owner, channel, data, options);
  }

  publishMany(channel, messages, options) {
    return channels.publishMany(this.#owner, channel, messages, options);
  }

  publishReport(channel, data, options) {
    return channels.publishReport(this.#owner, channel, data, options);
  }

  produce(name, schema, options) {
    return typedStreams.produce(this.#owner, name, schema, options);
  }

  consume(pattern, schema, options) {
    return typedStreams.consume(this.#owner, pattern, schema, options);
  }

  setChannelPolicy(pattern, options) {
    return channels.setPolicy(this.#owner, pattern, options);
  }

  removeChannelPolicy(pattern, options) {
    return channels.removePolicy(this.#owner, pattern, options);
  }

  channelPolicies(options) {
    return channels.policies(this.#owner, options);
  }

  flush(options) {
    return channels.flush(this.#owner, options);
  }

  subscribe(pattern, options) {
    return channels.subscribe(this.#owner, pattern, options);
  }

  serve(name, handlers, options) {
    this.#hasServed = true;
    return serve(this.#owner, name, handlers, options);
  }

  call(target, request, options) {
    return rpc.call(this.#owner, target, request, options);
  }

  callAll(target, request, options) {
    return callAll(this.#owner, target, request, options);
  }

  callStream(target, request, options) {
    return rpc.callStream(this.#owner, target, request, options);
  }

  callDuplex(target, options) {
    return rpc.callDuplex(this.#owner, target, options);
  }

  services(options) {
    return rpc.services(this.#owner, options);
  }

  intercept(...interceptors) {
    install(this.#owner, interceptors);
  }

  async process(message, handle) {
    if (typeof handle !== 'function') throw new TypeError('handle must be a function');
    const details = message instanceof QueueItem ? itemDetails(message) : channels.messageDetails(message);
    const work = () => handling(this.#owner, details, message, () => handle());
    return defaultsOf(this.#owner.release).subscriberContext === 'own' ? isolated(work) : work();
  }

  // Idempotent: every call gets the promise of the first.
  close() {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close() {
    if (this.#hasServed) await drainServices(this.#owner);
    const hosts = this.#stores.owners().filter((owner) => owner.hostsDaemons);
    if (hosts.length > 0) await Promise.all(hosts.map(handOver));
    for (const step of [...beforeClose(this)]) await step();
    this.#owner.closed = true;
    forgetNode(this.#handle);
    for (const close of this.#owner.closers ?? []) close();
    try {
      await run((tag) => native.close(this.#handle, tag));
    } finally {  // it has closed even if a plug-in failed to stop
      await Promise.all(Array.from(this.#loops, (loop) => loop.end()));
    }
  }

  ref() {
    native.hold(this.#handle, true);
    retain(this.#owner, this);
    return this;
  }

  unref() {
    native.hold(this.#handle, false);
    stopRetaining(this.#owner, this);
    return this;
  }

  #run(options, submit) {
    const { timeoutMs, signal } = checkOptions(options);
    return runOn(this.#handle, { timeoutMs, signal }, submit);
  }
}
// Older Node.js has no such symbol; then there is no `await using` either.
if (Symbol.asyncDispose) {
  Object.defineProperty(Node.prototype, Symbol.asyncDispose, {
    value() {
      return this.close();
    },
    configurable: true,
    writable: true,
  });
}

async function openNode(mode, names, options) {
  const defaults = checkRelease(options.defaults) ?? environmentRelease();
  checkKnown(defaultsOf(defaults), ['open', 'found', 'join', 'connect'][mode], options, 'node');
  const request = {
    mode,
    defaults,
    openTimeoutNs: nanoseconds(options.timeoutMs, 'timeoutMs'),
    heartbeatNs: nanoseconds(options.heartbeatMs, 'heartbeatMs'),
    electionNs: nanoseconds(options.electionMs, 'electionMs'),
  };
  if (options.restoreFrom !== undefined) request.restoreFrom = text(options.restoreFrom, 'restoreFrom');
  Object.assign(request, {
    historyRevisions: count(options.historyRevisions, 'historyRevisions'),
    historyNs: options.historyMs === Infinity ? -1 : nanoseconds(options.historyMs, 'historyMs'),
    deadVoterNs: nanoseconds(options.deadVoterMs, 'deadVoterMs'),
    journalSegmentBytes: count(options.journalSegmentBytes, 'journalSegmentBytes'),
    cacheBytes: count(options.cacheBytes, 'cacheBytes'),
    objectCapacityBytes: count(options.objectCapacityBytes, 'objectCapacityBytes'),
    clockDriftPpmMax: count(options.clockDriftPpm, 'clockDriftPpm'),
    leaseReads: options.leaseReads === true,
    memberReads: options.memberReads === true,
    upgradeHold: options.upgradeHold === true,
    tags: tagList(options.tags),
    capabilities: options.capabilities === undefined ? [] : [capabilityJson(options.capabilities)],
    relay: options.relay === true,
    relayBytesPerSecond: count(options.relayBytesPerSecond, 'relayBytesPerSecond'),
    silenceTimeoutNs: nanoseconds(options.silenceTimeoutMs, 'silenceTimeoutMs'),
    portMapping: options.portMapping === true,
    mdns: options.mdns === true,
    dataOnly: options.dataOnly === true,
    expect: Math.min(count(options.expect, 'expect') ?? 0, 2 ** 32 - 1),
    moveBytesPerSecond: count(options.moveBytesPerSecond, 'moveBytesPerSecond'),
  });
  for (const name of ['dhtBootstrap', 'peers']) {
    const { [name]: addresses = [] } = options;
    if (!Array.isArray(addresses)) throw new TypeError(`${name} must be an array of strings`);
    request[name] = Array.from(addresses, (address) => text(address, 'an address'));
  }
  if (options.secretFile !== undefined) request.secretFile = text(options.secretFile, 'secretFile');
  if (options.forward !== undefined) request.forward = text(options.forward, 'forward');
  if (options.nat !== undefined) request.nat = text(options.nat, 'nat');
  if (options.peersFile !== undefined) request.peersFile = text(options.peersFile, 'peersFile');
  if (options.listenTcp !== undefined) request.listenTcp = text(options.listenTcp, 'listenTcp');
  if (options.advertiseTcp !== undefined) request.advertiseTcp = text(options.advertiseTcp, 'advertiseTcp');
  const bySecret = options.secretFile !== undefined && options.ticket === undefined;
  for (const name of names) if (name !== 'ticket' || !bySecret) request[name] = text(options[name], name);
  if (options.advertise !== undefined) request.advertise = text(options.advertise, 'advertise');
  if (options.keyFile !== undefined) request.keyFile = text(options.keyFile, 'keyFile');
  if (mode === CLIENT && options.listen !== undefined) request.listen = text(options.listen, 'listen');
  if (mode !== CLIENT) exiting.closesFirst = true;
  return new Node(await run((tag) => native.open(request, tag), options.signal), request);
}

const open = async (dir, options) => openNode(EMBEDDED, ['dir'], { ...checkOptions(options), dir });
const found = async (options) => openNode(FOUND, ['dir', 'listen'], checkOptions(options));
const join = async (options) => openNode(JOIN, ['dir', 'listen', 'ticket'], checkOptions(options));

async function connect(ticket, options) {
  if (ticket?.secretFile !== undefined && options === undefined) return connect(undefined, ticket);
  if (options?.secretFile !== undefined) return openNode(CLIENT, ['ticket'], { ...options, ticket });
  ticket ??= process.env.ASPEN_TICKET?.trim() || undefined;
  if (ticket === undefined) throw new TypeError('connect needs a ticket: pass one or set ASPEN_TICKET');
  return openNode(CLIENT, ['ticket'], { ...checkOptions(options), ticket });
}

module.exports = { Node, open, found, join, connect };
