// With `keepUnknownFields` in its declaration, a put sends only the fields that the application knows,
// and names them in `knownFields`. The cluster then keeps or computes the others.
//
// A put also leaves out its `computedFields`. The cluster ignores a computed value that equals the
// stored one, and treats any other value as an override. If a put changed an input and also sent
// the computed value that it had read, the first attempt would compute the field again, and a
// repetition would override the result with the old value.
import {
  lastAttemptErrorOf,
  MetadError,
  type CommandReply,
  type FieldError,
} from '@metad/contract';
import { canonicalJson, isObject, parseJson } from '@metad/foundation';
import type { SerializedRequest } from '../call/call.js';
import type { ClientCore } from '../client-core.js';
import { copyData } from '../copy.js';
import type { ParsedReplyBody } from '../wire/reply.js';
import type { KindNames } from './kind-names.js';

type Data = Readonly<Record<string, unknown>>;

interface Put {
  data: Data;
  knownFields?: readonly string[];
}

/** The fields that `limitToKnownFields` has taken out of a put. */
interface Omission {
  readonly kind: KindNames;
  readonly fields: Data;
  readonly sent: Data;
}

/** Time after which a client sends `knownFields` again to a cluster that rejected it. */
export const knownFieldsRetryMs = 5_000;

/** The key is the remaining data of the put. */
const omissions = new WeakMap<object, Omission>();
/** The monotonic time at which the cluster last rejected the `knownFields` of each client. */
const rejectedAt = new WeakMap<ClientCore, number>();

/** Returns the `data` and `knownFields` of a command. Only a put is changed. */
export function limitToKnownFields(
  kind: KindNames,
  command: string,
  given: Data,
  expect?: object,
): Put {
  const { knownFields, computedFields = [], key, commands } = kind;
  if (knownFields === undefined || commands[command] !== 'put' || !isObject(given))
    return { data: given };
  const { toJSON } = given;
  const entries = Object.entries(
    typeof toJSON === 'function' ? (toJSON.call(given) as Data) : given,
  );
  const takesEffectOnce = isObject(expect) && ('version' in expect || 'absent' in expect);
  const isSent = ([name]: [string, unknown]): boolean =>
    (knownFields.includes(name) || key.includes(name) || name === 'ttlMs') &&
    (takesEffectOnce || !computedFields.includes(name));
  const data = Object.fromEntries(entries.filter(isSent));
  const others = entries.filter((entry) => !isSent(entry) && entry[1] !== undefined);
  omissions.set(data, { kind, fields: copyData(Object.fromEntries(others)), sent: data });
  return { data, knownFields: [...knownFields] };
}

/** Sends a command. A cluster below feature level 5 receives its puts as the application gave them. */
export function sendCommand(
  core: ClientCore,
  call: SerializedRequest,
  data: Data,
): Promise<ParsedReplyBody> {
  const omitted = stepsOf(call, { data }).map((step) => omissions.get(step?.data));
  return omitted.some(Boolean) ? sendWithFallback(core, call, omitted) : core.caller.run(call);
}

async function sendWithFallback(
  core: ClientCore,
  call: SerializedRequest,
  omitted: readonly (Omission | undefined)[],
): Promise<ParsedReplyBody> {
  const { clock, caller } = core;
  const startedAt = clock.monotonic();
  let isInDoubt = false;
  if (startedAt - (rejectedAt.get(core) ?? -Infinity) >= knownFieldsRetryMs) {
    try {
      const reply = await caller.run(call);
      for (const omission of omitted) if (omission) warnOfOmittedFields(core, omission, reply);
      return reply;
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      const last = lastAttemptErrorOf(error);
      isInDoubt = !error.definite;
      if (isUnsupported(last)) rejectedAt.set(core, clock.monotonic());
      // The caller may be retrying a command that was sent before the level was raised.
      else if (last.code !== 'COMMAND_ID_REUSED') throw error;
    }
  }
  const request = parseJson(call.payload) as Put;
  for (const [at, step] of stepsOf(call, request).entries()) {
    if (omitted[at] === undefined) continue;
    Object.assign(step.data, omitted[at].fields);
    delete step.knownFields;
  }
  return caller.run({
    ...call,
    ordered: call.ordered && { ...call.ordered, data: request.data },
    isInDoubt,
    payload: core.requestSerializer.serialize(call.name, request),
    timeoutMs: call.timeoutMs - (clock.monotonic() - startedAt),
  });
}

/** Returns the steps of a request, which need not be valid, or the request as its only step. */
function stepsOf({ name }: SerializedRequest, request: Put): Put[] {
  const steps = (name === 'Batch' || name === 'Transaction') && request.data?.['commands'];
  return Array.isArray(steps) ? (steps as Put[]) : [request];
}

/** Recognizes the answer to `knownFields` of a cluster below level 5, or of a node up to release 0.4. */
function isUnsupported({ code, message, details }: MetadError): boolean {
  const { rule, faults } = details as { rule?: string; faults?: FieldError[] };
  if (code !== 'INVALID_ARGUMENT') return rule === 'feature-level';
  // A shortened error names its fields only in the message.
  const fields = faults?.map(({ field }) => field) ?? message.split(/[:;]? /);
  return fields.some((field) => /^(data\.commands\.\d+\.)?knownFields$/.test(field));
}

/**
 * Warns about the fields that a put did not send. They are not errors, because the client cannot
 * distinguish a misspelled field from one that a newer application has stored, or an intended
 * override of a computed field from a value that was read earlier.
 */
function warnOfOmittedFields(core: ClientCore, omission: Omission, reply: ParsedReplyBody): void {
  const { kind, fields } = omission;
  for (const name of Object.keys(fields)) {
    if (kind.keptFields?.includes(name) === true) continue;
    if (kind.computedFields?.includes(name) === true) {
      if (showsOmittedValue(reply, omission, name)) continue;
      const message = `a put did not send its value of the computed field ${name} of ${kind.kind}; leave the field out, or override it with patch or update`;
      core.warnOnce({ code: 'COMPUTED_FIELD', message }, message);
    } else if (kind.formerFields?.includes(name) !== true) {
      const message = `a put did not send the field ${name}, which this application's declaration of ${kind.kind} lacks`;
      core.warnOnce({ code: 'UNKNOWN_FIELD', message }, message);
    }
  }
}

/** Returns true if a reply shows that the record of a put has the value that the put did not send. */
function showsOmittedValue(
  reply: ParsedReplyBody,
  { kind, fields, sent }: Omission,
  name: string,
): boolean {
  const { record, events = [] } = reply as Partial<CommandReply>;
  return [record, ...events].some(
    (shown) =>
      isObject(shown?.data) &&
      kind.key.every((field) => shown.data[field] === sent[field]) &&
      canonicalJson(shown.data[name]) === canonicalJson(fields[name]),
  );
}
