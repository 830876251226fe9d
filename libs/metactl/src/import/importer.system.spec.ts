import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { parseImportLine } from './import-line.js';
import { addLineToImportInputHash } from './import-state.js';
import { Importer } from './importer.js';
import type { LineSender } from './line-sender.js';

const total = 3_000;

async function* lines() {
  for (let number = 1; number <= total; number += 1)
    yield parseImportLine(
      number,
      `{"command":"EvictTenant","data":{"tenantId":"t${number}"}}`,
      'prod',
    );
}

/** Answers one line per event loop iteration, and returns the sizes of the bursts of sent lines. */
async function burstsOf(concurrency: number | undefined): Promise<number[]> {
  const replies: ((outcome: string) => void)[] = [];
  const sender = { send: () => new Promise((resolve) => replies.push(resolve)) };
  const ignore = () => undefined;
  const events = { onRejected: ignore, onSkipped: ignore, onFailed: ignore, onProgress: ignore };
  const running = new Importer(
    sender as unknown as LineSender,
    new KindDeclarationResolver(async () => ({})),
    { concurrency, failFast: false, readRecord: async () => null },
    { ...events, onState: async () => undefined },
    null,
  ).run(lines());
  const bursts: number[] = [];
  for (let answered = 0; answered < total; answered += 1) {
    const before = replies.length;
    await nextTurn();
    if (replies.length > before) bursts.push(replies.length - before);
    replies[answered]?.('applied');
  }
  expect(await running).toMatchObject({ lines: total, counts: { applied: total }, finished: true });
  return bursts;
}

// The window follows the latency of lines, which must not depend on the machine.
beforeEach(() => void jest.spyOn(performance, 'now').mockReturnValue(0));
afterEach(() => void jest.restoreAllMocks());

describe('an import', () => {
  it('refills its window in bursts', async () => {
    expect((await burstsOf(undefined)).length).toBeLessThan(30);
  });

  it('keeps a fixed window full', async () => {
    expect(await burstsOf(200)).toEqual([200, ...Array<number>(total - 200).fill(1)]);
  });

  it('keeps the order between the lines of a condition and those of its target', async () => {
    const references = [{ kind: 'cell', by: ['cell'], whenSet: { open: { rule: 'target.open' } } }];
    const cell = { kind: 'cell', key: ['name'], fields: {}, commands: {} };
    const kinds = { cell, shop: { ...cell, kind: 'shop', references } };
    async function* records() {
      for (const [at, kind] of ['cell', 'shop', 'shop', 'cell'].entries())
        yield parseImportLine(at + 1, JSON.stringify({ kind, data: { name: `n${at}` } }), 'prod');
    }
    const running = new Set();
    const overlaps = [];
    const send = async ({ number }) => {
      overlaps.push([...running.add(number)]);
      await nextTurn();
      running.delete(number);
      return 'applied';
    };
    const events = { onProgress: () => undefined, onState: async () => undefined };
    await new Importer(
      { send },
      { find: async (name) => kinds[name] },
      { concurrency: 8 },
      events,
      null,
    ).run(records());
    expect(overlaps).toEqual([[1], [2], [2, 3], [4]]);
  });

  it('saves which lines may be in flight before it sends them', async () => {
    const states = [];
    const send = async ({ number }) => {
      expect(states.at(-1).uncertainThrough).toBeGreaterThanOrEqual(number);
      if (number === 10) throw new Error('no reply');
      return 'applied';
    };
    const ignore = () => undefined;
    const onState = async (state) => void states.push(state);
    const run = (resumeFrom) =>
      new Importer(
        { send },
        new KindDeclarationResolver(async () => ({})),
        { concurrency: 1 },
        { onProgress: ignore, onFailed: ignore, onState },
        resumeFrom,
      ).run(lines());
    await expect(run(null)).rejects.toThrow('no reply');
    const stopped = states.at(-1);
    expect(stopped).toMatchObject({ lines: 9, uncertainSince: expect.any(String) });
    expect(stopped.uncertainThrough).toBeLessThan(12);
    const earlier = { uncertainSince: new Date(0).toISOString(), uncertainThrough: 20 };
    await expect(run({ ...stopped, ...earlier })).rejects.toThrow('no reply');
    expect(states.at(-1)).toMatchObject(earlier);
  });

  it('hashes its input as earlier releases do', () => {
    expect(addLineToImportInputHash('a', 'Århus')).toBe(
      'fG2m8K3uysjIIrUpiQI_etvQjeAXHr3q3QY4qXdNXqk',
    );
  });
});
