/**
 * Packs the program as it is built now, for the test of the next upgrade: nodes of this release and
 * of later ones must work together. Run it when a release is made, after `npm run build`.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from './compile.mjs';

const folder = join(repository, 'test/compatibility/releases');
const leftOut = ['*.map', '*.d.ts', '*.spec.js', 'testing', 'dist/src/cli'];

mkdirSync(folder, { recursive: true });
execFileSync('tar', [
  '--create',
  '--gzip',
  '--file',
  join(folder, 'latest.tgz'),
  '--directory',
  repository,
  '--sort=name',
  '--mtime=2020-01-01',
  '--owner=0',
  '--group=0',
  '--numeric-owner',
  ...leftOut.map((pattern) => `--exclude=${pattern}`),
  'package.json',
  'dist/src',
  'dist/libs',
  'dist/migrations',
]);
