import { parseLogPosition, type ReaderListRequest, type ReaderStatus } from '@metad/contract';
import type { KindScope, Led, ReaderCallHandlers, ReaderPorts } from './reader-ports.js';
import { ReaderProgress, type WatchReport } from './reader-progress.js';
import { limitStatuses, mapConcurrently, nullIfUnavailable } from './reader-rules.js';
import { readerKeyOf, type Registration } from './registration.js';

/** One entry lapses at most this many registrations, and removes as many. The next survey finds the rest. */
const retiredMax = 2_048;

/** The registered readers of one kind in one namespace. */
export interface ReaderGroup extends KindScope {
  readonly registrations: readonly Registration[];
}

export interface SurveyResult {
  readonly unnamedWatches: number;
  readonly silentNodes: readonly string[];
}

/** Follows the readers of the partitions that this node leads, and retires those that are gone. */
export class ReaderMonitor {
  private readonly progress = new Map<string, ReaderProgress>();

  constructor(
    private readonly ports: ReaderPorts,
    private readonly surveyLocally: ReaderCallHandlers['survey'],
  ) {}

  progressOf(namespace: string, registration: Registration): ReaderProgress {
    const key = progressKeyOf(namespace, registration);
    const progress = this.progress.get(key) ?? new ReaderProgress(this.ports.clock.monotonic());
    this.progress.set(key, progress);
    return progress;
  }

  /** Asks all nodes which readers of the group they serve, and whether those have reached `position`. */
  async survey(group: ReaderGroup, position: string | null): Promise<SurveyResult> {
    const { namespace, kind, registrations } = group;
    const request = { namespace, kind, position };
    const replies = await this.ports.askMembers('survey', request, this.surveyLocally);
    const answered = [...replies.values()].filter((reply) => reply !== null);
    const reportsById = new Map<string, WatchReport[]>();
    for (const [text, ids, failure] of answered.flatMap(({ reports }) => reports)) {
      const report = { position: text === null ? null : parseLogPosition(text), failure };
      for (const id of ids) reportsById.set(id, [...(reportsById.get(id) ?? []), report]);
    }
    const now = this.ports.clock.monotonic();
    for (const one of registrations) {
      this.progressOf(namespace, one).recordReports(reportsById.get(one.id) ?? [], now);
      reportsById.delete(one.id);
    }
    const unregistered = reportsById.size;
    return {
      unnamedWatches: answered.reduce((sum, reply) => sum + reply.unnamedWatches, unregistered),
      silentNodes: [...replies.keys()].filter((node) => replies.get(node) === null),
    };
  }

  /** Surveys the selected readers, and describes them. */
  async list(selection: ReaderListRequest): Promise<Led<ReaderStatus>> {
    const partitions = [...this.ports.ledTables().keys()];
    const groups = await this.compareAll(this.ledGroups(selection));
    return { ...limitStatuses(this.describe(groups)), partitions };
  }

  /** Describes the readers as of their last survey. */
  describe(groups = this.ledGroups()): ReaderStatus[] {
    const now = this.ports.clock.monotonic();
    return groups.flatMap(({ namespace, registrations }) =>
      registrations.flatMap((one) => {
        const progress = this.progressOf(namespace, one);
        return progress.isConnected === null ? [] : [progress.describe(namespace, one, now)];
      }),
    );
  }

  async sweep(): Promise<void> {
    const groups = this.ledGroups();
    const keys = new Set(
      groups.flatMap(({ namespace, registrations }) =>
        registrations.map((one) => progressKeyOf(namespace, one)),
      ),
    );
    for (const key of this.progress.keys()) if (!keys.has(key)) this.progress.delete(key);
    await this.compareAll(groups);
  }

  /** Lapses and removes the registrations that a survey has found due. Returns those that remain. */
  async retire({ namespace, registrations }: ReaderGroup): Promise<readonly Registration[]> {
    const now = this.ports.clock.monotonic();
    const progressOf = (one: Registration): ReaderProgress => this.progressOf(namespace, one);
    const successors = newestSuccessors(registrations);
    // A reader that still has its watch is not replaced, because it still serves.
    const isReplaced = (one: Registration): boolean =>
      one.replaces === true &&
      one.maxStaleMs === undefined &&
      progressOf(one).isConnected === false &&
      one.version < (successors.get(successionOf(one)) ?? 0);
    const removed = new Set(
      registrations.filter((one) => progressOf(one).hasOutlastedLapse(one, now) || isReplaced(one)),
    );
    const lapsed = registrations.filter((one) => progressOf(one).isLapseDue(one, now));
    if (removed.size + lapsed.length === 0) return registrations;
    const targetOf = ({ kind, id, version }: Registration) => ({ kind, id, version });
    const [lapse, remove] = [
      lapsed.slice(0, retiredMax).map(targetOf),
      [...removed].slice(0, retiredMax).map(targetOf),
    ];
    await this.ports.commit({ namespace, lapse, remove });
    const table = await this.ports.readTable(namespace);
    return registrations.filter((one) => table.find(namespace, one) !== null);
  }

  private async compare(group: ReaderGroup): Promise<ReaderGroup> {
    const at = this.ports.clock.monotonic();
    const position = await this.ports.readPosition(group).catch(nullIfUnavailable);
    await this.survey(group, position);
    const newest = position === null ? null : { position: parseLogPosition(position), at };
    for (const one of group.registrations) this.progressOf(group.namespace, one).compare(newest);
    const remaining = await this.retire(group).catch(nullIfUnavailable);
    return { ...group, registrations: remaining ?? group.registrations };
  }

  private compareAll(groups: readonly ReaderGroup[]): Promise<ReaderGroup[]> {
    return mapConcurrently(groups, (group) => this.compare(group));
  }

  private ledGroups(selection: ReaderListRequest = {}): ReaderGroup[] {
    return [...this.ports.ledTables().values()].flatMap((table) =>
      (selection.namespace ? [selection.namespace] : table.namespaces()).flatMap((namespace) => {
        const all = table.list(namespace);
        return [...new Set(all.map(({ kind }) => kind))]
          .filter((kind) => kind === (selection.kind ?? kind))
          .map((kind) => ({
            namespace,
            kind,
            registrations: all.filter((one) => one.kind === kind),
          }));
      }),
    );
  }
}

const progressKeyOf = (namespace: string, registration: Registration): string =>
  `${namespace}/${readerKeyOf(registration)}`;

const successionOf = ({ name, instance }: Registration): string => `${name}/${instance}`;

/** Returns, for each name and instance, the version of the newest registration that replaces others. */
function newestSuccessors(registrations: readonly Registration[]): Map<string, number> {
  const successors = registrations.filter(({ replaces, isLapsed }) => replaces && !isLapsed);
  successors.sort((a, b) => a.version - b.version);
  return new Map(successors.map((one) => [successionOf(one), one.version]));
}
