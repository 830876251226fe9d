import { asLogIndex, seededRandom } from '@metad/foundation';
import type { Random } from '@metad/foundation';
import { replayLog } from '../../../node/replay-log.js';
import type {
  BackgroundLogReplayer,
  PartitionLogReplayTask,
} from '../../../replay/replayer-port.js';
import type { NodeWriteAheadLog } from '../../../storage/log-port.js';
import type { SnapshotStore } from '../../../storage/snapshot-port.js';
import { NO_STATE_MACHINE_BUGS, KvStateMachine } from '../workload/kv-state-machine.js';
import type { SimulatedHost } from '../world/simulated-host.js';

const silent = { applied: () => undefined, restored: () => undefined };
const delayMsMax = 400;

/** Simulates log replay in a worker thread, with random delays and occasional failures. */
export class SimulatedLogReplayer implements BackgroundLogReplayer {
  private readonly random: Random;

  constructor(
    private readonly host: SimulatedHost,
    private readonly log: NodeWriteAheadLog,
    private readonly snapshots: SnapshotStore,
  ) {
    this.random = seededRandom(host.life);
  }

  share(
    found: Parameters<BackgroundLogReplayer['share']>[0],
  ): ReturnType<BackgroundLogReplayer['share']> {
    const backlogs = found.map(({ partition, snapshot, hardState: { commit } }) => {
      const to = commit - this.random.below(1 + commit - Math.min(commit, snapshot.index));
      return [partition, asLogIndex(to)] as const;
    });
    return new Map(backlogs.filter(() => this.random.below(4) > 0));
  }

  async replay({
    partition,
    from,
    to,
  }: PartitionLogReplayTask): Promise<AsyncIterable<Uint8Array>> {
    await new Promise<void>((resolve) => {
      this.host.later(this.random.below(delayMsMax), resolve);
    });
    if (this.random.below(4) === 0) throw new Error('the simulated replay thread has exited');
    const machine = new KvStateMachine(silent, NO_STATE_MACHINE_BUGS);
    const stored = from === 0 ? null : this.snapshots.newestUpTo(partition, from);
    await replayLog(machine, {
      snapshot: stored && {
        meta: stored.meta,
        chunks: this.snapshots.read(partition, stored.meta.index),
      },
      read: (first) => [
        this.log.partition(partition).entries(first, asLogIndex(to + 1), Infinity) ?? [],
      ],
      through: to,
    });
    return machine.capture().chunks();
  }

  close(): void {
    // Nothing needs closing, because pending replays end with the simulated process.
  }
}
