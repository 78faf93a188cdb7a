// For `require`. index.d.mts has the same text; see types.d.ts.
import type * as protobuf from '@bufbuild/protobuf';
import type * as connect from '@connectrpc/connect';
import type { Node } from '../index.js';
import type * as adapter from './types.js';

interface ConnectTypes {
  router: connect.ConnectRouter;
  interceptor: connect.Interceptor;
  contextValues: connect.ContextValues;
  binaryOptions: protobuf.BinaryReadOptions & protobuf.BinaryWriteOptions;
}

export type { Call, Server } from './types.js';
export type TransportOptions = adapter.TransportOptions<ConnectTypes>;
export type ServerOptions = adapter.ServerOptions<ConnectTypes>;

/** A transport for `createClient`. It throws a TypeError for an option that it cannot honour, such as `nodeOptions`. */
export function createTransport(node: Node, options?: TransportOptions): connect.Transport;

/** Provides the services that `routes` registers. A handler's aspen operations do not end with its call. */
export function serve(node: Node, options: ServerOptions): Promise<adapter.Server>;

/** In a handler, `context.values.get(callKey)` gives the call. It is undefined on other transports. */
export const callKey: connect.ContextKey<adapter.Call | undefined>;
