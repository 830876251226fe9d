import { describe, expect, it } from '@jest/globals';
import type { AppliedEntry, RecordChange } from '@metad/eventsourcing';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { WatchMessageEncoder, type EncodedChange } from '@metad/reads';
import { FakeWatchLog } from './testing/fake-watch-log.js';

const one = asPartitionId(1);
const limits = { textsMax: 8, bytesMax: 40_000 };

/** Sets up a message encoder over a log in which one record changes repeatedly. */
async function messagesOver(changes: number, valueBytes: number) {
  const log = new FakeWatchLog(1);
  const note = 'x'.repeat(valueBytes);
  for (let at = 0; at < changes; at += 1) log.append(1, { key: 'a', value: { note } });
  const entries = await log.read(one, asLogIndex(0), changes);
  const messages = new WatchMessageEncoder(log, limits);
  const keptText = (at: number): EncodedChange => {
    const entry = entries[at] as AppliedEntry;
    return messages.cachedText(entry, entry.changes[0] as RecordChange);
  };
  const make = (at: number): EncodedChange => {
    const text = keptText(at);
    messages.changes(entries[at], [text], { kind: null, tests: null }, at);
    return text;
  };
  const texts = entries.map((_, at) => make(at));
  return { texts, messages, make, isKept: (at: number) => texts[at] === keptText(at) };
}

describe('the cache of encoded changes for lagging watchers', () => {
  it('keeps the newest changes up to its count limit', async () => {
    const { isKept } = await messagesOver(20, 1);
    expect(isKept(19)).toBe(true);
    expect(isKept(12)).toBe(true);
    expect(isKept(11)).toBe(false);
  });

  it('counts both the encoded change and the sent message against its byte limit', async () => {
    const { texts, isKept } = await messagesOver(7, 3_000);
    const kept = texts.filter((_, at) => at >= 5);
    const bytes = kept.reduce(
      (sum, { bytes, sent }) => sum + bytes.length + (sent?.bytes.length ?? 0),
      0,
    );
    expect(bytes).toBeGreaterThan(30_000);
    expect(bytes).toBeLessThan(limits.bytesMax);
    expect(isKept(6)).toBe(true);
    expect(isKept(5)).toBe(true);
    expect(isKept(4)).toBe(false);
  });

  it('does not keep a change that alone exceeds the byte limit', async () => {
    const { isKept } = await messagesOver(2, 30_000);
    expect(isKept(1)).toBe(false);
  });

  it('is cleared, with its byte count, when no watcher lags', async () => {
    const { messages, isKept, make } = await messagesOver(7, 3_000);
    messages.clearCache();
    expect(isKept(6)).toBe(false);
    const [first, second] = [make(0), make(1)];
    expect(make(0)).toBe(first);
    expect(make(1)).toBe(second);
  });
});
