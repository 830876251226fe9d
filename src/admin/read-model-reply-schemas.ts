import { z } from 'zod';

const text = z.string();
const count = z.int().min(0);
const jobType = z.enum(['rebuild', 'verify']);
const STATES = ['building', 'following', 'rebuilding', 'failing', 'waiting'] as const;

const identity = z.object({
  name: text,
  version: count,
  id: text.describe('Tells the schema from one of the same name in another database'),
  schema: text,
});

const failedEntry = z.object({
  record: z
    .object({ kind: text, id: text })
    .nullable()
    .describe("Null if the failure is not a handler's"),
  position: text.nullable(),
});

const failure = failedEntry.extend({
  message: text.describe('Text from the application, shortened if it is long'),
  time: text.meta({ format: 'date-time' }),
});

const condition = identity.extend({
  state: z.enum(STATES),
  needs: z.enum(['records', 'history']).optional(),
  position: text.nullable().describe('The live tables contain the log up to this position'),
  holdsErasedRows: z.boolean().describe('True while the tables have rows of an erased namespace'),
  differingRows: count.describe('What the latest verification has found, until a rebuild'),
  job: z
    .object({
      jobId: text,
      type: jobType,
      handled: count.describe('The number of records and events that the job has handled'),
      lag: count.nullable().describe('The number of log entries that the job has yet to read'),
      isFailing: z.boolean(),
      isWaiting: z.boolean().describe('True while the result waits for its activation'),
    })
    .nullable(),
  lastError: failure.nullable(),
  waitingReason: text.nullable(),
});

const summary = condition
  .extend({
    namespace: text,
    state: z.enum([...STATES, 'missing']),
    instances: count,
    lastPosition: text.optional().describe('The last position that a missing version has reported'),
    behindMs: count.describe('The time since the tables were last found current'),
    problem: z
      .enum(['failing', 'waiting', 'behind', 'missing', 'differs'])
      .nullable()
      .describe('What has been wrong for over a minute, or else that rows differ'),
  })
  .meta({ title: 'Admin_ReadModelSummary' });

const report = z.object({
  differingRows: count.nullable().describe('Null if nothing was compared'),
  firstDifferences: z.array(
    z.object({
      table: text,
      key: text.describe("The row's primary key, as JSON"),
      type: z.enum(['missing', 'extra', 'changed']),
      columns: z.array(text),
    }),
  ),
  notCompared: text.nullable().describe('Why the live tables were not compared'),
  skippedEntries: count,
  firstSkipped: z.array(failure),
});

const jobReply = identity.extend({ jobId: text }).meta({ title: 'Admin_ReadModelJobReply' });

export const READ_MODEL_REPLY_SCHEMAS = {
  'read-model.list': z.object({
    items: z.array(summary),
    left: count.describe('The number of versions that are not listed'),
    unavailablePartitions: z.array(count),
  }),
  'read-model.show': condition.extend({
    outcome: z
      .object({ jobId: text, type: jobType, report: report.nullable(), error: text.nullable() })
      .nullable()
      .describe('How the job `jobId`, or else the latest job, has ended'),
  }),
  'read-model.rebuild': jobReply,
  'read-model.verify': jobReply,
  'read-model.activate': jobReply,
  'read-model.cancel': jobReply,
  'read-model.skip': identity.extend({ skipped: failedEntry }),
  'read-model.drop': identity.extend({
    isSchemaDropped: z.boolean().describe('False if the schema may remain'),
  }),
};
