// Requests to the console's API, with the token of the URL that opened the page.
import type { Replies } from './replies';
import { Store } from './store';

export type Parameters = Record<string, string | number | boolean | null | undefined>;

export class ApiError extends Error {
  constructor(
    readonly code: string,
    message: string,
    readonly maybeApplied = false,
  ) {
    super(message);
  }
}

// The path under which a proxy serves the console, without a final slash. This script is in its /assets/.
export const base = new URL('..', import.meta.url).pathname.slice(0, -1);

// Unlike a cookie, this storage is not shared with other ports of the host.
export const credential = new Store(localStorage.getItem(`token${base}`) ?? '');
export const refused = new Store(false);

export function signIn(token: string): void {
  localStorage.setItem(`token${base}`, token);
  refused.set(false);
  credential.set(token);
}

export function queryString(parameters: Parameters): string {
  const given = Object.entries(parameters).filter(([, value]) => value != null && value !== '');
  return given.length === 0 ? '' : '?' + new URLSearchParams(given.map(([name, value]) => [name, String(value)]));
}

// The store that the page's URL names. Null leaves the choice to the console.
export const chosenStore = (): string | null => new URL(location.href).searchParams.get('store');

async function send(route: string, body: object, signal?: AbortSignal): Promise<Response> {
  // Authorization is left to a proxy's basic authentication.
  const headers = { 'Aspen-Token': credential.value, 'Content-Type': 'application/json' };
  const text = JSON.stringify({ ...body, store: chosenStore() });
  const response = await fetch(`${location.origin}${base}/api/v1/${route}`, { method: 'POST', headers, body: text, signal }).catch(
    () => Promise.reject(new ApiError('OFFLINE', 'The console does not answer.', true)),
  );
  if (response.ok) return response;
  const { error } = await response.json().catch(() => ({}));
  if (!error?.code) {
    const offline = response.status >= 502;
    throw new ApiError(offline ? 'OFFLINE' : 'HTTP', `A proxy answered with status ${response.status}.`, offline);
  }
  if (response.status === 401) refused.set(true);
  throw new ApiError(error.code, error.message, error.maybe_applied);
}

export async function post<Reply = unknown>(route: string, body: object): Promise<Reply> {
  return (await send(route, body)).json();
}

export async function read<Route extends keyof Replies>(
  route: Route,
  parameters: Parameters = {},
  signal?: AbortSignal,
): Promise<Replies[Route]> {
  const given = Object.entries(parameters).filter(([, value]) => value != null && value !== '');
  return (await send(route, Object.fromEntries(given), signal)).json();
}

// Yields the server-sent events in batches, and first an empty one. EventSource could send no header.
export async function* events<Event>(route: string, body: object, signal: AbortSignal): AsyncGenerator<Event[]> {
  const reader = (await send(route, body, signal)).body!.pipeThrough(new TextDecoderStream()).getReader();
  yield [];
  for (let rest = ''; ; ) {
    const { value, done } = await reader.read().catch(() => ({ value: '', done: true }));
    if (done) throw new ApiError('OFFLINE', 'The stream has ended.');
    const lines = (rest + value).split('\n');
    rest = lines.pop() ?? '';
    const batch = lines.filter((line) => line.startsWith('data: ')).map((line) => JSON.parse(line.slice(6)));
    const failure = batch.find((event) => event.error)?.error;
    if (failure) throw new ApiError(failure.code, failure.message);
    yield batch;
  }
}
