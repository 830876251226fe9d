import { isMainThread, parentPort } from 'node:worker_threads';
import { invariant } from '@metad/foundation';
import { replayLog } from '../node/replay-log.js';
import type { StateMachine, StateMachineFactory } from '../node/state-machine-port.js';
import { realFileSystem } from '../storage/disk/real-file-system.js';
import { readEntriesAtLocations } from '../storage/wal/partition/entry-locations.js';
import { readSnapshot } from '../storage/snapshots/snapshot-file.js';
import type { ReplayThreadReply, ReplayThreadRequest } from './replay-messages.js';

/**
 * Entry point of the worker thread that `ReplayThread` starts. For each request, it replays one
 * partition's log and sends back the resulting snapshot.
 */
export function serveLogReplayRequests(machineOf: StateMachineFactory): void {
  const port = parentPort;
  invariant(!isMainThread && port !== null, 'replays run in a worker thread');
  const answer = (reply: ReplayThreadReply): void => {
    port.postMessage(reply, reply.kind === 'piece' ? [reply.bytes.buffer as ArrayBuffer] : []);
  };
  port.on('message', (request: ReplayThreadRequest) => {
    const machine = machineOf(request.partition);
    replayRequest(request, machine)
      .then(() => sendSnapshot(machine, answer))
      .catch((error: unknown) => answer({ kind: 'failed', reason: String(error) }));
  });
}

/**
 * Loads the request's snapshot, if any, into the state machine, and then applies the following log
 * entries up to index `to`.
 */
async function replayRequest(
  { partition, to, snapshot, places }: ReplayThreadRequest,
  machine: StateMachine,
): Promise<void> {
  await replayLog(machine, {
    snapshot: snapshot && {
      meta: snapshot.meta,
      chunks: readSnapshot(realFileSystem, {
        path: snapshot.path,
        partition,
        index: snapshot.meta.index,
      }),
    },
    read: () => readEntriesAtLocations(places, realFileSystem),
    through: to,
  });
}

async function sendSnapshot(
  machine: StateMachine,
  answer: (reply: ReplayThreadReply) => void,
): Promise<void> {
  const snapshot = machine.capture();
  try {
    // Copy each chunk, because it may be a view of the state machine's memory.
    for await (const chunk of snapshot.chunks()) {
      answer({ kind: 'piece', bytes: new Uint8Array(chunk) });
    }
  } finally {
    snapshot.release();
  }
  answer({ kind: 'done' });
}
