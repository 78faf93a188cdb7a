// One daemon for each event. It numbers the sales, and calls up its waiting list one user at a time.
import * as aspen from 'aspen';

const VERSION = 1;  // raise it with every change to what process does
const TURN_MS = 400;

export const app = new aspen.App({ defaults: '0.5' });

// Callers repeat a request whose answer they missed, so each order and each user counts once.
class Event extends aspen.Daemon {
  numbers = new Map();  // by order
  places = new Map();   // by user
  /** @type {string[]} */
  waiting = [];

  /** @param {aspen.DaemonEvent} event */
  process(event) {
    if (event.kind === 'timer') return this.callNext(event);
    const request = JSON.parse(event.data.toString());
    switch (request.op) {
      case 'sold': return JSON.stringify(this.confirm(event, request));
      case 'wait': return JSON.stringify(this.enlist(event, request));
      default: throw new Error(`unknown op: ${request.op}`);
    }
  }

  /** @param {aspen.DaemonEvent} event @param {{order: string, seats: string[]}} request */
  confirm(event, { order, seats }) {
    if (!this.numbers.has(order)) {
      const number = this.numbers.size + 1;
      this.numbers.set(order, number);
      event.publish(`confirmed/${event.daemon}`, JSON.stringify({ order, seats, number }));
    }
    return this.numbers.get(order);
  }

  /** @param {aspen.DaemonEvent} event @param {{user: string}} request */
  enlist(event, { user }) {
    if (!this.places.has(user)) {
      this.places.set(user, this.places.size + 1);
      this.waiting.push(user);
      if (this.waiting.length === 1) event.setTimer('turn', TURN_MS);
    }
    return this.places.get(user);
  }

  /** @param {aspen.DaemonEvent} event */
  callNext(event) {
    const user = this.waiting.shift();
    event.publish(`turns/${event.daemon}`, JSON.stringify({ user, place: this.places.get(user) }));
    if (this.waiting.length > 0) event.setTimer('turn', TURN_MS);
  }

  snapshot() {
    return JSON.stringify({ numbers: [...this.numbers], places: [...this.places], waiting: this.waiting });
  }

  /** @param {Buffer} state */
  restore(state) {
    const { numbers, places, waiting } = JSON.parse(state.toString());
    this.numbers = new Map(numbers);
    this.places = new Map(places);
    this.waiting = waiting;
  }
}

app.daemon('event', Event, { version: VERSION });
