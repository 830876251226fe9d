/** Renders saved benchmark results as the Markdown of the generated part of the benchmarks page. */
import { millis } from '../load/rounds.js';
import { formatNumber, table } from './markdown.js';
import { ratioOf } from './report.js';
import type { FigureReport, Report } from './report.js';
import { argumentsOf, COMPARISON, missingRow, type SavedResults } from './saved-results.js';
import type { Section } from './sections.js';

/** Display names of the sides of a comparison. Other sides are shown under their own label. */
const SIDE_NAMES: Readonly<Record<string, string>> = {
  tables: 'metad with tables',
  zookeeper: 'ZooKeeper',
  jetstream: 'JetStream KV',
};

/** Renders the comparison with other stores, the sections of each group, and each run's hardware. */
export function renderFigures(
  results: SavedResults,
  groups: Readonly<Record<string, string>>,
  sections: readonly Section[],
): string {
  const shown = [COMPARISON, ...sections.map(({ what }) => what)];
  return [
    renderComparison(results.comparison()),
    ...Object.entries(groups).flatMap(([name, title]) => [
      `## ${title}`,
      ...sections.filter(({ group }) => group === name).map((one) => renderSection(one, results)),
    ]),
    renderHardware(shown.map((what) => results.report(what))),
  ].join('\n\n');
}

function renderComparison({ what, sides, rows }: Report): string {
  const lines = rows.flatMap((row) =>
    sides.flatMap(({ label }) => {
      const side = row.sides[label];
      if (!side) return [];
      const failures = side.failed > 0 ? ` (${side.failed} failed)` : '';
      const cells = [
        loadName(row.load),
        sideName(label),
        `${formatNumber(side.perSecond)}${failures}`,
        millis(side.p50),
        millis(side.p99),
        formatNumber(Math.round(side.cpuMicros)),
        row.sides['etcd'] && label !== 'etcd' ? ratioOf(row, label, 'etcd') : '',
      ];
      return [cells];
    }),
  );
  const versions = sides.filter(({ label, peer }) => label === peer).map(({ version }) => version);
  return [
    '## Comparison with other stores',
    `\`${argumentsOf(what)}\`: ${versions.join('; ')}.`,
    table(['Load', 'Store', 'Per second', 'p50 ms', 'p99 ms', 'CPU µs', 'Ratio to etcd'], lines),
  ].join('\n\n');
}

function renderSection(section: Section, results: SavedResults): string {
  const { what, argument = '', title, method, figures, grid, series } = section;
  const valueOf = (name: string | RegExp): string => formatNumber(results.value(what, name));
  const lines = figures.map(([name, label, unit]) => [label, `${valueOf(name)} ${unit}`.trim()]);
  const command = `${argumentsOf(what)} ${argument}`.trim();
  return [
    `### ${title}`,
    `\`${command}\`: ${method}`,
    ...(grid === undefined ? [] : [renderGrid(grid, valueOf)]),
    ...(lines.length === 0 ? [] : [table(['Measurement', 'Result'], lines)]),
    ...(series === undefined ? [] : renderSeries(what, series, results.figures(what))),
  ].join('\n\n');
}

function renderGrid(
  { subjects, figures }: NonNullable<Section['grid']>,
  valueOf: (name: string) => string,
): string {
  return table(
    ['', ...figures.map(([, label]) => label)],
    subjects.map(([subject, label]) => [
      label,
      ...figures.map(([figure]) => valueOf(`${subject}: ${figure}`)),
    ]),
  );
}

/** Renders figures that were measured at several sizes as one table, and as one chart each. */
function renderSeries(
  what: string,
  series: NonNullable<Section['series']>,
  rows: FigureReport['rows'],
): string[] {
  const columns = series.map(([name, label]) => {
    const points = rows.filter((row) => row.name.startsWith(`${name} at `));
    if (points.length === 0) throw missingRow(what, `${name} at <records>`);
    return { label, points, values: points.map(({ value }) => value) };
  });
  const sizes = (columns[0]?.points ?? []).map(({ name }) =>
    formatNumber(Number(name.split(' at ')[1])),
  );
  const lines = sizes.map((size, at) => [
    size,
    ...columns.map(({ values }) => formatNumber(values[at] ?? NaN)),
  ]);
  const charts = columns.map(({ label, values }) =>
    [
      '```mermaid',
      '%%{init: {"xyChart": {"height": 340}, "themeVariables": {"xyChart": {"plotColorPalette": "#2f6fde"}}}}%%',
      'xychart-beta',
      `  title "${label}"`,
      `  x-axis "Records" ${JSON.stringify(sizes)}`,
      `  y-axis 0 --> ${Number((Math.max(...values) * 1.2).toPrecision(2))}`,
      `  line ${JSON.stringify(values)}`,
      '```',
    ].join('\n'),
  );
  return [table(['Records', ...columns.map(({ label }) => label)], lines), ...charts];
}

function renderHardware(reports: readonly (Report | FigureReport)[]): string {
  const runs = new Map<string, string[]>();
  for (const { what, machine } of reports) {
    const { metad, processors, memoryGiB, kernel, node, programs = {} } = machine;
    const versions = Object.entries(programs).map((program) => `, ${program.join(' ')}`);
    const description = `metad ${metad} on ${processors}, ${memoryGiB} GiB, Linux ${kernel}, Node ${node}${versions.join('')}`;
    runs.set(description, [...(runs.get(description) ?? []), `\`${argumentsOf(what)}\``]);
  }
  return [
    '## Hardware',
    'The Node version is that of the process that runs the benchmark.',
    table(
      ['Release and machine', 'Benchmarks'],
      [...runs].map(([description, names]) => [description, names.join(', ')]),
    ),
  ].join('\n\n');
}

const sideName = (label: string): string => SIDE_NAMES[label] ?? label;

const loadName = (load: string): string => load.replace("the package's client", 'library');
