import { afterEach, describe, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { MetadError } from '@metad/contract';
import { setRecordSchema } from '@metad/contract/requests';
import { desiredStateOf, keyFieldsOf, recordKeyOf } from '@metad/kinds';
import { toApiRecordBody } from '@metad/state-machine';
import { partitionWith } from '@metad/state-machine/testing';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NotPermitted } from '@metad/terminal/errors.js';
import { applyDocuments, diffDocuments } from '@metad/metactl/declarative/apply.js';
import { parseImportLine } from '@metad/metactl/import/import-line.js';
import { readerUntilDenied } from '@metad/metactl/import/import-target.js';
import { Importer } from '@metad/metactl/import/importer.js';
import { LineSender } from '@metad/metactl/import/line-sender.js';
import { SecretLineDetector } from '@metad/metactl/import/secret-lines.js';
import { undoChanges } from '@metad/metactl/records/undo.js';
import { KindDeclarationResolver } from '@metad/metactl/session/kind-declaration-resolver.js';
import { MetactlSession } from '@metad/metactl/session/metactl-session.js';
import { dueRuns } from '../fixtures/share.js';
import { createTransactingNodes } from '../fixtures/transacting-nodes.js';

// Runs the subcommands against three nodes in memory.

const runs = dueRuns(Number(process.env['METAD_PROPERTY_RUNS'] ?? 4_000) / 100);
const amount = { type: 'integer', min: 0 } as const;
const { kinds } = partitionWith(
  {
    kind: 'host',
    about: 'A host',
    key: ['host'],
    fields: {
      cpu: amount,
      ram: amount,
      freeCpu: { type: 'integer', remainderOf: 'cpu' },
      freeRam: { type: 'integer', remainderOf: 'ram' },
    },
  },
  {
    kind: 'guest',
    about: 'A guest',
    key: ['host', 'name'],
    parent: { kind: 'host', by: ['host'], required: true },
    fields: {
      cpu: { ...amount, consumes: 'freeCpu' },
      ram: { ...amount, consumes: 'freeRam' },
      port: amount,
      address: amount,
    },
    unique: [['port']],
    uniqueInNamespace: ['address'],
  },
  {
    kind: 'image',
    about: 'An image',
    key: ['image'],
    fields: { tag: amount },
    uniqueInNamespace: ['tag'],
  },
  {
    kind: 'job',
    about: 'A job in a guest',
    key: ['host', 'name', 'job'],
    parent: { kind: 'guest', by: ['host', 'name'], required: true },
    references: [
      { kind: 'image', by: ['image'] },
      { kind: 'image', by: ['spare'] },
    ],
    fields: {
      ram: { ...amount, consumes: 'host.freeRam' },
      image: { type: 'id' },
      spare: { type: 'id', optional: true },
    },
    checks: { small: { rule: 'self.ram < 5' } },
  },
).machine;
const declarationOf = (kind) => kinds.registry.kind(kind)!.declaration;
const host = (host, cpu = 0, ram = 0) => ({ kind: 'host', data: { host, cpu, ram } });
const guest = (host, name, address, more = {}) => ({
  kind: 'guest',
  data: { host, name, address, port: address, cpu: 0, ram: 0, ...more },
});
const image = (image, tag) => ({ kind: 'image', data: { image, tag } });
const job = (host, name, image, more = {}) => ({
  kind: 'job',
  data: { host, name, job: 'j', image, ram: 0, ...more },
});
const put = ({ data }) => ({ command: 'PutGuest', data });
const byId = (documents) =>
  Object.fromEntries(
    documents.map(({ kind, data }) => [recordKeyOf(declarationOf(kind), data), data]),
  );

