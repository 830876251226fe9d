import { randomInt } from 'node:crypto';
import { PartitionMachine } from '@metad/state-machine';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { serveLogReplayRequests } from '@metad/raft';

// Runs in the worker thread that replays half of the log when a node starts: see `open-raft.ts`.
serveLogReplayRequests(
  (partition) =>
    new PartitionMachine({
      partition,
      registry: BUILT_IN_KINDS,
      sink: () => undefined,
      hashSeed: randomInt(0x7fff_ffff),
    }),
);
