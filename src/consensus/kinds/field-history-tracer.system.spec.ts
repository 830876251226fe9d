import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { convertPastRecord, diffAppliedKinds, FIELD_HISTORY_LIMITS } from '@metad/kinds/rules';
import { decideKindCommand, encodeJsonLogEntry, SystemStateMachine } from '@metad/state-machine';
import { KnownKinds } from '../state/known-kinds.js';
import { FieldHistoryTracer } from './field-history-tracer.js';

const tier = { type: 'text', default: 'basic' };
const optional = { type: 'integer', optional: true };
const mb = { type: 'integer', default: 1024 };
const pair = {
  gb: { type: 'integer', default: 1, from: 'self.mb / 1024' },
  mb: { ...mb, from: 'self.gb * 1024' },
};

/** Partition 0 of a cluster at feature level 5, and a node that has applied each of its entries. */
class SystemLog {
  level = 5;
  readonly entries: any[] = [];
  readonly running = new KnownKinds();
  readonly system = new SystemStateMachine((state) => this.running.learn(state));

  constructor() {
    const began = { disks: { n1: 'disk' }, partitions: 1 };
    this.append({ type: 'InitCluster', clusterId: 'test', incarnation: 'a', began });
  }

  apply(fields, dropped?): this {
    const written = { kind: 'volume', about: 'Volumes', key: ['name'], fields };
    return this.change({ type: 'ApplyKind', written: { ...written, ...(dropped && { dropped }) } });
  }

  /** Commits a command and all steps of the change that it begins. */
  change(command): this {
    const { now } = this.running;
    const step = diffAppliedKinds(now, decideKindCommand(now, command, this.level));
    this.append({ type: 'ChangeKinds', from: now.generation, step });
    const { next, generation } = this.running.now.find('volume') ?? {};
    if (next === undefined) return this;
    return this.change({ type: 'SettleKind', kind: 'volume', generation, refused: null });
  }

  /** Starts a node from a snapshot of the current state. */
  restart(read = async (from) => this.entries.slice(from - 1, from + 1)) {
    const kinds = new KnownKinds();
    kinds.learn(this.system.state()!);
    const logged: string[] = [];
    const logger = Object.fromEntries(
      ['debug', 'info', 'warn'].map((level) => [level, () => logged.push(level)]),
    );
    const source = { log: { read: (_partition, from) => read(from) } };
    const tracer = new FieldHistoryTracer(kinds, this, source, null as never, logger as never);
    return { kinds, tracer, logged };
  }

  private append(command): void {
    const data = encodeJsonLogEntry(
      'system',
      { time: 1, monotonic: 0, level: this.level } as never,
      command,
    );
    const entry = { index: this.entries.length + 1, term: 1, kind: 'command', data };
    this.entries.push(entry);
    expect(this.system.apply(entry as never, undefined)).toMatchObject({ accepted: true });
  }
}

const convert = (kinds: KnownKinds, stored) =>
  convertPastRecord(kinds.presented.registry.kind('volume')!.declaration, stored);

const afterUnrelatedDrop = () =>
  new SystemLog().apply({ gb: optional }).apply({ gb: optional, tier }).apply({ tier }, ['gb']);