function createCluster() {
  const nodes = createTransactingNodes();
  Object.assign(nodes.shared, { kinds });
  const stored = () =>
    new Map(
      [1, 2, 3]
        .flatMap((at) => [...nodes.node(at).machine.records.records()])
        .filter(({ kind }) => !kind.startsWith('_'))
        .map((record) => [record.key, toApiRecordBody(record)]),
    );
  const state = {
    isOperator: true,
    then: stored(),
    batches: [] as object[],
    notes: [] as string[],
    ignored: [] as string[],
  };
  // Concurrent requests arrive in the reverse of the order in which they were sent.
  const arrivals: (() => Promise<void>)[] = [];
  let queue = Promise.resolve();
  async function command(command, data, { timeoutMs: _, ...envelope }: any = {}): Promise<any> {
    const reply: any = await new Promise((resolve, reject) => {
      arrivals.push(() => nodes.send({ command, data }, envelope).then(resolve, reject));
      setImmediate(() => void (queue = queue.then(() => arrivals.pop()!())));
    });
    if (reply.code !== undefined) throw new MetadError(reply.code, reply.message, reply.details);
    if (command === 'Transaction' && !envelope.dryRun) {
      const changes = data.commands
        .filter((step) => step.command !== 'check')
        .map((step) => {
          const { kind, declaration } = kinds.registry.command(step.command)!.kind;
          return { kind, id: recordKeyOf(declaration, step.data), version: Infinity, at: '9999' };
        });
      state.batches.push({ namespace: 'prod', command, changes });
    }
    return reply;
  }
  let output;
  const session = {
    beginAdministration() {},
    namespace: 'prod',
    printer: {
      format: 'json',
      note: (text) => state.notes.push(text),
      value: (value) => (output = value),
    },
    kinds: new KindDeclarationResolver(async (_, { kind }: any) =>
      kind ? { declaration: declarationOf(kind) } : { items: [] },
    ),
    client: async () => ({ in: () => ({ command }) }),
    async admin(_node, noun, _verb, body) {
      if (!state.isOperator || noun === 'cluster') throw new NotPermitted('not permitted');
      return command('SetRecord', body.data, setRecordSchema.parse(body));
    },
    async query(name, { params }) {
      const now = stored();
      if (name === 'BatchesSince') return { items: state.batches };
      if (name === 'ChangedSince') {
        const all = [...new Map([...state.then, ...now]).values()].filter(
          ({ id }) => !state.ignored.includes(id),
        );
        return {
          items: all.map(({ kind, namespace, id }) => ({
            kind,
            namespace,
            id,
            before: state.then.get(id) ?? null,
            now: now.get(id) ?? null,
            last: {},
          })),
        };
      }
      const item = now.get(Object.values(params).join('/'));
      if (item === undefined) throw new MetadError('NOT_FOUND', 'no record');
      return { item };
    },
  };
  async function run(subcommand, flags) {
    jest.spyOn(MetactlSession, 'run').mockImplementation((_, body) => body(session as never));
    await subcommand.run([], flags);
    return output;
  }
  const withFile =
    (subcommand) =>
    (documents, flags = {}) => {
      const folder = mkdtempSync(join(tmpdir(), 'planner-'));
      const path = join(folder, 'input.yaml');
      writeFileSync(path, documents.map((one) => JSON.stringify(one)).join('\n---\n'));
      return run(subcommand, { file: [path], ...flags }).finally(() =>
        rmSync(folder, { recursive: true }),
      );
    };
  return {
    state,
    command,
    apply: withFile(applyDocuments),
    diff: withFile(diffDocuments),
    /** Sets the moment to which `undo` returns. */
    mark: () => Object.assign(state, { then: stored(), batches: [] }),
    undo: (flags: object = { apply: true, yes: true }) =>
      run(undoChanges, { since: '1h', ...flags }),
    contents: () =>
      Object.fromEntries(
        [...stored()].map(([id, { kind, data }]) => [
          id,
          desiredStateOf(declarationOf(kind), data),
        ]),
      ),
    async import(lines) {
      async function* read() {
        for (const [at, line] of lines.entries())
          yield parseImportLine(at + 1, JSON.stringify(line), 'prod');
      }
      const target = { command: (_, name, request) => command(name, request.data, request) };
      const sender = new LineSender(target as never, session.kinds, { label: '', dryRun: false });
      const events = {
        onRejected() {},
        onSkipped() {},
        onFailed() {},
        onProgress() {},
        async onState() {},
      };
      const options = {
        concurrency: 16,
        failFast: false,
        readRecord: readerUntilDenied(session as never),
        secrets: new SecretLineDetector(session.kinds, target),
        salt: 'salt',
      };
      return (await new Importer(sender, session.kinds, options, events, null).run(read())).counts;
    },
  };
}

afterEach(() => {
  jest.restoreAllMocks();
  process.exitCode = undefined;
});

const range = (length) => Array.from({ length }, (_, at) => at);
const shuffled = <T>(items: T[]) => fc.shuffledSubarray(items, { minLength: items.length });
const size = fc.record({ cpu: fc.nat(2), ram: fc.nat(2) });
/** Two nearly full hosts in different partitions with three guests and two jobs each, in any order. */
function validState(imageCount) {
  const images = range(imageCount).map((n) => `i-${n + 1}`);
  const target = fc.constantFrom(...images);
  const work = fc.record({ cpu: fc.constant(0), ram: fc.nat(2), image: target, spare: target });
  const load = fc.record({
    sizes: fc.tuple(size, size, size),
    jobs: fc.tuple(work, work),
    ports: shuffled(range(3)),
    spare: fc.nat(1),
  });
  return fc
    .tuple(fc.tuple(load, load), shuffled(range(7)), shuffled(range(3)))
    .chain(([loads, addresses, tags]) =>
      shuffled<any>([
        ...images.map((name, n) => image(name, tags[n])),
        ...loads.flatMap(({ sizes, jobs, ports, spare }, at) => {
          const name = `h-${at + 2}`;
          const total = (field) =>
            [...sizes, ...jobs].reduce((sum, one) => sum + one[field], spare);
          return [
            host(name, total('cpu'), total('ram')),
            ...sizes.map((one, n) =>
              guest(name, `g${n}`, addresses[at * 3 + n], { ...one, port: ports[n] }),
            ),
            ...jobs.map(({ image, ram, spare }, n) => job(name, `g${n}`, image, { ram, spare })),
          ];
        }),
      ]),
    );
}

