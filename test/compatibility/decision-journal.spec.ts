import { beforeAll, expect, it } from '@jest/globals';
import { compileKinds } from '@metad/kinds/typescript';
import { AdminRouter } from '../../src/admin/admin-router.js';
import { PartitionOperations } from '../../src/admin/partition.operations.js';
import { DecisionJournal } from '../../src/consensus/rules/decision-journal.js';
import { RulesChangeGuard } from '../../src/consensus/rules/rules-change-guard.js';
import { PartitionWithParts } from '../fixtures/open-parts.js';
import { readFolder, withFolder } from './golden-folder.js';
import { readGoldenJson } from './released-files.js';

// The golden file holds `rules.json` and the decision journal of a node with TypeScript rules, and
// that node's replies to peers that ask for its decisions.

const logger = { info: () => undefined, warn: ({ err }) => expect(err).toBeUndefined() };
/** An index that takes the slot of index 4 in the journal's ring. */
const wrappedIndex = 65_540;

function openNode(dataDir: string, version: number) {
  const log = Object.assign(new PartitionWithParts(), { level: 5 });
  const rules = { version, decide: () => null };
  const program = compileKinds([{ kind: 'pool', about: 'Pools', key: ['name'], rules }]);
  const machines = { ...log.machines, program };
  const raft = { log: { partitions: () => [], recovered: () => [] } };
  const journal = new DecisionJournal({ dataDir }, logger);
  const guard = new RulesChangeGuard({ dataDir }, raft, machines, {}, journal, null, logger);
  const router = new AdminRouter();
  router.register(new PartitionOperations(null, machines, null, null, journal));
  const answer = async ({ body }) => ({
    body,
    reply: await router.execute('partition', 'marks', body, { via: 'node' }),
  });
  return { log, machines, journal, guard, answer };
}

const record = () =>
  withFolder({}, async (dataDir) => {
    const { log, machines, journal, guard, answer } = openNode(dataDir, 1);
    await guard.activate();
    log.send('PlaceTenant', { tenantId: 'a', cell: 'eu' });
    machines.onApplied(1);
    const part = log.prepare({ command: 'PlaceTenant', data: { tenantId: 'b', cell: 'eu' } });
    machines.onApplied(1);
    log.commitPart(part);
    machines.onApplied(1);
    journal.record(1, wrappedIndex, '0123456789abcdef0123');
    await Promise.resolve(); // The journal writes in a microtask.
    const calls = [1, 2, 3, 4, 5, wrappedIndex].map((index) =>
      answer({ body: { partitions: [], decidedAt: { partition: 1, index } } }),
    );
    return { files: readFolder(dataDir), calls: await Promise.all(calls) };
  });

let golden: Awaited<ReturnType<typeof record>>;

beforeAll(async () => {
  golden = await readGoldenJson('decision-journal', 5, record);
});

it('tells from the rules.json of release 0.5 whether the rules have changed', () =>
  withFolder(golden.files, async (dataDir) => {
    expect(await openNode(dataDir, 1).guard.check()).toBe(false);
    expect(await openNode(dataDir, 2).guard.check()).toBe(true);
  }));

it('reports the decisions in the journal of release 0.5', () =>
  withFolder(golden.files, async (dataDir) => {
    expect(await Promise.all(golden.calls.map(openNode(dataDir, 1).answer))).toMatchObject(
      golden.calls,
    );
  }));

it('writes the same files for the same rules and decisions', async () => {
  expect((await record()).files).toEqual(golden.files);
});
