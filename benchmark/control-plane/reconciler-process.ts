/** Entry point of a reconciler that makes its initial pass, prints a `Pass` as JSON, and exits. */
import assert from 'node:assert/strict';
import { MetadClient } from '@metad/client';
import { declarations } from '../peers/metad/records.js';

export interface Pass {
  readonly calls: number;
  readonly seconds: number;
  /** The growth of the heap from before the start until after the pass, without garbage. */
  readonly heapBytes: number;
  readonly peakResidentBytes: number;
}

function liveHeapBytes(): number {
  assert(globalThis.gc, 'this process needs --expose-gc');
  globalThis.gc();
  return process.memoryUsage().heapUsed;
}

const [servers = '', namespace = ''] = process.argv.slice(2);
const metad = await MetadClient.connect({ servers, namespace });
const heapBefore = liveHeapBytes();
const startedAt = performance.now();
let calls = 0;
const reconciler = metad.reconcile(
  declarations.workload,
  { name: 'bench', concurrency: 256 },
  {
    async reconcile({ data }) {
      calls += 1;
      return { status: { node: data.node } };
    },
  },
);
await reconciler.idle();
const pass: Pass = {
  calls,
  seconds: (performance.now() - startedAt) / 1_000,
  heapBytes: liveHeapBytes() - heapBefore,
  peakResidentBytes: process.resourceUsage().maxRSS * 1_024,
};
await reconciler.close();
await metad.close();
console.log(JSON.stringify(pass));
