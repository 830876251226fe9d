// A worker process for the coordination tests. The worker competes for shards, an election and two
// locks, registers itself as a service instance, and prints one JSON line for each observation.
// SIGTERM closes the client gracefully. `journal.ts` describes the lines.
import { writeSync } from 'node:fs';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '../../../../dist/libs/client/src/index.js';

const SAMPLE_MS = 10;
/** Time for which a handler keeps running after its signal aborts, as if it flushed its state. */
const CLEANUP_MS = 30;
/** Time for which a worker holds the lock `contended` before it releases the lock again. */
const TURN_MS = 100;

const { servers, subjectPrefix, namespace, instance, ttlMs } = JSON.parse(process.argv[2]);

/** Returns milliseconds of the monotonic clock that all processes of the machine share. */
const now = () => Number(process.hrtime.bigint() / 1_000n) / 1_000;
const print = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);
const onError = (error) => writeSync(2, `${instance}: ${error?.stack ?? error}\n`);

const signals = new Map();
let holdsCount = 0;

// The time is read before the signals, so a signal that is listed was live at that time or later,
// even if the process is suspended between the two reads.
function sample() {
  const at = now();
  const holds = [...signals].filter(([, signal]) => !signal.aborted).map(([hold]) => hold);
  if (holds.length > 0) print({ type: 'live', at, holds });
}

/** Records a hold from now until `work` has finished. */
async function record(resource, { fence, signal }, work) {
  const hold = holdsCount++;
  print({ type: 'start', at: now(), hold, resource, fence });
  signals.set(hold, signal);
  sample();
  await work(signal);
  sample();
  signals.delete(hold);
  print({ type: 'end', at: now(), hold });
}

async function untilAborted(signal) {
  if (!signal.aborted) await once(signal, 'abort');
  await sleep(CLEANUP_MS);
}

const client = await MetadClient.connect({
  servers,
  subjectPrefix,
  namespace,
  waitForConnection: false,
});
const stopping = new AbortController();

/** Acquires a lock, runs `work` and releases the lock, until the worker stops. */
async function lockRepeatedly(name, work) {
  while (!stopping.signal.aborted) {
    try {
      const lock = await client.lock(name, { ttlMs, owner: instance, signal: stopping.signal });
      await record(`lock:${name}`, lock, () =>
        work(AbortSignal.any([lock.signal, stopping.signal])),
      );
      await lock.release();
    } catch (error) {
      if (!stopping.signal.aborted) onError(error);
      await sleep(TURN_MS);
    }
  }
}

/** Registers the instance. The first registration fails if the cluster is unavailable for long. */
async function register() {
  const address = { address: '127.0.0.1', port: 8443 };
  while (!stopping.signal.aborted) {
    try {
      return await client.register({
        service: 'api',
        instanceId: instance,
        ...address,
        ttlMs,
        onError,
      });
    } catch (error) {
      onError(error);
      await sleep(TURN_MS);
    }
  }
}

setInterval(sample, SAMPLE_MS).unref();
client.shards({ map: 'orders', service: 'workers', instance, ttlMs, onError }, (claim) =>
  record(`shard:${claim.shard.shardId}`, claim, untilAborted),
);
client.elect('scheduler', { ttlMs, owner: instance, onError }, (term) =>
  record('election:scheduler', term, untilAborted),
);
const loops = [
  lockRepeatedly('kept', untilAborted),
  lockRepeatedly('contended', () => sleep(TURN_MS)),
  register(),
];

await once(process, 'SIGTERM');
stopping.abort();
await Promise.all(loops);
await client.close();
