import type { AppliedKind, AppliedKinds } from '@metad/kinds/rules';
import { DECLARATIONS } from '@metad/kinds';
import { KIND_PROJECTIONS, projectionFor } from '@metad/kinds/projections';
import { changingTableOf } from '@metad/kinds/queries';
import { orderDefinitions, projectionOf, type ProjectionDefinition } from '@metad/projection';
import type { KnownKinds } from '../consensus/known-kinds.js';
import { HistoryProjection } from './history/history.projection.js';
import type { Projected } from './projection-ports.js';

/** What every cluster has. */
export const OWN_PROJECTIONS = [...KIND_PROJECTIONS, HistoryProjection] as const;

/** The same without Nest, with the kinds and the projections that a program brings. */
export function definitionsOf(
  kinds: KnownKinds,
  projections: readonly ProjectionDefinition[] = [],
): readonly ProjectionDefinition[] {
  const own = OWN_PROJECTIONS.flatMap((type) => projectionOf(new type()) ?? []);
  return new ProjectedKinds(() => [...own, ...projections], kinds).now().definitions;
}

/** The projections of the program, and one for each kind that an application has applied. */
export class ProjectedKinds {
  private readonly made = new WeakMap<AppliedKind, ProjectionDefinition>();
  /** Of a program, whose kinds stay as they are. */
  private program: readonly ProjectionDefinition[] | null = null;
  private last: { readonly kinds: AppliedKinds; readonly projected: Projected } | null = null;

  constructor(
    /** Asked once needed: Nest's discovery is complete only after construction. */
    private readonly brought: () => readonly ProjectionDefinition[],
    private readonly known: Pick<KnownKinds, 'now'>,
  ) {}

  now(): Projected {
    const kinds = this.known.now;
    if (this.last?.kinds === kinds) return this.last.projected;
    const applied = kinds.applied.map((one) => this.definitionOf(one, kinds));
    const brought = (this.program ??= [...this.brought(), ...kindsOfProgram(kinds)]);
    // A projection of the program gives way to a kind that was applied with its name.
    const taken = new Set(applied.map(({ name }) => name));
    const left = brought.filter((one) => one.applied === undefined || !taken.has(one.name));
    const definitions = orderDefinitions([...left, ...applied]);
    const projected = { definitions, generation: kinds.generation };
    this.last = { kinds, projected };
    return projected;
  }

  private definitionOf(applied: AppliedKind, kinds: AppliedKinds): ProjectionDefinition {
    const known = this.made.get(applied);
    if (known !== undefined) return known;
    const { kind, since, generation } = applied;
    const declaration = kinds.registry.kind(kind)?.declaration;
    const projection = declaration && projectionFor(declaration, changingTableOf(declaration));
    const definition = projection && projectionOf(new projection());
    if (!definition) throw new TypeError(`the kind ${kind} is applied and has no declaration`);
    const made = { ...definition, applied: { since, generation } };
    this.made.set(applied, made);
    return made;
  }
}

/** Kinds that an application's program brings; those of every cluster have their projections. */
const kindsOfProgram = ({ builtIn }: AppliedKinds): ProjectionDefinition[] =>
  builtIn.kinds.flatMap(({ kind, declaration }) => {
    if (DECLARATIONS.some((one) => one.kind === kind)) return [];
    return projectionOf(new (projectionFor(declaration))()) ?? [];
  });
