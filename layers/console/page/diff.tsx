// A unified diff of git, file by file, with line numbers.
import { parsePatch, type StructuredPatch } from 'diff';
import { useMemo } from 'preact/hooks';
import { visible } from './format';
import { Code, Empty } from './parts';

const LINES_OPEN_MAX = 1000; // a file with more starts folded

function rows(patch: StructuredPatch) {
  return patch.hunks.flatMap(({ oldStart, newStart, lines }) => {
    let [before, after] = [oldStart, newStart];
    return [
      <tr class="hunk"><td colSpan={3}>{`@@ -${oldStart} +${newStart} @@`}</td></tr>,
      ...lines.map((line) => (
        <tr class={line[0] === '+' ? 'added' : line[0] === '-' ? 'removed' : ''}>
          <td>{'- '.includes(line[0]) && before++}</td>
          <td>{'+ '.includes(line[0]) && after++}</td>
          <td>{visible(line.replace(/\r$/, ''))}</td>
        </tr>
      )),
    ];
  });
}

// A page of a long diff may begin or end within a file, which is then shown as plain text.
function File({ text }: { text: string }) {
  let patch: StructuredPatch | undefined;
  try {
    [patch] = parsePatch(text);
  } catch {
    patch = undefined;
  }
  const named = [patch?.newFileName, patch?.oldFileName].find((name) => name && name !== '/dev/null');
  const name = named?.replace(/^[ab]\//, '') ?? /^diff --git .* "?b\/(.*)/.exec(text)?.[1] ?? 'Continued';
  const lines = patch?.hunks.flatMap((hunk) => hunk.lines) ?? [];
  const changed = (sign: string): number => lines.filter((line) => line[0] === sign).length;
  return (
    <details class="card" open={lines.length <= LINES_OPEN_MAX}>
      <summary>
        <code>{visible(name)}</code>
        {lines.length > 0 && <span><span class="plus">+{changed('+')}</span> <span class="alarm">−{changed('-')}</span></span>}
      </summary>
      {patch && lines.length > 0 ? <div class="scroll"><table class="source"><tbody>{rows(patch)}</tbody></table></div> : <Code text={text} />}
    </details>
  );
}

export function Diff({ text }: { text: string }) {
  return useMemo(
    () => (text ? <>{text.split(/(?<=\n)(?=diff --git )/).map((file) => <File text={file} />)}</> : <Empty title="No changes" />),
    [text],
  );
}
