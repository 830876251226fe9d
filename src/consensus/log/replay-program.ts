import { randomInt } from 'node:crypto';
import { PartitionStateMachine } from '@metad/state-machine';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { serveLogReplayRequests } from '@metad/raft';

// Entry point of the worker thread that shares the Raft log replay with the main thread at startup.
// `open-raft.ts` starts the thread.
serveLogReplayRequests(
  (partition) =>
    new PartitionStateMachine({
      partition,
      registry: BUILT_IN_KINDS,
      sink: () => undefined,
      hashSeed: randomInt(0x7fff_ffff),
    }),
);
