import { hashContent } from '@metad/eventsourcing';
import type { ProjectionDefinition } from '@metad/projection';
import type { KindDeclaration } from '../index.js';
import { BUILT_IN_KINDS, KindRegistry } from '../rules/index.js';
import type { TypeScriptKind } from './define-kind.js';
import type { UntypedCustomProjection } from './define-projection.js';
import { buildCustomProjection } from './build-projection.js';
import {
  withErrorPrefix,
  buildTypeScriptKind,
  type CommandLogicErrorHandler,
} from './build-kind.js';
import { validateProjections } from './validate-projections.js';
import { permanentTypeScriptOptions } from '../rules/declaration-parser/declaration-level.js';

/**
 * The kinds (record types) and projections that are compiled into a server binary, as opposed to
 * kinds that are declared at run time.
 */
export interface CompiledInKinds {
  readonly registry: KindRegistry;
  /**
   * Fingerprints, by kind name, of the record kinds in which this binary differs from an unmodified
   * metad. A fingerprint consists of the version of the kind's command logic and a hash of its
   * declaration. A node executes commands only if its fingerprints match the cluster's.
   */
  readonly fingerprint: Readonly<Record<string, string>>;
  /**
   * The application's custom projections. Unlike TypeScript kinds, they need not match the rest of the
   * cluster for this node to execute commands.
   */
  readonly projections: readonly ProjectionDefinition[];
}

/**
 * The record kinds of an unmodified metad binary: only the built-in kinds, and no custom
 * projections.
 */
export const BUILT_IN_COMPILED_KINDS: CompiledInKinds = {
  registry: BUILT_IN_KINDS,
  fingerprint: {},
  projections: [],
};

/** The fingerprint of a built-in kind that the binary omits. */
const LEFT_OUT = 'left out';

/**
 * Validates and compiles an application's TypeScript kinds and projections. A parent kind must be
 * listed before its children. Throws INVALID_ARGUMENT with all errors of the first invalid kind, or
 * with the errors of all projections.
 */
export function compileKinds(
  kinds: readonly TypeScriptKind[],
  withBuiltIn = true,
  onFailure?: CommandLogicErrorHandler,
  projections: readonly UntypedCustomProjection[] = [],
): CompiledInKinds {
  const definitions = withBuiltIn ? [...BUILT_IN_KINDS.kinds] : [];
  const leftOut = withBuiltIn
    ? []
    : BUILT_IN_KINDS.kinds.map(({ kind }) => [kind, LEFT_OUT] as const);
  const fingerprint: Record<string, string> = Object.fromEntries(leftOut);
  for (const kind of kinds) {
    const others = definitions.map(({ declaration }): KindDeclaration => declaration);
    const definition = withErrorPrefix(`kind ${kind.kind}`, () =>
      buildTypeScriptKind(kind, others, onFailure),
    );
    definitions.push(definition);
    fingerprint[kind.kind] = fingerprintOf(kind) + permanentOptionsSuffix(definition.declaration);
  }
  const declarations = definitions.map(({ declaration }): KindDeclaration => declaration);
  const written = validateProjections(projections, declarations);
  const registry = new KindRegistry(definitions);
  return { registry, fingerprint, projections: written.map(buildCustomProjection) };
}

/**
 * Computes a TypeScript kind's fingerprint. The hash covers the declaration before defaults are filled
 * in, so that a release with different defaults produces the same fingerprint.
 */
function fingerprintOf({ rules, ...written }: TypeScriptKind): string {
  const { version = 0, commands = {}, events = [], enforceMoves } = rules ?? {};
  const { high, low } = hashContent({
    written,
    commands,
    events,
    ...(enforceMoves === true && { enforceMoves }),
  });
  const digest = [high, low].map((lane) => (lane >>> 0).toString(16).padStart(8, '0')).join('');
  return `rules ${version}, declaration ${digest}`;
}

const OPTIONS_SEPARATOR = ', options ';

/** Returns the end of a fingerprint. The text is stored and must keep its form. */
function permanentOptionsSuffix(kind: KindDeclaration): string {
  const options = permanentTypeScriptOptions(kind);
  return options.length === 0 ? '' : OPTIONS_SEPARATOR + options.join('; ');
}

/** Returns the reason why the fingerprints `own` must not replace `agreed`, or null if they may. */
export function findPermanentOptionChange(
  agreed: CompiledInKinds['fingerprint'],
  own: CompiledInKinds['fingerprint'],
): string | null {
  const optionsOf = (text: string): string => text.split(OPTIONS_SEPARATOR)[1] ?? 'none';
  for (const [kind, fingerprint] of Object.entries(agreed)) {
    if (!Object.hasOwn(own, kind) || fingerprint === LEFT_OUT || own[kind] === LEFT_OUT) continue;
    const [was, is] = [optionsOf(fingerprint), optionsOf(own[kind] as string)];
    if (was === is) continue;
    return (
      `the TypeScript kind ${kind} cannot change its options from (${was}) to (${is}); ` +
      'keep the options of its first version, or define a kind with another name'
    );
  }
  return null;
}
