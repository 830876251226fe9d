/** Formats the declaration of a bucket as the flags of `metactl bucket set`. */
import type { BucketSettings } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { quoteShellWord } from '@metad/kinds';

const SETTINGS = ['kind', 'namespace', 'where', 'fields', 'key', 'replicas'] as const;
type Setting = (typeof SETTINGS)[number];

const DEFAULTS: Partial<Record<Setting, string>> = {
  where: 'all records',
  fields: 'whole records',
  key: 'the default keys',
  replicas: 'the default number of replicas',
};

/** Returns the command that takes a bucket over, and leaves its declaration as it is. */
export function formatTakeOverCommand(bucket: BucketSettings): string {
  const flags = SETTINGS.flatMap((setting) => flagsOf(bucket, setting));
  return `metactl bucket set ${bucket.name} ${flags.join(' ')} --take-over`;
}

/** Describes each setting that differs, such as `from --fields cell to whole records`. */
export const describeChanges = (before: BucketSettings, after: BucketSettings): string[] =>
  SETTINGS.filter((setting) => !isJsonEqual(before[setting] ?? null, after[setting] ?? null)).map(
    (setting) => `from ${describe(before, setting)} to ${describe(after, setting)}`,
  );

const describe = (bucket: BucketSettings, setting: Setting): string =>
  flagsOf(bucket, setting).join(' ') || (DEFAULTS[setting] ?? '');

const flagsOf = (bucket: BucketSettings, setting: Setting): string[] =>
  valuesOf(bucket, setting).map((value) => `--${setting} ${quoteShellWord(value)}`);

function valuesOf(bucket: BucketSettings, setting: Setting): string[] {
  if (setting !== 'where') return bucket[setting] === undefined ? [] : [String(bucket[setting])];
  return Object.entries(bucket.where ?? {}).map(([name, value]) =>
    typeof value === 'string' && /^[\w.-]+$/.test(value)
      ? `${name}=${value}`
      : `${name}:=${JSON.stringify(value)}`,
  );
}
