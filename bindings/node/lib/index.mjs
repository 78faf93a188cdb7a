// The same module, whichever way it is loaded: one engine, one queue, one AspenError.
import aspen from './index.js';

export const {
  open, found, join, connect, Node, KV, Batch, Branch, Transaction, Watch, tuple, Subspace, AspenError, ConflictError,
  errors, parseNodeId, formatNodeId, inspectTicket, logToCallback, logToStderr, limits, version,
  App,
  partitionOf,
  Lease,
  Directory,
  Group,
  verify, verifySignature,
  StatusError, RetryElsewhere, ReplyMetadata, detached, typed, typedParts,
  encode, decode,
  PermanentError, StepError, currentStep,
  Daemon, currentActor, transient,
  RemoteError,
} = aspen;
export default aspen;
