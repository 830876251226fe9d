import type { SqlSession, SqlStatement } from '@metad/projection';
import type { SchemaNodeEntity } from './schema-node.entity.js';

/** A node whose statements take less time than this is never distant. */
const distantMsMin = 20;
/** A node is distant only if its statements take this many times as long as another node's. */
const distantFactor = 4;
/** The number of recent statements of which the fastest counts. They span about 25 seconds. */
const samplesMax = 120;
/** A round trip that was written this long before its node's heartbeat is not part of it. */
const measurementAgeMsMax = 500;

type Heartbeat = Pick<SchemaNodeEntity, 'node' | 'seenAt' | 'roundTripMs' | 'measuredAt'>;

const isMuchLonger = (ms: number, otherMs: number): boolean =>
  ms >= distantMsMin && ms >= otherMs * distantFactor;

/**
 * Tracks how far each node of a schema is from the database, so that a *distant* node can leave the
 * work that needs many round trips to a near one.
 *
 * A node times the statements of its heartbeat. Only the fastest recent one counts, because load and
 * waits for a connection lengthen the others. All nodes decide by the published times, so they agree
 * within one heartbeat. A node that has published none neither hands over work nor receives any.
 * A near node takes over only while it is in service and not slow, and its replicas are current.
 */
export class DatabaseDistances {
  private readonly samples: number[] = [];
  /** The published round trips in milliseconds, in the order of the nodes' names. */
  private published: ReadonlyMap<string, number> = new Map();

  constructor(private readonly now: () => number) {}

  /** Returns a session that times its statements. */
  timed(session: SqlSession): SqlSession {
    return {
      run: async <R extends object>(statement: SqlStatement) => {
        const startedAt = this.now();
        const result = await session.run<R>(statement);
        if (this.samples.push(this.now() - startedAt) > samplesMax) this.samples.shift();
        return result;
      },
    };
  }

  /**
   * Returns the round trip that this node publishes, after at least one timed statement. Returns null
   * if the node might receive work that it cannot do. `canTakeOver` is called only in that case.
   */
  roundTripToPublish(canTakeOver: () => boolean): number | null {
    const ownMs = Math.round(Math.min(...this.samples));
    const mayReceiveWork = [...this.published.values()].some((ms) => isMuchLonger(ms, ownMs));
    return mayReceiveWork && !canTakeOver() ? null : ownMs;
  }

  /** Takes the heartbeats of all members of the schema, including this node's. */
  update(heartbeats: readonly Heartbeat[]): void {
    const entries = heartbeats.flatMap(({ node, seenAt, roundTripMs, measuredAt }) => {
      // After a downgrade, the node's heartbeats leave its last round trip in place.
      const ageMs = seenAt.getTime() - (measuredAt?.getTime() ?? 0);
      return roundTripMs === null || ageMs > measurementAgeMsMax
        ? []
        : [[node, roundTripMs] as const];
    });
    this.published = new Map(entries.sort(([one], [other]) => (one < other ? -1 : 1)));
  }

  /** Returns a node's published round trip, or 0 if there is none. */
  roundTripOf(node: string): number {
    return this.published.get(node) ?? 0;
  }

  /**
   * Returns the candidate that takes over the work of a node with the round trip `ms`, or null if
   * that node is not distant. It is the first near node by name, because the nearest may change often.
   */
  findNearerNode(ms: number, isCandidate: (node: string) => boolean): string | null {
    if (ms < distantMsMin) return null;
    const candidates = [...this.published].filter(([node]) => isCandidate(node));
    const nearestMs = Math.min(...candidates.map(([, otherMs]) => otherMs));
    const found = candidates.find(
      ([, otherMs]) => isMuchLonger(ms, otherMs) && !isMuchLonger(otherMs, nearestMs),
    );
    return found?.[0] ?? null;
  }
}
