import { MetadError, type RecordBody } from '@metad/contract';
import {
  awaitedWorkOf,
  diffRecords,
  lastErrorOf,
  owedFinalizersOf,
  queryNames,
  RecordDescriber,
  type DescriptionSource,
} from '@metad/kinds';
import { CliError } from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { formatDescription, type RecordDescription } from './description-text.js';
import { buildQueryRequest, QUERY_FLAGS_ONE_NAMESPACE } from './query-request.js';
import { parseRecordId } from './shape.js';

/** Maximum number of changes that a description lists. */
const recentChangesMax = 10;

const { where: _where, ...FLAGS } = QUERY_FLAGS_ONE_NAMESPACE;

/** Explains the state of a record: `metactl describe project acme/shop -n prod`. */
export const describeRecord = subcommandWithRequestTimeout(
  FLAGS,
  async (session, values, word = '', id = '') => {
    const kind = await session.kinds.named(word);
    const request = buildQueryRequest(values, parseRecordId(kind, id));
    const { item } = await session.query(queryNames(kind).get, request);
    const record = item as RecordBody;
    const source: DescriptionSource = {
      kinds: () => fetchDeclarations(session),
      list: (query, params, limit) => session.query(query, { ...request, params, limit }),
    };
    const describer = new RecordDescriber(source, kind, { ...record });
    const [waiting, relations, changes] = await Promise.all([
      describer.findWait(),
      describer.findRelations(),
      fetchRecentChanges(source, record),
    ]);
    const description: RecordDescription = {
      record,
      awaits: awaitedWorkOf(kind, record.data),
      waiting,
      lastError: lastErrorOf(kind, record.data),
      owedFinalizers: owedFinalizersOf(kind, record.data),
      relations,
      changes,
    };
    const { printer } = session;
    if (printer.format === 'table') printer.text(formatDescription(kind, description, Date.now()));
    else printer.value(description);
  },
);

export async function fetchDeclarations({
  kinds,
}: Pick<MetactlSession, 'kinds'>): ReturnType<DescriptionSource['kinds']> {
  const found = await Promise.all((await kinds.list()).map(({ kind }) => kinds.find(String(kind))));
  return found.filter((kind) => kind !== null);
}

async function fetchRecentChanges(
  source: DescriptionSource,
  { kind, id }: RecordBody,
): Promise<RecordDescription['changes']> {
  try {
    const params = { kind, id, newestFirst: true };
    // The last change that is read may serve only as the state before the oldest listed change.
    const { items = [], cursor } = await source.list('GetHistory', params, recentChangesMax + 1);
    const hasEarlier = cursor !== undefined || items.length > recentChangesMax;
    const states = items.map(({ record }) => (record ? { ...record } : null));
    const listed = hasEarlier ? items.slice(0, -1) : items;
    return {
      items: listed.map((change, at) => {
        const { validFrom, type, actor, provedBy, reason } = change;
        const { intent, cause, correlationId, causationId } = change;
        const [after, before] = [states[at], states[at + 1]];
        const fields = after && before ? diffRecords(before, after) : [];
        const version = (after as RecordBody | null)?.version;
        const heading = { validFrom, type, version, actor, provedBy, reason };
        return { ...heading, intent, cause, correlationId, causationId, fields };
      }),
      hasEarlier,
    };
  } catch (error) {
    if (!(error instanceof MetadError || error instanceof CliError)) throw error;
    return { items: [], unavailable: error.message };
  }
}
