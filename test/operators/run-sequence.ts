import { appendFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Bank } from './bank.js';
import { Deployment } from './deployment.js';
import { findHealthFaults } from './invariants.js';
import { Model } from './model.js';
import { parseSequence, type StepCall } from './sequence.js';
import type { World } from './step.js';
import { setUpCapacity } from './steps/capacity.js';
import { setUpHosting } from './steps/hosting.js';
import { applyKind } from './steps/records.js';
import { setUpVolumes } from './steps/volume-writes.js';

interface RunOptions {
  /** The script that the nodes run. */
  readonly program: string;
  /** The time after which a step counts as hung. */
  readonly stepMsMax: number;
  readonly isVerbose: boolean;
  readonly isGathered: boolean;
}

/**
 * Runs a sequence and a final check on a new cluster of one node. After a failure, it keeps the
 * logs, the backups and the database, and throws an error that says how to repeat the sequence.
 */
export async function runSequence(sequence: string, options: RunOptions): Promise<void> {
  const calls = parseSequence(sequence.endsWith('check') ? sequence : `${sequence} check`);
  const folder = await mkdtemp(join(tmpdir(), 'metad-operators-'));
  const deployment = await Deployment.open(folder, options.program, options.isGathered);
  const world = { deployment, model: new Model(), bank: new Bank(deployment) };

  const log = (text: string): void => {
    const line = `${new Date().toISOString()} ${text}\n`;
    appendFileSync(join(folder, 'steps.log'), line);
    if (options.isVerbose) process.stderr.write(line);
  };
  const perform = async (title: string, work: () => Promise<unknown>): Promise<void> => {
    log(`${title} begins`);
    await withTimeLimit(options.stepMsMax, work()).catch(({ message }: Error) => {
      throw new Error(`${title} failed: ${message}`);
    });
    log(`${title} has ended`);
  };

  try {
    await perform('the setup', async () => {
      await deployment.startFounder(deployment.newName('n'));
      await setUpCapacity(world);
      await setUpVolumes(world);
      await setUpHosting(world);
      await world.bank.open();
      await applyKind(world, []);
      await deployment.settled();
    });
    await schedule(calls, ({ word, step, argument }, at) =>
      perform(`step ${at + 1} (${word})`, () => step.run(world, argument)),
    );
  } catch (cause) {
    const report = await describeFailure(world, sequence, cause as Error);
    await writeFile(join(folder, 'failure.txt'), `${report}\n`);
    throw new Error(report, { cause });
  } finally {
    await deployment.close();
  }
  await rm(folder, { recursive: true });
}

/** Starts the calls in order, each as soon as its lane is free. Rejects at the first failure. */
export async function schedule(
  calls: readonly StepCall[],
  run: (call: StepCall, at: number) => Promise<void>,
): Promise<void> {
  const running = new Map<StepCall, Promise<unknown>>();
  for (const [at, call] of calls.entries()) {
    const mustPrecede = ({ isBackground, step: { lane } }: StepCall): boolean =>
      !isBackground || lane === call.step.lane || [lane, call.step.lane].includes('all');
    while ([...running.keys()].some(mustPrecede)) await Promise.race(running.values());
    const ended = run(call, at).then(() => running.delete(call));
    running.set(call, ended);
  }
  await Promise.all(running.values());
}

async function describeFailure(world: World, sequence: string, error: Error): Promise<string> {
  const { waits, folder } = world.deployment;
  const waiting = [...waits].map(({ what, obstacle }) => `Waiting until ${what}: ${obstacle}`);
  const health = await withTimeLimit(60_000, findHealthFaults(world)).then(
    (faults) => faults.join('; ') || 'ok, despite this failure',
    String,
  );
  return [
    error.message,
    ...waiting,
    `metactl check health: ${health}`,
    `The logs are in ${folder}. To repeat the sequence:`,
    `npm run test:operators -- --sequence '${sequence}'`,
  ].join('\n');
}

function withTimeLimit<T>(ms: number, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout;
  const expiry = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no result after ${ms / 1_000} s`)), ms);
  });
  return Promise.race([work, expiry]).finally(() => clearTimeout(timer));
}
