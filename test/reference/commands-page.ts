import { z } from 'zod';
import { BUILT_IN_DECLARATIONS, lockKindDeclaration, type KindDeclaration } from '@metad/kinds';
import { ActiveKinds, BUILT_IN_KINDS } from '@metad/kinds/rules';
import { queryCatalogOf } from '@metad/kinds/queries';
import { code, table } from './markdown.js';

interface Shape {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly items?: Shape;
  readonly anyOf?: readonly Shape[];
  readonly oneOf?: readonly Shape[];
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly required?: readonly string[];
}

const shapeOf = (schema: z.ZodType): Shape =>
  z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any', reused: 'inline' }) as Shape;

/** Formats the fields of a schema on one line: `tenantId` `ttlMs?` `shards: [{shardId, start}]`. */
function fieldsOf(shape: Shape): string {
  const choices = shape.anyOf ?? shape.oneOf;
  if (choices) return choices.map(fieldsOf).join(' or ');
  const { properties = {}, required = [] } = shape;
  return Object.entries(properties)
    .map(([name, field]) => {
      const mark = required.includes(name) ? '' : '?';
      const inner = innerOf(field);
      return code(`${name}${mark}${inner === 'string' ? '' : `: ${inner}`}`);
    })
    .join(' ');
}

function innerOf(shape: Shape): string {
  const choices = shape.anyOf ?? shape.oneOf;
  if (shape.const !== undefined) return JSON.stringify(shape.const);
  if (shape.enum) return shape.enum.map((value) => JSON.stringify(value)).join(' or ');
  if (choices) return [...new Set(choices.map(innerOf))].join(' or ');
  if (shape.items) return `[${innerOf(shape.items)}]`;
  if (shape.type === 'object' && shape.properties) {
    const names = Object.keys(shape.properties).map(
      (name) => `${name}${shape.required?.includes(name) === true ? '' : '?'}`,
    );
    return `{${names.join(', ')}}`;
  }
  return shape.type ?? 'any';
}

const CONDITION = 'string or {lt?, lte?, gt?, gte?, ne?, in?}';

type EventEffect = KindDeclaration['events'][string];

/** The meaning and the data of a declared event, by its effect on the record. */
const EFFECTS: Readonly<Record<Exclude<EventEffect, 'rule'>, readonly [string, string]>> = {
  put: ['The record was created or changed.', 'all data of the record'],
  delete: ['The record was removed.', 'the key'],
  expire: ["The record's time to live ended.", 'the key'],
  claim: ['The record got an owner.', 'the key, `owner` `ttlMs?`'],
  renew: ['The owner changed the time to live of its claim.', 'the key, `owner` `ttlMs?`'],
  transfer: ['The ownership passed to another owner.', 'the key, `from` `to` `ttlMs?`'],
  release: ['The owner gave the record up.', 'the key, `owner`'],
  lapse: ["The owner's lease ended.", 'the key, `owner`'],
};

/** The same for the events whose effect is written in code. */
const CODED_EVENTS: Readonly<Record<string, readonly [string, string]>> = {
  ShardMapCreated: ['The map was created.', '`map` `keyspace` `shards`'],
  ShardSplit: [
    'A new shard took over the keys from `at` on.',
    '`map` `shardId` `at` `newShardId` `node` `replicas`',
  ],
  ShardsMerged: ['A shard took over all keys of its neighbour.', '`map` `into` `from`'],
  ShardMoved: [
    'The shard has another node or other replicas.',
    '`map` `shardId` `node` `replicas`',
  ],
  ShardMapDropped: ['The map was removed.', '`map`'],
  RoutePut: ['The route was added or replaced.', '`table` `routeId` `match` `targets` `priority`'],
  RouteRemoved: ['The route was removed; the table goes with its last route.', '`table` `routeId`'],
  _LockAcquired: ['The lock has a new holder and a new fence.', '`group` `name` `owner` `ttlMs`'],
  _LockTtlChanged: [
    'The holder renewed the lock with another time to live.',
    '`group` `name` `owner` `ttlMs`',
  ],
  _LockReleased: ['The holder released the lock, and its record was removed.', '`group` `name`'],
  _LockExpired: ["The holder's lease ended, and the record was removed.", '`group` `name`'],
};

