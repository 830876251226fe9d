import { describe, expect, it } from '@jest/globals';
import { asCumulativeLeaderTimeMs, asLogIndex, asLogTime } from '@metad/foundation';
import fc from 'fast-check';
import { DEFAULT_STATE_MACHINE_SETTINGS, type StateMachineSettings } from '../machine-settings.js';
import type { CommandOutcome } from '../outcome.js';
import { commandIdTimestamp } from './command-id.js';
import type { DeduplicationEntry } from './deduplication-row-store.js';
import { DeduplicationTable, type DeduplicationSnapshot } from './deduplication-table.js';

const idOf = (n: number): string => {
  // To stress the hash table, many ids share three of four words or differ in a single bit.
  const text = n.toString(16).padStart(12, '0');
  return `0199d3a0-0000-7000-8000-${text}`;
};

const outcomeAt = (n: number, time: number): CommandOutcome =>
  n % 3 === 0
    ? {
        accepted: false,
        index: asLogIndex(n),
        time: asLogTime(time),
        record: null,
        rejection: { code: 'RULE_VIOLATED', rule: `rule-${n % 5}`, message: `no ${n}` },
      }
    : {
        accepted: true,
        changed: n % 2 === 0,
        version: n,
        index: asLogIndex(n),
        record: null,
        fence: n % 4 === 0 ? asLogIndex(n) : null,
        time: asLogTime(time),
        events: [{ type: 'Happened', data: { n } }],
      };

const commandAt = (n: number, time: number): DeduplicationEntry => ({
  commandId: idOf(n),
  high: n | 0,
  low: ~n,
  bytes: 100 + n,
  outcome: outcomeAt(n, time),
});

const settingsOf = (some: Partial<StateMachineSettings>): StateMachineSettings => ({
  ...DEFAULT_STATE_MACHINE_SETTINGS,
  ...some,
});

interface Sent {
  readonly command: DeduplicationEntry;
  readonly namespace: string;
  full: boolean;
}

const NAMESPACES = ['prod', 'test', 'tool'];

/** A simple reference model of the deduplication table, with a queue for each namespace. */
class Model {
  commands: Sent[] = [];

  forget(now: number, settings: StateMachineSettings): void {
    const { deduplicationWindowMs, commandsRememberedMax } = settings;
    this.commands = this.commands.filter(
      ({ command }) => command.outcome.time + deduplicationWindowMs > now,
    );
    while (this.commands.length > commandsRememberedMax) {
      this.commands.splice(this.commands.indexOf(this.oldestOfMost(this.commands, () => 1)), 1);
    }
    for (;;) {
      const full = this.commands.filter((each) => each.full);
      if (full.length <= settings.outcomesInFullMax) break;
      this.oldestOfMost(full, () => 1).full = false;
    }
    for (;;) {
      const full = this.commands.filter((each) => each.full);
      if (sumOf(full, bytesOf) <= settings.outcomeBytesMax) break;
      this.oldestOfMost(full, bytesOf).full = false;
    }
  }

  private oldestOfMost(among: readonly Sent[], measure: (sent: Sent) => number): Sent {
    const own = NAMESPACES.map((name) => among.filter(({ namespace }) => namespace === name));
    const most = Math.max(...own.map((each) => sumOf(each, measure)));
    return own.find((each) => sumOf(each, measure) === most)?.[0] as Sent;
  }
}

const bytesOf = ({ command }: Sent): number => command.bytes;
const sumOf = (sent: readonly Sent[], measure: (sent: Sent) => number): number =>
  sent.reduce((sum, each) => sum + measure(each), 0);

function sameAs(model: Model, table: DeduplicationTable, ids: number): void {
  expect(table.size).toBe(model.commands.length);
  for (let n = 0; n < ids; n += 1) {
    const wanted = model.commands.find(({ command }) => command.commandId === idOf(n));
    for (const namespace of NAMESPACES) {
      const found = table.find(idOf(n), namespace);
      if (wanted?.namespace !== namespace) expect(found).toBeNull();
      else if (wanted.full) expect(found).toEqual(wanted.command);
      else expect(found).toMatchObject({ ...briefOf(wanted.command), bytes: 0 });
    }
  }
}

