import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { nodeReportSchema } from '@metad/contract/node-report';
import { LostEventStore } from '../../src/application/lost-event-store.js';
import { LostEventCounter } from '../../src/events/lost-event-counter.js';
import { readGoldenJson } from './released-files.js';

const dataDir = mkdtempSync(join(tmpdir(), 'metad-losses-'));
const path = join(dataDir, 'lost-events.json');
afterAll(() => rmSync(dataDir, { recursive: true }));

const facts = nodeReportSchema.shape.facts.pick({
  handlerLosses: true,
  handlersLackDatabase: true,
});
const job = nodeReportSchema.shape.jobs.element.pick({ lostIndexes: true, lostIndexCount: true });

function start() {
  const clock = { now: () => 1_000 };
  const counter = new LostEventCounter(clock);
  const store = new LostEventStore(counter, { exist: false }, { dataDir }, clock, console);
  store.onApplicationBootstrap();
  return { counter, store };
}

it('keeps the file of lost events, and the lost events and indexes in a report', async () => {
  const { counter, store } = start();
  counter.restore([{ handler: 'Mail', count: 1, firstAt: 1_000, lastAt: 1_000 }]);
  counter.countSkipped('trimmed', 5);
  await store.onModuleDestroy();
  const current = {
    file: readFileSync(path, 'utf8'),
    facts: { handlerLosses: counter.recent(), handlersLackDatabase: true },
    job: { lostIndexes: [{ name: 'a', statement: 'b', cause: 'c' }], lostIndexCount: 7 },
  };
  const golden = await readGoldenJson('reported-losses', 9, () => current);
  expect(current).toEqual(golden);
  expect([facts.parse(golden.facts), job.parse(golden.job)]).toEqual([golden.facts, golden.job]);
  writeFileSync(path, golden.file);
  expect(start().counter.recent()).toEqual(golden.facts.handlerLosses);
});
