'use strict';

const native = require('./native.js');
const { AspenError, ConflictError, RemoteError, errors } = require('./error.js');
const { Node, open, found, join, connect } = require('./node.js');
const { partitionOf } = require('./storage/partitions.js');
const { RetryElsewhere, StatusError, typed, typedParts } = require('./rpc/rpc_handler.js');
const { ReplyMetadata } = require('./rpc/rpc_metadata.js');
const { detached } = require('./base/origin.js');
const { decode, encode } = require('./payload/payload.js');
const { PermanentError, currentStep } = require('./jobs/job_attempt.js');
const { StepError } = require('./workflows/workflow_step.js');
const { App } = require('./app/app.js');
const { KV } = require('./kv.js');
const { Batch } = require('./batch.js');
const { Branch, Transaction } = require('./transaction.js');
const { Watch } = require('./watch.js');
const { Lease } = require('./lease.js');
const { Directory } = require('./directory.js');
const { Group } = require('./group.js');
const { currentActor } = require('./actors/actor_host.js');
const { Daemon } = require('./daemons/daemon.js');
const { verify } = require('./keeping.js');
const { tuple, Subspace } = require('./tuple.js');
const { parseNodeId, formatNodeId, inspectTicket, verifySignature } = require('./identifiers.js');
const { logToStderr } = require('./log.js');
const { logToCallback } = require('./monitoring/monitor.js');

// KEY_BYTES -> keyBytes
const camel = (name) => name.toLowerCase().replace(/_([a-z])/g, (_, letter) => letter.toUpperCase());
const limits = Object.freeze(
  Object.fromEntries(Object.entries(native.limits()).map(([name, value]) => [camel(name), value])));

const version = native.version;

// Names are given one by one so that an ES module can import them.
exports.open = open;
exports.found = found;
exports.join = join;
exports.connect = connect;
exports.Node = Node;
exports.App = App;
exports.partitionOf = partitionOf;
exports.KV = KV;
exports.Batch = Batch;
exports.Branch = Branch;
exports.Transaction = Transaction;
exports.Watch = Watch;
exports.Lease = Lease;
exports.Directory = Directory;
exports.Group = Group;
exports.currentActor = currentActor;
exports.Daemon = Daemon;
exports.verify = verify;
exports.tuple = tuple;
exports.Subspace = Subspace;
exports.AspenError = AspenError;
exports.ConflictError = ConflictError;
exports.RemoteError = RemoteError;
exports.PermanentError = PermanentError;
exports.StepError = StepError;
exports.currentStep = currentStep;
exports.StatusError = StatusError;
exports.RetryElsewhere = RetryElsewhere;
exports.ReplyMetadata = ReplyMetadata;
exports.detached = detached;
exports.typed = typed;
exports.typedParts = typedParts;
exports.encode = encode;
exports.decode = decode;
exports.errors = errors;
exports.parseNodeId = parseNodeId;
exports.formatNodeId = formatNodeId;
exports.inspectTicket = inspectTicket;
exports.verifySignature = verifySignature;
exports.logToCallback = logToCallback;
exports.logToStderr = logToStderr;
exports.limits = limits;
exports.version = version;
