import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../test/cluster/process/metad-node.js';
import { findVersions } from '../peers/versions.js';
import type { FigureReport, Report } from './report.js';

export async function saveReport(report: Report | FigureReport): Promise<void> {
  const machine = { ...report.machine, programs: await findVersions() };
  const folder = join(packageRoot(), 'benchmark', 'results');
  mkdirSync(folder, { recursive: true });
  const path = join(folder, `${report.what}.json`);
  writeFileSync(path, `${JSON.stringify({ ...report, machine }, null, 1)}\n`);
  console.log(`saved ${path}`);
}
