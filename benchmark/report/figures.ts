/** Renders saved benchmark results as the Markdown of the generated part of the benchmarks page. */
import { millis } from '../load/rounds.js';
import { ratioOf } from './report.js';
import type { FigureReport, Report } from './report.js';
import type { Section } from './sections.js';

const BEGIN = '<!-- figures: written by `npm run bench -- page` -->';
const END = '<!-- /figures -->';

/** Display names of the sides of a comparison. Other sides are shown under their own label. */
const SIDE_NAMES: Readonly<Record<string, string>> = {
  tables: 'metad with tables',
  zookeeper: 'ZooKeeper',
  jetstream: 'JetStream KV',
};

/** Replaces the text between the two markers of `page`, and leaves the rest unchanged. */
export function replaceFigures(page: string, figures: string): string {
  const from = page.indexOf(BEGIN);
  const to = page.indexOf(END);
  if (from < 0 || to < from) throw new Error(`the page must contain ${BEGIN} and then ${END}`);
  return `${page.slice(0, from)}${BEGIN}\n\n${figures}\n\n${page.slice(to)}`;
}

/** Renders the comparison with all other stores, then `sections`, then the hardware of each run. */
export function renderFigures(
  reports: readonly (Report | FigureReport)[],
  sections: readonly Section[],
): string {
  const comparison = reports.find(
    (report): report is Report => report.what === 'versus-all' && 'sides' in report,
  );
  if (!comparison) throw missingResult('versus-all');
  const shown: (Report | FigureReport)[] = [comparison];
  const parts = [renderComparison(comparison)];
  for (const section of sections) {
    const report = reports.find(
      (one): one is FigureReport => one.what === section.what && 'note' in one,
    );
    if (!report) throw missingResult(section.what);
    shown.push(report);
    parts.push(renderSection(section, report));
  }
  return [...parts, renderHardware(shown)].join('\n\n');
}

const missingResult = (what: string): Error =>
  new Error(`benchmark/results/${what}.json is missing: run ${commandOf(what)}`);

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
  return [
    '### Comparison with other stores',
    `Command: ${commandOf(what)}`,
    table(['Load', 'Store', 'Per second', 'p50 ms', 'p99 ms', 'CPU µs', 'Ratio to etcd'], lines),
    table(
      ['Store', 'Version'],
      sides.map(({ label, version }) => [sideName(label), version]),
    ),
  ].join('\n\n');
}

function renderSection(section: Section, { rows }: FigureReport): string {
  const { what, argument, title, method, figures, grid, series } = section;
  const lines = figures.map(([name, label, unit]) => {
    const row = rows.find((one) =>
      typeof name === 'string' ? one.name === name : name.test(one.name),
    );
    if (!row) throw missingRow(what, name);
    return [label, `${formatNumber(row.value)} ${unit}`.trim()];
  });
  return [
    `### ${title}`,
    `Command: ${commandOf(argument === undefined ? what : `${what} ${argument}`)}. ${method}`,
    ...(grid === undefined ? [] : [renderGrid(what, grid, rows)]),
    ...(lines.length === 0 ? [] : [table(['Measurement', 'Result'], lines)]),
    ...(series === undefined ? [] : renderSeries(what, series, rows)),
  ].join('\n\n');
}

function renderGrid(
  what: string,
  { subjects, figures }: NonNullable<Section['grid']>,
  rows: FigureReport['rows'],
): string {
  const valueOf = (name: string): string => {
    const row = rows.find((one) => one.name === name);
    if (!row) throw missingRow(what, name);
    return formatNumber(row.value);
  };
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

const missingRow = (what: string, name: string | RegExp): Error =>
  new Error(
    `benchmark/results/${what}.json has no row "${String(name)}": ` +
      'update benchmark/report/sections.ts',
  );

function renderHardware(reports: readonly (Report | FigureReport)[]): string {
  const runs = new Map<string, string[]>();
  for (const { what, machine } of reports) {
    const { metad, processors, memoryGiB, kernel, node } = machine;
    const description = `metad ${metad} on ${processors}, ${memoryGiB} GiB, Linux ${kernel}, Node ${node}`;
    runs.set(description, [...(runs.get(description) ?? []), `\`${argumentsOf(what)}\``]);
  }
  return [
    '### Hardware',
    'The Node version is that of the process that runs the benchmark.',
    table(
      ['Release and machine', 'Benchmarks'],
      [...runs].map(([description, names]) => [description, names.join(', ')]),
    ),
  ].join('\n\n');
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.join(' | ')} |`)
    .join('\n');
}

const sideName = (label: string): string => SIDE_NAMES[label] ?? label;

const loadName = (load: string): string => load.replace("the package's client", 'library');

/** Rounds fractions to three significant digits. Whole numbers are not rounded. */
const formatNumber = (value: number): string =>
  (Number.isInteger(value) ? value : Number(value.toPrecision(3))).toLocaleString('en-US');

/** The arguments that produce a report: `versus all` for `versus-all`. */
const argumentsOf = (what: string): string =>
  what.replace(/^(versus|transactions|tenants|rebuild)-/, '$1 ');

const commandOf = (what: string): string => `\`npm run bench -- ${argumentsOf(what)}\``;