function eventRows({ kind, events }: KindDeclaration): string[][] {
  return Object.entries(events).map(([name, effect]) => {
    const cells = CODED_EVENTS[name] ?? (effect === 'rule' ? undefined : EFFECTS[effect]);
    if (cells === undefined) throw new Error(`the event ${name} has no description`);
    return [code(name), kind, ...cells];
  });
}

export function commandsPage(): string {
  const commands = BUILT_IN_KINDS.commandNames().map((name) => {
    const { kind, definition } = BUILT_IN_KINDS.command(name) ?? {};
    if (!kind || !definition) throw new Error(`no command ${name}`);
    return [code(name), kind.kind, fieldsOf(shapeOf(definition.schema))];
  });
  const catalog = queryCatalogOf(ActiveKinds.only(BUILT_IN_KINDS));
  const queries = catalog.names().map((name) => {
    const params = catalog.find(name)?.params;
    return [code(name), params ? fieldsOf(shapeOf(params)) || '–' : '–'];
  });
  return `# Commands, events and queries

This page lists the commands, events and queries of the built-in kinds. A kind of your own has [standard](../guides/kinds.md#generated-names) and
[declared](../guides/commands.md#declared-commands) commands. The
[protocol](protocol.md) describes their subjects, routes and envelopes. A field marked \`?\` is optional, and a
field without a type is a string. The full schemas, including those of custom kinds, are at
\`/openapi.json\` on every node.

## Commands

If a field accepts null, omitting it keeps its value
and null removes it.

${table(['Command', 'Kind', 'Data'], commands)}

\`Batch\` takes \`{"commands": [{"command", "data", "expect"?}, …]}\` and applies all of the commands
or none. They should have the same partition key and must stay within the [limits](../limits.md#requests).
A [check step](protocol.md#preconditions) tests a record without writing it.
[\`Transaction\`](protocol.md#transactions) takes the same data for any records of a namespace, and can also read them.

## Events

${table(['Event', 'Kind', 'Meaning', 'Data'], [...BUILT_IN_DECLARATIONS, lockKindDeclaration].flatMap(eventRows))}

A renewal that keeps its time to live produces no event. The reply to \`RenewInstances\` lists
\`InstancesRenewed\` with \`service\`, the number \`renewed\` and the ids that are \`unknown\`; watches
do not receive it.

## Queries

A \`condition\` is \`${CONDITION}\`.

${table(['Query', 'Params'], queries).replaceAll(CONDITION, 'condition')}

\`Browse\` lists the records of any kind. \`id\` is a prefix of the id, such as \`acme/db-\`, and \`where\`
takes the filters of the kind's own list query. [Filters and sorting](filters.md) describes filters,
\`selector\` and \`sort\`. \`order\` is like \`sort\`, but omits the records that lack the field.

\`Facets\` returns the most frequent values of each field among the same records, with their counts.
The row without a field holds the total. \`orMore\` is set if the query stopped counting at its
[limit](../limits.md#queries-and-watches).

\`CountBy\` counts the same records per namespace and value of \`field\`.

\`ChangedSince\` returns the records that changed after \`since\`, with their earlier and current
states; \`uncertainDefaults\` lists the fields of the earlier state whose [default](../guides/sql.md#defaults-of-past-versions) is not known. \`BatchesSince\` returns the batches and transactions that changed one of them together with
other records. Both ignore changes with the cause \`child\`. [\`metactl undo\`](../operations/undo.md) uses both.

\`awaits\` selects the records that wait for reconciliation or for cleanup. It scans the records that
the other filters select. \`Browse\` then adds \`waiting: { since, orEarlier? }\` to each record, and
\`longestFirst\` sorts by that [time](../operations/monitoring.md#find-waiting-records).

\`key\` of \`GetCommandOutcome\` is the [partition key](../../libs/contract/PROTOCOL.md#partition-of-a-record) of the
command's record. Omit it for a transaction, whose outcome only one of its partitions stores. All
partitions are then searched in turn. The outcome's \`position\` names only that partition; send the
transaction again with the same \`commandId\` to get its complete position.
`;
}
