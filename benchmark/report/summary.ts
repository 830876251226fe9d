import { withVersion, type Program } from '../peers/versions.js';
import type { Machine } from './machine.js';
import { formatNumber, table } from './markdown.js';
import type { SavedResults } from './saved-results.js';

/** A table whose rows come from different benchmarks. */
export interface Summary {
  readonly head: readonly string[];
  readonly rows: readonly SummaryRow[];
}

export interface SummaryRow {
  /** The name of the one saved result that the row cites. */
  readonly what: string;
  readonly cells: (result: CitedResult) => readonly string[];
}

interface CitedResult {
  readonly figure: (name: string | RegExp) => string;
  readonly measured: SavedResults['measured'];
  /** Returns the name of a program, with its version in that run. */
  readonly peer: (program: Program) => string;
}

/**
 * Renders the table and says where it was measured. A row gets a footnote unless it is of `release`,
 * and has the processor and the broker of the newest run.
 */
export function renderSummary(
  { head, rows }: Summary,
  results: SavedResults,
  release: string,
): string {
  const newest = rows
    .map(({ what }) => results.report(what).machine)
    .reduce((one, other) => (other.date > one.date ? other : one));
  const current = describeRun({ ...newest, metad: release });
  const notes: string[] = [];
  const hasCurrentRow = rows.some(
    ({ what }) => describeRun(results.report(what).machine) === current,
  );
  const lines = rows.map(({ what, cells }) => {
    const { machine } = results.report(what);
    const line = cells({
      figure: (name) => formatNumber(results.value(what, name)),
      measured: (load, side) => results.measured(load, side),
      peer: (program) => withVersion(program, machine.programs?.[program]),
    });
    const run = describeRun(machine);
    if (run === current) return line;
    const differences = [
      ...(machine.metad === release ? [] : ['Not this release.']),
      ...(machine.processors === newest.processors ? [] : ['Another processor.']),
    ];
    const note = [...differences, `Measured with ${run}.`].join(' ');
    if (!notes.includes(note)) notes.push(note);
    return line.with(-1, `${line.at(-1)} <sup>(${notes.indexOf(note) + 1})</sup>`);
  });
  const footnotes = notes.map((note, at) => `${at + 1}. ${note}`).join('\n');
  const subject = notes.length === 0 ? 'All rows' : 'Rows without a note';
  const origin = hasCurrentRow ? [`${subject} were measured with ${current}.`] : [];
  return [table(head, lines), ...origin, footnotes].join('\n\n').trim();
}

function describeRun({ metad, processors, programs }: Machine): string {
  const broker = programs?.['nats-server'];
  return `metad ${metad}${broker === undefined ? '' : ` and nats-server ${broker}`} on ${processors}`;
}
