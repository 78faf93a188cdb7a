import type { DescService } from '@bufbuild/protobuf';
import { type ConnectRouter, type Interceptor, createClient, createContextValues } from '@connectrpc/connect';
import * as aspen from 'aspen';
import { callKey, createTransport, serve } from 'aspen/connect';

declare global {
  type HeadersInit = ConstructorParameters<typeof Headers>[0];  // Connect takes it from the DOM's types
}

declare const service: DescService;
declare function routes(router: ConnectRouter): void;
const logCaller: Interceptor = (next) => (request) => {
  console.log(request.contextValues.get(callKey)?.caller);
  return next(request);
};

await using node = await aspen.connect();
await using server = await serve(node, { routes, interceptors: [logCaller], contextValues: () => createContextValues() });
createClient(service, createTransport(node, { interceptors: [logCaller], waitForReady: true, tags: ['gpu'] }));
await server.stop({ graceMs: 1000 });
// @ts-expect-error the ticket replaces TLS
createTransport(node, { nodeOptions: {} });

const metadata = new aspen.ReplyMetadata();
await node.call('prices.get', 'tea', { metadata, failFast: true });
console.log(metadata.trailers['cache'], (await node.callAll('prices.get'))[0]?.headers);
await node.serve('prices', {
  get(_, call) {
    call.sendHeaders({ region: 'eu' });
    throw new aspen.RetryElsewhere('warming up');
  },
});
