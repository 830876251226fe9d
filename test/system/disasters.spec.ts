import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { eventually, patienceFor, pause } from '../fixtures/eventually.js';
import { TestCluster } from '../fixtures/cluster/test-cluster.js';
import { execute } from '../fixtures/test-database.js';
import { Disasters, MEMBERS, othersThan } from './disasters/disasters.js';

// Runs a seeded sequence of backups, kind changes, restores, recoveries, member replacements and
// returning old disks on real nodes. After every step, only one history serves, fences and versions
// are above all earlier ones, and the records and their history are those that the client wrote.
// METAD_DISASTER_SEED and METAD_DISASTER_STEPS select another or a longer sequence.

const seed = Number(process.env['METAD_DISASTER_SEED'] ?? 1);
const stepCount = Number(process.env['METAD_DISASTER_STEPS'] ?? 7);
const random = seededRandom(seed);
const pick = <T>(items: readonly T[]): T => items[random.below(items.length)];
const lock = { tenantId: 'acme', resourceId: 'lock' };

/** An acknowledged write, with the number of optional fields that its kind had at the time. */
interface Write {
  readonly id: string;
  readonly text: string;
  readonly version: number;
  readonly at: string;
  readonly extraFields: number;
}

let cluster: TestCluster;
let disasters: Disasters;
/** The writes of the history that serves. A restore shortens or replaces this list. */
let writes: Write[] = [];
let extraFields = 0;
/** The backup location of the current incarnation, or null before its first backup. */
let location: string | null = null;
const backups = new Map<string, readonly Write[]>();
/** The highest fence and the highest version of each record in any history, lost ones included. */
let highestFence = 0;
const highestVersions = new Map<string, number>();
let written = 0;

beforeAll(async () => {
  cluster = await TestCluster.open({
    nodes: MEMBERS,
    database: true,
    env: { METAD_SNAPSHOT_ENTRIES: '20' },
  });
  disasters = new Disasters(cluster);
});
afterAll(() => cluster.close());

async function applyKind(): Promise<void> {
  const fields = { text: { type: 'text' } };
  for (let at = 1; at <= extraFields; at += 1) {
    fields[`extra${at}`] = { type: 'text', optional: true };
  }
  const file = `${disasters.newPath('kind')}.json`;
  await writeFile(file, JSON.stringify({ kind: 'note', about: 'Notes', key: ['name'], fields }));
  await disasters.metactl('kind', 'apply', '-f', file);
}

async function writeNotes(): Promise<void> {
  for (let count = 0; count < 30; count += 1) {
    const [id, text] = [`note-${random.below(8)}`, `text-${(written += 1)}`];
    const { version, record } = await cluster.client.command('PutNote', { name: id, text });
    expect(version).toBeGreaterThan(highestVersions.get(id) ?? 0);
    highestVersions.set(id, version);
    writes.push({ id, text, version, at: record.updatedAt, extraFields });
    // Give each write its own millisecond, so that a restore can stop between any two.
    await pause(2);
  }
}

async function passLockOn(): Promise<void> {
  const { item } = await cluster.client.query('GetResource', lock);
  const to = `owner-${written}`;
  const { fence } = await cluster.client.command('TransferOwnership', {
    ...lock,
    from: item.owner,
    to,
  });
  expect(fence).toBeGreaterThan(Math.max(highestFence, item.fence));
  highestFence = fence;
}

async function afterNewIncarnation(): Promise<void> {
  location = null;
  const { item } = await cluster.client.query('GetResource', lock);
  expect(item.fence).toBeGreaterThan(highestFence);
}

async function checkRecordsAndHistory(): Promise<void> {
  const wanted = new Map(writes.map(({ id, text }) => [id, text]));
  const { items } = await eventually('a list', () => cluster.client.query('ListNotes', {}));
  expect(new Map(items.map(({ id, data }) => [id, data.text]))).toEqual(wanted);
  const declaration = await disasters.metactl('kind', 'show', 'note');
  expect(new Set(declaration.match(/extra\d+/g)).size).toBe(extraFields);

  const history = `SELECT version::float8 FROM metad.history WHERE kind = 'note' ORDER BY 1`;
  const versions = writes.map(({ version }) => ({ version })).sort((a, b) => a.version - b.version);
  await eventually('the whole history in SQL', async () => {
    expect(await execute(cluster.database.url, history)).toEqual(versions);
    return true;
  });
}

const STEPS = {
  async backup() {
    location ??= disasters.newPath('backup');
    await disasters.metactl('backup', 'create', location);
    backups.set(location, [...writes]);
  },
  async kindChange() {
    extraFields += 1;
    await applyKind();
  },
  async restore() {
    const [backup, saved] = pick([...backups]);
    const last = pick(saved);
    await disasters.restore(pick(MEMBERS), backup, last.at);
    writes = saved.slice(0, saved.indexOf(last) + 1);
    ({ extraFields } = last);
    await afterNewIncarnation();
  },
  async recover() {
    await disasters.recover(pick(MEMBERS));
    await afterNewIncarnation();
  },
  replace: () => disasters.replace(pick(MEMBERS)),
  async oldDisks() {
    if (disasters.retired.length === 0) await STEPS.replace();
    await disasters.untilAllVote();
    const disks = pick(disasters.retired);
    const names = disks.size < MEMBERS.length ? [...disks.keys()] : othersThan(pick(MEMBERS));
    await disasters.returnOldDisks(disks, names);
  },
};

/** Returns every kind of step once, and then random ones, all in random order. */
function drawSteps(): (keyof typeof STEPS)[] {
  const names = Object.keys(STEPS) as (keyof typeof STEPS)[];
  const pool = Array.from({ length: stepCount }, (_, at) => names[at] ?? pick(names));
  return Array.from({ length: stepCount }, () => pool.splice(random.below(pool.length), 1)[0]);
}

it(
  `keeps one whole history and rising fences through random disasters (seed ${seed})`,
  async () => {
    await cluster.start(...MEMBERS);
    await applyKind();
    await cluster.client.command('AssignResource', { ...lock, node: 'n1' });
    await cluster.client.command('ClaimOwnership', { ...lock, owner: 'first' });
    await writeNotes();
    const taken: string[] = [];
    for (const step of ['backup', ...drawSteps()] as const) {
      taken.push(step);
      try {
        await STEPS[step]();
        await disasters.untilAllVote();
        await checkRecordsAndHistory();
        await passLockOn();
        await writeNotes();
      } catch (cause) {
        throw new Error(
          `after the steps ${taken.join(', ')}: ${String(cause)}\n${cluster.logs(4_000)}`,
          { cause },
        );
      }
    }
    // A rebuild replays the archive, so it shows that the history is also whole outside PostgreSQL.
    await disasters.metactl('projection', 'rebuild', 'history');
    await checkRecordsAndHistory();
  },
  patienceFor(stepCount),
);
