import type { SystemCommand, SystemResult, SystemState } from './system-state.js';

/** The result of deciding a system command: either the new state or a rejection. */
export type SystemDecision =
  | { readonly state: SystemState; readonly refusal: null }
  | { readonly state: null; readonly refusal: SystemResult & { accepted: false } };

export type SystemCommandOfType<T extends SystemCommand['type']> = Extract<
  SystemCommand,
  { type: T }
>;

export const acceptWithState = (state: SystemState): SystemDecision => ({ state, refusal: null });

export const rejectSystemCommand = (rule: string, message: string): SystemDecision => ({
  state: null,
  refusal: { accepted: false, rule, message },
});
