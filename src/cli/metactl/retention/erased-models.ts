import { MetadError, type ReadModelSummary } from '@metad/contract';
import type { MetactlSession } from '../session/metactl-session.js';

/**
 * Returns a warning for each read model whose tables may still have erased values. The applications
 * own those tables, so a failure here never fails the erasure.
 */
export async function describeModelsBehindErasure(session: MetactlSession): Promise<string[]> {
  const { namespace } = session;
  const unchecked = (cause: string): string => `not all read models could be checked: ${cause}`;
  try {
    const list = await session.admin('_any', 'read-model', 'list', { namespace });
    const warnings = list.items.filter((one) => !hasPassed(one)).map(describeModel);
    return list.unavailablePartitions.length === 0
      ? warnings
      : [...warnings, unchecked('no leader answered')];
  } catch (error) {
    const hasNoModels =
      error instanceof MetadError &&
      (error.code === 'UNKNOWN_COMMAND' || error.details['rule'] === 'feature-level');
    return hasNoModels ? [] : [unchecked((error as Error).message)];
  }
}

/** The list compares each model with the end of the log, which is at or after the erasure. */
const hasPassed = ({ position, behindMs, holdsErasedRows }: ReadModelSummary): boolean =>
  position !== null && behindMs === 0 && !holdsErasedRows;

const describeModel = ({ name, version, schema, state }: ReadModelSummary): string =>
  state === 'missing'
    ? `version ${version} of read model ${name} does not run, so its schema ${schema} keeps its rows until it runs or is dropped`
    : `version ${version} of read model ${name} is ${state}, and its tables may not have passed the erasure yet`;
