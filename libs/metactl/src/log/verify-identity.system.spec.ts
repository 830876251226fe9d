import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, asLogTime, asNodeName, asPartitionId, asRaftTerm } from '@metad/foundation';
import {
  FileDiskIdentity,
  openNodeLog,
  openSnapshotStore,
  verifyDirectory,
  type Entry,
  type NodeWriteAheadLog,
} from '@metad/raft';
import { encodeJsonLogEntry, SystemStateMachine, type SystemCommand } from '@metad/state-machine';
import { systemClock } from '@metad/wire';
import { verifyDataDirectoryIdentity } from './verify-identity.js';

// Tests the comparison of a data directory's identity with the one registered in its copy of
// partition 0.

const node = asNodeName('n1');
const conf = { voters: [node], votersOutgoing: [], learners: [], learnersNext: [] };
const meta = (index: number) => ({
  index: asLogIndex(index),
  term: asRaftTerm(1),
  conf: { ...conf, autoLeave: false },
});
const system = asPartitionId(0);
let directory: string;
let identity: string;

const entryOf = (command: SystemCommand, at: number): Entry => ({
  index: asLogIndex(at + 1),
  term: asRaftTerm(1),
  kind: 'command',
  change: null,
  data: encodeJsonLogEntry('system', { time: asLogTime(1_000), monotonic: 0, level: 1 }, command),
});

const open = (): Promise<NodeWriteAheadLog> =>
  openNodeLog({ directory, segmentBytes: 1 << 20, cluster: 'metad', node, clock: systemClock });

/** Writes the initial entries of a small cluster, of which the given number are committed. */
async function begin(committed: number): Promise<Entry[]> {
  const about = { clusterId: 'metad', incarnation: 'c7f3' };
  const commands: SystemCommand[] = [
    { type: 'InitCluster', ...about, began: { disks: { [node]: identity }, partitions: 1 } },
  ];
  const entries = commands.map(entryOf);
  const log = await open();
  log.create(system, { ...meta(0), term: asRaftTerm(0) });
  const hardState = { term: asRaftTerm(1), vote: null, commit: asLogIndex(committed) };
  await log.append([{ partition: system, hardState, snapshot: null, entries }], true);
  await log.close();
  return entries;
}

/** Takes a snapshot of the entries and starts the log after it. */
async function compacted(entries: readonly Entry[]): Promise<void> {
  const machine = new SystemStateMachine(() => undefined);
  for (const entry of entries) machine.apply(entry, undefined);
  const log = await open();
  const at = meta(entries.length);
  await openSnapshotStore({ directory }).write(system, at, machine.capture().chunks());
  log.compact(system, at, at.index);
  await log.close();
}

const verdict = async () =>
  verifyDataDirectoryIdentity(await verifyDirectory({ directory }), directory);
const put = (text: string): void => writeFileSync(join(directory, 'identity'), text);

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'metad-identity-'));
  identity = (await FileDiskIdentity.create(directory, false)).own;
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

describe('the identity of a data directory', () => {
  it('is sound if it matches the registered identity', async () => {
    await begin(1);
    expect(await verdict()).toMatchObject({
      sound: true,
      identity: 'sound',
      registered: identity,
      refused: null,
      findings: [],
      advice: ['start the node: nothing that was acknowledged is missing'],
    });
  });

  it('can be restored from the registered identity if it is missing', async () => {
    await begin(1);
    rmSync(join(directory, 'identity'));
    const found = await verdict();
    expect(found).toMatchObject({ sound: false, identity: 'missing', refused: null });
    expect(found.findings).toEqual([expect.stringMatching(/identity of the directory is missing/)]);
    expect(found.actions.at(-1)).toMatch(/^be refused/);
    expect(found.advice[0]).toMatch(`echo ${identity} > ${directory}/identity`);
    put(`${identity}\n`);
    expect(await verdict()).toMatchObject({ sound: true, identity: 'sound' });
  });

  it('is also found in a snapshot', async () => {
    await compacted(await begin(1));
    rmSync(join(directory, 'identity'));
    expect(await verdict()).toMatchObject({ identity: 'missing', registered: identity });
  });

  it('is not taken from uncommitted entries', async () => {
    await begin(0);
    put(`${'0'.repeat(24)}\n`);
    expect(await verdict()).toMatchObject({ identity: 'sound', registered: null });
  });

  it('prevents a start if it is damaged, with the reported error', async () => {
    await begin(1);
    put('0123');
    const found = await verdict();
    expect(found).toMatchObject({ sound: false, identity: 'damaged', refused: 'IDENTITY_DAMAGED' });
    expect(found.actions.at(-1)).toMatch(/^be refused/);
    const refusal = expect.objectContaining({ code: found.refused, message: found.reason });
    expect(() => FileDiskIdentity.read(directory)).toThrow(refusal);
  });

  it('is reported if it differs from the one registered in partition 0', async () => {
    await begin(1);
    put(`${'0'.repeat(24)}\n`);
    const found = await verdict();
    expect(found).toMatchObject({ sound: false, identity: 'mismatched', registered: identity });
    expect(found.findings[0]).toMatch(/not the one that partition 0 has registered/);
    expect(found.advice[0]).toMatch(identity);
  });

  it('is not compared while a node is using the directory', async () => {
    await begin(1);
    const log = await open();
    rmSync(join(directory, 'identity'));
    const found = await verdict();
    await log.close();
    expect(found).toMatchObject({ identity: 'missing', registered: null });
    expect(found.advice.map((text) => text.split(',')[0])).toEqual([
      'stop the node',
      'before a start',
    ]);
  });
});
