// The server's side: provides the services of a Connect router. See index.d.ts.
'use strict';

const { createMethodImplSpec, createServiceImplSpec } = require('@connectrpc/connect');
const { toHandler } = require('./handler.js');
const { acceptOptions } = require('./options.js');

/** @import { ConnectRouter, MethodImplSpec } from '@connectrpc/connect' */
/** @import * as aspen from '../index.js' */
/** @import { Server, ServerOptions } from './index.js' */

const ROUTE_OPTIONS = ['maxTimeoutMs', 'shutdownSignal'];
const GRACE_MS_MAX = 3_600_000;

/**
 * Connect's own router keeps only HTTP handlers, so this one takes its place.
 * @type {(routes: ServerOptions['routes'], common: Partial<ServerOptions>) => Map<string, Record<string, aspen.Handler>>}
 */
function handlersByService(routes, common) {
  /** @type {Map<string, Record<string, aspen.Handler>>} */
  const services = new Map();
  /** @type {(specs: MethodImplSpec[], own: object | undefined) => ConnectRouter} */
  function add(specs, own) {
    const options = { ...common, ...acceptOptions(own, ROUTE_OPTIONS) };
    for (const spec of specs) {
      const { name, parent: { typeName } } = spec.method;
      services.set(typeName, { ...services.get(typeName), [name]: toHandler(spec, options) });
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
  return services;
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
    for (const [name, handlers] of handlersByService(routes, common)) services.push(await node.serve(name, handlers, limits));
  } catch (error) {
    for (const service of services) service.close();
    throw error;
  }
  /** @type {Server['stop']} */
  async function stop({ graceMs = chosenGraceMs ?? GRACE_MS_MAX } = {}) {
    await Promise.all(services.map((service) => service.drain({ graceMs })));
  }
  return { stop, [Symbol.asyncDispose]: () => stop() };
}

module.exports = { serve };
