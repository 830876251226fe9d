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
  it('lasts until an hour after the latest loss of each handler', () => {
    const { counter } = start();
    counter.countFailure('Mail', 'error');
    counter.countSkipped('trimmed', 5);
    now += lossWarningMs - 1_000;
    counter.countFailure('Mail', 'timeout');
    const mail =
      "n1: the event handler Mail lost 2 events between 2027-01-01T10:00:00Z and 2027-01-01T10:59:59Z (see the node's log)";
    expect(warningsOf(counter)).toEqual([
      mail,
      "n1: the event handlers skipped 5 log entries at 2027-01-01T10:00:00Z (see the node's log)",
    ]);
    now += lossWarningMs - 1;
    expect(warningsOf(counter)).toEqual([mail]);
    now += 1;
    expect(warningsOf(counter)).toEqual([]);
    counter.countFailure('Mail', 'error');
    expect(warningsOf(counter)).toEqual([expect.stringContaining('lost 1 event at')]);
    expect(counter.failedEvents.get('Mail')).toEqual({ error: 2, timeout: 1 });
  });

  it('fits into the report, however many handlers fail and however long their names are', () => {
    const { counter } = start();
    for (let at = 0; at < 40; at += 1, now += 1)
      counter.countFailure(`H${at}${'x'.repeat(500)}`, 'error');
    expect(warningsOf(counter)).toHaveLength(16);
    expect(warningsOf(counter)[0]).toContain('H39x');
  });

  it('survives a restart, but not beyond its hour', async () => {
    const first = start();
    first.counter.countFailure('Mail', 'error');
    await first.stop();
    const { counter } = start();
    counter.countFailure('Mail', 'error');
    expect(warningsOf(counter)).toEqual([expect.stringContaining('lost 2 events')]);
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
    counter.countFailure('Mail', 'error');
    await stop();
    expect(warningsOf(counter)).toHaveLength(1);
    expect(warn.mock.calls.map(([, message]) => message)).toEqual([
      expect.stringContaining('unreadable'),
      expect.stringContaining('cannot write'),
    ]);
  });
});
