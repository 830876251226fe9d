import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asLogTime, asRaftTerm } from '@metad/foundation';
import { encodeJsonLogEntry, type StateDigestAtLogIndex } from '../command-codec.js';
import { EMPTY_RAFT_CONFIG } from '../testing/state-machine-harness.js';
import { SystemStateMachine } from './system-state-machine.js';
import { newestBackupTime } from './system-rules.js';
import type { SystemCommand, SystemState } from './system-state.js';

const begin = {
  type: 'InitCluster',
  clusterId: 'metad',
  incarnation: 'c7f3',
  began: { disks: { n1: 'a', n2: 'b', n3: 'c' }, partitions: 4 },
} as const;

function newCluster() {
  const seen: SystemState[] = [];
  const machine = new SystemStateMachine((state) => seen.push(state));
  let index = 0;
  const stamp = { time: asLogTime(1_000), monotonic: 0, level: 1 };
  const apply = (data: Uint8Array) => {
    index += 1;
    const entry = {
      index: asLogIndex(index),
      term: asRaftTerm(1),
      kind: 'command',
      data,
      change: null,
    };
    return machine.apply(entry as never, undefined);
  };
  const send = (command: SystemCommand) => apply(encodeJsonLogEntry('system', stamp, command));
  const note = (agreed: StateDigestAtLogIndex | null) =>
    apply(encodeJsonLogEntry('digest', stamp, { agreed }));
  return { machine, send, note, seen };
}

describe('partition 0', () => {
  it('bootstraps a cluster only once', () => {
    const { machine, send } = newCluster();
    expect(machine.state()).toBeNull();
    expect(send(begin)).toEqual({ accepted: true, changed: true });
    expect(send({ ...begin, incarnation: 'ffff' })).toMatchObject({ rule: 'cluster-begins-once' });
    expect(machine.state()).toMatchObject({ incarnation: 'c7f3', began: begin.began });
  });

  it('rejects every command before the bootstrap', () => {
    const { send } = newCluster();
    expect(send({ type: 'ExpectMember', node: 'n1' })).toMatchObject({
      rule: 'cluster-exists',
    });
  });

  it('stops instead of misreading a feature level that it does not know', () => {
    const { send } = newCluster();
    send(begin);
    const raise: SystemCommand = { type: 'RaiseFeatureLevel', level: 99, knownBy: 'metad 9.1.0' };
    expect(() => send(raise)).toThrow(/level 99 .*: upgrade this node to metad 9.1.0/);
  });

  it('records the newest backup from level 2 on, until a new incarnation starts', () => {
    const { machine, send } = newCluster();
    const known = (): number | null => newestBackupTime(machine.state());
    expect(known()).toBeNull();
    send(begin);
    expect(known()).toBeNull();
    const noted = { type: 'NoteBackup', until: 5_000 } as const;
    expect(send(noted)).toMatchObject({ rule: 'level-knows-backups' });
    send({ type: 'RaiseFeatureLevel', level: 2, knownBy: 'metad 0.2.0' });
    expect(known()).toBe(0);
    expect(send(noted)).toEqual({ accepted: true, changed: true });
    expect(send({ ...noted, until: 4_000 })).toEqual({ accepted: true, changed: false });
    expect(known()).toBe(5_000);
    const next = { clusterId: 'c1', disks: { n1: 'd9' }, expected: [], featureLevel: 2 };
    send({ type: 'BeginIncarnation', from: 'c7f3', incarnation: 'd001', ...next });
    expect(known()).toBe(0);
  });

  it('stops if its state differs from that of the majority', () => {
    const { machine, send, note } = newCluster();
    send(begin);
    note(null);
    const mark = machine.mark as StateDigestAtLogIndex;
    expect(mark).toEqual({ index: 2, digest: machine.digest() });
    note(mark);
    expect(() => note({ index: 3, digest: 'another' })).toThrow(/differs from .* majority/);
    expect(machine.differs).toBe(true);
  });

  it('has the same state after a snapshot is restored, and notifies its listener', async () => {
    const { machine, send } = newCluster();
    send(begin);
    send({ type: 'ExpectMember', node: 'n4' });
    const seen: SystemState[] = [];
    const copy = new SystemStateMachine((state) => seen.push(state));
    const image = machine.capture();
    await copy.restore(
      { index: image.index, term: asRaftTerm(1), conf: EMPTY_RAFT_CONFIG },
      image.chunks(),
    );
    image.release();
    expect(copy.digest()).toBe(machine.digest());
    expect(seen).toEqual([machine.state()]);
  });
});
