import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { nodeReportSchema } from '@metad/contract/node-report';
import { findHandlerWarnings } from '@metad/diagnosis/health/handler-problems.js';
import { sampleNodeReport } from '@metad/diagnosis/testing/sample-report.js';
import { LostEventCounter, lossWarningMs } from '../events/lost-event-counter.js';
import { LostEventStore } from './lost-event-store.js';

let now, dataDir, warn;
const clock = { now: () => now, monotonic: () => now, after: () => () => undefined };

beforeEach(() => {
  now = Date.parse('2027-01-01T10:00:00Z');
  dataDir = mkdtempSync(join(tmpdir(), 'metad-lost-events-'));
  warn = jest.fn();
});
afterEach(() => rmSync(dataDir, { recursive: true, force: true }));

function start() {
  const counter = new LostEventCounter(clock);
  const store = new LostEventStore(counter, { exist: true }, { dataDir }, clock, { warn });
  store.onApplicationBootstrap();
  return { counter, stop: () => store.onModuleDestroy() };
}

function warningsOf(counter) {
  const sample = sampleNodeReport('n1');
  const facts = { ...sample.facts, handlerLosses: counter.recent() };
  return findHandlerWarnings([nodeReportSchema.parse({ ...sample, facts })]);
}

describe('the warning of lost events', () => {
  it('lasts until an hour after the latest loss', () => {
    const { counter } = start();
    counter.countSkipped('trimmed', 5);
    now += lossWarningMs - 1_000;
    counter.countSkipped('no_cursor', 1);
    now += lossWarningMs - 1;
    expect(warningsOf(counter)).toEqual([
      "n1: the event handlers skipped 6 log entries between 2027-01-01T10:00:00Z and 2027-01-01T10:59:59Z (see the node's log)",
    ]);
    now += 1;
    expect(warningsOf(counter)).toEqual([]);
    counter.countSkipped('trimmed', 1);
    expect(warningsOf(counter)).toEqual([expect.stringContaining('skipped 1 log entry at')]);
    expect(counter.skippedEntries).toEqual({ trimmed: 6, no_cursor: 1 });
  });

  it('fits into the report, however many handlers an earlier process has named, and however long', () => {
    const { counter } = start();
    const lossOf = (at) => ({
      handler: `H${at}${'x'.repeat(500)}`,
      count: 1,
      firstAt: now,
      lastAt: now + at,
    });
    counter.restore(Array.from({ length: 40 }, (_, at) => lossOf(at)));
    expect(warningsOf(counter)).toHaveLength(16);
    expect(warningsOf(counter)[0]).toMatch(/H39x.* lost 1 event at/);
  });

  it('survives a restart, but not beyond its hour', async () => {
    const first = start();
    first.counter.countSkipped('trimmed', 1);
    await first.stop();
    const { counter } = start();
    counter.countSkipped('trimmed', 1);
    expect(warningsOf(counter)).toEqual([expect.stringContaining('skipped 2 log entries')]);
    now += lossWarningMs;
    expect(warningsOf(start().counter)).toEqual([]);
  });

  it('needs no file while nothing is lost', async () => {
    await start().stop();
    expect([readdirSync(dataDir), warn.mock.calls]).toEqual([[], []]);
  });

  it('works although its file is damaged or cannot be written', async () => {
    writeFileSync(join(dataDir, 'lost-events.json'), '{"format":1,"losses":[{');
    mkdirSync(join(dataDir, 'lost-events.json.tmp'));
    const { counter, stop } = start();
    counter.countSkipped('trimmed', 1);
    await stop();
    expect(warningsOf(counter)).toHaveLength(1);
    expect(warn.mock.calls.map(([, message]) => message)).toEqual([
      expect.stringContaining('unreadable'),
      expect.stringContaining('cannot write'),
    ]);
  });
});
