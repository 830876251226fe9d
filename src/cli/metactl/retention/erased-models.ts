import type { ReadModelSummary } from '@metad/contract';
import type { MetactlSession } from '../session/metactl-session.js';
import { describeReadModels } from './model-warnings.js';

/** Returns a warning for each read model whose tables may still have erased values. */
export const describeModelsBehindErasure = (session: MetactlSession): Promise<string[]> =>
  describeReadModels(session, session.namespace, (model) =>
    hasPassed(model) ? null : describeModel(model),
  );

/** The list compares each model with the end of the log, which is at or after the erasure. */
const hasPassed = ({ position, behindMs, holdsErasedRows }: ReadModelSummary): boolean =>
  position !== null && behindMs === 0 && !holdsErasedRows;

const describeModel = ({ name, version, schema, state }: ReadModelSummary): string =>
  state === 'missing'
    ? `version ${version} of read model ${name} does not run, so its schema ${schema} keeps its rows until it runs or is dropped`
    : `version ${version} of read model ${name} is ${state}, and its tables may not have passed the erasure yet`;
