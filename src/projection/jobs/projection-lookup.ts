import { MetadError } from '@metad/contract';
import { delay } from '@metad/foundation';
import {
  liveProjectionVersions,
  type ProjectionDefinition,
  type ProjectionVersion,
} from '@metad/projection';
import type { ProjectionJobDependencies } from './jobs-ports.js';

/** Maximum time for which a request waits until this node has opened a projection's live tables. */
const openWaitMsMax = 2_000;
const openPollIntervalMs = 100;

/** Finds a projection's definition, and the live tables that this node has opened for it. */
export class ProjectionLookup {
  constructor(
    private readonly ports: Pick<
      ProjectionJobDependencies,
      'definitions' | 'processor' | 'database' | 'clock'
    >,
  ) {}

  /** Throws NOT_FOUND. */
  requireDefinition(projection: string): ProjectionDefinition {
    const definitions = this.ports.definitions();
    const found = definitions.find(({ name }) => name === projection);
    if (found) return found;
    const known = definitions.map(({ name }) => name);
    throw new MetadError('NOT_FOUND', `no projection ${projection.slice(0, 64)}`, { known });
  }

  findLive(projection: string): ProjectionVersion | undefined {
    return this.ports.processor.versions.find(({ name }) => name === projection);
  }

  /** Throws NOT_FOUND. */
  requireLive(projection: string): ProjectionVersion {
    const found = this.findLive(projection);
    if (!found) throw new MetadError('NOT_FOUND', `no projection ${projection.slice(0, 64)}`);
    return found;
  }

  /**
   * Waits until this node has opened a projection's live tables, if there are any. Those of an applied
   * kind are opened in the background, and a job would mistake the kind for one without tables.
   */
  async waitForOpenTables(projection: string, turn: () => Promise<void>): Promise<void> {
    while (!this.findLive(projection)) {
      // If the database is unreachable, the next round tries again.
      const live = await liveProjectionVersions(this.ports.database).catch(() => null);
      if (live?.has(projection) === false) return;
      await turn();
      await delay(this.ports.clock, openPollIntervalMs);
    }
  }

  /** Like `waitForOpenTables`, but throws RESTORING after `openWaitMsMax`. */
  requireOpenTables(projection: string): Promise<void> {
    const deadline = this.ports.clock.monotonic() + openWaitMsMax;
    return this.waitForOpenTables(projection, async () => {
      if (this.ports.clock.monotonic() < deadline) return;
      const message = `this node has not opened the tables of ${projection} yet`;
      throw new MetadError('RESTORING', message, { retryAfterMs: 1_000 });
    });
  }
}
