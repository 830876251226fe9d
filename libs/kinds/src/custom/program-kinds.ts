import { hashContent } from '@metad/eventsourcing';
import type { ProjectionDefinition } from '@metad/projection';
import type { KindDeclaration } from '../index.js';
import { KINDS, KindRegistry } from '../rules/index.js';
import type { RuledKind } from './own-kind.js';
import type { AnyProjection } from './own-projection.js';
import { projectionOfRows } from './projection-of-rows.js';
import { faultsOf, ruledKind, type OnFailure } from './ruled-kind.js';
import { readProjections } from './written-projection.js';

/** What a program knows before anybody has applied a kind. */
export interface ProgramKinds {
  readonly registry: KindRegistry;
  /**
   * What it has otherwise than `metad` itself, by kind: the version of the rules and a digest of
   * what was written. Nodes where it is not the same never decide together.
   */
  readonly fingerprint: Readonly<Record<string, string>>;
  /** Tables of its own, beside those that every kind has. They decide nothing. */
  readonly projections: readonly ProjectionDefinition[];
}

/** The kinds that every cluster has, and no others. */
export const BUILT_IN: ProgramKinds = { registry: KINDS, fingerprint: {}, projections: [] };

/**
 * The kinds of an application's own program. One may belong to one before it. Throws
 * INVALID_ARGUMENT with every fault of the first one that has any, or of all projections.
 */
export function programKinds(
  kinds: readonly RuledKind[],
  withBuiltIn = true,
  onFailure?: OnFailure,
  projections: readonly AnyProjection[] = [],
): ProgramKinds {
  const definitions = withBuiltIn ? [...KINDS.kinds] : [];
  const leftOut = withBuiltIn ? [] : KINDS.kinds.map(({ kind }) => [kind, 'left out'] as const);
  const fingerprint: Record<string, string> = Object.fromEntries(leftOut);
  for (const kind of kinds) {
    const others = definitions.map(({ declaration }): KindDeclaration => declaration);
    definitions.push(faultsOf(`kind ${kind.kind}`, () => ruledKind(kind, others, onFailure)));
    fingerprint[kind.kind] = fingerprintOf(kind);
  }
  const declarations = definitions.map(({ declaration }): KindDeclaration => declaration);
  const written = readProjections(projections, declarations);
  const registry = new KindRegistry(definitions);
  return { registry, fingerprint, projections: written.map(projectionOfRows) };
}

/** Of what was written, so that it stays the same when a later `metad` completes it otherwise. */
function fingerprintOf({ rules, ...written }: RuledKind): string {
  const { version = 0, commands = {}, events = [] } = rules ?? {};
  const { high, low } = hashContent({ written, commands, events });
  const digest = [high, low].map((lane) => (lane >>> 0).toString(16).padStart(8, '0')).join('');
  return `rules ${version}, declaration ${digest}`;
}
