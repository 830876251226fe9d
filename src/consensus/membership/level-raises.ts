import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { newestBackup } from '@metad/state-machine';
import { invariant, Rounds, type Clock, type NodeName } from '@metad/foundation';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER, NODE_NAME, VERSION } from '../../common/tokens.js';
import { Consensus } from '../consensus.js';
import { entryStamp } from '../entry-stamp.js';
import { PartitionMachines } from '../partition-machines.js';
import { SYSTEM_PARTITION } from '../system-partition.js';
import { PeerAdmin } from './peer-admin.js';

const roundMs = 60_000;
const askMs = 1_000;
/** All members must have known a level for so long before it is raised without being asked for. */
const knownMsMin = 24 * 3_600_000;

/** A level never falls: before it is raised unasked, there must be a backup younger than this. */
const backupMsMax = 24 * 3_600_000;

/** What a node says of its program, in `node.describe`. */
interface ToldProgram {
  readonly version: string;
  /** The highest feature level that the program knows. */
  readonly knownLevel: number;
  /** The one in force, as far as the node knows; null until it knows of the cluster. */
  readonly featureLevel: number | null;
}

interface AskedMember {
  readonly node: string;
  /** Null when it does not answer. */
  readonly told: ToldProgram | null;
}

export interface RaisedLevel {
  readonly outcome: 'raised' | 'unchanged';
  readonly before: number;
  readonly featureLevel: number;
  /** What the levels between them bring. */
  readonly brings: readonly string[];
}

/** Raises the feature level, once the programs of all members know the new one. */
@Injectable()
export class LevelRaises {
  /** For clusters that raise it by themselves. */
  readonly rounds: Rounds;
  /** By level: when this leader of partition 0 first found that all members know it. */
  private readonly knownSince = new Map<number, number>();
  /** End of the newest backup that this leader was told of: below level 2 nobody else remembers. */
  private backedUpUntil = 0;

  constructor(
    @Inject(NODE_NAME) private readonly self: NodeName,
    @Inject(VERSION) private readonly version: string,
    @Inject(Consensus) private readonly consensus: Pick<Consensus, 'serves' | 'proposeSystem'>,
    @Inject(PartitionMachines) private readonly machines: Pick<PartitionMachines, 'system'>,
    @Inject(PeerAdmin) private readonly peers: Pick<PeerAdmin, 'askOrNull'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.rounds = new Rounds(
      clock,
      roundMs,
      () => this.round(),
      (error) => logger.info({ err: error }, 'the feature level has to wait'),
    );
  }

  own(): ToldProgram {
    const { version, machines } = this;
    const { system } = machines;
    const featureLevel = system.state()?.featureLevel ?? null;
    return { version, knownLevel: system.levels.length, featureLevel };
  }

  /**
   * For the leader of partition 0: to the highest level that any member knows. Throws RULE_VIOLATED
   * with the names of those that do not know it or do not answer.
   */
  async raise(dryRun: boolean): Promise<RaisedLevel> {
    const members = await this.askAll();
    return this.raiseTo(Math.max(...members.map(levelOf)), members, dryRun);
  }

  /** For the leader of partition 0: there is a backup of everything until then. */
  noteBackup(until: number): void {
    this.backedUpUntil = Math.max(this.backedUpUntil, until);
  }

  private async round(): Promise<void> {
    const { consensus, clock, knownSince } = this;
    if (!consensus.serves(SYSTEM_PARTITION)) {
      knownSince.clear();
      return;
    }
    const members = await this.askAll();
    // A node that restarts holds up the raise, but does not begin the day anew.
    const answers = members.flatMap(({ told }) => (told === null ? [] : [told.knownLevel]));
    const known = Math.min(this.own().knownLevel, ...answers);
    const now = clock.monotonic();
    for (const level of knownSince.keys()) if (level > known) knownSince.delete(level);
    for (let level = 1; level <= known; level += 1) {
      if (!knownSince.has(level)) knownSince.set(level, now);
    }
    const due = [...knownSince].filter(([, since]) => now - since >= knownMsMin);
    const level = Math.max(0, ...due.map(([each]) => each));
    if (level > (this.own().featureLevel ?? level)) this.mustBeBackedUp(level);
    await this.raiseTo(level, members, false);
  }

  private mustBeBackedUp(level: number): void {
    const { machines, clock } = this;
    const until = Math.max(this.backedUpUntil, newestBackup(machines.system.state()) ?? 0);
    if (clock.now() - until <= backupMsMax) return;
    const message = `feature level ${level} waits for a backup of the last 24 hours`;
    throw new MetadError('RULE_VIOLATED', `${message}: metactl backup create`);
  }

  private async raiseTo(
    level: number,
    members: readonly AskedMember[],
    dryRun: boolean,
  ): Promise<RaisedLevel> {
    const { consensus, machines, clock, logger, version } = this;
    const before = machines.system.state()?.featureLevel;
    invariant(before !== undefined, 'the leader of partition 0 knows its cluster');
    if (level <= before) return { outcome: 'unchanged', before, featureLevel: before, brings: [] };
    mustAllKnow(level, members);
    if (!dryRun) {
      const command = { type: 'RaiseFeatureLevel', level, knownBy: `metad ${version}` } as const;
      const result = await consensus.proposeSystem(entryStamp(clock, before), command);
      if (!result.accepted) {
        throw new MetadError('RULE_VIOLATED', result.message, { rule: result.rule });
      }
      logger.info({ before, featureLevel: level }, 'the feature level was raised');
    }
    const brings = machines.system.levels.slice(before, level);
    return { outcome: 'raised', before, featureLevel: level, brings };
  }

  private askAll(): Promise<readonly AskedMember[]> {
    const { self, machines, peers } = this;
    const members = machines.system.state()?.members ?? [];
    // Who has not come yet is told at the door.
    const present = members.filter(({ disk }) => disk !== null);
    const asked = present.map(async ({ node }) => ({
      node,
      told:
        node === self
          ? this.own()
          : await peers.askOrNull<ToldProgram>(node, 'node', 'describe', {}, askMs),
    }));
    return Promise.all(asked);
  }
}

const levelOf = ({ told }: AskedMember): number => told?.knownLevel ?? 0;

function mustAllKnow(level: number, members: readonly AskedMember[]): void {
  const silent = members.filter(({ told }) => told === null).map(({ node }) => node);
  const older = members.filter(({ told }) => told !== null && told.knownLevel < level);
  if (silent.length + older.length === 0) return;
  const reasons = [
    ...older.map(({ node, told }) => `${node} (metad ${told?.version}) does not`),
    ...silent.map((node) => `${node} does not answer`),
  ];
  const message = `feature level ${level} waits until all members know it: ${reasons.join(', ')}`;
  const unaware = older.map(({ node }) => node);
  throw new MetadError('RULE_VIOLATED', message, {
    rule: 'members-know-level',
    featureLevel: level,
    unaware,
    silent,
  });
}
