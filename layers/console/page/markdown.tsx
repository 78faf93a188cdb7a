// Markdown as elements. HTML stays text, and an image becomes a link, so a document can load nothing.
import { Lexer, type MarkedToken, type Token } from 'marked';
import { type ComponentChildren as Children, h } from 'preact';
import { useMemo } from 'preact/hooks';
import { visible } from './format';
import { Code } from './parts';

const LENGTH_MAX = 64 << 10;
const ENTITIES = new Map(Object.entries({ amp: '&', lt: '<', gt: '>', quot: '"', apos: "'", nbsp: '\u00a0', '#39': "'" }));

const plain = (text: string): string => visible(text.replace(/&(#?\w+);/g, (whole, name) => ENTITIES.get(name) ?? whole));

function link(to: string, label: Children): Children {
  if (!/^(https?:\/\/|mailto:)/i.test(to)) return label;
  return <a href={to} title={to} target="_blank" rel="noopener noreferrer">{label}</a>;
}

const all = (tokens: Token[]): Children[] => tokens.map((token) => element(token as MarkedToken));

function element(token: MarkedToken): Children {
  switch (token.type) {
    case 'heading':
      return h(`h${Math.min(token.depth + 2, 6)}`, null, all(token.tokens));
    case 'paragraph':
      return <p>{all(token.tokens)}</p>;
    case 'blockquote':
    case 'strong':
    case 'em':
    case 'del':
      return h(token.type, null, all(token.tokens));
    case 'hr':
    case 'br':
      return h(token.type, null);
    case 'list': {
      const items = token.items.map((item) => <li>{all(item.tokens)}</li>);
      return token.ordered ? <ol start={token.start || 1}>{items}</ol> : <ul>{items}</ul>;
    }
    case 'checkbox':
      return token.checked ? '☑ ' : '☐ ';
    case 'table':
      return (
        <div class="scroll">
          <table>
            <thead><tr>{token.header.map((cell) => <th>{all(cell.tokens)}</th>)}</tr></thead>
            <tbody>{token.rows.map((row) => <tr>{row.map((cell) => <td>{all(cell.tokens)}</td>)}</tr>)}</tbody>
          </table>
        </div>
      );
    case 'code':
      return <Code text={token.text} />;
    case 'codespan':
      return <code>{visible(token.text)}</code>;
    case 'link':
      return link(token.href, all(token.tokens));
    case 'image':
      return link(token.href, `[image: ${plain(token.text)}]`);
    case 'text':
      return token.tokens ? all(token.tokens) : plain(token.text);
    case 'escape':
      return token.text;
    case 'space':
    case 'def':
      return null;
    default:
      return token.type === 'html' && token.block ? <p>{visible(token.raw)}</p> : visible(token.raw);
  }
}

// A document that is too long or too deeply nested is shown as its source.
export function Markdown({ text }: { text: string }) {
  return useMemo(() => {
    try {
      if (text.length <= LENGTH_MAX && !/[>*_[(]{64}|(?:[>*+-] +){32}/.test(text))
        return <div class="markdown">{all(Lexer.lex(text))}</div>;
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
    }
    return <Code text={text} />;
  }, [text]);
}
