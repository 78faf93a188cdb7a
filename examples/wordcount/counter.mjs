// Hosts the daemon kind "word-counter", as counter.py does.
import * as aspen from 'aspen';

class WordCounter {
  /** @type {Map<string, number>} */
  counts = new Map();

  /** @param {{data: Buffer}} event */
  process(event) {
    const { add = [], read = [0, 0] } = JSON.parse(event.data.toString());
    for (const word of add) this.counts.set(word, (this.counts.get(word) ?? 0) + 1);
    return JSON.stringify(read[1] > 0 ? [...this.counts].slice(read[0], read[1]) : []);
  }

  snapshot() {
    return JSON.stringify([...this.counts]);
  }

  /** @param {Buffer} state */
  restore(state) {
    this.counts = new Map(JSON.parse(state.toString()));
  }
}

const node = await aspen.connect(undefined, { defaults: '0.5' });
await node.daemons.register('word-counter', WordCounter, { version: 1 });
console.log(node.id);
