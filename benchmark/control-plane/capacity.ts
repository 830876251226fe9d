import assert from 'node:assert/strict';
import { MetadClient } from '@metad/client';
import { measureAlternating, medianThroughputRatio } from '../load/rounds.js';
import { ensureFolder, type SystemUnderTest } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { declarations } from '../peers/metad/records.js';
import { startMetad } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import { PLAN, readRecords, startFilledLoad } from './load.js';

const FULL = { records: 10_000, parents: 1_000, rounds: 5, seconds: 2, warmupSeconds: 0.5 };
const QUICK = { records: 200, parents: 20, rounds: 1, seconds: 0.3, warmupSeconds: 0 };
/** The capacity of each parent, which the load cannot exhaust. */
const cpu = 1e12;

/** Compares puts that change their parent's remainder with plain puts to the same keys. */
export async function capacity(options: VersusOptions): Promise<FigureReport> {
  const { records, parents, ...timing } = options.quick ? QUICK : FULL;
  const rounds = options.rounds ?? timing.rounds;
  const layouts = Object.entries({ 'many-parents': parents, 'one-parent': 1 });
  const servers = await startMetad({ ...options, directory: ensureFolder(options, 'metad') });
  const metad = await MetadClient.connect({
    servers: servers.natsUrl,
    namespace: 'bench',
    timeoutMs: 60_000,
  });
  const sides: SystemUnderTest[] = [];
  try {
    for (const written of [declarations.allowance, declarations.reservation]) {
      await metad.admin('kind.apply', { written });
    }
    for (const [namespace, tenants] of layouts) {
      const allowances = metad.in(namespace).kind(declarations.allowance);
      await Promise.all(
        Array.from({ length: tenants }, (_, at) => allowances.put({ tenantId: `t${at}`, cpu })),
      );
      for (const kind of ['item', 'reservation'] as const) {
        const settings = { kind, namespace, tenants, records };
        sides.push(await startFilledLoad(servers, options.directory, settings));
      }
    }
    await servers.settled?.();
    const load = { name: 'commands@256', plan: { ...PLAN, operation: 'put', records } as const };
    const measured = await measureAlternating(sides, load, { ...timing, rounds, repeatsMax: 0 });
    for (const [label, { failed, firstError }] of measured) {
      assert(failed === 0, `${label}: ${failed} commands failed: ${firstError}`);
    }
    for (const [namespace, tenants] of layouts) {
      await checkRemainders(metad.in(namespace), tenants, records);
    }
    const rows = layouts.flatMap(([layout]) => {
      const plain = measured.get(`item-${layout}`);
      const reserving = measured.get(`reservation-${layout}`);
      return [
        { name: `plain puts, ${layout}`, unit: 'commands/s', value: plain?.perSecond ?? 0 },
        { name: `reservations, ${layout}`, unit: 'commands/s', value: reserving?.perSecond ?? 0 },
        {
          name: `relative rate, ${layout}`,
          unit: 'ratio',
          value: medianThroughputRatio(reserving, plain),
        },
      ];
    });
    const note = `${records} records, medians of ${rounds} rounds; ${servers.version}`;
    return { what: 'capacity', machine: describeMachine(), note, rows };
  } finally {
    await Promise.all([metad.close(), ...sides.map((side) => side.stop())]);
    await servers.stop();
  }
}

async function checkRemainders(
  metad: MetadClient,
  parents: number,
  children: number,
): Promise<void> {
  const used = new Map<string, number>();
  for (const { data } of await readRecords(metad.kind(declarations.reservation), children)) {
    used.set(data.tenantId, (used.get(data.tenantId) ?? 0) + data.cpu);
  }
  for (const { id, data } of await readRecords(metad.kind(declarations.allowance), parents)) {
    const expected = cpu - (used.get(id) ?? 0);
    assert(data.freeCpu === expected, `${id} has ${data.freeCpu} free instead of ${expected}`);
  }
}
