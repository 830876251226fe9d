import { viewColumns, viewNameForKind, type KindDeclaration } from '@metad/kinds';
import type { Clock } from '@metad/foundation';
import { describeFailure, findDependentViews, type SqlSession } from '@metad/projection';

/** Maximum wait for the database, on which a change to a kind must not depend. */
const searchMsMax = 2_000;

/** Returns one warning for each column that a change removes although a user's view reads it. */
export async function findDependentViewWarnings(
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
  const search = async (): Promise<string[]> => {
    const warnings: string[] = [];
    for (const { name } of removed) {
      const views = await findDependentViews(database, view, name);
      if (views.length > 0)
        warnings.push(
          `the column ${view}.${name} becomes null, and these views depend on it: ${views.join(', ')}`,
        );
    }
    return warnings;
  };
  return new Promise((resolve) => {
    const cancel = clock.after(searchMsMax, () =>
      resolve(unchecked('the database did not answer')),
    );
    void search()
      .catch((error: unknown) => unchecked(describeFailure(error)))
      .then(resolve)
      .finally(cancel);
  });
}
