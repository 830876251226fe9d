/**
 * Stores the origin of a change in the `data` column of its history row, because another column would
 * force a rebuild. The cell of a change with an origin is the array `[TAG, origin, data]`. An event's
 * data is an object, so it cannot be mistaken for that array.
 *
 * The third item is the text that the cell would otherwise have, or null. It is a string, because
 * PostgreSQL's operators reject a whole document for a `\u0000` that the type `json` can store.
 */
import { LEVEL_OF, type ChangeOrigin } from '@metad/contract';
import { canonicalJson } from '@metad/foundation';
import type { ProjectionDefinition } from '@metad/projection';

const TAG = 'metad origin';
const PREFIX = `["${TAG}",`;

/** The feature level from which changes have origins, and the history has its wide views. */
export const ORIGIN_LEVEL = LEVEL_OF.changeOrigins;

export const encodeDataCell = (data: string | null, origin?: ChangeOrigin): string | null =>
  origin === undefined ? data : canonicalJson([TAG, origin, data]);

export const isCellWithOrigin = (cell: unknown): boolean =>
  typeof cell === 'string' && cell.startsWith(PREFIX);

export const HAS_ORIGIN_SQL = `starts_with(data::text, '${PREFIX}')`;

/** The value that the `data` column would have without an origin. */
export const DATA_WITHOUT_ORIGIN_SQL = `CASE WHEN ${HAS_ORIGIN_SQL} THEN (data ->> 2)::json ELSE data END`;

/** The columns that show a row's origin. They are null if the row has none. */
export const ORIGIN_COLUMNS = [
  {
    name: 'intent',
    type: 'json',
    property: 'intent',
    about: 'The declared command that made the change, with its event and input',
  },
  {
    name: 'cause',
    type: 'text',
    property: 'cause',
    about: 'Why the change was made, unless a command of a client asked for it',
  },
  {
    name: 'correlation_id',
    type: 'text',
    property: 'correlationId',
    about: 'Correlation id that the command carried',
  },
  {
    name: 'causation_id',
    type: 'text',
    property: 'causationId',
    about: 'Causation id that the command carried',
  },
].map(({ name, type, property, about }) => ({
  name,
  type,
  about,
  sql: `CASE WHEN ${HAS_ORIGIN_SQL} THEN data ${type === 'json' ? '#>' : '#>>'} '{1,${property}}' END`,
}));

/** Makes the projections that have wide views use them once `featureLevel` has reached `ORIGIN_LEVEL`. */
export const followFeatureLevel = (
  definitions: readonly ProjectionDefinition[],
  featureLevel: () => number,
): readonly ProjectionDefinition[] =>
  definitions.map((definition) =>
    definition.tables.some(({ wideViews }) => wideViews !== undefined)
      ? { ...definition, needsWideViews: () => featureLevel() >= ORIGIN_LEVEL }
      : definition,
  );
