import type { DescService } from '@bufbuild/protobuf';
import { type ConnectRouter, createClient } from '@connectrpc/connect';
import type { Node } from 'aspen';
import { createTransport, serve } from 'aspen/connect';

export async function start(node: Node, service: DescService, routes: (router: ConnectRouter) => void) {
  await serve(node, { routes });
  return createClient(service, createTransport(node));
}
