import type { Model } from './linearizability.js';

/** An operation on the records that compete for one unique value. Only its holder exists. */
export type UniqueInput =
  | { readonly kind: 'take' | 'release'; readonly name: string }
  | { readonly kind: 'hand over'; readonly name: string; readonly to: string }
  | { readonly kind: 'read' };

/**
 * The state is the name of the holder, or empty. The output of a command is `accepted` or its error
 * code, and that of a read is the names of all existing records, joined by commas.
 */
export const uniqueModel: Model<string, UniqueInput, string> = {
  initial: '',
  keyOf: (holder) => holder,
  step(holder, input, output) {
    const [next, expected] = effectOf(holder, input);
    return output === undefined || output === expected ? next : null;
  },
};

function effectOf(holder: string, input: UniqueInput): [holder: string, output: string] {
  if (input.kind === 'read') return [holder, holder];
  if (input.kind === 'take') {
    const isTaken = holder !== '' && holder !== input.name;
    return isTaken ? [holder, 'RULE_VIOLATED'] : [input.name, 'accepted'];
  }
  if (holder !== input.name) return [holder, 'NOT_FOUND'];
  return [input.kind === 'hand over' ? input.to : '', 'accepted'];
}
