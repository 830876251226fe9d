import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { currentBuild } from '../../test/cluster/process/release-builds.js';
import { measureAlternating, median, medianThroughputRatio } from '../load/rounds.js';
import type { Measured, RoundOptions } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { declarations, type BenchKind } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { assertPackagesInstalled, deployedNode } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const FULL = {
  records: 10_000,
  rounds: { rounds: 6, seconds: 2.5, warmupSeconds: 0.5, repeatsMax: 0 },
  roundsBesideLargeValues: 4,
  rotations: [25_000, 50_000, 100_000],
};
const QUICK: typeof FULL = {
  records: 200,
  rounds: { rounds: 1, seconds: 0.5, warmupSeconds: 0, repeatsMax: 0 },
  roundsBesideLargeValues: 1,
  rotations: [500, 1_000, 2_000],
};

const closedLoop = (outstanding: number) => ({ kind: 'closed', outstanding }) as const;
const SMALL_PUTS = { operation: 'put', arrival: closedLoop(256), valueBytes: 32 } as const;
/** A sealed text is a third longer than its value, so a record of 64 KiB cannot hold a much larger secret. */
const LARGE_PUTS = {
  operation: 'put',
  arrival: closedLoop(8),
  valueBytes: 48_000,
  records: 64,
} as const;

/**
 * Measures what secret fields cost their own kind and other kinds, and the time of a rotation.
 *
 * Three nodes without tables receive 256 outstanding puts of 32 bytes, in alternating rounds. Then
 * 16 plain puts are outstanding while another namespace writes values of 48,000 bytes. A rotation
 * is timed from the start of `metactl`.
 */
export async function secrets(options: VersusOptions): Promise<FigureReport> {
  await assertPackagesInstalled(['nats-server']);
  const { records, rounds, roundsBesideLargeValues, rotations } = options.quick ? QUICK : FULL;
  const keyFile = join(options.directory, 'field-keys');
  appendKey(keyFile);
  const started: SystemUnderTest[] = [];
  const startCluster = async (label: string, place: number, environment = {}) => {
    const side = await SystemUnderTest.start(label, options.directory, (directory) =>
      startMetad({ ...options, projections: false, kind: 'note', place, environment, directory }),
    );
    started.push(side);
    return side;
  };
  /** Starts another load process for a running cluster. */
  const startLoad = async (servers: MetadServers, kind: BenchKind, namespace: string) => {
    const address = {
      ...servers.address,
      settings: { ...servers.address.settings, kind, namespace },
    };
    const side = await SystemUnderTest.start(
      `${kind}-${namespace}`,
      options.directory,
      async () => ({
        ...servers,
        address,
        stop: async () => undefined,
      }),
    );
    started.unshift(side);
    return side;
  };
  try {
    const plain = await startCluster('with-keys', 0, { METAD_FIELD_KEYS_FILE: keyFile });
    const { servers } = plain;
    const applied = await servers.admin('n1', 'kind', 'apply', {
      written: declarations.credential,
    });
    assert(!('error' in (applied as object)), `kind.apply failed: ${JSON.stringify(applied)}`);
    const secret = await startLoad(servers, 'credential', 'bench');
    const withoutKeys = await startCluster('without-keys', 1);
    const rows = await compareRates({ secret, plain, withoutKeys }, records, rounds);
    started.splice(started.indexOf(withoutKeys), 1);
    await withoutKeys.kill();
    for (const count of rotations) {
      await secret.run({
        ...SMALL_PUTS,
        operation: 'insert',
        records: count,
        seconds: 0,
        warmupSeconds: 0,
      });
      appendKey(keyFile);
      rows.push(...(await timeRotation(options, servers, count)));
    }
    const neighbours = {
      secrets: await startLoad(servers, 'credential', 'large'),
      texts: await startLoad(servers, 'note', 'large'),
    };
    const fewerRounds = { ...rounds, rounds: roundsBesideLargeValues };
    rows.push(...(await compareNeighbours(plain, neighbours, records, fewerRounds)));
    const note = `three nodes without tables, ${records} records; medians of alternating rounds`;
    return { what: 'secrets', machine: describeMachine(), note, rows };
  } finally {
    for (const side of started) await side.stop();
  }
}

export const appendKey = (file: string): void =>
  appendFileSync(file, `${randomBytes(32).toString('base64')}\n`, { mode: 0o600 });

const rounded = (value: number): number => Math.round(value * 100) / 100;

