type Fields = Readonly<Record<string, unknown>>;

/**
 * A key field that identifies each built-in kind. `resourceId` precedes `tenantId`, because a
 * resource has both.
 */
const KINDS_BY_KEY_FIELD = [
  ['resourceId', 'resource'],
  ['tenantId', 'tenant'],
  ['instanceId', 'instance'],
  ['map', 'shard-map'],
  ['table', 'routing-table'],
] as const;

const METADATA = ['version', 'createdAt', 'updatedAt', 'data', 'owner', 'fence', 'ownedUntil'];

/**
 * Converts a record in the flat form, which files of releases up to 0.10 can hold, to the nested
 * form. Returns any other object unchanged.
 *
 * A flat record repeats the fields of `data` at its top level. A flat resource
 * also has its type in `kind` and only its resource id in `id`, so neither identifies the record.
 */
export function toNestedRecord<R extends object>(record: R): R {
  const flat = record as Fields;
  const data = flat['data'] as Fields | null | undefined;
  if (typeof data !== 'object' || data === null) return record;
  const [, kind] = KINDS_BY_KEY_FIELD.find(([field]) => Object.hasOwn(flat, field)) ?? [];
  if (kind === undefined) return record;
  const isResource = kind === 'resource';
  const id = isResource ? `${String(data['tenantId'])}/${String(data['resourceId'])}` : flat['id'];
  // The `expiresAt` of a flat resource is the end of its ownership, which `ownedUntil` also gives.
  const names = isResource ? METADATA : [...METADATA, 'expiresAt'];
  const metadata = names.filter((name) => name in flat).map((name) => [name, flat[name]] as const);
  return {
    kind,
    ...('namespace' in flat && { namespace: flat['namespace'] }),
    id,
    ...Object.fromEntries(metadata),
  } as R;
}
