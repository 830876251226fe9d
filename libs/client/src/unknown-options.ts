// A misspelt option would silently leave a bound or a precondition out. The methods listed here have
// always ignored unknown options, so they warn instead of throwing as the coordination methods do.
import type { CommandWarning, RecordBody } from '@metad/contract';
import { findClosestName } from '@metad/foundation';
import type {
  AdminOptions,
  ClientOptions,
  CommandOptions,
  QueryOptions,
  WaitForJobOptions,
} from './client-options.js';
import { isPlainObject } from './copy.js';
import type { CacheOptions } from './watch/record-cache.js';
import type { WaitForReadersOptions } from './watch/wait-for-readers.js';
import type { WatchOptions } from './watch/watch-types.js';
import type { RequesterOptions } from './wire/nats-requester.js';
import type { OpenConnectionOptions } from './wire/open-connection.js';

/** Returns the names of all options of a type. The compiler rejects a list that lacks one. */
export const optionNames = <Options>(names: Record<keyof Options, true>): ReadonlySet<string> =>
  new Set(Object.keys(names));

/** `MetadataClientModule` passes its own options to the client. */
type NestOptions = Record<'connection' | 'global', unknown>;

export const OPTION_NAMES = {
  MetadClient: optionNames<ClientOptions & OpenConnectionOptions & RequesterOptions & NestOptions>({
    servers: true,
    nats: true,
    tlsStrictHost: true,
    waitForConnection: true,
    namespace: true,
    kinds: true,
    strict: true,
    subjectPrefix: true,
    inboxPrefix: true,
    routing: true,
    timeoutMs: true,
    attemptTimeoutMs: true,
    backoff: true,
    pendingMax: true,
    closeTimeoutMs: true,
    actor: true,
    user: true,
    watchKinds: true,
    monotonicReads: true,
    onCall: true,
    onRetry: true,
    onWarning: true,
    clock: true,
    random: true,
    headers: true,
    connection: true,
    global: true,
  }),
  command: optionNames<CommandOptions>({
    commandId: true,
    expect: true,
    knownFields: true,
    ifExists: true,
    deadline: true,
    meta: true,
    dryRun: true,
    brief: true,
    listRemovedSecrets: true,
    wait: true,
    timeoutMs: true,
    signal: true,
  }),
  query: optionNames<QueryOptions>({
    consistency: true,
    position: true,
    maxLagMs: true,
    limit: true,
    cursor: true,
    timeoutMs: true,
    signal: true,
  }),
  watch: optionNames<WatchOptions>({
    from: true,
    kinds: true,
    erasures: true,
    consistency: true,
    progress: true,
    snapshotBatches: true,
    declaration: true,
    watchDefaults: true,
    retryDenied: true,
    signal: true,
  }),
  cache: optionNames<CacheOptions<RecordBody>>({
    filter: true,
    consistency: true,
    maxStaleMs: true,
    persist: true,
    reader: true,
    instance: true,
    indexes: true,
    freeze: true,
    retryDenied: true,
    onChange: true,
    skipChanges: true,
    onError: true,
  }),
  admin: optionNames<AdminOptions>({ node: true, timeoutMs: true }),
  waitForReaders: optionNames<WaitForReadersOptions>({
    position: true,
    expect: true,
    assumeBoundMs: true,
    requireSuccess: true,
    timeoutMs: true,
    signal: true,
    onProgress: true,
  }),
  waitForJob: optionNames<WaitForJobOptions>({ signal: true, onProgress: true }),
};

/**
 * Returns the warning for an unknown option. Returns null if the options are not a plain object and
 * the name resembles no option, because a class or a prototype may have members for other purposes.
 */
export function unknownOptionWarning(
  method: string,
  options: object,
  name: string,
  known: ReadonlySet<string>,
): CommandWarning | null {
  const closest = findClosestName(name, known);
  if (closest === null && !isPlainObject(options)) return null;
  const hint =
    closest === null ? `the options are ${[...known].join(', ')}` : `did you mean ${closest}?`;
  const message = `${method}: ${name} is not an option and is ignored; ${hint}`;
  return { code: 'UNKNOWN_OPTION', message };
}

const emitWarning = ({ code, message }: CommandWarning): void =>
  process.emitWarning(message, { type: 'MetadWarning', code });

export function reportWarning(options: ClientOptions, warning: CommandWarning): void {
  if (options.onWarning) options.onWarning(warning);
  else emitWarning(warning);
}

/** Emits a process warning for each unknown option of something that has no client's `onWarning`. */
export function warnOfUnknownOptions(
  method: string,
  options: object,
  known: ReadonlySet<string>,
): void {
  for (const name in options) {
    const warning = known.has(name) ? null : unknownOptionWarning(method, options, name, known);
    if (warning !== null) emitWarning(warning);
  }
}