async function compareRates(
  sides: Readonly<Record<'secret' | 'plain' | 'withoutKeys', SystemUnderTest>>,
  records: number,
  rounds: RoundOptions,
): Promise<Figure[]> {
  const plan = { ...SMALL_PUTS, records };
  // The plain kind is in the middle, so that each ratio compares adjacent measurements.
  const order = [sides.secret, sides.plain, sides.withoutKeys];
  for (const side of order) {
    await side.run({ ...plan, operation: 'insert', seconds: 0, warmupSeconds: 0 });
    await side.run({ ...plan, seconds: rounds.seconds, warmupSeconds: 0 });
  }
  // The cluster with keys has served two loads, so the other one needs a second warm-up.
  await sides.withoutKeys.run({ ...plan, seconds: 2 * rounds.seconds, warmupSeconds: 0 });
  const measured = await measureAlternating(order, { name: 'commands@256', plan }, rounds);
  const [secret, plain, withoutKeys] = order.map(({ label }) => {
    const result = measured.get(label) as Measured;
    assert(result.failed === 0, `${result.failed} puts of ${label} failed: ${result.firstError}`);
    return result;
  }) as [Measured, Measured, Measured];
  return [
    { name: 'plain puts', unit: 'commands/s', value: plain.perSecond },
    { name: 'secret puts', unit: 'commands/s', value: secret.perSecond },
    { name: 'secret, of plain', unit: 'ratio', value: medianThroughputRatio(secret, plain) },
    { name: 'plain puts without keys', unit: 'commands/s', value: withoutKeys.perSecond },
    {
      name: 'with keys, of without',
      unit: 'ratio',
      value: medianThroughputRatio(plain, withoutKeys),
    },
  ];
}

/** Measures a plain kind while another namespace writes large secrets or large plain texts. */
async function compareNeighbours(
  plain: SystemUnderTest,
  neighbours: Readonly<Record<'secrets' | 'texts', SystemUnderTest>>,
  records: number,
  { rounds, seconds, warmupSeconds }: RoundOptions,
): Promise<Figure[]> {
  const turns: Record<'secrets' | 'texts', { rate: number; p99: number; largeRate: number }[]> = {
    secrets: [],
    texts: [],
  };
  const names = ['secrets', 'texts'] as const;
  for (let round = 0; round < rounds; round += 1) {
    for (const name of round % 2 === 0 ? names : names.toReversed()) {
      const [small, large] = await Promise.all([
        plain.run({ ...SMALL_PUTS, arrival: closedLoop(16), records, seconds, warmupSeconds }),
        neighbours[name].run({ ...LARGE_PUTS, seconds, warmupSeconds }),
      ]);
      assert(small.failed === 0, `small puts failed beside ${name}: ${small.firstError}`);
      assert(large.completed > 0, `no large put of ${name} has succeeded: ${large.firstError}`);
      turns[name].push({
        rate: small.perSecond,
        p99: small.latency.p99,
        largeRate: large.perSecond,
      });
    }
  }
  const ratios = turns.secrets.map(({ rate }, round) => rate / (turns.texts[round]?.rate ?? 0));
  return [
    ...names.flatMap((name) => {
      const of = (field: 'rate' | 'p99' | 'largeRate'): number =>
        median(turns[name].map((turn) => turn[field]));
      return [
        { name: `beside large ${name}`, unit: 'commands/s', value: Math.round(of('rate')) },
        { name: `beside large ${name}: p99`, unit: 'ms', value: rounded(of('p99') / 1_000) },
        { name: `puts of large ${name}`, unit: 'commands/s', value: Math.round(of('largeRate')) },
      ];
    }),
    { name: 'beside secrets, of beside texts', unit: 'ratio', value: rounded(median(ratios)) },
  ];
}

/** Throws unless metactl has rotated every record. */
export async function timeRotation(
  options: VersusOptions,
  servers: MetadServers,
  records: number,
): Promise<Figure[]> {
  const { binary = await deployedNode() } = options;
  const args = [currentBuild.metactl, 'secret', 'rotate', '-o', 'json'];
  const startedAt = performance.now();
  const { stdout } = await promisify(execFile)(binary, args, {
    env: { ...process.env, NATS_URL: servers.natsUrl },
  });
  const seconds = (performance.now() - startedAt) / 1_000;
  assert.equal((JSON.parse(stdout) as { rotated: number }).rotated, records);
  return [{ name: `rotation of ${records} records`, unit: 's', value: rounded(seconds) }];
}
