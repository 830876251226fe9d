import { MetadError, type KindOutcome } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import { isBeingDeleted, valueAtPath, type KindDeclaration } from '@metad/kinds';
import { hasManagedFields } from '@metad/kinds/rules';
import { CliRejectedError } from '../../errors.js';
import { parseKindSource, planKinds, type KindSource } from '../kinds/apply.js';
import { sortDeclarations } from '../kinds/declaration-order.js';
import { sortKindsParentsFirst } from '../kinds/parents-first.js';
import { isBuiltInKind } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { parentIdOf, type CapacityDemand } from './capacity-demands.js';
import {
  describeDocumentError,
  resolveDesiredRecord,
  type DesiredRecord,
} from './desired-record.js';
import { formatProblems, type Documents } from './documents.js';
import { DocumentError, type RecordDocument } from './record-document.js';
import { manifestDataFor } from './manifest.js';
import { predictChange } from './predict-change.js';
import { StaleVersionError, type PlannedChange, type RecordWriter } from './record-writer.js';
import { formatRecordName, readPastVersion, readStoredRecord } from './stored-record.js';
import { orderWrites } from './write-order.js';

/** Number of records whose dry runs are in flight at once. */
const planConcurrency = 16;

/** What `metactl apply` would do, in the order in which it must be done. */
export interface ApplyPlan {
  readonly kinds: readonly { readonly source: KindSource; readonly planned: KindOutcome }[];
  readonly records: readonly PlannedChange[];
  /** The records that were being deleted when their documents were written. */
  readonly skipped: readonly DesiredRecord[];
}

interface PlanOptions {
  /** The value of `--namespace`, which no document may contradict. */
  readonly namespace?: string;
  readonly ignoreVersions?: true;
  readonly atomic?: true;
  readonly manifestKind?: string;
}

/** Validates all documents against the cluster and computes their effects, without any write. */
export class ApplyPlanner {
  /** The declarations in the input that differ from those of the cluster, by name. */
  private readonly pendingKinds = new Map<string, { kind: KindDeclaration; isNew: boolean }>();
  /** The records of the input by name, in the order of writing. */
  private readonly inputs = new Map<string, DesiredRecord>();
  private readonly problems: string[] = [];
  private hasStaleVersion = false;

  constructor(
    private readonly session: MetactlSession,
    private readonly writer: RecordWriter,
    private readonly options: PlanOptions,
  ) {}

  /** Throws a `CliRejectedError` that lists the errors of all documents. */
  async plan(documents: Documents): Promise<ApplyPlan> {
    const sources = await sortDeclarations(documents.kinds, this.session.kinds);
    const kinds = await this.planDeclarations(sources);
    const resolved = await this.resolveRecords(documents.records);
    const isSkipped = ({ kind, data }: DesiredRecord): boolean => isBeingDeleted(kind, data);
    const desired = sortParentsFirst(resolved.filter((record) => !isSkipped(record)));
    for (const record of desired) this.inputs.set(formatRecordName(record), record);
    const records: PlannedChange[] = [];
    for (let start = 0; start < desired.length; start += planConcurrency) {
      const group = desired.slice(start, start + planConcurrency);
      const results = await Promise.allSettled(group.map((record) => this.planRecord(record)));
      results.forEach((result, index) => {
        const record = group[index] as DesiredRecord;
        if (result.status === 'fulfilled') records.push(result.value);
        else this.addProblems(result.reason, record.document, record);
      });
    }
    this.throwProblems();
    const { ordered, rejected } = await orderWrites(records, (namespace, demand) =>
      this.readRemainder(namespace, demand),
    );
    for (const { change, error } of rejected)
      this.addProblems(error, change.desired.document, change.desired);
    this.throwProblems();
    return { kinds, records: ordered, skipped: resolved.filter(isSkipped) };
  }

  /** Returns the records that the documents name, parents first, without validating their data. */
  async resolve(documents: Documents): Promise<DesiredRecord[]> {
    const records = await this.resolveRecords(documents.records);
    this.throwProblems();
    return sortParentsFirst(records);
  }

  private async readRemainder(namespace: string, demand: CapacityDemand): Promise<number> {
    const { kind: name, id, remainder } = demand;
    if (this.pendingKinds.get(name)?.isNew === true) return 0;
    // A changed declaration of the parent or of a child may change the remainder.
    for (const { kind, isNew } of this.pendingKinds.values()) {
      if (!isNew && [kind.kind, kind.parent?.kind].includes(name)) return Infinity;
    }
    const stored = await readStoredRecord(this.session, {
      kind: await this.findKind(name),
      namespace,
      id,
    });
    return stored === null ? 0 : Number(stored.data[remainder] ?? Infinity);
  }

  private async planDeclarations(sources: readonly KindSource[]): Promise<ApplyPlan['kinds']> {
    const seen = new Set<unknown>();
    for (const source of sources) {
      if (typeof source.kind === 'string' && seen.has(source.kind)) {
        this.problems.push(
          `${source.file}:${source.placeOf('')}  ${source.kind} is declared twice`,
        );
      }
      seen.add(source.kind);
    }
    this.throwProblems();
    const outcomes = await planKinds(this.session, sources);
    const kinds = sources.map((source, index) => ({
      source,
      planned: outcomes[index] as KindOutcome,
    }));
    for (const { source, planned } of kinds) {
      if (planned.outcome === 'unchanged') continue;
      const kind = await parseKindSource(this.session, source, sources);
      this.pendingKinds.set(kind.kind, { kind, isNew: planned.outcome === 'created' });
    }
    return kinds;
  }

