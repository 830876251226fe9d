import { mkdtemp, open, rm, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, asLogTime, asNodeName, asPartitionId, asRaftTerm } from '@metad/foundation';
import { FileDiskIdentity, openNodeLog, type Entry } from '@metad/raft';
import { encodeCommandLogEntry } from '@metad/state-machine';
import { systemClock } from '@metad/wire';
import { runMetactl } from '../../fixtures/cli/metactl.js';

const nowhere = 'nats://127.0.0.1:1';
const lastIndex = 20;
let directory: string;

function entryAt(index: number): Entry {
  const body = Buffer.from(JSON.stringify({ data: { resourceId: `db-${index}` } }));
  const about = {
    type: 'command',
    level: 1,
    namespace: 'prod',
    command: 'AssignResource',
  } as const;
  const data = encodeCommandLogEntry({
    ...about,
    time: asLogTime(1_000 * index),
    monotonic: 0,
    body,
  });
  return { index: asLogIndex(index), term: asRaftTerm(2), kind: 'command', data, change: null };
}

const owner = { cluster: 'metad', node: asNodeName('n1'), clock: systemClock };
const openLog = () => openNodeLog({ directory, segmentBytes: 1 << 20, ...owner });

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'metactl-log-'));
  await FileDiskIdentity.create(directory, false);
  const log = await openLog();
  const conf = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  const partition = asPartitionId(3);
  log.create(partition, { index: asLogIndex(0), term: asRaftTerm(0), conf });
  const hardState = { term: asRaftTerm(2), vote: null, commit: asLogIndex(0) };
  for (let index = 1; index <= lastIndex; index += 1) {
    const entries = [entryAt(index)];
    await log.append([{ partition, hardState, snapshot: null, entries }], true);
  }
  await log.close();
});
afterEach(() => rm(directory, { recursive: true, force: true }));

describe('metactl log', () => {
  it('verifies an intact log without a cluster', async () => {
    const run = await runMetactl(nowhere, ['log', 'verify', directory]);
    expect(run).toMatchObject({ code: 0, out: expect.stringMatching(/sound +true/) });
    expect(run.out).toMatch(/^ +3 {2}sound +1 +20 +0 {2}term=2/m);
  });

  it('exits with code 7 when a byte in the middle of the log is corrupted', async () => {
    const file = await open(join(directory, 'log', '000000000001.log'), 'r+');
    const { buffer } = await file.read({ buffer: Buffer.alloc(1 << 16), position: 0 });
    const at = buffer.indexOf('db-10');
    await file.write('X', at);
    await file.close();
    const run = await runMetactl(nowhere, ['log', 'verify', directory]);
    expect(run).toMatchObject({ code: 7, out: expect.stringMatching(/sound +false/) });
    expect(run.out).toMatch(/a start would: refuse partition 3/);
  });

  it('reports findings and advice as JSON', async () => {
    await rm(join(directory, 'metad.stamp.copy'));
    const run = await runMetactl(nowhere, ['log', 'verify', directory, '--output', 'json']);
    expect(run.code).toBe(0);
    expect(JSON.parse(run.out)).toMatchObject({
      sound: true,
      node: 'n1',
      unattributed: false,
      snapshots: [],
      archive: [],
      partitions: [{ partition: 3, state: 'sound', lastIndex }],
      findings: ['a copy of the stamp is missing or damaged'],
      advice: ['start the node: nothing that was acknowledged is missing'],
    });
  });

  it('reports why a node would not start, and exits with code 1', async () => {
    const flags = ['--cluster', 'metad', '--node', 'n2', '-o', 'json'];
    const other = await runMetactl(nowhere, ['log', 'verify', directory, ...flags]);
    expect(other).toMatchObject({ code: 1, err: expect.stringMatching(/not n2: check/) });
    expect(JSON.parse(other.out)).toMatchObject({ sound: false, refused: 'OTHER_NODE' });
    await rm(join(directory, 'log'), { recursive: true });
    const gone = await runMetactl(nowhere, ['log', 'verify', directory, '-o', 'json']);
    expect(gone.code).toBe(1);
    expect(JSON.parse(gone.out)).toMatchObject({ refused: 'LOG_LOST' });
    await rm(directory, { recursive: true });
    const empty = await runMetactl(nowhere, ['log', 'verify', directory]);
    expect(empty).toMatchObject({
      code: 1,
      err: expect.stringMatching(/would begin with an empty log/),
    });
  });

  it('rejects a damaged identity file as the node would, and shows what it read', async () => {
    await writeFile(join(directory, 'identity'), 'n1');
    const run = await runMetactl(nowhere, ['log', 'verify', directory, '-o', 'json']);
    expect(run).toMatchObject({ code: 1, err: expect.stringMatching(/must hold 24 hex digits/) });
    expect(JSON.parse(run.out)).toMatchObject({
      sound: false,
      identity: 'damaged',
      refused: 'IDENTITY_DAMAGED',
      partitions: [{ lastIndex }],
    });
    await rm(join(directory, 'identity'));
    const missing = await runMetactl(nowhere, ['log', 'verify', directory]);
    expect(missing).toMatchObject({ code: 7, out: expect.stringMatching(/^identity +missing$/m) });
    expect(missing.out).toMatch(/^a start would: be refused/m);
    expect(missing.out).toMatch(/^to do: before a start, put the file identity back/m);
  });

  it('warns when a process is using the directory', async () => {
    const log = await openLog();
    const run = await runMetactl(nowhere, ['log', 'verify', directory]);
    await log.close();
    const here = `process ${process.pid} on ${hostname()} runs on ${directory}`;
    expect(run.out).toMatch(
      `found: ${here} and writes there: this is a verdict on a moving target`,
    );
    expect(run.out).toMatch(/^to do: stop the node, then verify again/m);
    expect(run.out).not.toMatch('to do: start the node');
    expect(run.code).toBe(0);
  });

  it('dumps every record as JSON, commands decoded', async () => {
    const run = await runMetactl(nowhere, ['log', 'dump', directory, '--partition', '3']);
    const records = run.out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Dumped);
    const entries = records.flatMap((record) => record.entries ?? []);
    expect(entries.map((entry) => entry.index)).toEqual(
      Array.from({ length: lastIndex }, (_, at) => at + 1),
    );
    expect(entries[6]).toEqual({
      index: 7,
      term: 2,
      kind: 'command',
      type: 'command',
      level: 1,
      time: '1970-01-01T00:00:07.000Z',
      namespace: 'prod',
      command: 'AssignResource',
      body: { data: { resourceId: 'db-7' } },
    });
  });

  it('reports a folder that is not a data directory', async () => {
    const run = await runMetactl(nowhere, ['log', 'verify', join(directory, 'log')]);
    expect(run).toMatchObject({ code: 1, err: expect.stringMatching(/has no readable stamp/) });
  });
});

interface Dumped {
  readonly entries?: readonly { readonly index: number }[];
}

describe('metactl backup', () => {
  it('rejects a missing or damaged backup with an error code', async () => {
    for (const verb of ['status', 'verify']) {
      const run = await runMetactl(nowhere, ['backup', verb, directory]);
      expect(run).toMatchObject({
        code: 4,
        err: expect.stringMatching(/NO_BACKUP: .* no complete/),
      });
    }
    await writeFile(join(directory, 'backup.json'), '{}\n');
    const torn = await runMetactl(nowhere, ['backup', 'verify', directory]);
    expect(torn).toMatchObject({ code: 7, err: expect.stringMatching(/BACKUP_DAMAGED: /) });
    expect(await runMetactl(nowhere, ['backup', 'status'])).toMatchObject({ code: 1 });
  });
});
