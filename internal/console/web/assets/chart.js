// Draws the last hour. A line has one value for each step, -1 for a gap, and a list of the values that are only lower bounds.
import { h, render } from './dom.js';
import { known, localTime, muted, plural, rate } from './format.js';

const height = 100;
const minute = 60_000;
const minWindowMs = 5 * minute;

/** The step that the user points at, by the title of the chart. It outlives a refresh. */
const pointed = new Map();

/** Shows charts side by side. Each is [title, ...lines], and a line is [label, the name of its field in history]. */
export function charts(history, ...definitions) {
  const shown = history && withoutLeadingGap(history, definitions.flatMap(([, ...lines]) => lines.map(([, field]) => field)));
  return h('div',
    h('div.columns', definitions.map(([title, ...lines]) => chart(title, lines, shown))),
    history?.untracked > 0 && h('p.muted.footnote',
      `Not yet included: ${plural(history.untracked, 'new topic or group', 'new topics or groups')}.`));
}

/** A broker that has just started, or a new topic, has only minutes to show. They get the whole width. */
function withoutLeadingGap(history, fields) {
  const { length } = history[fields[0]].values;
  const firsts = fields.map((field) => history[field].values.findIndex(known)).filter((i) => i >= 0);
  const skip = Math.min(...firsts, length - 1 - minWindowMs / history.stepMs);
  const cut = ({ values, partial }) => ({ values: values.slice(skip), partial: partial.map((i) => i - skip) });
  const lines = Object.fromEntries(fields.map((field) => [field, cut(history[field])]));
  return { ...history, ...lines, start: history.start + skip * history.stepMs };
}

function chart(title, definitions, history) {
  const lines = history ? definitions.map(([label, field]) => ({ label, ...history[field] })) : [];
  const drawn = lines.filter((line) => line.values.some(known));
  if (!drawn.length) {
    return h('figure.card.chart', h('figcaption', h('h2', title)),
      h('p.empty', history ? `No data yet. The console takes a sample every ${history.stepMs / 1000} seconds.` : 'No data'));
  }
  const last = drawn[0].values.length - 1;
  const top = ceiling(Math.max(...drawn.flatMap((line) => line.values)));
  const content = () => {
    const at = pointed.get(title) <= last ? pointed.get(title) : undefined;
    return [
      h('figcaption', h('h2', title), readout(lines, at ?? last, at == null ? null : history.start + at * history.stepMs)),
      h('div.scale', { 'aria-hidden': 'true' }, [top, top / 2, 0].map((value) => h('span', rate(value)))),
      h('svg.plot', {
        viewBox: `0 0 ${last} ${height}`, preserveAspectRatio: 'none', role: 'img', tabindex: 0,
        'aria-label': `${title} in the last hour. The arrow keys move through the values.`,
        onpointermove: (event) => point(event, stepUnder(event, last)),
        onpointerleave: (event) => point(event),
        onblur: (event) => point(event),
        onkeydown: (event) => {
          const move = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
          if (move) point(event, Math.max(0, Math.min((at ?? last) + move, last)));
        },
      },
      h('path.gap', { d: runs(last, (i) => !drawn.some((line) => known(line.values[i]))).map((run) => band(run, last)).join('') }),
      h('path.grid', { d: [0, height / 2, height].map((y) => `M0 ${y}H${last}`).join('') }),
      lines.map((line, i) => h(`g.line${i}`, strokes(line, last, top))),
      at != null && h('path.cursor', { d: `M${at} 0V${height}` })),
      timeAxis(history.start, last * history.stepMs),
    ];
  };
  const point = (event, step) => {
    if (step === pointed.get(title)) return;
    pointed.set(title, step);
    render(event.currentTarget.closest('figure'), content());
  };
  return h('figure.card.chart', content());
}

function stepUnder(event, last) {
  const { left, width } = event.currentTarget.getBoundingClientRect();
  return Math.max(0, Math.min(Math.round(last * (event.clientX - left) / width), last));
}

/** Returns a round number at or above the largest value, whose half is round too. */
function ceiling(largest) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(largest, 1)));
  return unit * [1, 2, 3, 4, 6, 8, 10].find((factor) => factor * unit >= largest);
}

function readout(lines, step, time) {
  const figure = ({ values, partial }) =>
    (known(values[step]) ? h('strong', partial.includes(step) && 'at least ', rate(values[step])) : muted('no data'));
  return h('div.row.legend', time && muted(localTime(time).slice(11, 19)),
    lines.map((line, i) => h(`span.line${i}`, h('span.dot'), muted(line.label), ' ', figure(line))));
}

/** Returns the first and last index of each stretch of steps that pass a test. */
function runs(last, passes) {
  const found = [];
  for (let i = 0; i <= last; i++) {
    if (!passes(i)) continue;
    if (found.at(-1)?.[1] === i - 1) found.at(-1)[1] = i;
    else found.push([i, i]);
  }
  return found;
}

const band = ([from, to], last) => `M${Math.max(from - 0.5, 0)} 0H${Math.min(to + 0.5, last)}V${height}H${Math.max(from - 0.5, 0)}z`;

/** Nothing is drawn across a gap. Lower bounds are dashed, and have no area. */
function strokes({ values, partial }, last, top) {
  const isPartial = new Set(partial);
  const through = ([from, to]) => {
    const points = values.slice(from, to + 1).map((value, i) => `${from + i} ${(height * (1 - value / top)).toFixed(1)}`);
    return `M${points.join('L')}h0`; // the last part makes a dot of a single value
  };
  const exact = runs(last, (i) => known(values[i]) && !isPartial.has(i));
  const withNeighbors = ([from, to]) => [known(values[from - 1]) ? from - 1 : from, known(values[to + 1]) ? to + 1 : to];
  return [
    h('path.area', { d: exact.map((run) => `${through(run)}V${height}H${run[0]}z`).join('') }),
    h('path.stroke', { d: exact.map(through).join('') }),
    h('path.stroke.partial', { d: runs(last, (i) => isPartial.has(i)).map(withNeighbors).map(through).join('') }),
  ];
}

function timeAxis(start, length) {
  const tickMs = minute * [1, 2, 5, 10, 15].find((minutes) => 6 * minutes * minute > length);
  const ticks = [];
  for (let time = Math.ceil(start / tickMs) * tickMs; time <= start + length; time += tickMs) {
    ticks.push(h('text', { x: `${(100 * (time - start) / length).toFixed(1)}%`, y: 14 }, localTime(time).slice(11, 16)));
  }
  return h('svg.axis', { 'aria-hidden': 'true' }, ticks);
}
