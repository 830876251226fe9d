import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { renderFigures } from './figures.js';
import { OVERVIEW, README_TABLE } from './headlines.js';
import { replaceBlock } from './markdown.js';
import { SavedResults } from './saved-results.js';
import { GROUPS, SECTIONS } from './sections.js';
import { renderSummary } from './summary.js';

/** Returns the path and the unformatted text of each page, with the figures of the saved results. */
export function renderPages(root: string): [path: string, text: string][] {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  const { version } = JSON.parse(read('package.json')) as { version: string };
  const results = SavedResults.read(join(root, 'benchmark', 'results'));
  const pages: Record<string, Record<string, string>> = {
    'README.md': { figures: renderSummary(README_TABLE, results, version) },
    'docs/benchmarks.md': {
      overview: renderSummary(OVERVIEW, results, version),
      figures: renderFigures(results, GROUPS, SECTIONS),
    },
  };
  return Object.entries(pages).map(([path, blocks]) => [
    path,
    Object.entries(blocks).reduce(
      (page, [name, text]) => replaceBlock(page, name, text),
      read(path),
    ),
  ]);
}
