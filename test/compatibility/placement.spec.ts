import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm, type LogTime } from '@metad/foundation';
import {
  encodeJsonLogEntry,
  SystemPartitionStateMachine,
  type SystemCommand,
} from '@metad/state-machine';

// The golden file holds a log of partition 0 with a replication factor, the initial replicas that
// the first entry implies, and the state digest after each entry. Every later release must produce
// the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/placement-level-3.json');

function writeLog(): string[] {
  const disks = { n1: 'a', n2: 'b', n3: 'c', n4: 'd', n5: 'e', n6: 'f' };
  const zones = { n1: 'x', n2: 'x', n3: 'x', n4: 'y', n5: 'y' };
  const began = { disks, partitions: 8, replicas: 3, zones } as const;
  const commands: SystemCommand[] = [
    { type: 'InitCluster', clusterId: 'c', incarnation: 'i', featureLevel: 3, began },
    { type: 'ExpectMember', node: 'n7' },
    { type: 'AdmitDisk', node: 'n7', disk: 'g', zone: 'z' },
    { type: 'DismissMember', node: 'n1', returns: true },
    {
      type: 'MoveReplicas',
      moves: [
        { partition: 1, from: [0, 0], target: ['n4', 'n6'], reserved: ['n1'] },
        { partition: 2, from: [0, 0], target: ['n2', 'n5', 'n7'] },
        { partition: 3, from: [5, 5], target: ['n2', 'n5', 'n7'] },
      ],
    },
    { type: 'Settled', partition: 1, generation: 1, index: 12 },
    { type: 'Settled', partition: 2, generation: 9, index: 12 },
    { type: 'ForgetDisk', node: 'n1', disk: 'a' },
    { type: 'SetReplicationFactor', factor: 5 },
    {
      type: 'BeginIncarnation',
      from: 'i',
      incarnation: 'j',
      clusterId: 'c',
      disks: { n2: 'h' },
      expected: ['n3'],
      featureLevel: 3,
    },
    { type: 'SetReplicationFactor', factor: 'all' },
    { type: 'SetReplicationFactor', factor: 3 },
  ];
  const stamp = { time: 1_000 as LogTime, monotonic: 0, level: 3 };
  return commands.map((command) =>
    Buffer.from(encodeJsonLogEntry('system', stamp, command)).toString('base64'),
  );
}

function replay(entries: readonly string[]) {
  const machine = new SystemPartitionStateMachine(() => undefined);
  let initial: string[] | undefined;
  const steps = entries.map((data, at) => {
    const place = { index: asLogIndex(at + 1), term: asRaftTerm(1), change: null };
    const entry = { ...place, kind: 'command', data: Buffer.from(data, 'base64') } as const;
    const accepted = machine.apply(entry, undefined)?.accepted;
    initial ??= machine.state()?.placement?.partitions.map(({ target }) => target.join());
    return { accepted, digest: machine.digest() };
  });
  return { initial, steps };
}

it('replays a replica placement, as written at feature level 3', () => {
  if (!existsSync(PATH)) {
    const entries = writeLog();
    writeFileSync(PATH, `${JSON.stringify({ entries, results: replay(entries) }, null, 2)}\n`);
  }
  const { entries, results } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(replay(entries)).toEqual(results);
});
