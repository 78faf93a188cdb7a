// Numbers, times and users' text, as people read them.

export const count = (value: number): string => value.toLocaleString('en');
export const plural = (value: number, noun: string): string => `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
const COMPACT = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
export const compact = (value: number): string => COMPACT.format(value > 0 && value < 0.01 ? 0 : value);
export const short = (id: string): string => id.slice(0, 8);

export function bytes(size: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(size, 1)) / 10), 4);
  return `${Number((size / 1024 ** power).toFixed(1))} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

export function duration(ms: number): string {
  if (ms < 1000) return `${Number(ms.toFixed(ms < 10 ? 1 : 0))} ms`;
  if (ms < 60_000) return `${Number((ms / 1000).toFixed(ms < 10_000 ? 1 : 0))} s`;
  if (ms < 3_600_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`;
}

export function relative(ms: number): string {
  const past = Date.now() - ms;
  if (Math.abs(past) < 2000) return 'just now';
  const span = duration(Math.round(Math.abs(past) / 1000) * 1000);
  return past > 0 ? `${span} ago` : `in ${span}`;
}

export const clock = (ms: number): string => new Date(ms).toLocaleTimeString('en-GB');

// Hides tickets, and spells out the characters that are invisible or that reorder their neighbours.
export function visible(text: string): string {
  return text
    .replace(/aspen1[a-z2-7]{64,}/gi, '<ticket>')
    .replace(/\r\n/g, '\n')
    .replace(/(?![\n\t])[\p{Cc}\p{Bidi_Control}\u200b\ufeff]/gu, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

// Indents JSON without parsing its numbers, which could round them. Other text is returned as it is.
export function indented(text: string): string {
  if (!/^\s*[[{]/.test(text)) return text;
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const line = (): string => '\n' + '  '.repeat(Math.min(depth, 32));
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === '{' || token === '[') return depth++, token + line();
    if (token === '}' || token === ']') return depth--, line() + token;
    return token === ',' ? ',' + line() : token === ':' ? ': ' : token.trim();
  });
}

export function hex(base64: string): string {
  return [...atob(base64)].map((byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
}
