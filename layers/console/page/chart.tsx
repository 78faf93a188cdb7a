import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { clock, compact } from './format';
import { type Figure, metrics } from './metrics';

const HEIGHT = 120;
const SECONDS_MIN = 30;

// A line has a label, a figure and the name of a colour of style.css.
type Props = { title: string; unit: string; lines: [string, Figure, string][] };

export function Chart({ title, unit, lines }: Props) {
  const { history } = metrics.use();
  const frame = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);

  useEffect(() => {
    const element = frame.current!;
    const colour = (name: string) => () => getComputedStyle(element).getPropertyValue(`--${name}`);
    const axis = { stroke: colour('muted'), font: '11px Inter, sans-serif', ticks: { show: false } };
    const options: uPlot.Options = {
      width: element.clientWidth,
      height: HEIGHT,
      padding: [8, 24, 0, 0],
      legend: { show: false },
      cursor: { show: false },
      scales: {
        x: { range: (_, first, last) => (last == null ? [null, null] : [Math.min(first, last - SECONDS_MIN), last]) },
        y: { range: (_, _least, most) => [0, most > 0 ? most * 1.2 : 1] },
      },
      axes: [
        { ...axis, size: 24, space: 80, grid: { show: false }, values: (_, times) => times.map((time) => clock(time * 1000)) },
        { ...axis, size: 42, space: 28, grid: { stroke: colour('rule'), width: 1 }, values: (_, marks) => marks.map(compact) },
      ],
      series: [
        {},
        ...lines.map(([, , name], i) => ({
          stroke: colour(name),
          fill: i === 0 ? () => colour(name)() + '1c' : undefined,
          width: 1.75,
          spanGaps: true,
          points: { show: false },
        })),
      ],
    };
    const made = (plot.current = new uPlot(options, [[], ...lines.map(() => [])], element));
    const resizing = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: HEIGHT }));
    resizing.observe(element);
    return () => {
      resizing.disconnect();
      made.destroy();
    };
  }, []);

  useEffect(() => {
    plot.current?.setData([history.map(({ time }) => time), ...lines.map(([, figure]) => history.map((point) => point[figure]))]);
  }, [history]);

  return (
    <section class="card chart" aria-label={title}>
      <h2>{title} <span class="faint">{unit}</span></h2>
      <div class="row">
        {lines.map(([label, figure, colour]) => {
          const value = history.at(-1)?.[figure];
          return (
            <span class="legend" style={{ '--line': `var(--${colour})` }}>
              <b>{value == null ? '–' : compact(value)}</b> {label}
            </span>
          );
        })}
      </div>
      <div ref={frame} class={history.length < 2 ? 'plot collecting' : 'plot'} />
    </section>
  );
}
