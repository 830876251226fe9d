import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { AdminRouter } from '../../src/admin/admin-router.js';
import { KindAdministration } from '../../src/admin/kind-administration.js';
import { KindOperations } from '../../src/admin/kind.operations.js';
import { PendingTableOperations } from '../../src/admin/projections/pending-table.operations.js';
import { KindChangeCoordinator } from '../../src/consensus/kind-changes/kind-change-coordinator.js';
import { KindChangeJobRunner } from '../../src/consensus/kind-changes/kind-change-job-runner.js';
import { arePendingTablesReady } from '../../src/consensus/kind-changes/pending-tables.js';
import { KnownKinds } from '../../src/consensus/state/known-kinds.js';
import { ChangingSites, text } from '../fixtures/changing-constraints.js';
import { readGoldenJson } from './released-files.js';

// The golden file holds the calls between nodes while a change adds a computed field and is cancelled.

const change = { kind: 'site', generation: 2 };
const CALLS = [
  { operation: 'projection.pending-table', body: change },
  { operation: 'kind.check', body: { ...change, partitions: [1] } },
  { operation: 'kind.progress', body: change },
  { operation: 'kind.change', body: { type: 'CancelKind', ...change } },
  { operation: 'kind.progress', body: change },
  { operation: 'projection.pending-table', body: change },
];

/** Answers the calls in order, as a node that leads all partitions and is building the table. */
async function answer(calls) {
  const [sites, kinds, clock] = [new ChangingSites(), new KnownKinds(), new ManualClock()];
  const { log, driver } = sites;
  sites.declare({});
  await sites.put({ a: 'x', b: 'y' });
  sites.declare({ fields: { domain: text, host: text, url: { ...text, from: 'self.domain' } } });
  kinds.learn(log.machine);

  const proposeSystem = async (_stamp, { step }) => {
    log.commit(encodeJsonLogEntry('kinds', log.stamp(), step));
    kinds.learn(log.machine);
    return { accepted: true };
  };
  const consensus = { termOf: () => 1, serves: () => true, proposeSystem };
  const directory = {
    known: true,
    cluster: () => ({ featureLevel: 5 }),
    map: () => ({ partitions: () => [1] }),
  };
  const [propagator, leader] = [{ propagate: () => null }, { runIfLeader: (run) => run() }];
  const jobs = new KindChangeJobRunner(
    consensus,
    log.machines,
    propagator,
    directory,
    clock,
    console,
    driver,
    { measure: () => 1 },
  );
  const changes = new KindChangeCoordinator(consensus, kinds, directory, jobs, null, clock);
  const admin = new KindAdministration(consensus, kinds, null, changes, directory, null, leader);
  const router = new AdminRouter();
  router.register(new KindOperations(admin, jobs));
  router.register(new PendingTableOperations({ isBuilding: async () => true }, kinds, clock));

  const answered = [];
  for (const { operation, body } of calls) {
    const [reply] = await Promise.all([
      router.execute(...operation.split('.'), body, { via: 'node' }),
      clock.advance(500),
    ]);
    answered.push({ operation, body, reply });
  }
  return { calls: answered, refused: sites.kind.refused };
}

const readGolden = () => readGoldenJson('kind-change-calls', 5, () => answer(CALLS));

it('answers the calls about a changing kind as release 0.5 does', async () => {
  const golden = await readGolden();
  expect(await answer(golden.calls)).toMatchObject(golden);
});

it('waits for the table that a node of release 0.5 is building', async () => {
  const [{ reply, ...call }] = (await readGolden()).calls;
  const askOrNull = async (_node, noun, verb, body) => {
    expect({ operation: `${noun}.${verb}`, body }).toEqual(call);
    return reply;
  };
  expect(await arePendingTablesReady({ askOrNull }, ['n2'], change)).toBe(false);
});
