/**
 * Faults planted into the built program while it loads, to prove that the harness finds them: a
 * test that has never failed proves nothing. Each names the text it replaces, and a text that is
 * no longer there fails the run instead of planting nothing.
 */
export interface Mutation {
  /** End of the module's URL. */
  readonly module: string;
  readonly find: string;
  readonly replace: string;
}

export type PlantName = 'double-apply' | 'early-preconditions' | 'next-level';

const machine = 'libs/state-machine/src/partition-machine.js';

export const MUTATIONS: { readonly [P in PlantName]: readonly Mutation[] } = {
  /** No fault: a later release, which knows one feature level more. */
  'next-level': [
    {
      module: 'libs/state-machine/src/feature-level.js',
      find: 'export const FEATURE_LEVELS = [',
      replace: `export const FEATURE_LEVELS = ['what comes next',`,
    },
  ],
  /** A retry is applied again: as if commandIds were not deduplicated in the replicated state. */
  'double-apply': [
    {
      module: machine,
      find: 'known({ namespace, request }) {',
      replace: 'known({ namespace, request }) { return null;',
    },
  ],
  /** `expect` is decided by the leader before it proposes, and no more when applied. */
  'early-preconditions': [
    {
      module: machine,
      find: 'apply(entry, attachment) {',
      replace: 'apply(entry, attachment) { globalThis.metadApplies = true;',
    },
    {
      module: machine,
      find: 'dryRun(namespace, command, request, now) {',
      replace: 'dryRun(namespace, command, request, now) { globalThis.metadApplies = false;',
    },
    {
      module: 'libs/state-machine/src/command-runner.js',
      find: 'const unmet = command.expect === null ?',
      replace: 'const unmet = command.expect === null || globalThis.metadApplies ?',
    },
    {
      module: 'src/command/command-proposer.js',
      find: 'const work = this.admit(routed, bytes.length);',
      replace: `const work = this.admit(routed, bytes.length);
        if (request.expect !== undefined) {
            const early = this.machines.user(partition)
                .dryRun(namespace, command, request, this.stamp());
            if (!early.outcome.accepted) return Promise.resolve(early);
        }`,
    },
  ],
};
