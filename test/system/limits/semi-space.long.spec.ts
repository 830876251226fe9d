import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { NODE_PROCESS_V8_FLAGS } from '../../../tools/dev-cluster/launcher/node-process.js';

const MIB = 1_024 ** 2;
const built = new URL('../../../dist/src/limits/memory/', import.meta.url).href;

/** Allocates objects that survive a collection, and returns the resulting sizes in MiB. */
async function sizesUnderLoad(flags: string[], memoryLimitMib: number) {
  const program = `
    import { getHeapSpaceStatistics } from 'node:v8';
    import { keepSemiSpaceSmall, fitSemiSpaceTo, heapLimit } from '${built}semi-space.js';
    keepSemiSpaceSmall();
    fitSemiSpaceTo(${memoryLimitMib * MIB});
    const kept = [];
    let largest = 0;
    for (let round = 0; round < 30; round += 1) {
      for (let at = 0; at < 200_000; at += 1) kept[at] = { at, list: [round] };
      const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
      largest = Math.max(largest, young.space_size / 2);
    }
    console.log(JSON.stringify({ semiSpace: largest / ${MIB}, heapLimit: heapLimit() / ${MIB} }));`;
  const common = ['--max-old-space-size=512', '--no-allocation-site-pretenuring'];
  const args = [...flags, ...common, '--input-type=module', '-e', program];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args);
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

it('the semi-space grows with a memory limit of 2 GiB', async () => {
  expect(await sizesUnderLoad(NODE_PROCESS_V8_FLAGS, 2_048)).toMatchObject({ semiSpace: 64 });
});

it('with less memory, the sizes are those of a process whose semi-space cannot be large', async () => {
  const expected = { semiSpace: 16, heapLimit: 512 + 3 * 16 };
  expect(await sizesUnderLoad(NODE_PROCESS_V8_FLAGS, 2_047)).toEqual(expected);
  expect(await sizesUnderLoad(['--max-semi-space-size=16'], 2_047)).toEqual(expected);
});

it.each([2_047, 2_048])('the growth of a worker thread is known with %i MiB', async (limitMib) => {
  const load = `
    const kept = [];
    let largest = 0;
    for (let round = 0; round < 30; round += 1) {
      for (let at = 0; at < 200_000; at += 1) kept[at] = { at, list: [round] };
      const young = require('v8').getHeapSpaceStatistics().find((one) => one.space_name === 'new_space');
      largest = Math.max(largest, young.space_size / 2);
    }
    // A semi-space grows by doubling, but its reported size can include a few more pages.
    require('worker_threads').parentPort.postMessage(3 * 2 ** Math.round(Math.log2(largest)));`;
  const program = `
    import { once } from 'node:events';
    import { Worker } from 'node:worker_threads';
    import { keepSemiSpaceSmall, fitSemiSpaceTo, youngGenerationGrowth } from '${built}semi-space.js';
    keepSemiSpaceSmall();
    fitSemiSpaceTo(${limitMib * MIB});
    const resourceLimits = { maxYoungGenerationSizeMb: 48 };
    const worker = new Worker(${JSON.stringify(load)}, { eval: true, execArgv: [], resourceLimits });
    const [bytes] = await once(worker, 'message');
    console.log(String((bytes - youngGenerationGrowth(${limitMib * MIB})) / ${MIB}));`;
  const flags = [...NODE_PROCESS_V8_FLAGS, '--no-allocation-site-pretenuring'];
  const args = [...flags, '--input-type=module', '-e', program];
  expect(await promisify(execFile)(process.execPath, args)).toEqual({ stdout: '48\n', stderr: '' });
});

describe('a worker thread keeps the size of its young generation', () => {
  /** Returns the size in MiB before the samples and after them. */
  async function sizesAround(samples: number[], flags: string[], collector = {}) {
    const program = `
      import { once } from 'node:events';
      import { Worker } from 'node:worker_threads';
      import { GarbageCollector } from '${built}garbage-collector.js';
      import { IdleHeapShrinker } from '${built}idle-heap-shrinker.js';
      const report = "require('worker_threads').parentPort.postMessage(require('v8').getHeapStatistics())";
      const resourceLimits = { maxOldGenerationSizeMb: 100, maxYoungGenerationSizeMb: 48 };
      const youngMib = async () => {
        const worker = new Worker(report, { eval: true, execArgv: [], resourceLimits });
        return (await once(worker, 'message'))[0].heap_size_limit / ${MIB} - 100;
      };
      const before = await youngMib();
      const shrinker = new IdleHeapShrinker(new GarbageCollector(${JSON.stringify(collector)}));
      for (const sample of ${JSON.stringify(samples)}) shrinker.sample(sample);
      console.log(JSON.stringify([before, await youngMib()]));`;
    const args = [...flags, '--input-type=module', '-e', program];
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env: {} });
    expect(stderr).toBe('');
    return JSON.parse(stdout);
  }
  const idle = [0, 0, 0, 0, 0];

  it('if it starts after an idle period', async () => {
    expect(await sizesAround([...idle, 1], [])).toEqual([48, 48]);
    expect(await sizesAround([...idle, 1], NODE_PROCESS_V8_FLAGS)).toEqual([192, 192]);
  });

  it('if an application starts it while the node is idle', async () => {
    expect(await sizesAround(idle, [], { mayStartWorkers: true })).toEqual([48, 48]);
  });
});

// V8 reduces its heap unasked after 100 s, so the limit of the process must stay below that.
it('V8 shrinks the heap of an idle process whose timers keep allocating', async () => {
  const program = `
    import { setTimeout as sleep } from 'node:timers/promises';
    import { getHeapStatistics } from 'node:v8';
    import { GarbageCollector } from '${built}garbage-collector.js';
    import { IdleHeapShrinker } from '${built}idle-heap-shrinker.js';
    const residentMib = () => getHeapStatistics().total_physical_size / 1_024 ** 2;
    const kept = [];
    const allocate = (count) => {
      for (let at = 0; at < count; at += 1) kept.push({ at, list: [at] });
    };
    while (residentMib() < 300) allocate(100_000);
    const shrinker = new IdleHeapShrinker(new GarbageCollector());
    while (residentMib() > 64) {
      kept.length = 0;
      allocate(20_000);
      shrinker.sample(0);
      await sleep(100);
    }
    console.log('shrunk');`;
  const flags = [...NODE_PROCESS_V8_FLAGS, '--no-allocation-site-pretenuring'];
  const args = [...flags, '--input-type=module', '-e', program];
  const output = await promisify(execFile)(process.execPath, args, { timeout: 80_000 });
  expect(output).toEqual({ stdout: 'shrunk\n', stderr: '' });
}, 90_000);
