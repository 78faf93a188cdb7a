// The box office: holds, sales and live seat maps. It keeps no state, so run as many as you like.
//
//   seat/EVENT/SEAT     'held' or 'sold'
//   order/EVENT/ORDER   the order's seats, as JSON
//
// The keys of a hold share a lease, so they expire together. A sale writes them again without it.
import * as aspen from 'aspen';

const INVALID = 400, UNKNOWN = 404, TAKEN = 409, EXPIRED = 410;
const SEATS_MAX = 10;
const HOLD_MS_MIN = 1000, HOLD_MS_MAX = 600_000;

export const app = new aspen.App({ defaults: '0.5' });

/** @param {string} event @param {string} seat */
const seatKey = (event, seat) => `seat/${event}/${seat}`;
/** @param {string} event @param {string} order */
const orderKey = (event, order) => `order/${event}/${order}`;
/** @param {unknown} error @param {string} code */
const hasCode = (error, code) => error instanceof aspen.AspenError && error.code === code;

/** @param {unknown} condition @param {number} status @param {string} message @returns {asserts condition} */
function check(condition, status, message) {
  if (!condition) throw new aspen.StatusError(status, message);
}

// Names become parts of keys and channels, where a slash or a wildcard would reach those of another event.
/** @param {string[]} names */
function checkNames(...names) {
  check(names.every((name) => /^[\w-]{1,64}$/.test(name)), INVALID, 'a name has 1 to 64 letters, digits, _ or -');
}

/** @param {string} event */
async function daemonOf(event) {
  try {
    return await app.store.daemons.get(`event/${event}`);
  } catch (error) {
    throw hasCode(error, 'NOT_FOUND') ? new aspen.StatusError(UNKNOWN, `the event ${event} is not open`) : error;
  }
}

/** @param {string} event @param {object} request */
async function ask(event, request) {
  const daemon = await daemonOf(event);
  const reply = await daemon.call(JSON.stringify(request));
  return JSON.parse(reply.toString());
}

app.method('seats.open', aspen.typed({ event: 'string' }, async ({ event }) => {
  checkNames(event);
  try {
    await app.store.daemons.spawn('event', `event/${event}`, { restartOnError: true, wait: true });
  } catch (error) {
    if (!hasCode(error, 'ALREADY_EXISTS')) throw error;
  }
}));

const Hold = /** @type {const} */ ({ event: 'string', order: 'string', seats: ['string'], ttlMs: 'integer' });

// Holds all of the seats or none. A repeat succeeds, and does not extend the hold.
app.method('seats.hold', aspen.typed(Hold, async ({ event, order, seats, ttlMs }) => {
  checkNames(event, order, ...seats);
  check(seats.length >= 1 && seats.length <= SEATS_MAX, INVALID, `an order has 1 to ${SEATS_MAX} seats`);
  check(new Set(seats).size === seats.length, INVALID, 'the order names a seat twice');
  check(ttlMs >= HOLD_MS_MIN && ttlMs <= HOLD_MS_MAX, INVALID, `a hold lasts ${HOLD_MS_MIN} to ${HOLD_MS_MAX} ms`);
  await daemonOf(event);  // without it, a sale could not be confirmed

  const { kv } = app.store;
  const wanted = JSON.stringify(seats);
  const writes = [[orderKey(event, order), wanted], ...seats.map((seat) => [seatKey(event, seat), 'held'])];
  const lease = await kv.grant(ttlMs);
  const batch = kv.batch();
  for (const [key] of writes) batch.check(key, { absent: true });
  for (const [key, value] of writes) batch.put(key, value, { lease });
  if ((await batch.apply()).succeeded) return;

  await lease.revoke();
  const earlier = await kv.get(orderKey(event, order));
  check(earlier, TAKEN, 'a seat is taken');
  check(earlier.value.toString() === wanted, TAKEN, `the order ${order} has other seats`);
}));

// Turns a hold into a sale, and returns its number. A crash can separate the sale from its confirmation, so the
// caller repeats the call until it gets a number or a status.
app.method('seats.buy', aspen.typed({ event: 'string', order: 'string' }, async ({ event, order }) => {
  checkNames(event, order);
  const seats = await app.store.kv.transact(async (tx) => {
    const entry = await tx.get(orderKey(event, order));
    check(entry, EXPIRED, `the order ${order} has no hold, or its hold has expired`);
    const held = JSON.parse(entry.value.toString());
    if (entry.lease) {
      tx.put(entry.key, entry.value);
      for (const seat of held) tx.put(seatKey(event, seat), 'sold');
    }
    return held;
  });
  return ask(event, { op: 'sold', order, seats });
}));

// Joins the waiting list, and returns the user's place. A repeat returns the same place.
app.method('seats.wait', aspen.typed({ event: 'string', user: 'string' }, ({ event, user }) => {
  checkNames(event, user);
  return ask(event, { op: 'wait', user });
}));

// Streams the seats that are not free, and then each change. After an error, the caller starts again.
app.method('seats.map', aspen.typed({ event: 'string' }, async function* ({ event }) {
  checkNames(event);
  const prefix = seatKey(event, '');
  const seatOf = (/** @type {Buffer} */ key) => key.toString().slice(prefix.length);
  const watch = await app.store.kv.watch({ prefix });
  try {
    const taken = [];
    for await (const { key, value } of app.store.kv.range({ prefix, revision: watch.revision })) {
      taken.push([seatOf(key), value.toString()]);
    }
    yield { taken: Object.fromEntries(taken) };
    for await (const { kind, key, entry } of watch) {
      yield { seat: seatOf(key), state: kind === 'put' ? String(entry?.value) : 'free' };
    }
  } finally {
    watch.close();
  }
}));
