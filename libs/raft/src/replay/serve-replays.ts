import { isMainThread, parentPort } from 'node:worker_threads';
import { invariant } from '@metad/foundation';
import type { StateMachine, StateMachineFactory } from '../node/state-machine-port.js';
import { realFileSystem } from '../storage/disk/real-file-system.js';
import { readEntriesAtLocations } from '../storage/wal/partition/entry-locations.js';
import { readSnapshot } from '../storage/snapshots/snapshot-file.js';
import type { ReplayAnswer, ReplayRequest } from './replay-messages.js';

/** Runs in the worker of a `ReplayThread` and answers its requests. */
export function serveLogReplayRequests(machineOf: StateMachineFactory): void {
  const port = parentPort;
  invariant(!isMainThread && port !== null, 'replays run in a worker thread');
  const answer = (said: ReplayAnswer): void => {
    port.postMessage(said, said.kind === 'piece' ? [said.bytes.buffer as ArrayBuffer] : []);
  };
  port.on('message', (request: ReplayRequest) => {
    const machine = machineOf(request.partition);
    bringTo(request, machine)
      .then(() => sendImage(machine, answer))
      .catch((error: unknown) => answer({ kind: 'failed', reason: String(error) }));
  });
}

/** Restores the snapshot and applies the log up to `to`. */
async function bringTo(
  { partition, to, snapshot, places }: ReplayRequest,
  machine: StateMachine,
): Promise<void> {
  if (snapshot !== null) {
    const { path, meta } = snapshot;
    const name = { path, partition, index: meta.index };
    await machine.restore(meta, asynchronous(readSnapshot(realFileSystem, name)));
  }
  const from = machine.appliedIndex();
  for (const entries of readEntriesAtLocations(places, realFileSystem)) {
    for (const entry of entries) {
      if (entry.index > from && entry.index <= to) machine.apply(entry, undefined);
    }
  }
  invariant(
    machine.appliedIndex() === to,
    `the log of partition ${partition} must reach index ${to}`,
  );
}

async function sendImage(
  machine: StateMachine,
  answer: (said: ReplayAnswer) => void,
): Promise<void> {
  const image = machine.capture();
  try {
    // Copy each chunk, because it may be a view of the state machine's memory.
    for await (const chunk of image.chunks()) {
      answer({ kind: 'piece', bytes: new Uint8Array(chunk) });
    }
  } finally {
    image.release();
  }
  answer({ kind: 'done' });
}

async function* asynchronous(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
