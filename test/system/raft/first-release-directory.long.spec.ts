import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  FIRST_RELEASE_DIRECTORIES,
  goldenPath,
  REFUSAL,
  stateOf,
} from '../../compatibility/first-release-directory.js';
import { copyGoldenDirectory } from '../../compatibility/golden-disk.js';
import { openTestBroker, type TestBroker } from '../../fixtures/broker/test-broker.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

const DIST = join(import.meta.dirname, '../../../dist');
const METAD = 'src/main.js';
const METACTL = 'libs/metactl/src/main.js';
const LAUNCHER = 'tools/dev-cluster/launcher/main.js';

let broker: TestBroker;
let root: string;
beforeAll(async () => {
  broker = await openTestBroker();
  root = mkdtempSync(join(tmpdir(), 'metad-first-release-'));
});
afterAll(async () => {
  await broker.close();
  rmSync(root, { recursive: true });
});

describe.each(FIRST_RELEASE_DIRECTORIES)('the first-release data directory %s', (name) => {
  it.each<[string, string, (data: string) => string[]]>([
    ['metad serve', METAD, (data) => ['serve', '--node', 'n1', '--data-dir', `${data}/n1`]],
    ['metad start', LAUNCHER, (data) => ['--http-port', '0', '--data', data]],
    [
      'metad start on the node itself',
      LAUNCHER,
      (data) => ['--http-port', '0', '--data', `${data}/n1`],
    ],
    ['metactl log verify', METACTL, (data) => ['log', 'verify', `${data}/n1`]],
    ['metactl log dump', METACTL, (data) => ['log', 'dump', `${data}/n1`]],
  ])('is recognized and rejected by %s, and left unchanged', async (_name, program, argsOf) => {
    const data = mkdtempSync(join(root, 'data-'));
    copyGoldenDirectory(goldenPath(name), join(data, 'n1'));
    const before = stateOf(data);
    const child = new ProcessUnderTest(join(DIST, program), argsOf(data), {
      PATH: process.env['PATH'],
      NATS_URL: broker.url,
      METAD_SUBJECT_PREFIX: broker.prefix,
      METAD_HTTP_PORT: '0',
      METAD_PROBE_PORT: '0',
      DATABASE_URL: '',
    });
    try {
      await child.says(/release 0\.1|log recovered|starting \d+ nodes?/);
      expect(child.text).toMatch(REFUSAL);
      expect(child.text).toContain('metad migrate');
      expect(await child.exited()).toBe(1);
    } finally {
      await child.stop();
    }
    expect(stateOf(data)).toEqual(before);
  });
});
