import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Measured } from '../load/rounds.js';
import type { FigureReport, Report } from './report.js';

/** The results in `benchmark/results`. A lookup throws an error if its result or row is missing. */
export class SavedResults {
  constructor(private readonly reports: readonly (Report | FigureReport)[]) {}

  static read(folder: string): SavedResults {
    const parse = (name: string) =>
      JSON.parse(readFileSync(join(folder, name), 'utf8')) as Report | FigureReport;
    return new SavedResults(
      readdirSync(folder)
        .filter((name) => name.endsWith('.json'))
        .map(parse),
    );
  }

  report(what: string): Report | FigureReport {
    const report = this.reports.find((one) => one.what === what);
    if (!report)
      throw new Error(`benchmark/results/${what}.json is missing: run ${commandOf(what)}`);
    return report;
  }

  comparison(): Report {
    return this.report(COMPARISON) as Report;
  }

  measured(load: string, side: string): Measured {
    const measured = this.comparison().rows.find((row) => row.load === load)?.sides[side];
    if (!measured) throw missingRow(COMPARISON, `${load}, ${side}`);
    return measured;
  }

  figures(what: string): FigureReport['rows'] {
    return (this.report(what) as FigureReport).rows;
  }

  value(what: string, name: string | RegExp): number {
    const row = this.figures(what).find((one) =>
      typeof name === 'string' ? one.name === name : name.test(one.name),
    );
    if (!row) throw missingRow(what, name);
    return row.value;
  }
}

export const COMPARISON = 'versus-all';

export const missingRow = (what: string, name: string | RegExp): Error =>
  new Error(`benchmark/results/${what}.json has no row "${String(name)}": update benchmark/report`);

/** The arguments that produce a report: `versus all` for `versus-all`. */
export const argumentsOf = (what: string): string => what.replace(/^(versus|rebuild)-/, '$1 ');

export const commandOf = (what: string): string => `\`npm run bench -- ${argumentsOf(what)}\``;
