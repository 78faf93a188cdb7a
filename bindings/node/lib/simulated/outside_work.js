// Fails a run whose code starts something that a seed cannot replay. It sees the async resources that Node.js makes.
'use strict';

const { createHook } = require('node:async_hooks');
const { processes } = require('./scheduler.js');

const FAKE = 'replace that part with a fake or a synchronous call';
const EARLY = "if a library has kept the real function, import 'aspen/simulation' before it";
const THREAD = 'works on a background thread, as files, import(), zlib and crypto do';

/**
 * The resources' types, the fault, the remedy, and a condition for when the call has returned.
 * @type {[RegExp, string, string, ((resource: any, stack: string) => boolean)?][]}
 */
const FORBIDDEN = [
  [/^(TCP|UDP|TLS|GETADDRINFO|GETNAMEINFO|QUERYWRAP|PIPECONNECT|PIPESERVER)/, 'uses a real socket',
    "replace that part with a fake, or with a test client that needs no socket, such as Fastify's inject"],
  [/^PROCESSWRAP$/, 'starts a process', FAKE],
  [/^WORKER$/, 'starts a thread', FAKE],
  [/^Timeout$/, 'sets a real timer', EARLY, (timer) => timer.hasRef()],
  [/^RANDOMBYTESREQUEST$/, 'uses a real random source', EARLY],
  [/^(KEYGEN|KEYPAIRGEN|RANDOMPRIME)REQUEST$/, 'uses a real random source', 'make the key before the test'],
  [/^(FSREQ|FSEVENT|STATWATCHER)/, THREAD, FAKE],
  [/^ZLIB$/, THREAD, FAKE, (_, stack) => !/\bsyncBufferWrapper/.test(stack)],
  [/REQUEST$/, THREAD, FAKE, (job, stack) => job.ondone !== undefined || /webcrypto|jobPromise/.test(stack)],
];

const outsideWork = createHook({
  /** @type {(id: number, type: string, trigger: number, resource: any) => void} */
  init(_, type, __, resource) {
    const scheduler = type === 'PROMISE' ? undefined : processes.getStore()?.scheduler;
    if (scheduler === undefined) return;
    if (type === 'Immediate') scheduler.hasRealImmediate = true;
    const [, what, advice, applies] = FORBIDDEN.find(([pattern]) => pattern.test(type)) ?? [];
    if (what === undefined) return;
    const error = new Error(`the program ${what} (${type}), which a seed cannot replay; ${advice}`);
    if (applies === undefined) scheduler.fail(error);
    process.nextTick(() => {
      if (applies?.(resource, error.stack ?? '') === false) return;
      scheduler.fail(error);
      resource.unref?.();  // the test stops here and cannot close it, which would keep the runner from exiting
    });
  },
});

module.exports = { outsideWork };
