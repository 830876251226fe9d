/**
 * Part of `npm run check`. An editor shows no error in a file if the file's project either passes the
 * type check or reports no type errors at all. `tsserver.long.spec.ts` asks a real editor's server.
 */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { expect, it } from '@jest/globals';
import { writeSourceTypes } from '../../tools/packages/source-types.mjs';

const ts = createRequire(import.meta.url)('typescript');
const root = join(import.meta.dirname, '../..');

const filesIn = (folder) =>
  readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    if (/^(\.|(node_modules|dist)$)/.test(entry.name)) return [];
    if (/^(data|coverage|out)$/.test(entry.name) && !isProduct(folder)) return [];
    const path = join(folder, entry.name);
    return entry.isDirectory() ? filesIn(path) : [path];
  });
/** These folders may have a subfolder with a name such as `data`. */
const isProduct = (folder) => /^(src|libs)\b/.test(folder);

const files = filesIn('.');
const projects = new Map(
  files
    .filter((path) => /(^|\/)tsconfig[\w.]*\.json$/.test(path))
    .map((path) => [path, readProject(path)]),
);

function readProject(path) {
  const project = ts.getParsedCommandLineOfConfigFile(join(root, path), {}, ts.sys);
  return {
    errors: project.errors.map(({ messageText }) => `${path}: ${messageText}`),
    files: new Set(project.fileNames.map((file) => relative(root, file))),
    references: (project.projectReferences ?? []).map((one) => relative(root, one.path)),
    reportsErrors: project.options.noCheck !== true,
  };
}

/** Searches as an editor does: the nearest `tsconfig.json`, then its references, and then upwards. */
function projectOf(file, folder = dirname(file)) {
  const nearest = join(folder, 'tsconfig.json');
  const candidates = projects.has(nearest) ? [nearest, ...projects.get(nearest).references] : [];
  const found = candidates.find((path) => projects.get(path).files.has(file));
  return found ?? (folder === '.' ? null : projectOf(file, dirname(folder)));
}

const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const typeChecked = /^for project in (.*?);/
  .exec(scripts['check:types'])[1]
  .split(' ')
  .map((path) => (path.endsWith('.json') ? path : `${path}/tsconfig.json`));
const examples = [...projects.keys()].filter((path) =>
  /^examples\/[^/]+\/tsconfig\.json$/.test(path),
);
const sources = files.filter((path) => /\.[cm]?tsx?$/.test(path));

it('reads every project without an error', () => {
  expect([...projects.values()].flatMap(({ errors }) => errors)).toEqual([]);
});

it('has a project for every TypeScript file', () => {
  expect(sources).toContain('src/main.ts');
  expect(sources.filter((file) => projectOf(file) === null)).toEqual([]);
});

it('checks every project in which an editor reports errors', () => {
  const used = new Set(sources.flatMap((file) => projectOf(file) ?? []));
  const strict = [...used].filter((path) => projects.get(path).reportsErrors);
  expect(strict.filter((path) => ![...typeChecked, ...examples].includes(path))).toEqual([]);
});

it('reports the errors of all files except tests, and none in a suite', () => {
  const isSuite = (file) => file.endsWith('.spec.ts');
  const isTest = (file) => isSuite(file) || /^test\/(?!types\/)/.test(file);
  const reportsErrors = (file) => projects.get(projectOf(file))?.reportsErrors;
  expect(sources.filter((file) => !isTest(file) && !reportsErrors(file))).toEqual([]);
  expect(sources.filter((file) => isSuite(file) && reportsErrors(file))).toEqual([]);
});

it.each(examples)('finds no error in the files of %s before its packages are installed', (path) => {
  writeSourceTypes();
  const compiler = join(root, 'node_modules/typescript-7/bin/tsc');
  const args = [compiler, '-p', path, '--noEmit', '--incremental', 'false', '--pretty', 'false'];
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
  // An editor opens metad's own sources in their own project, and not with the example's options.
  const errors = stdout.split('\n').filter((line) => /^(?!src\/|libs\/|migrations\/)\S/.test(line));
  expect({ errors, stderr }).toEqual({ errors: [], stderr: '' });
});
