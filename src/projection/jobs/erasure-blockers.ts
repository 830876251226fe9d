import type { PartitionId } from '@metad/foundation';
import { listVersionsBehind } from '../erasure/stored-versions.js';
import type { ProjectionJobDependencies } from './jobs-ports.js';

/**
 * Describes the idle jobs and stopped projections that keep an erasure from completing. Tables that
 * are catching up do not count. Neither do history tables, which are erased in place.
 */
export async function findErasureBlockers(ports: ProjectionJobDependencies): Promise<string[]> {
  const { database, incarnation, processor } = ports;
  const { rows } = await database.run<{
    partition: PartitionId;
    kind: string | null;
    index: number;
  }>({
    text: `SELECT partition, kind, max(index)::float8 AS index FROM erasure__log
      WHERE incarnation = $1 GROUP BY partition, kind`,
    values: [incarnation],
  });
  const blockers = new Set<string>();
  for (const erasure of rows) {
    const behind = await listVersionsBehind(database, incarnation, erasure);
    for (const { projection, state, history, job } of behind) {
      const held = ports.definitions().find(({ name }) => name === projection)?.handler.kind;
      if (history !== null || (held && erasure.kind && held !== erasure.kind)) continue;
      const name = ports.publicName?.(projection) ?? projection;
      const fault = processor.versions.find((live) => live.name === projection)?.fault;
      if (state === 'live' && fault) blockers.add(`projection ${name} is stopped (${fault.kind})`);
      else if (job && job.state !== 'running')
        blockers.add(`job ${job.id} of ${name} is ${job.state}; complete or cancel it`);
    }
  }
  return [...blockers];
}
