import { invalidArgumentError, type FieldError } from '@metad/contract';
import { viewColumns, viewNameForKind, type KindDeclaration } from '@metad/kinds';
import type { Clock } from '@metad/foundation';
import { describeFailure, findDependentViews, type SqlSession } from '@metad/projection';

/** Maximum wait for the database, on which a change to a kind must not depend. */
const searchMsMax = 2_000;

/**
 * Throws INVALID_ARGUMENT if a change removes a column that a user's view reads, because the view would
 * then read null. Returns a warning if the database could not be searched.
 */
export async function requireNoDependentViews(
  database: SqlSession | null,
  clock: Clock,
  before: KindDeclaration,
  after: KindDeclaration,
): Promise<readonly string[]> {
  const view = viewNameForKind(before);
  const kept = viewColumns(after);
  const removed = viewColumns(before).filter(
    ({ name, type }) => !kept.some((one) => one.name === name && one.type === type),
  );
  if (removed.length === 0) return [];
  const unchecked = (reason: string): string[] => [
    `the views that depend on the removed columns of ${view} were not checked: ${reason}`,
  ];
  if (database === null) return unchecked('the database is not open');
  const search = async (): Promise<FieldError[]> => {
    const errors: FieldError[] = [];
    for (const { name } of removed) {
      const views = await findDependentViews(database, view, name);
      const reason = `would leave the column ${view}.${name} null in these views: ${views.join(', ')}; change or drop them first`;
      if (views.length > 0) errors.push({ field: 'fields', reason });
    }
    return errors;
  };
  const found = await new Promise<FieldError[] | string>((resolve) => {
    const cancel = clock.after(searchMsMax, () => resolve('the database did not answer'));
    void search().catch(describeFailure).then(resolve).finally(cancel);
  });
  if (typeof found === 'string') return unchecked(found);
  if (found.length > 0) throw invalidArgumentError(found);
  return [];
}
