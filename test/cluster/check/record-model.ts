import type { Model } from './linearizability.js';
import { canonical } from './json.js';
import type { Json } from './json.js';
import { ruleOf } from './rules.js';

/**
 * The model's state of one record of any kind. The model is based only on the public contract and
 * shares no code with the deciders, which are under test.
 */
export interface RecordState {
  /** The record's value, or null if the record does not exist. */
  readonly value: Json | null;
  /** The latest version of the record that appeared in a reply. */
  readonly version: number;
  /**
   * False after a change whose reply was lost. The actual version is then higher than `version`.
   */
  readonly isVersionKnown: boolean;
  /** The owner's fencing token, or `unknown` if the reply that granted ownership was lost. */
  readonly fence: number | null | 'unknown';
}

export type RecordInput =
  | { readonly kind: 'read' }
  | {
      readonly kind: 'command';
      readonly commandId: string;
      readonly command: string;
      readonly data: Json;
      readonly expect?: Json;
    };

export type RecordOutput =
  | { readonly kind: 'read'; readonly record: SeenRecord | null }
  | {
      readonly kind: 'accepted';
      readonly outcome: 'applied' | 'noop' | 'duplicate';
      readonly version: number;
      readonly fence: number | null;
    }
  | { readonly kind: 'refused'; readonly code: string };

/** A record returned by a read, reduced to the fields that the model tracks. */
export interface SeenRecord {
  readonly value: Json;
  readonly version: number;
  readonly fence: number | null;
}

const UNKNOWN: RecordState = { value: null, version: 0, isVersionKnown: false, fence: null };

export const recordModel: Model<RecordState, RecordInput, RecordOutput> = {
  initial: UNKNOWN,
  step: (state, input, output) =>
    input.kind === 'read' ? afterRead(state, output) : afterCommand(state, input, output),
  keyOf: ({ value, version, isVersionKnown, fence }) =>
    `${version} ${isVersionKnown} ${fence} ${canonical(value)}`,
};

/** The model's prediction for one command, used by both the linearizability and the log check. */
export interface Effect {
  readonly outcome: 'applied' | 'noop' | 'refused';
  /** The state after the command. Its fence is `unknown` if the command granted ownership. */
  readonly state: RecordState;
  readonly grants: boolean;
}

export function effectOf(
  state: RecordState,
  { command, data, expect }: Extract<RecordInput, { kind: 'command' }>,
): Effect {
  const refused: Effect = { outcome: 'refused', state, grants: false };
  if (expect && !holds(expect, state)) return refused;
  const verdict = ruleOf(command)(state.value, data, expect);
  if (verdict.kind === 'refused') return refused;
  if (verdict.kind === 'noop') return { outcome: 'noop', state, grants: false };
  const { value, grants } = verdict;
  const fence = grants ? 'unknown' : value !== null && ownedBy(value) ? state.fence : null;
  const next = { value, version: state.version, isVersionKnown: false, fence };
  return { outcome: 'applied', state: next, grants };
}

function afterRead(state: RecordState, output: RecordOutput | undefined): RecordState | null {
  if (output === undefined) return state;
  if (output.kind !== 'read') return null;
  const { record } = output;
  if (record === null) return state.value === null ? state : null;
  if (canonical(record.value) !== canonical(state.value)) return null;
  const seen = withVersion(state, record.version);
  if (seen === null || seen.fence === 'unknown') return seen && { ...seen, fence: record.fence };
  return record.fence === seen.fence ? seen : null;
}

/**
 * Updates the state with the version from a reply, or returns null if that version is impossible.
 * Versions are counted per partition, so a change increases a record's version by an unknown
 * amount.
 */
function withVersion(state: RecordState, version: number): RecordState | null {
  if (state.isVersionKnown) return version === state.version ? state : null;
  return version > state.version ? { ...state, version, isVersionKnown: true } : null;
}

function afterCommand(
  state: RecordState,
  input: Extract<RecordInput, { kind: 'command' }>,
  output: RecordOutput | undefined,
): RecordState | null {
  const effect = effectOf(state, input);
  if (output === undefined) return effect.state;
  if (output.kind === 'read') return null;
  if (output.kind === 'refused') return effect.outcome === 'refused' ? state : null;
  // A duplicate stands for the original outcome, which may have been `applied` or `noop`.
  const fits = output.outcome === 'duplicate' || output.outcome === effect.outcome;
  if (effect.outcome === 'refused' || !fits) return null;
  return stateAfterReply(effect, output);
}

/**
 * Returns the state updated with a reply's version and fence, or null if the reply is impossible.
 */
export function stateAfterReply(
  { state, grants }: Effect,
  { version, fence }: Extract<RecordOutput, { kind: 'accepted' }>,
): RecordState | null {
  const seen = withVersion(state, version);
  if (!grants || seen === null) return seen;
  return fence === version ? { ...seen, fence } : null;
}

const ownedBy = (value: Json): boolean => value['owner'] !== undefined;

function holds(expect: Json, state: RecordState): boolean {
  return Object.entries(expect).every(([name, wanted]) => {
    // Clients only expect versions they have seen, so an unknown version never matches.
    if (name === 'version') {
      return state.value !== null && state.isVersionKnown && wanted === state.version;
    }
    if (name === 'absent') return state.value === null;
    if (name === 'exists') return state.value !== null;
    return state.value !== null && canonical(state.value[name]) === canonical(wanted);
  });
}
