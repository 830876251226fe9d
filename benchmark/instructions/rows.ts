/**
 * Turns applied entries into the bytes that `pg` sends to PostgreSQL. One operation is one put of
 * the load `commands@256`, which replaces a row of `item` and appends one to `history`.
 */
import 'reflect-metadata';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { crc32 } from 'node:zlib';
import { EventBus } from '@nestjs/cqrs';
import { asLogIndex, asLogTime, asRaftTerm } from '@metad/foundation';
import { createAppliedKindProjectionClass, LockProjection } from '@metad/kinds/projections';
import { parseKindDeclaration } from '@metad/kinds/rules';
import {
  getProjectionDefinition,
  ProjectionVersion,
  type ProjectionDefinition,
} from '@metad/projection';
import { ProjectionCursor } from '../../libs/projection/src/checkpoint/checkpoint.js';
import {
  prepareRowBatchForWrite,
  writeBatch,
} from '../../libs/projection/src/processor/batch-writer.js';
import { readPartitionIntoBatch } from '../../libs/projection/src/processor/feed.js';
import { defaultProcessorOptions } from '../../libs/projection/src/processor/processor-options.js';
import { ProjectionBatch } from '../../libs/projection/src/processor/projection-batch.js';
import { RowDigest } from '../../libs/projection/src/table/row-digest.js';
import { OrderedEventPublisher } from '../../src/events/ordered-event-publisher.js';
import { BUILT_IN_PROJECTIONS } from '../../src/projection/projection-definition-provider.js';
import { declarations } from '../peers/metad/records.js';
import { AppliedPuts } from './applied-puts.js';
import { PREPARED_OPERATIONS, reportProgress, WARM_UP_OPERATIONS } from './operation-counts.js';
import { SerializingDatabase } from './serializing-database.js';

/** The entries that a leader collects in 100 ms, at 5,000 commands per second. */
const BATCH_ENTRIES = 500;

const log = new AppliedPuts(PREPARED_OPERATIONS);
const { partition } = log;
// The bus needs its collaborators only for sagas and for the handlers of an application.
const eventBus = new EventBus(null as never, null as never, null as never);
new OrderedEventPublisher(eventBus, null as never);
const itemProjection = createAppliedKindProjectionClass(
  parseKindDeclaration(declarations.item, []),
);
const definitions = [...BUILT_IN_PROJECTIONS, LockProjection, itemProjection].map((type) =>
  getProjectionDefinition(new type())!,
);

function emptyVersionOf(definition: ProjectionDefinition): ProjectionVersion {
  const version = new ProjectionVersion(definition, 1);
  const start = { index: asLogIndex(0), term: asRaftTerm(0), time: asLogTime(0) };
  const key = { projection: version.name, version: version.version, partition };
  version.cursors.set(partition, new ProjectionCursor(key, { ...start, digest: new RowDigest() }));
  return version;
}

/** Writes the rows of the first `puts` entries into empty tables. Throws if rows are missing. */
async function project(
  puts: number,
  database: SerializingDatabase,
  onProgress?: (puts: number) => void,
): Promise<void> {
  const versions = definitions.map(emptyVersionOf);
  for (let done = 0; done < puts; done += BATCH_ENTRIES) {
    const end = Math.min(done + BATCH_ENTRIES, puts);
    const limits = { ...defaultProcessorOptions, limit: () => asLogIndex(end) };
    const batch = new ProjectionBatch(eventBus);
    while (await readPartitionIntoBatch(log, partition, versions, batch, limits));
    const sealed = prepareRowBatchForWrite(batch);
    await writeBatch({ database, incarnation: 'bench', isShared: true }, sealed);
    onProgress?.(end);
  }
  const expectedRows = { item: Math.min(puts, log.records), history: puts };
  for (const [table, expected] of Object.entries(expectedRows)) {
    const { cursors } = versions.find(({ name }) => name === table)!;
    const rows = [...cursors.values()].reduce((sum, { digest }) => sum + digest.rows, 0);
    if (rows !== expected) throw new Error(`${table} has ${rows} rows instead of ${expected}`);
    const writes = database.writes.get(`${table}_v1`) ?? 0;
    if (writes !== Math.ceil(puts / BATCH_ENTRIES))
      throw new Error(`only ${writes} batches of ${puts} puts wrote rows of ${table}`);
  }
}

// A full garbage collection marks all prepared entries, which a node does not hold. One is forced
// here, so that none is due among the counted operations.
setFlagsFromString('--expose-gc');
runInNewContext('gc()');

// The first pass belongs to the preparation, so the checksum is not counted. The pass also lets V8
// compile the functions that run once per batch, for which the usual warm-up is too short.
let checksum = 0;
const addToChecksum = (bytes: Buffer): void => void (checksum = crc32(bytes, checksum));
await project(WARM_UP_OPERATIONS, new SerializingDatabase(addToChecksum));
await project(PREPARED_OPERATIONS, new SerializingDatabase(() => undefined), reportProgress);
console.log(`checksum of the statements' parameters: ${checksum.toString(16)}`);