describe('for any two valid states', () => {
  it('apply reaches the second, diff predicts it, and undo returns', async () => {
    const property = fc.asyncProperty(
      validState(2),
      validState(3),
      fc.boolean(),
      fc.nat(3),
      async (all, second, atomic, variant) => {
        const first = all.filter(({ data }) => variant !== 0 || data.host !== 'h-3');
        const { apply, diff, undo, mark, contents, command } = createCluster();
        await apply(first);
        mark();
        const differences = await diff(second);
        expect(contents()).toEqual(byId(first));
        expect({
          ...contents(),
          ...Object.fromEntries(differences.map(({ id, after }) => [id, after])),
        }).toEqual(byId(second));
        await apply(second, atomic ? { atomic } : {});
        expect(contents()).toEqual(byId(second));
        expect(await diff(second)).toEqual([]);
        expect(await undo({})).toMatchObject({ count: differences.length, conflicts: 0 });
        if (variant === 1) {
          for (const id of ['h-2/g0/j', 'h-2/g1/j', 'h-3/g0/j', 'h-3/g1/j'])
            await command('DeleteJob', keyFieldsOf(declarationOf('job'), id));
          await command('DeleteImage', { image: 'i-1' });
          for (const n of range(3)) await command('DeleteGuest', { host: 'h-2', name: `g${n}` });
          await command('DeleteHost', { host: 'h-2' });
        }
        expect(await undo()).toMatchObject({ conflicts: 0 });
        expect(contents()).toEqual(byId(first));
      },
    );
    await fc.assert(property, { ...runs, endOnFailure: true });
  });
});

describe('a referrer', () => {
  const base = [host('h-2', 0, 9), guest('h-2', 'a', 1), guest('h-2', 'b', 2)];

  it.each([
    [{ spare: 'i-2' }, /image i-2/],
    [{ ram: 5 }, /check small/],
  ])('with %j is refused before its parent and its target are written', async (more, message) => {
    const { apply, contents } = createCluster();
    await expect(apply([job('h-2', 'a', 'i-1', more), image('i-1', 1), ...base])).rejects.toThrow(
      message,
    );
    expect(contents()).toEqual({});
  });

  it('outside an undo keeps its target, as the preview says', async () => {
    const { apply, mark, undo, contents, state } = createCluster();
    await apply(base);
    mark();
    const kept = [image('i-1', 1), job('h-2', 'b', 'i-1')];
    await apply([job('h-2', 'a', 'i-1', { spare: 'i-1' }), ...kept]);
    state.ignored.push('h-2/b/j');
    for (const flags of [{}, undefined])
      expect(await undo(flags)).toMatchObject({ count: 1, conflicts: 1 });
    expect(contents()).toEqual(byId([...base, ...kept]));
  });
});

describe('a cycle', () => {
  const ring = (count, shift) =>
    range(count).map((n) => guest('h-2', `g${n}`, (n + shift) % count, { port: n }));

  it('of more than 128 records is written if they share a partition', async () => {
    const { apply, contents, command } = createCluster();
    await apply([host('h-2'), ...ring(129, 0).slice(0, 1)]);
    await command('Batch', { commands: ring(129, 0).slice(1).map(put) });
    await apply(ring(129, 1));
    expect(contents()).toEqual(byId([host('h-2'), ...ring(129, 1)]));
  });

  it('of more than 128 records across partitions is refused before anything is written', async () => {
    const spreadRing = (shift) => [
      ...ring(129, shift).slice(0, 128),
      guest('h-3', 'last', (128 + shift) % 129),
    ];
    const { apply, contents, command } = createCluster();
    await apply([host('h-2'), host('h-3'), ...spreadRing(0).slice(128)]);
    await command('Batch', { commands: spreadRing(0).slice(0, 128).map(put) });
    const before = contents();
    await expect(apply([host('h-1'), ...spreadRing(1)])).rejects.toThrow(
      'across partitions, batchCommandsMax is 128',
    );
    expect(contents()).toEqual(before);
  });

  it('is refused before anything is written if another record has one of its values', async () => {
    const { apply, contents } = createCluster();
    const before = [host('h-2'), ...ring(3, 0)];
    await apply(before);
    const swap = [guest('h-2', 'g0', 1, { port: 2 }), guest('h-2', 'g1', 0, { port: 1 })];
    await expect(apply([host('h-3'), ...swap])).rejects.toThrow(/same port/);
    await expect(apply([host('h-3'), guest('h-2', 'g0', 2)])).rejects.toThrow(/same port/);
    expect(contents()).toEqual(byId(before));
  });
});

