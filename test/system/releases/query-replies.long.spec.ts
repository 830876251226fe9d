import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { partitionWith, workload } from '@metad/state-machine/testing';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { InMemoryRecordLookup } from '@metad/reads';
import { readGoldenJson } from '../../compatibility/released-files.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { AppliedLog } from '../../fixtures/projection/applied-log.js';
import { ProjectedNode } from '../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';
import { spreadMap } from '../../../src/query/testing/spread-map.js';

// The golden file holds the replies to the queries and parameters that release 0.4 added, with
// requests that continue from its cursors.

const commandId = '00000000-0000-4000-8000-0000000000aa';
const waiting = { kind: 'workload', awaits: 'reconciliation' };
const atPosition = { kind: 'workload', id: 'a', at: 'm1.abc.1.2,2.0' };
const queries = [
  ['BatchesSince', { since: '1970-01-01T00:00:00Z' }],
  ['Browse', { ...waiting, longestFirst: true }],
  ['Browse', { ...waiting, awaits: 'cleanup' }],
  ['CountBy', { ...waiting, field: 'cpu' }],
  ['Facets', waiting],
  ['GetAsOf', atPosition],
  ['GetCommandOutcome', { commandId }],
];

let database: TestDatabase;
let node: ProjectedNode;

function writePartition() {
  const partition = partitionWith({ ...workload, indexes: ['cpu'] });
  const put = (name: string, cpu: number) => ({ command: 'PutWorkload', data: { name, cpu } });
  const get = { command: 'get', data: { kind: 'workload', id: 'a' } };
  for (const [command, data, envelope] of [
    ['Transaction', { commands: [put('a', 1), put('c', 2), get] }, { commandId }],
    ['Transaction', { commands: [put('a', 3), put('b', 4)] }],
    ['DeleteWorkload', { name: 'c' }],
  ]) {
    partition.now += 1_000;
    expect(partition.send(command, data, envelope).outcome).toMatchObject({ accepted: true });
  }
  return partition;
}

beforeAll(async () => {
  const { applied, machine } = writePartition();
  const log = new AppliedLog([1, 2]);
  for (const entry of applied) Object.assign(log.append(1), entry);
  const kinds = new KnownKinds();
  kinds.learn({ kinds: machine.kinds });
  const lookup = new InMemoryRecordLookup(
    (partition) => (partition === 1 ? machine : partitionWith().machine),
    { map: spreadMap(() => 1), cluster: () => node },
  );
  database = await openTestDatabase();
  node = new ProjectedNode({ url: database.url, log, kinds, lookup });
  await eventually('the kind has a table', () => node.projections.shows(kinds.now, patienceMs));
  await node.settled();
});

afterAll(async () => {
  await node?.stop();
  await database?.close();
});

async function ask({ query, request }) {
  const { lagMs: _lagMs, ...reply } = await node.query(query, request);
  return { query, request, reply };
}

async function readAllPages() {
  const pages = [];
  for (const [query, params] of queries) {
    let cursor;
    do {
      pages.push(await ask({ query, request: { params, limit: 1, cursor } }));
      cursor = pages.at(-1).reply.cursor;
    } while (cursor);
  }
  return pages;
}

it('answers the queries that release 0.4 added as that release does', async () => {
  for (const page of await readGoldenJson('query-replies', 4, readAllPages))
    expect(await ask(page)).toMatchObject(page);
});
