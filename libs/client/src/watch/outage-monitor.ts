import { MetadError, type ProbeReply } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { rejectOnAbort, waitOrAbort } from '../call/abort.js';
import { Outage } from './outage.js';

export interface OutageMonitorDependencies {
  readonly clock: Clock;
  readonly intervalMs: number;
  /** Sends a request on a watch subject of all namespaces. */
  send(request: object): Promise<object>;
  /** Returns true if the consumer's watches are live. A probe costs every leader a round trip, so none is sent then. */
  isLive(): boolean;
  /** Called after every answered probe. */
  onProbed(outage: Outage, before: Outage): void;
}

/** Finds the unavailable partitions for a consumer of all namespaces, and notices their return. */
export class OutageMonitor {
  /** The result of the latest answered probe. */
  outage = Outage.NONE;

  constructor(private readonly dependencies: OutageMonitorDependencies) {}

  /** Resolves when the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { dependencies } = this;
    const { clock, intervalMs } = dependencies;
    try {
      // The first check comes early, because a consumer that starts during an outage serves nobody until then.
      for (let waitMs = intervalMs / 3; ; waitMs = intervalMs) {
        await waitOrAbort(clock, waitMs, signal);
        const before = this.outage;
        if (before.isEmpty && dependencies.isLive()) continue;
        const found = await rejectOnAbort(this.probe(), signal);
        if (found === null || signal.aborted) continue;
        this.outage = found;
        dependencies.onProbed(found, before);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Returns null if the probe fails, for example because no node answers. */
  private async probe(): Promise<Outage | null> {
    try {
      return Outage.from((await this.dependencies.send({ probe: true })) as ProbeReply);
    } catch (error) {
      if (error instanceof MetadError) return null;
      throw error;
    }
  }
}
