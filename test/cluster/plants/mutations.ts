/**
 * A source replacement that plants a bug in the built program as it loads, to show that the harness
 * detects the bug. If the `find` string is no longer in the module, the run fails.
 */
export interface Mutation {
  /** Suffix of the URL of the module to rewrite, or `BUNDLE` for the bundled program. */
  readonly module: string;
  readonly find: string;
  readonly replace: string;
}

export const BUNDLE = 'src/bundled/bundle.cjs';

export type PlantName =
  | 'double-apply'
  | 'early-preconditions'
  | 'unlocked-lookups'
  | 'unclaimed-values'
  | 'executed-backlog'
  | 'two-groups'
  | 'next-level'
  | 'previous-level';

const machine = 'libs/state-machine/src/partition-state-machine.js';
const executor = 'libs/state-machine/src/request-executor.js';
const subscriptions = 'src/transport/nats/queue-group/queue-group-subscriptions.js';

export const MUTATIONS: { readonly [P in PlantName]: readonly Mutation[] } = {
  /** Simulates a future release with one more feature level. This mutation is not a bug. */
  'next-level': [
    {
      module: BUNDLE,
      find: 'FEATURE_LEVELS=[',
      replace: `FEATURE_LEVELS=['what comes next',`,
    },
  ],
  /** Founds a new cluster at the previous feature level, so that it can be raised. This mutation is not a bug. */
  'previous-level': [
    {
      module: BUNDLE,
      find: 'foundingLevel=FEATURE_LEVELS.length',
      replace: 'foundingLevel=FEATURE_LEVELS.length-1',
    },
  ],
  /** Disables deduplication by command id, so that a retried command is applied twice. */
  'double-apply': [
    {
      module: executor,
      find: 'answerRetry(addressed, execution) {',
      replace: 'answerRetry(addressed, execution) { return null;',
    },
  ],
  /** Checks `expect` on the leader before proposing, instead of when the entry is applied. */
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
      find: 'if (expect === null)',
      replace: 'if (expect === null || globalThis.metadApplies)',
    },
    {
      module: 'src/command/command-proposer.js',
      find: 'const work = this.check(routed, length);',
      replace: `const work = this.check(routed, length);
        if (routed.request.expect !== undefined) {
            const early = this.storageGuard.predict(routed);
            if (!early.outcome.accepted) return Promise.resolve(early);
        }`,
    },
  ],
  /** Lets a linearizable lookup ignore a prepared part, so that it can see half a transaction. */
  'unlocked-lookups': [
    {
      module: 'libs/state-machine/src/transactions/transactions-reader.js',
      find: 'partChanging(kind, namespace, key) {',
      replace: 'partChanging(kind, namespace, key) { return null;',
    },
    // The delay is no bug. Without it, the other parts commit faster than two lookups in a row.
    {
      module: 'libs/state-machine/src/transactions/driver/transaction-coordinator.js',
      find: 'const others = ',
      replace: 'await new Promise((resolve) => setTimeout(resolve, 200)); const others = ',
    },
  ],
  /** Writes unique values without claiming them. */
  'unclaimed-values': [
    { module: executor, find: 'return claimChangesOf(', replace: 'return [] ?? claimChangesOf(' },
  ],
  /** Lets a node that wakes up act on the requests that arrived while it had no lease. */
  'executed-backlog': [
    {
      module: subscriptions,
      find: 'lease.group === group && lease.hasLease',
      replace: 'lease.group === group',
    },
  ],
  /** Lets a node stay in its earlier groups, and act on their requests too. */
  'two-groups': [
    { module: subscriptions, find: 'lease.group === group && ', replace: '' },
    { module: subscriptions, find: 'await subscription?.drain();', replace: '' },
  ],
};

export function mutate(source: string, { module, find, replace }: Mutation): string {
  if (!source.includes(find))
    throw new Error(`cannot apply the mutation; ${module} no longer contains: ${find}`);
  return source.replace(find, replace);
}
