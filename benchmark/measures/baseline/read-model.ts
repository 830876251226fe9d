import assert from 'node:assert/strict';
import { forEachConcurrently } from '../../../tools/demo/control-plane.js';
import { assign, startBill, withBillServers, type RunningBill } from '../../customers/bill.js';
import type { VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { rounded, summarize } from './summary.js';

const customers = 200;
const resourcesPerCustomer = 50;
const outstanding = 256;

/**
 * Compares the rebuilds of a read model over all namespaces by the clients of both builds, on the nodes of
 * this build. The baseline's model is never isolated.
 */
export function compareModelRebuilds(builds: Builds, options: VersusOptions): Promise<string[]> {
  const events = options.quick ? 10_000 : 100_000;
  const { rounds = options.quick ? 3 : 15 } = options;
  return withBillServers(options, async (servers) => {
    await forEachConcurrently(Array.from({ length: events }).keys(), outstanding, async (at) => {
      const resource = Math.floor(at / customers) % resourcesPerCustomer;
      await assign(servers.metad, `c${at % customers}`, resource);
    });
    const ways = [
      { name: 'baseline', build: builds.baseline, isolate: false },
      { name: 'plain', build: builds.current, isolate: false },
      { name: 'isolated', build: builds.current, isolate: true },
    ];
    const bills: { name: string; bill: RunningBill; rates: number[] }[] = [];
    try {
      for (const { name, build, isolate } of ways) {
        const bill = await startBill(build, servers, { schemaPrefix: `${name}_`, isolate });
        bills.push({ name, bill, rates: [] });
        assert.equal(await bill.countEvents(), events);
      }
      // The first build has warmed each model up.
      for (let round = 1; round <= rounds; round += 1) {
        for (const { name, bill, rates } of round % 2 === 0 ? bills : bills.toReversed()) {
          const startedAt = performance.now();
          assert.equal((await bill.handle.rebuild()).differingRows, 0);
          const rate = (events * 1_000) / (performance.now() - startedAt);
          console.log(`  ${name} round ${round}: ${rounded(rate)} events per second`);
          rates.push(rate);
        }
      }
    } finally {
      await Promise.all(bills.map(({ bill }) => bill.close()));
    }
    const [baseline, ...others] = bills;
    return others.map(({ name, rates }) =>
      summarize(
        {
          name: `rebuild of the ${name} read model`,
          quantity: 'throughput',
          unit: 'events per second',
        },
        rates.map((current, at) => ({ current, baseline: baseline?.rates[at] ?? NaN })),
      ),
    );
  });
}