describe('the field history of a kind that changed at level 5', () => {
  it('is known at once to a node that has seen every declaration', () => {
    expect(convert(afterUnrelatedDrop().running, { gb: 2 }).unknown).toEqual([]);
  });

  it('is replayed by a node that starts from a snapshot, which notifies its listeners', async () => {
    const { kinds, tracer } = afterUnrelatedDrop().restart();
    let notifications = 0;
    kinds.onChange(() => (notifications += 1));
    expect(convert(kinds, { gb: 2 }).unknown).toEqual(['tier']);
    await Promise.all([tracer.trace(), tracer.trace()]);
    expect(convert(kinds, { gb: 2 }).unknown).toEqual([]);
    expect(notifications).toBe(1);
  });

  it('equals the history that level 6 stores, and never reaches the log', () => {
    const [derived, stored] = [5, 6].map((level) =>
      Object.assign(new SystemLog(), { level })
        .apply(pair)
        .apply({ mb, n: optional }, ['gb'])
        .apply({ mb }, ['gb', 'n']),
    );
    expect(derived.running.presented.applied).toEqual(stored.running.now.applied);
    expect(derived.system.state()!.kinds.applied[0]).not.toHaveProperty('fieldHistory');
    expect(stored.running.presented).toBe(stored.running.now);
  });

  it('has the end of a pair whose older field was dropped at level 6', async () => {
    const log = new SystemLog().apply(pair).apply({ gb: optional, mb });
    log.level = 6;
    const { kinds, tracer } = log.apply({ mb }, ['gb']).restart();
    await tracer.trace();
    expect(convert(kinds, { gb: 2 }).data).toEqual({ gb: 2, mb: 2048 });
  });

  it('begins again when the kind is removed and created again', async () => {
    const log = new SystemLog().apply(pair).apply({ mb }, ['gb']);
    log.change({ type: 'RemoveKind', kind: 'volume', withRecords: false });
    const { kinds, tracer } = log.apply({ mb }).apply({ mb, tier }).restart();
    await tracer.trace();
    expect(kinds.traced.historyOf('volume')).toEqual([]);
  });

  it('stays unknown if the start of the log is missing, which is reported once', async () => {
    const log = new SystemLog().apply(pair).apply({ gb: optional, mb });
    const { kinds, tracer, logged } = log.restart(async () => null as never);
    log.running.onChange(() => kinds.learn(log.system.state()!));
    log.apply({ mb }, ['gb']);
    await Promise.all([tracer.trace(), tracer.trace()]);
    expect(convert(kinds, { gb: 2 }).unknown).toEqual(['mb']);
    expect(logged).toEqual(['info']);
  });

  it('is completed when the peer that has the entries answers', async () => {
    const log = afterUnrelatedDrop();
    let isReachable = false;
    const { kinds, tracer } = log.restart(async (from) => {
      if (from > 2 && !isReachable) throw new MetadError('NO_LEADER', 'n2 does not answer');
      return log.entries.slice(from - 1, from);
    });
    await tracer.trace();
    expect(convert(kinds, { gb: 2 }).unknown).toEqual(['tier']);
    isReachable = true;
    await tracer.trace();
    expect(convert(kinds, { gb: 2 }).unknown).toEqual([]);
  });

  it('is discarded when a node skips declarations, and then replayed', async () => {
    const log = new SystemLog().apply({ gb: optional });
    const { kinds, tracer } = log.restart();
    kinds.learn(log.apply(pair).apply({ mb }, ['gb']).system.state()!);
    expect(convert(kinds, { gb: 2 }).unknown).toEqual(['mb']);
    await tracer.trace();
    expect(convert(kinds, { gb: 2 }).data).toEqual({ gb: 2, mb: 2048 });
  });

  it('is discarded rather than cut between the end of a pair and the drop', () => {
    const log = new SystemLog().apply(pair).apply({ gb: optional, mb }).apply({ mb }, ['gb']);
    for (let at = 0; at < FIELD_HISTORY_LIMITS.changesMax; at += 1)
      log.apply({ mb, [`f${at}`]: optional }, ['gb']);
    expect(convert(log.running, { gb: 2 }).unknown).toContain('mb');
  });
});

describe('the default history of a kind that changed at level 9', () => {
  const price = (value) => ({ price: { type: 'integer', default: value } });
  const changedAt = (level) =>
    Object.assign(new SystemLog(), { level }).apply({}).apply(price(1)).apply(price(5));
  const historyOf = (kinds: KnownKinds) => kinds.presented.find('volume')!.defaultHistory;
  const COMPLETE = { isComplete: true, replaced: [{ path: 'fields.price', value: 1 }] };

  it('equals the history that level 10 stores, which needs no log', () => {
    expect(historyOf(changedAt(9).running)).toEqual(COMPLETE);
    expect(historyOf(changedAt(10).restart().kinds)).toEqual(COMPLETE);
  });

  it('is unknown until it has been replayed, and precedes what level 10 has stored', async () => {
    const log = changedAt(9);
    expect(historyOf(log.restart().kinds)).toEqual({ isComplete: false, replaced: [] });
    log.level = 10;
    const { kinds, tracer } = log.apply(price(7)).restart();
    expect(historyOf(kinds)).toMatchObject({ isComplete: false, replaced: [{ value: 5 }] });
    await tracer.trace();
    expect(historyOf(kinds)).toEqual(COMPLETE);
  });
});
