import { z } from 'zod';

/** One replica, as its node describes it. */
export interface ReplicaReport {
  readonly node: string;
  readonly partition: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  /** As far as the node knows. */
  readonly voters: readonly string[];
  /** `running` and `quiet` can be read; others have lost something, or hold nothing yet. */
  readonly state: string;
}

const count = z.int().min(0);
const name = z.string().min(1).max(64);

/** As `recover plan` writes it down, for people to read before it is carried out. */
export const recoveryPlan = z.strictObject({
  cluster: z.string(),
  incarnation: z.string(),
  dead: z.array(name),
  /** The dead and the living: all belong to the cluster again once it goes on. */
  members: z.array(name),
  partitions: z
    .array(
      z.strictObject({
        partition: count,
        /** Whose log it goes on from. */
        node: name,
        lastTerm: count,
        /** Acknowledged commands behind it are lost, if there were any. */
        lastIndex: count,
        /** Up to here the node knows that all was committed; what follows may have been. */
        commitIndex: count,
      }),
    )
    .min(1),
});

export type RecoveryPlan = Readonly<z.infer<typeof recoveryPlan>>;

/** There is nothing to recover, or not in this way. */
export class NoRecovery extends Error {
  override readonly name = 'NoRecovery';
}

const isReadable = ({ state }: ReplicaReport): boolean => state === 'running' || state === 'quiet';

const idsOf = (reports: readonly ReplicaReport[]): number[] =>
  [...new Set(reports.map(({ partition }) => partition))].sort((a, b) => a - b);

/** Partitions in which no majority of the voters is left without the dead ones. */
export function stranded(reports: readonly ReplicaReport[], dead: readonly string[]): number[] {
  return idsOf(reports).filter((id) => {
    const { voters } = newestOf(reports.filter(({ partition }) => partition === id));
    return voters.filter((voter) => !dead.includes(voter)).length * 2 <= voters.length;
  });
}

/** Partitions whose voters are too few as it is, and all voters that do not speak for theirs. */
export function unheard(reports: readonly ReplicaReport[]) {
  const silent = new Set<string>();
  const lost = idsOf(reports).filter((id) => {
    const own = reports.filter(({ partition }) => partition === id);
    const away = newestOf(own).voters.filter((voter) => own.every(({ node }) => node !== voter));
    for (const voter of away) silent.add(voter);
    return stranded(own, away).length > 0;
  });
  return { lost, silent: [...silent].sort() };
}

/**
 * Takes for each partition the most complete log of the living: by the rules of elections it has
 * every acknowledged entry that any of them has. Throws `NoRecovery`.
 */
export function planRecovery(
  about: Pick<RecoveryPlan, 'cluster' | 'incarnation'>,
  reports: readonly ReplicaReport[],
  dead: readonly string[],
): RecoveryPlan {
  const speaking = [...new Set(reports.map(({ node }) => node))].find((one) => dead.includes(one));
  if (speaking !== undefined) throw new NoRecovery(`${speaking} answers: it is not dead`);
  if (stranded(reports, dead).length === 0) {
    const without = dead.length === 0 ? 'all nodes' : `the nodes that live without ${dead.join()}`;
    throw new NoRecovery(
      `every partition has a majority with ${without}: start them, and replace lost disks with ` +
        'metactl member replace',
    );
  }
  const partitions = idsOf(reports).map((partition) => {
    const readable = reports.filter((one) => one.partition === partition && isReadable(one));
    if (readable.length > 0) return rescued(newestOf(readable));
    throw new NoRecovery(`no living node has a whole log of partition ${partition}`);
  });
  const members = [...new Set([...reports.map(({ node }) => node), ...dead])].sort();
  return { ...about, dead: [...dead], members, partitions };
}

const newestOf = (reports: readonly ReplicaReport[]): ReplicaReport =>
  reports.reduce((best, one) => {
    const isNewer =
      one.lastTerm > best.lastTerm ||
      (one.lastTerm === best.lastTerm && one.lastIndex > best.lastIndex);
    return isNewer ? one : best;
  });

const rescued = ({ partition, node, lastTerm, lastIndex, commitIndex }: ReplicaReport) => ({
  partition,
  node,
  lastTerm,
  lastIndex,
  commitIndex,
});
