import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { MemoryMetad } from '@metad/client/testing';
import { PartitionMap } from '@metad/contract';
import { seededRandom } from '@metad/foundation';
import { CommandRunner } from '../../libs/state-machine/src/command-runner.js';
import { ReferenceReader } from '../../libs/state-machine/src/references/reference-reader.js';
import { EntryExecution } from '../../libs/state-machine/src/state/entry-execution.js';
import { TransactionParticipant } from '../../libs/state-machine/src/transactions/transaction-participant.js';

// Two-phase commit in a spread namespace is the model for the single entries of a gathered one.

const kinds = [
  { kind: 'cell', about: 'A target', key: ['name'], fields: {} },
  {
    kind: 'site',
    about: 'A referrer with a unique value',
    key: ['name'],
    fields: { cell: { type: 'id', optional: true }, host: { type: 'text', optional: true } },
    references: [{ kind: 'cell', by: ['cell'] }],
    uniqueInNamespace: ['host'],
  },
];

function drawRequests(seed) {
  const random = seededRandom(seed);
  const pick = (list) => list[random.below(list.length)];
  const [cells, sites, hosts] = [
    ['a', 'b', 'c'],
    ['p', 'q', 'r', 's'],
    ['x', 'y', 'z'],
  ];
  const step = () =>
    pick([
      { command: 'PutCell', data: { name: pick(cells) } },
      { command: 'DeleteCell', data: { name: pick(cells) } },
      { command: 'PutSite', data: { name: pick(sites), cell: pick(cells), host: pick(hosts) } },
      { command: 'PutSite', data: { name: pick(sites), cell: pick(cells) } },
      { command: 'PatchSite', data: { name: pick(sites), host: pick([null, ...hosts]) } },
      { command: 'PatchSite', data: { name: pick(sites), cell: pick([null, ...cells]) } },
      { command: 'DeleteSite', data: { name: pick(sites) } },
    ]);
  const transaction = () => ({ command: 'Transaction', data: { commands: [step(), step()] } });
  return Array.from({ length: 250 }, () => ({
    ...(random.below(3) === 0 ? transaction() : step()),
    dryRun: random.below(5) === 0,
  }));
}

/** Returns what a client observes. Of several violations in a transaction, either may be reported. */
async function observe(gathered, seed) {
  const metad = new MemoryMetad({ kinds, gathered });
  const client = await metad.client('prod');
  const observed = [];
  try {
    const { position } = await client.command('PutCell', { name: 'first' });
    for (const { command, data, dryRun } of drawRequests(seed)) {
      observed.push(
        await client.command(command, data, { dryRun }).then(
          ({ outcome, events }) => [outcome, events],
          ({ code, message }) => (command === 'Transaction' ? 'rejected' : [code, message]),
        ),
      );
    }
    for (const list of ['ListCells', 'ListSites'])
      observed.push((await client.query(list, {})).items.map(({ data }) => data));
    if (gathered === 'none') return { observed };
    await client.command('PutCell', { name: 'last' });
    const changes = [];
    for await (const { event, kind, id } of client.watch({}, { from: position })) {
      if (id === 'last') break;
      changes.push(`${event} ${kind} ${id}`);
    }
    return { observed, changes };
  } finally {
    await metad.close();
  }
}

async function compareLayouts(seed) {
  const spread = await observe('none', seed);
  const opened = jest.spyOn(TransactionParticipant.prototype, 'open');
  const { observed, changes } = await observe('*', seed);
  expect(observed).toEqual(spread.observed);
  expect(opened).not.toHaveBeenCalled();
  expect(changes.filter((change) => !/ (cell|site) /.test(change))).toEqual([]);
  return observed;
}

async function watchAllNamespaces() {
  const metad = new MemoryMetad({ gathered: 'one=1,two=2' });
  try {
    const resource = { tenantId: 'acme', resourceId: 'db', node: 'n' };
    for (const name of ['one', 'two', 'spread'])
      await (await metad.client(name)).command('AssignResource', resource);
    const filter = { kind: 'resource', tenantId: 'acme' };
    let count = 0;
    for await (const { event } of (await metad.client('_all')).watch(filter, {
      from: 'snapshot',
    })) {
      if (event === 'snapshot-end') break;
      count += Number(event === 'snapshot');
    }
    expect(count).toBe(3);
  } finally {
    await metad.close();
  }
}

afterEach(() => jest.restoreAllMocks());

describe('a gathered namespace', () => {
  it.each([1, 2, 3])('gives the answers of a spread one without a part (seed %i)', async (seed) => {
    const text = JSON.stringify(await compareLayouts(seed));
    for (const reached of ['same host', 'must name an existing', 'in use', 'applied'])
      expect(text).toContain(reached);
  });

  it('is covered by a watch of one key in all namespaces', watchAllNamespaces);
});

describe('these tests catch that', () => {
  const { undo } = CommandRunner.prototype;
  const { partitionsOf } = PartitionMap.prototype;

  it.each([
    [
      'a rejected claim leaves its record',
      [CommandRunner, 'undo'],
      function (execution) {
        if (!execution.isGathered) undo.call(this, execution);
      },
    ],
    ['a claim emits an event', [EntryExecution, 'withoutEvents'], (work) => work()],
    ['a reference is not checked', [ReferenceReader, 'check'], () => null],
  ])('%s', async (_, [type, method], bug) => {
    jest.spyOn(type.prototype, method).mockImplementation(bug);
    await expect(compareLayouts(1)).rejects.toThrow('expect');
  });

  it('a watch on _all reads one partition', async () => {
    jest.spyOn(PartitionMap.prototype, 'partitionsOf').mockImplementation(function (keys, name) {
      return partitionsOf.call(this, keys, name ?? 'spread');
    });
    await expect(watchAllNamespaces()).rejects.toThrow('expect');
  });
});
