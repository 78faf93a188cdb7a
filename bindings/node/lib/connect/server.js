// The server's side: provides the services of a Connect router. See index.d.ts.
'use strict';

const { createMethodImplSpec, createServiceImplSpec } = require('@connectrpc/connect');
const { toHandler, toLocalCall } = require('./handler.js');
const { whileServing } = require('./health.js');
const { acceptOptions } = require('./options.js');
const { READY_METHOD, aliasOf, isStandard } = require('./routes.js');

/** @import { ConnectRouter, MethodImplSpec } from '@connectrpc/connect' */
/** @import * as aspen from '../index.js' */
/** @import { Server, ServerOptions } from './index.js' */
/** @typedef {{ service: string, name: string, spec: MethodImplSpec, handler: aspen.Handler }} Method */

const ROUTE_OPTIONS = ['maxTimeoutMs', 'shutdownSignal'];
const GRACE_MS_MAX = 3_600_000;
const METHODS_MAX = 256;

/**
 * Connect's own router keeps only HTTP handlers, so this one takes its place.
 * @type {(routes: ServerOptions['routes'], common: Partial<ServerOptions>) => Method[]}
 */
function methodsOf(routes, common) {
  /** @type {Method[]} */
  const methods = [];
  /** @type {(specs: MethodImplSpec[], own: object | undefined) => ConnectRouter} */
  function add(specs, own) {
    const options = { ...common, ...acceptOptions(own, ROUTE_OPTIONS) };
    for (const spec of specs) {
      const { name, parent: { typeName } } = spec.method;
      methods.push({ service: typeName, name, spec, handler: toHandler(spec, options) });
    }
    return router;
  }
  /** @type {ConnectRouter} */
  const router = {
    handlers: [],
    service: (service, implementation, own) => add(Object.values(createServiceImplSpec(service, implementation).methods), own),
    rpc: (method, implementation, own) => add([createMethodImplSpec(method, implementation)], own),
  };
  routes(router);
  if (router.handlers.length > 0) throw new TypeError('aspen/connect cannot serve HTTP handlers; use router.service or router.rpc');
  return methods;
}

/**
 * The program's own services also get what a transport with a target calls. They come first, so that the mesh never shows
 * the standard services without them.
 * @type {(methods: Method[], nodeId: string) => [string, Record<string, aspen.Handler>][]}
 */
function announced(methods, nodeId) {
  const check = methods.find(({ service, name }) => service === 'grpc.health.v1.Health' && name === 'Check');
  /** @type {[string, aspen.Handler][]} */
  const shared = methods.filter(({ service }) => isStandard(service)).map((one) => [aliasOf(one.service, one.name), one.handler]);
  shared.push([READY_METHOD, () => Buffer.from(nodeId)]);
  const names = [...new Set(methods.map(({ service }) => service))].sort((a, b) => Number(isStandard(a)) - Number(isStandard(b)));
  return names.map((service) => {
    /** @type {[string, aspen.Handler][]} */
    const own = methods.filter((one) => one.service === service).map(({ name, handler }) => [name, handler]);
    if (isStandard(service) || own.length + shared.length > METHODS_MAX) return [service, Object.fromEntries(own)];
    const guard = check ? whileServing(service, toLocalCall(check.spec)) : (/** @type {aspen.Handler} */ handler) => handler;
    return [service, Object.fromEntries([...own, ...shared].map(([name, handler]) => [name, guard(handler)]))];
  });
}

/** @type {(node: aspen.Node, options: ServerOptions) => Promise<Server>} */
async function serve(node, options) {
  const { routes, concurrencyMax, queueMax, graceMs: chosenGraceMs, ...common } =
    acceptOptions(options, ['routes', 'contextValues', 'concurrencyMax', 'queueMax', 'graceMs', ...ROUTE_OPTIONS]);
  if (typeof routes !== 'function') throw new TypeError('routes must be a function that takes a ConnectRouter');
  const limits = { concurrencyMax, queueMax, graceMs: chosenGraceMs, inheritLifetime: false };
  /** @type {aspen.Service[]} */
  const services = [];
  try {
    for (const [name, handlers] of announced(methodsOf(routes, common), node.id)) {
      await node.serve(name, handlers, limits).then((service) => services.push(service), (error) => {
        // A transport with a target reaches a standard service all the same.
        if (error.code !== 'PERMISSION_DENIED' || !isStandard(name) || services.length === 0) throw error;
      });
    }
  } catch (error) {
    for (const service of services) service.close();
    throw error;
  }
  /** @type {Server['stop']} */
  async function stop({ graceMs = chosenGraceMs ?? GRACE_MS_MAX } = {}) {
    await Promise.all([...services].reverse().map((service) => service.drain({ graceMs })));
  }
  return { stop, [Symbol.asyncDispose]: () => stop() };
}

module.exports = { serve };
