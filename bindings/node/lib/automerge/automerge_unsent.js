// Gets from a Repo the edits that it has not sent. A Repo delays them, and tells a network adapter of no flush.
//
// So the cluster's peer appears once more. The Repo opens each document's sync with the heads that both are known to
// have, and the peer claims exactly those. The Repo then sends all later changes, without any round trip to the cluster.
'use strict';

const { setImmediate: nextTurn } = require('node:timers/promises');

/** @import { Adapter, RepoMessage } from './automerge_network.js' */

const SYNC_MESSAGE = 0x42;
const HASH_BYTES = 32;

/**
 * The counted list of hashes at that offset of a sync message.
 * @type {(message: Buffer, start: number) => Buffer}
 */
function hashesAt(message, start) {
  let [at, count] = [start, 0];
  do count += (message[at] % 128) * 128 ** (at - start); while (message[at++] >= 128);
  return message.subarray(start, at + count * HASH_BYTES);
}

/**
 * The answer to an opening message, unless the cluster has its heads.
 * @type {(opening: Buffer) => Buffer | undefined}
 */
function claimFor(opening) {
  const heads = hashesAt(opening, 1);
  const have = 1 + heads.length + hashesAt(opening, 1 + heads.length).length;
  const shared = opening[have] === 0 ? Buffer.of(0) : hashesAt(opening, have + 1);
  if (heads.equals(shared)) return undefined;
  // The heads; no needs; one `have` with an empty Bloom filter; no changes.
  return Buffer.concat([Buffer.of(SYNC_MESSAGE), shared, Buffer.of(0, 1), shared, Buffer.of(0, 0)]);
}

class UnsentEdits {
  /** @type {RepoMessage[]} The adapter adds what the Repo sends meanwhile. */
  inbox = [];

  /** @type {(adapter: Adapter, peerId: string) => Promise<Map<string, Buffer[]>>} Sync messages by document. */
  async collect(adapter, peerId) {
    /** @type {Map<string, Buffer[]>} */
    const found = new Map();
    adapter.emit('peer-candidate', { peerId, peerMetadata: { isEphemeral: true } });
    for (await nextTurn(); this.inbox.length > 0; await nextTurn()) {
      const opened = found.size;
      for (const { type, documentId, data } of this.inbox.splice(0)) {
        if (type !== 'sync' || !documentId || !data || found.get(documentId)?.push(Buffer.from(data))) continue;
        const claim = claimFor(Buffer.from(data));
        if (!claim) continue;
        found.set(documentId, [Buffer.from(data)]);
        adapter.emit('message', { type, senderId: peerId, targetId: adapter.peerId, documentId, data: claim });
      }
      if (found.size === opened) break;
    }
    adapter.emit('peer-disconnected', { peerId });
    return found;
  }
}

module.exports = { UnsentEdits };