  private async resolveRecords(documents: readonly RecordDocument[]): Promise<DesiredRecord[]> {
    const records = new Map<string, DesiredRecord>();
    for (const document of documents) {
      try {
        const record = await this.resolveRecord(document);
        const name = formatRecordName(record);
        const first = records.get(name)?.document.locate('');
        if (first !== undefined) throw new DocumentError('', `${name} also appears at ${first}`);
        records.set(name, this.options.ignoreVersions ? { ...record, version: undefined } : record);
      } catch (error) {
        this.addProblems(error, document);
      }
    }
    return [...records.values()];
  }

  private async resolveRecord(document: RecordDocument): Promise<DesiredRecord> {
    if (document.qualifiedKind === undefined) {
      return resolveDesiredRecord(
        document,
        await this.findKind(document.kind),
        this.namespaceOf(document),
      );
    }
    const { manifestKind } = this.options;
    for (const name of manifestKind ? [manifestKind] : [document.qualifiedKind, document.kind]) {
      const kind = this.pendingKinds.get(name)?.kind ?? (await this.session.kinds.find(name));
      if (kind?.kind !== name || isBuiltInKind(kind)) continue;
      const data = manifestDataFor(kind, document.data);
      return resolveDesiredRecord({ ...document, data }, kind, this.namespaceOf(document));
    }
    throw new DocumentError(
      'kind',
      `there is no custom kind ${manifestKind ?? document.kind}; convert its CRD with metactl kind from-crd, or name the kind with --manifest-kind`,
    );
  }

  private async findKind(name: string): Promise<KindDeclaration> {
    const kind = this.pendingKinds.get(name)?.kind ?? (await this.session.kinds.named(name));
    if (kind.kind === name) return kind;
    throw new DocumentError('kind', `must be the exact name of the kind: ${kind.kind}`);
  }

  private namespaceOf({ namespace }: RecordDocument): string {
    const flag = this.options.namespace;
    if (namespace === undefined) return this.session.namespace;
    if (flag === undefined || flag === namespace) return namespace;
    throw new DocumentError('namespace', `is ${namespace}, but --namespace is ${flag}`);
  }

  private async planRecord(record: DesiredRecord): Promise<PlannedChange> {
    try {
      return await this.planChange(record);
    } catch (error) {
      // Without a generation, only the history shows whether more than managed fields has changed.
      if (!(error instanceof StaleVersionError) || !hasManagedFields(record.kind)) throw error;
      const base = await readPastVersion(this.session, record, record.version as number);
      if (base === null) throw error;
      return this.planChange({ ...record, baseData: base.data });
    }
  }

  private async planChange(record: DesiredRecord): Promise<PlannedChange> {
    const pending = this.pendingKinds.get(record.kind.kind);
    if (pending?.isNew === true) return predictChange(record, null);
    let order: Pick<PlannedChange, 'follows'> = {};
    if (pending === undefined) {
      try {
        return await this.writer.plan(record);
      } catch (error) {
        const follows = await this.findEarlierHolder(record, error);
        if (follows !== null) order = { follows };
        else if (!this.dependsOnOtherRecords(record, error)) throw error;
      }
    }
    return { ...predictChange(record, await readStoredRecord(this.session, record)), ...order };
  }

  /**
   * Returns true if other documents may remove the cause of a rejection, by creating a missing
   * parent or releasing capacity, which `orderWrites` checks. A transaction checks its unique
   * values itself.
   */
  private dependsOnOtherRecords({ kind, namespace, data }: DesiredRecord, error: unknown): boolean {
    if (!(error instanceof MetadError)) return false;
    const { rule, id } = error.details;
    if (rule === 'parent-exists' && kind.parent !== undefined) {
      return this.inputs.has(`${kind.parent.kind} ${namespace}/${parentIdOf(kind, data)}`);
    }
    return (
      rule === 'capacity' || (rule === 'unique' && id === undefined && this.options.atomic === true)
    );
  }

  /** Returns the name of an earlier record that gives up the unique value which `record` needs. */
  private async findEarlierHolder(record: DesiredRecord, error: unknown): Promise<string | null> {
    if (!(error instanceof MetadError) || error.details['rule'] !== 'unique') return null;
    const { id, fields } = error.details;
    const hasValue = (data: object = {}): boolean =>
      (fields as string[]).every((path) =>
        isJsonEqual(valueAtPath(data, path), valueAtPath(record.data, path)),
      );
    for (const [name, other] of this.inputs) {
      if (other.kind.kind !== record.kind.kind || other.namespace !== record.namespace) continue;
      if (other.id === record.id) break;
      // The rejection names the holder only if the constraint applies within a partition key.
      const holds =
        id === undefined ? hasValue((await this.readStored(other))?.data) : other.id === id;
      if (holds) return hasValue(other.data) ? null : name;
    }
    return null;
  }

  private readonly readStored = memoizeByObject((record: DesiredRecord) =>
    readStoredRecord(this.session, record),
  );

  private addProblems(error: unknown, document: RecordDocument, record?: DesiredRecord): void {
    this.hasStaleVersion ||= error instanceof StaleVersionError;
    this.problems.push(...describeDocumentError(error, document, record));
  }

  private throwProblems(): void {
    if (this.problems.length === 0) return;
    const message = formatProblems('the input was rejected; nothing was changed', this.problems);
    const hint =
      '\nHint: --ignore-versions overwrites the stored records; add --dry-run to see the differences';
    throw new CliRejectedError(this.hasStaleVersion ? message + hint : message);
  }
}

/** Sorts records so that parents precede their children. Records of one kind keep their order. */
function sortParentsFirst(records: readonly DesiredRecord[]): DesiredRecord[] {
  const kinds = new Map(records.map(({ kind }) => [kind.kind, kind]));
  return sortKindsParentsFirst([...kinds.values()]).flatMap(({ kind }) =>
    records.filter((record) => record.kind.kind === kind),
  );
}