describe('the undo of a move', () => {
  const before = [host('h-2', 4), host('h-3', 4), guest('h-2', 'g', 1, { cpu: 4 })];
  async function moved() {
    const cluster = createCluster();
    await cluster.apply(before);
    cluster.mark();
    const commands = [
      { command: 'DeleteGuest', data: { host: 'h-2', name: 'g' } },
      put(guest('h-3', 'g', 2, { cpu: 4 })),
    ];
    await cluster.command('Transaction', { commands });
    cluster.state.ignored.push('h-2/other');
    return cluster;
  }

  it('returns the record without a warning', async () => {
    const { undo, contents, state } = await moved();
    expect(await undo()).toMatchObject({ count: 2, conflicts: 0 });
    expect(contents()).toEqual(byId(before));
    expect(state.notes).toEqual([]);
  });

  it.each([{ cpu: 1 }, { port: 1 }, { address: 1 }])(
    'changes nothing if another record has taken %j',
    async (taken) => {
      const { apply, undo, contents } = await moved();
      await apply([guest('h-2', 'other', 9, taken)]);
      const filled = contents();
      expect(await undo({})).toMatchObject({ count: 0, conflicts: 2 });
      expect(await undo()).toMatchObject({ count: 0, conflicts: 2 });
      expect(contents()).toEqual(filled);
    },
  );

  it('can be previewed without the permission to apply it', async () => {
    const { undo, state } = await moved();
    state.isOperator = false;
    expect(await undo({})).toMatchObject({ count: 2 });
    expect(state.notes).toEqual([expect.stringContaining('may miss conflicts')]);
  });
});

describe('an import', () => {
  it('applies lines that pass on unique values and capacity, once', async () => {
    const line = fc
      .tuple(fc.nat(4), fc.nat(6), size)
      .map(([n, value, amounts]) => guest('h-2', `g${n}`, value, amounts));
    const property = fc.asyncProperty(
      fc.array(line, { minLength: 20, maxLength: 30 }),
      async (lines) => {
        const hosts = [host('h-2', 4, 4)];
        let expected = {};
        const valid = lines.filter((line) => {
          const next = { ...expected, ...byId([line]) };
          const values = (field) => Object.values<any>(next).map((data) => data[field]);
          const fits = ['cpu', 'ram'].every((name) => values(name).reduce((a, b) => a + b) <= 4);
          if (fits && new Set(values('address')).size === values('address').length) expected = next;
          return expected === next;
        });
        const cluster = createCluster();
        await cluster.apply(hosts);
        expect(await cluster.import(valid.map(put))).toMatchObject({ rejected: 0 });
        expect(await cluster.import(valid.map(put))).toMatchObject({ duplicate: valid.length });
        expect(cluster.contents()).toEqual({ ...byId(hosts), ...expected });
      },
    );
    await fc.assert(property, { ...runs, endOnFailure: true });
  });

  it('creates a target before its referrer, and deletes it after its last use', async () => {
    const cluster = createCluster();
    await cluster.apply([
      host('h-2'),
      guest('h-2', 'a', 1),
      image('old', 1),
      job('h-2', 'a', 'old'),
    ]);
    const lines = [
      image('new', 2),
      job('h-2', 'a', 'new'),
      { command: 'DeleteImage', data: { image: 'old' } },
    ];
    expect(await cluster.import(lines)).toMatchObject({ applied: 3, rejected: 0 });
    expect(await cluster.import(lines)).toMatchObject({ duplicate: 3 });
  });

  it('lets no line overtake one that trades', async () => {
    const cluster = createCluster();
    await cluster.apply([host('h-2', 2), guest('h-2', 'a', 1), guest('h-2', 'b', 2, { cpu: 1 })]);
    const lines = [
      guest('h-2', 'a', 3, { cpu: 1 }),
      guest('h-2', 'b', 1),
      guest('h-2', 'c', 4, { cpu: 1 }),
    ];
    expect(await cluster.import(lines)).toMatchObject({ applied: 3, rejected: 0 });
  });

  it('gives a value to the first line that takes it, and repeats its rejections', async () => {
    const cluster = createCluster();
    await cluster.apply([host('h-2'), guest('h-2', 'a', 1)]);
    const lines = ['a2', 'b1', 'c1', 'c3', 'b4'].map(([name, value]) =>
      put(guest('h-2', name, Number(value))),
    );
    expect(await cluster.import(lines)).toMatchObject({ applied: 4, rejected: 1 });
    expect(await cluster.import(lines)).toMatchObject({ duplicate: 4, rejected: 1 });
  });
});
