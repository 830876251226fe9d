import {
  invalidArgument,
  invalidField,
  MetadError,
  unknownName,
  type FieldFault,
} from '@metad/contract';
import { delay, type Clock } from '@metad/foundation';
import { decideKinds, type KindCommand } from '@metad/state-machine';
import type { ProgramKinds } from '@metad/kinds/custom';
import { differences, type AppliedKind, type AppliedKinds } from '@metad/kinds/rules';
import type { Consensus } from '../consensus/consensus.js';
import type { PeerAdmin } from '../consensus/membership/peer-admin.js';
import type { KindChanges } from '../consensus/kinds/kind-changes.js';
import type { KnownKinds } from '../consensus/known-kinds.js';
import type { PartitionDirectory } from '../consensus/partition-directory.js';
import type { SystemLeader } from './system-leader.js';

const pollMs = 20;
/** A change whose records take longer to go through goes on by itself. */
const settleMs = 15_000;
/** A node that does not know the kinds by then is told of in the answer. */
const knownMs = 5_000;
/** Until the leader has committed a change; one that does not answer may be gone. */
const leaderMs = 1_000;

export interface ApplyRequest {
  readonly written: Readonly<Record<string, unknown>>;
  readonly dryRun: boolean;
}

export interface RemoveRequest {
  readonly kind: string;
  readonly withRecords: boolean;
}

/** What the leader of partition 0 answers. */
interface Led {
  readonly generation: number;
}

export interface KindPorts {
  readonly consensus: Consensus;
  readonly kinds: KnownKinds;
  readonly program: Pick<ProgramKinds, 'projections'>;
  readonly changes: KindChanges;
  readonly directory: PartitionDirectory;
  readonly peers: PeerAdmin;
  readonly leader: SystemLeader;
  readonly clock: Clock;
  /** Whether the tables of this node show the kinds that it knows. */
  readonly shows: (kinds: AppliedKinds, timeoutMs: number) => Promise<boolean>;
}

/** The kinds of the cluster, and how applications bring, change and remove theirs. */
export class KindAdministration {
  constructor(private readonly ports: KindPorts) {}

  list(): object {
    const { generation } = this.ports.kinds.now;
    const items = this.ports.kinds.declarations.map(({ kind, about, fields }) => ({
      kind,
      about,
      fields: Object.keys(fields).length,
      ...standing(this.ports.kinds.now.find(kind)),
    }));
    return { generation, items };
  }

  /** Throws UNKNOWN_KIND. */
  show(name: string): object {
    const declaration = this.ports.kinds.declarations.find(
      ({ kind, plural }) => kind === name || plural === name,
    );
    if (declaration === undefined) {
      const known = this.ports.kinds.declarations.map(({ kind }) => kind);
      throw unknownName('UNKNOWN_KIND', name, known);
    }
    const { kind } = declaration;
    const applied = this.ports.kinds.now.find(kind);
    return {
      kind,
      declaration,
      written: applied?.written ?? null,
      ...standing(applied),
      ...(applied?.next !== undefined && { next: applied.next }),
    };
  }

  /** Resolves when every living node knows the kind, or has had its time to learn it. */
  async apply(request: ApplyRequest): Promise<object> {
    try {
      return await this.applied(request);
    } catch (error) {
      throw inRequest(error);
    }
  }

  private async applied({ written, dryRun }: ApplyRequest): Promise<object> {
    await this.ports.leader.caughtUp();
    const command = { type: 'ApplyKind', written } as const;
    const before = this.ports.kinds.now;
    const after = decideKinds(before, command);
    const kind = String(written['kind']);
    const table = kind.replaceAll('-', '_');
    if (this.ports.program.projections.some(({ name }) => name === table)) {
      throw invalidField('kind', `would have the table of a projection of this program: ${table}`);
    }
    const known = before.find(kind);
    const changes = differences(known?.written ?? {}, written);
    const outcome = known === null ? 'created' : changes.length === 0 ? 'unchanged' : 'changed';
    const isChecked = after.applied.some((one) => one.kind === kind && one.next !== undefined);
    const about = { kind, changes, ...(isChecked && { checksRecords: true }) };
    if (dryRun) return { ...about, outcome, generation: before.generation, dryRun };
    const isSettled = await this.settled(kind, await this.change(command));
    return { ...about, outcome: isSettled ? outcome : 'changing', ...(await this.spread()) };
  }

