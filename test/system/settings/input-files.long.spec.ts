import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startBroker, type EmbeddedBroker } from '../../../tools/dev-cluster/index.js';
import { retryMetactl } from '../../fixtures/cli/metactl-retries.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

// Gives a real node and metactl their files as editors and Windows tools save them.

let folder: string;
let broker: EmbeddedBroker;
let database: TestDatabase;
let node: TestNode;

function fileWith(name: string, content: string | Buffer): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

const utf16 = (text: string) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le');

const metactl = (...args: string[]) => retryMetactl(args, (line) => runMetactl(broker.url, line));

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-input-files-'));
  broker = await startBroker();
  database = await openTestDatabase();
  // These are the names that earlier releases derived from the settings file below.
  const first = await TestNode.start(folder, {
    NATS_URL: broker.url,
    METAD_NODE: '7',
    METAD_CLUSTER: '200',
    METAD_DATA_DIR: join(folder, 'data'),
  });
  await first.stop();
  node = await TestNode.start(folder, {
    NATS_URL_FILE: fileWith('url', utf16(`${broker.url}\n`)),
    DATABASE_URL: database.url,
    METAD_NODE: undefined,
    METAD_DATA_DIR: join(folder, 'data'),
    METAD_CONFIG_FILE: fileWith('metad.yaml', utf16('METAD_NODE: 007\nMETAD_CLUSTER: 2e2\n')),
  });
});
afterAll(async () => {
  await node.stop();
  await database.close();
  await broker.close();
  rmSync(folder, { recursive: true });
});

describe('a node', () => {
  it('opens a data directory that was created with the numeric values of its names', () => {
    expect(node.text).toMatch(/"METAD_NODE".*written as 007.*created with 7/);
    expect(node.text).toMatch(/"METAD_CLUSTER".*written as 2e2.*created with 200/);
  });
});

describe('metactl', () => {
  it('applies a UTF-16 list of kinds with merge keys and a NUL, and data with a mark', async () => {
    const kinds = `- kind: depot
  about: "Depots\\0"
  key: [name]
  fields:
    town: &text { type: text, optional: true }
    street: { <<: *text, about: "Where\\0" }
`;
    expect(await metactl('kind', 'apply', '-f', fileWith('k.yaml', utf16(kinds)))).toMatchObject({
      code: 0,
    });
    const data = fileWith('data.json', '\uFEFF{"name":"d1","street":"Große Straße"}\r\n');
    expect(await metactl('cmd', 'PutDepot', '-n', 'prod', '-f', data)).toMatchObject({ code: 0 });
    await eventually('the record to be listed', async () =>
      (await metactl('list', 'depots', '-n', 'prod', '-o', 'json')).out.includes('Große Straße'),
    );
  });

  const apply = ['kind', 'apply', '-f'];
  const send = ['cmd', 'PutDepot', '-n', 'prod', '-f'];
  it.each([
    ['Latin-1 data', send, Buffer.from('{\n"name":"é"}', 'latin1'), /save it as UTF-8/],
    ['a repeated name', send, '{"name":"a",\n"name":"b"}', /line 2: the name "name" appears twice/],
    ['oversized data', send, `{"name":"${'x'.repeat(5e6)}"}`, /TOO_LARGE.*limit of 4 MiB/],
    ['an oversized kind file', apply, `key: [${'a,'.repeat(2e6)}]`, /limit of 1 MiB/],
  ])('rejects %s and names the cause', async (_, args, content, cause) => {
    const { code, err } = await metactl(...args, fileWith('bad', content));
    expect(err).toMatch(cause);
    expect(code).not.toBe(0);
  });
});
