import type { KindDeclaration } from '../../index.js';
import { kindOf } from '../define-kind.js';
import type { KindDefinition } from '../kind.js';
import { KindRegistry } from '../kind-registry.js';
import { fitting } from './fitting.js';
import { readKind } from './read-kind.js';

/** A declaration as an application wrote it, whose form has been checked. Plain JSON. */
export type Written = Readonly<Record<string, unknown>>;

/** An application's kind as the cluster keeps it. */
export interface AppliedKind {
  readonly kind: string;
  readonly written: Written;
  /** Of all kinds, when this one was applied first: a later one of its name has another. */
  readonly since: number;
  /** Of all kinds, when this one changed last. */
  readonly generation: number;
  /** What it is to become, or null when it is to go: until then both must hold. */
  readonly next?: Written | null;
  /** Said of one that is to go: its records go first. */
  readonly withRecords?: boolean;
  /** Why its last change did not come about. */
  readonly refused?: RefusedChange;
}

export interface RefusedChange {
  readonly reason: string;
  /** The first records that stood in the way, and how many there were. */
  readonly records: readonly OffendingRecord[];
  readonly count: number;
}

export interface OffendingRecord {
  readonly namespace: string;
  readonly id: string;
  readonly reason: string;
}

/** What is new since an earlier generation. */
export interface KindsChange {
  readonly generation: number;
  readonly changed: readonly AppliedKind[];
  readonly removed: readonly string[];
}

/** The application's kinds of one generation, in the order in which they were first applied. */
export interface KindsState {
  readonly generation: number;
  readonly applied: readonly AppliedKind[];
}

/** The step that leads from an earlier state to this one. */
export function changeSince(before: KindsState, { generation, applied }: KindsState): KindsChange {
  const left = new Set(applied.map(({ kind }) => kind));
  return {
    generation,
    changed: applied.filter((one) => one.generation > before.generation),
    removed: before.applied.flatMap(({ kind }) => (left.has(kind) ? [] : [kind])),
  };
}

/**
 * The state that a step leads to. A kind that came back after its removal is a new one, which may
 * belong to a kind that is younger than the old one: it stands last.
 */
export function stateAfter(before: KindsState, step: KindsChange): KindsState {
  const now = new Map(step.changed.map((one) => [one.kind, one]));
  const kept = before.applied.filter(
    ({ kind, since }) => !step.removed.includes(kind) && (now.get(kind)?.since ?? since) === since,
  );
  const known = new Set(kept.map(({ kind }) => kind));
  const added = step.changed.filter(({ kind }) => !known.has(kind));
  const applied = [...kept.map((one) => now.get(one.kind) ?? one), ...added];
  return { generation: step.generation, applied };
}

/**
 * The kinds of one generation: those that the program brings and those that applications wrote. The
 * same for everybody who took the same steps, so that thousands of partitions share one.
 */
export class AppliedKinds implements KindsState {
  /** Kept by whoever uses it: else every generation that ever was would stay. */
  private lastStep: { readonly text: string; readonly kinds: WeakRef<AppliedKinds> } | null = null;

  private constructor(
    readonly registry: KindRegistry,
    /** The kinds that the program brings. */
    readonly builtIn: KindRegistry,
    readonly generation: number,
    readonly applied: readonly AppliedKind[],
  ) {}

  /** Before any was written: one for each registry, so that all that follows is shared. */
  static only(builtIn: KindRegistry): AppliedKinds {
    const known = FIRST.get(builtIn) ?? new AppliedKinds(builtIn, builtIn, 0, []);
    FIRST.set(builtIn, known);
    return known;
  }

  /** Of all kinds. */
  get declarations(): readonly KindDeclaration[] {
    return this.registry.kinds.map(({ declaration }) => declaration);
  }

  find(kind: string): AppliedKind | null {
    return this.applied.find((one) => one.kind === kind) ?? null;
  }

  /** The kinds of a state that comes after this one. */
  following(state: KindsState): AppliedKinds {
    if (state.generation === this.generation) return this;
    return this.after(JSON.stringify(changeSince(this, state)));
  }

  /** The kinds after a step (`KindsChange`, as JSON); these ones where it leads nowhere new. */
  after(text: string): AppliedKinds {
    const known = this.lastStep?.text === text ? this.lastStep.kinds.deref() : undefined;
    if (known !== undefined) return known;
    const change = JSON.parse(text) as KindsChange;
    if (change.generation <= this.generation) return this;
    const kinds = this.changed(change);
    this.lastStep = { text, kinds: new WeakRef(kinds) };
    return kinds;
  }

  /** A later program may have what was applied before: two declarations cannot both hold. */
  private mustNotBring(kind: string): void {
    if (this.builtIn.kind(kind) === null) return;
    throw new Error(
      `this program brings the kind ${kind}, which was applied to the cluster: start the program ` +
        'without it, or remove the applied one first',
    );
  }

  private changed(step: KindsChange): AppliedKinds {
    const { generation, applied } = stateAfter(this, step);
    const isNew = new Set(step.changed.map(({ kind }) => kind));
    const written = new Set(this.applied.map(({ kind }) => kind));
    const definitions = this.registry.kinds.filter(({ kind }) => !written.has(kind));
    for (const one of applied) {
      this.mustNotBring(one.kind);
      const before = isNew.has(one.kind) ? null : this.registry.kind(one.kind);
      definitions.push(before ?? definitionOf(one, definitions));
    }
    return new AppliedKinds(new KindRegistry(definitions), this.builtIn, generation, applied);
  }
}

const FIRST = new WeakMap<KindRegistry, AppliedKinds>();

/** A kind may belong to one that was applied before it. */
function definitionOf(
  { written, next }: AppliedKind,
  before: readonly KindDefinition[],
): KindDefinition {
  const others = before.map(({ declaration }) => declaration);
  const made = (one: Written): KindDefinition => kindOf(readKind(one, others));
  return fitting(made(written), next && made(next));
}
