import { invalidFieldError, MetadError, type RecordBody } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { createMergePatch, queryNames } from '@metad/kinds';
import { retryBackoffMs } from '../call/backoff.js';
import { waitOrAbort } from '../call/abort.js';
import { checkJsonValues } from '../call/json-value.js';
import { timeoutMsDefault, type ClientCore } from '../client-core.js';
import type { CommandOptions, QueryOptions, UpdateOptions } from '../client-options.js';
import type { CommandReply } from '../compat/record-types.js';
import { findCommand, toKeyFields, type RecordUpdate } from './kind-names.js';

type Data = Readonly<Record<string, unknown>>;

/** The client methods through which an update reads and writes a record. */
interface RecordAccess {
  query(name: string, params: Data, options: QueryOptions): Promise<{ readonly item?: unknown }>;
  command(name: string, data: Data, options: CommandOptions): Promise<CommandReply>;
}

/**
 * Reads a record, computes its new data, and writes the data if the record still has the version
 * that was read. Repeats these steps after a version conflict until `timeoutMs` has passed.
 */
export async function updateRecord(
  core: ClientCore,
  client: RecordAccess,
  { kind, id, change }: RecordUpdate,
  options: UpdateOptions,
): Promise<CommandReply> {
  const { clock, random, backoff } = core;
  const { timeoutMs = core.options.timeoutMs ?? timeoutMsDefault, signal } = options;
  // A put is preferred, because it ignores managed fields and can store null inside a `json` field.
  const command = findCommand(kind, ['put', 'merge', 'patch'], 'writes a whole record');
  const key = toKeyFields(kind, id);
  const dueAt = clock.monotonic() + timeoutMs;
  for (let attempt = 1; ; attempt += 1) {
    const { item } = await client.query(queryNames(kind).get, key, {
      timeoutMs,
      ...(signal && { signal }),
    });
    const record = item as RecordBody;
    const wanted = await change(structuredClone(record.data), record);
    checkNewData(wanted, key);
    const data = kind.commands[command] === 'put' ? wanted : toMergeData(record.data, wanted);
    try {
      // The write has the full timeout, because a write that is cut short has an unknown outcome.
      return await client.command(command, data, {
        ...options,
        expect: { version: record.version },
      });
    } catch (error) {
      if (!(error instanceof MetadError) || error.code !== 'VERSION_CONFLICT') throw error;
      const waitMs = retryBackoffMs(backoff, attempt, random, 0);
      if (clock.monotonic() + waitMs >= dueAt) throw error;
      await waitOrAbort(clock, waitMs, signal);
    }
  }
}

/** Returns all of the new data, as a `merge` command requires, with null for each removal. */
function toMergeData(stored: Data, wanted: Data): Data {
  checkJsonValues({ data: wanted });
  // Serializing drops undefined properties, which must count as removed.
  const sent = JSON.parse(JSON.stringify(wanted)) as Data;
  return { ...sent, ...createMergePatch(stored, sent) };
}

function checkNewData(data: unknown, key: Data): asserts data is Data {
  if (!isObject(data)) throw invalidFieldError('data', 'must be returned by the update function');
  for (const [name, value] of Object.entries(key)) {
    if (data[name] === value) continue;
    throw invalidFieldError(`data.${name}`, 'is part of the key, and an update must not change it');
  }
}
