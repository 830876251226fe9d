import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '@metad/foundation';
import type { Cluster } from '../topology/cluster.js';
import { CALL_TYPES, PlainCaller } from '../workload/plain-caller.js';
import { beginSilence, isOfZone, type Silence } from './silence.js';

const callEveryMs = 30;
const callMsMax = 2_000;
/** If one node of five still swallowed its share, so many calls would never succeed in a row. */
const successesMin = 75;
/** This limit only ends a run that hangs. The benchmark `silence` measures the time. */
const recoveryMsMax = 60_000;

/**
 * Injects one silence after another. Each lasts until the clients that reach the majority are served
 * again, and the next begins when that also holds without the fault. Returns the violations.
 */
export async function injectSilences(
  cluster: Cluster,
  silences: readonly Silence[],
  random: Random,
  say: (line: string) => void,
): Promise<string[]> {
  const callers = await Promise.all(cluster.brokers.map(({ url }) => PlainCaller.connect(url)));
  const violations: string[] = [];
  for (const silence of silences) {
    const at = random.below(cluster.nodes.length);
    const fault = `${silence} n${at + 1}`;
    const outside = callers.filter((_, broker) => !isOfZone(silence) || broker !== at);
    const end = beginSilence(cluster, silence, at);
    const startedAt = performance.now();
    // The first calls of a silence may succeed only because nobody has needed the node yet.
    const hasResumed = (await isServed(outside)) && (await isServed(outside));
    say(`${fault} for ${((performance.now() - startedAt) / 1_000).toFixed(1)}s`);
    end();
    if (!hasResumed) violations.push(`service did not resume during ${fault}`);
    if (!(await isServed(callers))) violations.push(`service did not resume after ${fault}`);
  }
  await Promise.all(callers.map((caller) => caller.close()));
  return [...violations, ...callers.flatMap((caller) => caller.violations)];
}

/** Sends commands, lookups and lists until enough of them have succeeded in a row. */
async function isServed(callers: readonly PlainCaller[]): Promise<boolean> {
  const results: (boolean | null)[] = [];
  const giveUpAt = performance.now() + recoveryMsMax;
  const hasStreak = (): boolean => {
    let streak = 0;
    return results.some((result) => (streak = result ? streak + 1 : 0) >= successesMin);
  };
  for (let number = 0; !hasStreak(); number += 1) {
    if (performance.now() > giveUpAt) return false;
    const caller = callers[Math.floor(number / CALL_TYPES.length) % callers.length];
    results.push(null);
    void caller
      .call(CALL_TYPES[number % CALL_TYPES.length], callMsMax)
      .then((result) => (results[number] = result));
    await sleep(callEveryMs);
  }
  return true;
}
