import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import {
  AppliedLog,
  appendWorkload,
  partitionsUpTo,
} from '../../test/fixtures/projection/applied-log.js';
import { ReplayedLog } from '../../test/fixtures/projection/replayed-log.js';
import type { Logger } from '../common/logger.js';
import { WatchHub, WatchMessageEncoder, type LogReader } from '@metad/reads';
import { LocalEntrySource } from '../events/local-entry-source.js';
import { replayMetrics } from '../events/replay-metrics.js';
import { MetricsRegistry } from '../telemetry/metrics-registry.js';
import { FakeWatchLog } from './testing/fake-watch-log.js';

const one = asPartitionId(1);
const writer: LogReader = { readerType: 'tables' };

/** Returns a source that keeps only 10 entries unless a reader needs more. */
function createSource() {
  const log = new AppliedLog(partitionsUpTo(1));
  appendWorkload(log, 5, 400);
  const replayed = new ReplayedLog(log);
  const clock = { now: 0 };
  const entrySource = new LocalEntrySource(
    { ...replayed.ports(), monotonic: () => clock.now },
    { entriesMax: 1_000, bytesMax: 1e9, entriesMin: 10 },
  );
  const apply = async (count: number) => {
    for (let left = count; left > 0; left -= 1) {
      entrySource.applied(log.entryAt(one, asLogIndex(entrySource.head(one) + 1)));
    }
    await new Promise(setImmediate);
  };
  return { source: entrySource, replayed, clock, apply };
}

describe("the table writer's entries stay in memory", () => {
  it('while an idle watch dispatcher passes the same position', async () => {
    const { source, replayed, apply } = createSource();
    const partitions = new FakeWatchLog(1);
    const messages = new WatchMessageEncoder(partitions);
    const local = Object.assign(source, { isLocal: () => true });
    new WatchHub(local, partitions, messages, {} as Logger).start();
    source.keepAfter(one, asLogIndex(0), writer);
    for (let after = 0; after < 300; after += 60) {
      await apply(5);
      await apply(55);
      expect(await source.read(one, asLogIndex(after), 60, writer)).toHaveLength(60);
      source.keepAfter(one, asLogIndex(after + 60), writer);
    }
    expect(replayed.machines).toBe(0);
  });

  it('when it consumes only part of what it has read', async () => {
    const { source, replayed, apply } = createSource();
    source.keepAfter(one, asLogIndex(0), writer);
    await apply(300);
    await source.read(one, asLogIndex(0), 300, writer);
    await source.read(one, asLogIndex(20), 300, writer);
    expect(replayed.machines).toBe(0);
  });

  it('when many watchers come and go', async () => {
    const { source, apply } = createSource();
    await apply(5);
    source.keepAfter(one, asLogIndex(5), writer);
    const watchers = Array.from({ length: 40 }, (): LogReader => ({ readerType: 'watch' }));
    for (const watcher of watchers) await source.read(one, asLogIndex(1), 1, watcher);
    for (const watcher of watchers) source.release(watcher);
    await apply(100);
    expect(source.isReplayed(one, asLogIndex(5))).toBe(false);
    expect(source.isReplayed(one, asLogIndex(4))).toBe(true);
  });

  it('after an hour without changes, until it has made no progress for a minute', async () => {
    const { source, clock, apply } = createSource();
    source.keepAfter(one, asLogIndex(0), writer);
    clock.now += 3_600_000;
    await apply(100);
    expect(source.isReplayed(one, asLogIndex(0))).toBe(false);
    clock.now += 61_000;
    await apply(1);
    expect(source.isReplayed(one, asLogIndex(0))).toBe(true);
  });
});

describe('many watchers that have fallen behind together', () => {
  it('catch up one after another without a replay', async () => {
    const { source, replayed, apply } = createSource();
    const watchers = Array.from({ length: 100 }, (): LogReader => ({ readerType: 'watch' }));
    for (const [at, watcher] of watchers.entries()) source.keepAfter(one, asLogIndex(at), watcher);
    await apply(200);
    for (const [at, watcher] of watchers.entries()) {
      await source.read(one, asLogIndex(at), 200, watcher);
      source.release(watcher);
      await apply(1);
    }
    expect(replayed.machines).toBe(0);
    expect(source.isReplayed(one, asLogIndex(99))).toBe(true);
  });
});

describe('metad_replays_total', () => {
  it('counts a replay once, under the type of the reader that started it', async () => {
    const { source, apply } = createSource();
    const metrics = new MetricsRegistry({ node: 'n1', cluster: 'test' });
    metrics.expose(replayMetrics(source.replays));
    await apply(300);
    await source.read(one, asLogIndex(0), 50, writer);
    await source.read(one, asLogIndex(50), 50, writer);
    const text = await metrics.registry.getSingleMetricAsString('metad_replays_total');
    expect(text).toMatch(/^metad_replays_total\{reader="tables",.*\} 1$/m);
    expect(text).toMatch(/^metad_replays_total\{reader="watch",.*\} 0$/m);
  });
});