  /** Resolves when the kind is gone, or goes on to be removed. */
  async remove(request: RemoveRequest): Promise<object> {
    await this.ports.leader.caughtUp();
    const { kind } = request;
    const isSettled = await this.settled(
      kind,
      await this.change({ type: 'RemoveKind', ...request }),
    );
    return { kind, outcome: isSettled ? 'removed' : 'going', ...(await this.spread()) };
  }

  /** For the leader of partition 0. */
  lead(command: KindCommand): Promise<Led> {
    return this.ports.leader.here(() => this.decide(command));
  }

  /** The same, wherever the leader is. Returns the generation of the kinds after the command. */
  private async change(command: KindCommand): Promise<number> {
    const asked = ['kind', 'change', command] as const;
    const { leader } = this.ports;
    return (await leader.do(asked, leaderMs, () => this.decide(command))).generation;
  }

  private async decide(command: KindCommand): Promise<Led> {
    return { generation: await this.ports.changes.change(command) };
  }

  /** Waits until this node knows the kinds of a generation, in its tables too. */
  async known(generation: number): Promise<object> {
    const endsAt = this.ports.clock.monotonic() + knownMs;
    const isKnown = await this.until(() => this.ports.kinds.now.generation >= generation, endsAt);
    const isShown =
      isKnown &&
      (await this.ports.shows(this.ports.kinds.now, endsAt - this.ports.clock.monotonic()));
    return { generation: this.ports.kinds.now.generation, isShown };
  }

  /** True once no change of the kind is under way. Throws when it was refused for its records. */
  private async settled(kind: string, generation: number): Promise<boolean> {
    const isDone = () => {
      const { now } = this.ports.kinds;
      return now.generation >= generation && now.find(kind)?.next === undefined;
    };
    if (!(await this.until(isDone, this.ports.clock.monotonic() + settleMs))) return false;
    const refused = this.ports.kinds.now.find(kind)?.refused;
    if (refused === undefined) return true;
    const { reason, records, count } = refused;
    const message = `${kind} stays as it is: ${reason}`;
    throw new MetadError('RULE_VIOLATED', message, { rule: 'records-fit', kind, records, count });
  }

  /** Waits for the other nodes; names those that have not said that they know the kinds. */
  private async spread(): Promise<{ generation: number; silent: string[] }> {
    const { generation } = this.ports.kinds.now;
    const members = this.ports.directory.members();
    const asked = members.map(async (node) => {
      const question = { generation };
      const reply =
        node === this.ports.consensus.node.self
          ? await this.known(generation)
          : await this.ports.peers.askOrNull(node, 'kind', 'known', question, knownMs + 1_000);
      const isReady = (reply as { isShown?: boolean } | null)?.isShown === true;
      return isReady ? [] : [node];
    });
    return { generation, silent: (await Promise.all(asked)).flat() };
  }

  private async until(isTrue: () => boolean, endsAt: number): Promise<boolean> {
    while (!isTrue()) {
      if (this.ports.clock.monotonic() >= endsAt) return false;
      await delay(this.ports.clock, pollMs);
    }
    return true;
  }
}

const standing = (applied: AppliedKind | null): object => ({
  applied: applied !== null,
  state: applied?.next === undefined ? 'ready' : applied.next === null ? 'going' : 'changing',
  generation: applied?.generation ?? 0,
  ...(applied?.refused && { refused: applied.refused }),
});

/** Faults of a declaration, by the fields of the request that it came in. */
function inRequest(error: unknown): unknown {
  const faults = error instanceof MetadError ? error.details['faults'] : undefined;
  if (faults === undefined) return error;
  return invalidArgument(
    (faults as FieldFault[]).map(({ field, reason }) => ({
      field: field === '' ? 'written' : `written.${field}`,
      reason,
    })),
  );
}
