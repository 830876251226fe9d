import { millis } from '../load/rounds.js';
import { ratioLine } from './report.js';
import type { FigureReport, Report } from './report.js';

/** Prints a comparison. The last line contains the ratios, for scripts to read. */
export function printReport(report: Report): void {
  for (const { label, version, guarantees } of report.sides) {
    console.log(`${label}: ${version}; put: ${guarantees.put}; get: ${guarantees.get}`);
  }
  for (const row of report.rows) {
    for (const { label } of report.sides) {
      const side = row.sides[label];
      if (!side) continue;
      const latency = `p50 ${millis(side.p50)} ms, p99 ${millis(side.p99)} ms`;
      const trouble = side.failed > 0 ? `, failed ${side.failed}: ${side.firstError}` : '';
      const cpu = `${side.cpuMicros} µs of CPU each`;
      console.log(`${row.load} ${label} ${side.perSecond}/s, ${latency}, ${cpu}${trouble}`);
    }
  }
  const ratios = ratioLine(report);
  if (ratios) console.log(ratios);
}

export function printFigures({ rows }: FigureReport): void {
  for (const { name, unit, value } of rows) console.log(`${name}: ${value} ${unit}`);
}
