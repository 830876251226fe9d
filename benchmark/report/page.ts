import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { format } from 'oxfmt';
import { packageRoot } from '../../test/cluster/process/metad-node.js';
import { renderFigures, replaceFigures } from './figures.js';
import type { FigureReport, Report } from './report.js';
import { SECTIONS } from './sections.js';

const PAGE = 'docs/benchmarks.md';

/** Rewrites the figures in `docs/benchmarks.md` from the results in `benchmark/results`. */
export async function writePage(): Promise<void> {
  const results = join(packageRoot(), 'benchmark', 'results');
  const reports = readdirSync(results)
    .filter((name) => name.endsWith('.json'))
    .sort()
    .map((name) => JSON.parse(readFileSync(join(results, name), 'utf8')) as Report | FigureReport);
  const path = join(packageRoot(), PAGE);
  const page = replaceFigures(readFileSync(path, 'utf8'), renderFigures(reports, SECTIONS));
  writeFileSync(path, (await format(PAGE, page, { singleQuote: true })).code);
  console.log(`updated the figures in ${PAGE}`);
}