function briefOf({ commandId, high, low, outcome }: DeduplicationEntry): object {
  const { index, time, record } = outcome;
  if (outcome.accepted) {
    return { commandId, high, low, outcome: { ...outcome, events: [], record } };
  }
  const { code, rule } = outcome.rejection;
  return {
    commandId,
    high,
    low,
    outcome: { accepted: false, index, time, rejection: { code, rule } },
  };
}

describe('the deduplication table', () => {
  it('matches a simple list with the same limits, also after a snapshot is restored', () => {
    const step = fc.record({
      advance: fc.nat(40),
      count: fc.nat(12),
      image: fc.boolean(),
      namespace: fc.constantFrom(...NAMESPACES),
    });
    const limits = fc.record({
      deduplicationWindowMs: fc.integer({ min: 50, max: 400 }),
      commandsRememberedMax: fc.integer({ min: 1, max: 60 }),
      outcomesInFullMax: fc.nat(30),
      outcomeBytesMax: fc.nat(4_000),
    });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), limits, fc.integer(), (...drawn) => {
        const [steps, some, seed] = drawn;
        const settings = settingsOf(some);
        const model = new Model();
        let table = new DeduplicationTable(seed);
        for (const namespace of NAMESPACES) table.forgotten.numberOf(namespace);
        let now = 1;
        let n = 0;
        for (const { advance, count, image, namespace } of steps) {
          now += advance;
          for (let added = 0; added < count; added += 1, n += 1) {
            table.add(commandAt(n, now), namespace, asCumulativeLeaderTimeMs(now), true);
            model.commands.push({ command: commandAt(n, now), namespace, full: true });
          }
          table.evict(asCumulativeLeaderTimeMs(now), settings, true);
          model.forget(now, settings);
          if (image) table = copyOf(table, seed + 1);
        }
        sameAs(model, table, n);
      }),
      { numRuns: 60 },
    );
  });

  it('finds every command while it grows and wraps around, even with a snapshot pinned', () => {
    const table = new DeduplicationTable(3);
    const settings = settingsOf({ commandsRememberedMax: 3_000, outcomesInFullMax: 300 });
    const held: { image: DeduplicationSnapshot; from: number; count: number }[] = [];
    for (let n = 0; n < 12_000; n += 1) {
      table.add(commandAt(n, n + 1), 'prod', asCumulativeLeaderTimeMs(n + 1), true);
      table.evict(asCumulativeLeaderTimeMs(n + 1), settings, true);
      if (n % 1_700 === 1_699) held.push({ image: table.image(), from: n + 1, count: table.size });
    }
    expect(table.size).toBe(3_000);
    for (let n = 8_990; n < 12_000; n += 1) {
      const found = table.find(idOf(n), 'prod');
      if (n < 9_000) expect(found).toBeNull();
      else expect(found?.outcome.index).toBe(n);
    }
    for (const { image, from, count } of held) {
      const copy = new DeduplicationTable(5);
      copy.forgotten.numberOf('prod');
      restore(copy, image);
      for (const queue of image) queue.release();
      expect(copy.size).toBe(count);
      for (let n = from - count; n < from; n += 97) {
        expect(copy.find(idOf(n), 'prod')).toMatchObject({ commandId: idOf(n), high: n | 0 });
      }
      expect(copy.find(idOf(from - 1), 'prod')).toEqual(commandAt(from - 1, from));
    }
  });

  it('scopes command ids to their namespace', () => {
    const table = new DeduplicationTable(7);
    table.add(commandAt(1, 5), 'prod', asCumulativeLeaderTimeMs(5), true);
    table.add(commandAt(1, 6), 'test', asCumulativeLeaderTimeMs(6), true);
    expect(table.find(idOf(1), 'prod')?.outcome.time).toBe(5);
    expect(table.find(idOf(1), 'test')?.outcome.time).toBe(6);
    expect(table.find(idOf(1), 'tool')).toBeNull();
  });

  it('evicts expired commands in batches after a day has passed', () => {
    const table = new DeduplicationTable(7);
    const settings = settingsOf({ deduplicationWindowMs: 100 });
    for (let n = 0; n < 25_000; n += 1)
      table.add(commandAt(n, 5), 'prod', asCumulativeLeaderTimeMs(5), true);
    const sizes = [1, 2, 3].map(() => {
      table.evict(asCumulativeLeaderTimeMs(500), settings, true);
      return table.size;
    });
    expect(sizes).toEqual([15_000, 5_000, 0]);
  });

  it('finds commands that were added while all namespaces shared one queue', () => {
    const table = new DeduplicationTable(7);
    table.add(commandAt(1, 5), 'test', asCumulativeLeaderTimeMs(5), false);
    expect(table.find(idOf(1), 'test')).toEqual(commandAt(1, 5));
    expect(table.find(idOf(1), 'prod')).toBeNull();
    expect(table.find(idOf(1), null)).toEqual(commandAt(1, 5));
  });

  it('returns brief outcomes to namespaces that share a number', () => {
    const table = new DeduplicationTable(7);
    for (let at = 0; at < 4_096; at += 1) table.forgotten.numberOf(`n${at}`);
    table.add(commandAt(1, 5), 'late', asCumulativeLeaderTimeMs(5), true);
    expect(table.find(idOf(1), 'n1')).toBeNull();
    expect(table.find(idOf(1), 'other')).toMatchObject({ bytes: 0, outcome: { brief: true } });
  });

  it('ignores the case of a command id', () => {
    const table = new DeduplicationTable(7);
    const commandId = 'ABCDEF01-2345-7678-9ABC-DEF012345678';
    table.add({ ...commandAt(1, 5), commandId }, 'prod', asCumulativeLeaderTimeMs(5), true);
    expect(table.find('abcdef01-2345-7678-9abc-def012345678', 'prod')?.outcome.index).toBe(1);
  });

  it('throws for an id that is not a UUID', () => {
    const table = new DeduplicationTable(7);
    expect(() => table.find('not-a-uuid', 'prod')).toThrow(/UUID/);
    expect(() => table.find('0199d3a0-0000-7000-8000-00000000000g', 'prod')).toThrow(/UUID/);
  });

  it('reads the timestamp of a UUIDv7, and none from other versions', () => {
    const at = Date.UTC(2026, 10, 25);
    const head = at.toString(16).padStart(12, '0');
    expect(commandIdTimestamp(`${head.slice(0, 8)}-${head.slice(8)}-7abc-8000-000000000000`)).toBe(
      at,
    );
    expect(
      commandIdTimestamp(`${head.slice(0, 8)}-${head.slice(8)}-4abc-8000-000000000000`),
    ).toBeNull();
  });
});

/** Copies the table through a snapshot. Other snapshots may be pinned at the same time. */
function copyOf(table: DeduplicationTable, seed: number): DeduplicationTable {
  const copy = new DeduplicationTable(seed);
  const image = table.image();
  copy.forgotten.restore(table.forgotten.image());
  restore(copy, image);
  for (const queue of image) queue.release();
  return copy;
}

function restore(into: DeduplicationTable, image: DeduplicationSnapshot): void {
  for (const [account, { reasons, rows, outcomes, full }] of image.entries()) {
    const queue = into.queueOf(account);
    queue.restoreReasons(reasons);
    for (const some of rows()) queue.restoreRows(some);
    const text = Buffer.concat([...outcomes()]).toString('utf8');
    const lines = text.split('\n').slice(0, -1);
    expect(lines).toHaveLength(full);
    queue.restoreOutcomes(lines);
  }
}
