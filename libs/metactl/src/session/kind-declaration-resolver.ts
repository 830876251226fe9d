import { formatNameSuggestion, MetadError } from '@metad/contract';
import { findClosestName } from '@metad/foundation';
import {
  BUILT_IN_DECLARATIONS,
  findDeclaredCommand,
  lockKindDeclaration,
  type KindDeclaration,
} from '@metad/kinds';
import {
  RESERVED_MESSAGE_NAMES,
  withDefaultHistory,
  withFieldHistory,
  withRecomputedFields,
  type DefaultHistory,
  type FieldHistory,
} from '@metad/kinds/rules';
import { NoRespondersError, NotPermitted, UsageError } from '@metad/terminal/errors.js';
import type { OutputTableRow } from '../output/table.js';

const BUILT_IN: readonly KindDeclaration[] = [...BUILT_IN_DECLARATIONS, lockKindDeclaration];

export const isBuiltInKind = (kind: KindDeclaration): boolean => BUILT_IN.includes(kind);

/** Aliases of built-in kinds. For example, `shard` refers to the kind `shard-map`. */
const KINDS_BY_PART: Readonly<Record<string, string>> = {
  service: 'instance',
  shard: 'shard-map',
  route: 'routing-table',
};

export const stripPluralSuffix = (word: string): string => word.replace(/s$/, '');

/** Returns true if a word such as `shard` is an alias of a kind, and not the kind's own name. */
export const isAliasOfPart = (word: string): boolean =>
  Object.hasOwn(KINDS_BY_PART, stripPluralSuffix(word));

const builtIn = (kind: string): KindDeclaration | undefined =>
  BUILT_IN.find((one) => one.kind === kind);

/**
 * Matches the command names of user-defined record kinds and captures the kind. For example,
 * `PutGpuPool` is a command of the kind `gpu-pool`.
 */
const NAMED_AFTER = /^(?:Put|Patch|Delete|Finalize|Claim|Transfer|Release)([A-Z].*)$/;
const kindIn = (name: string): string =>
  name.replace(/(?<!^)[A-Z]/g, (letter) => `-${letter}`).toLowerCase();

/**
 * Resolves kind names to declarations. Built-in kinds are known locally; other kinds are fetched
 * from the cluster on first use and cached.
 */
export class KindDeclarationResolver {
  private readonly asked = new Map<string, Promise<KindDeclaration | null>>();
  private allApplied: Promise<readonly KindDeclaration[]> | undefined;
  private readonly byCommand = new Map<string, Promise<KindDeclaration | null>>(
    BUILT_IN.flatMap((kind) =>
      Object.keys(kind.commands).map((command) => [command, Promise.resolve(kind)] as const),
    ),
  );

  /**
   * The `ask` function sends an admin request about record kinds (such as `kind.list` or
   * `kind.show`) to any node.
   */
  constructor(private readonly ask: (verb: string, body: object) => Promise<OutputTableRow>) {}

  /**
   * Resolves a kind name, plural or alias, such as `resource`, `resources` or `service`. If it is
   * unknown, throws a `UsageError` that suggests the closest name.
   */
  async named(word: string): Promise<KindDeclaration> {
    const one = stripPluralSuffix(word);
    const found = builtIn(KINDS_BY_PART[one] ?? one) ?? (await this.applied(word));
    if (found !== null) return found;
    const meant = one === word ? null : await this.applied(one);
    if (meant !== null) return meant;
    const names = (await this.list()).map(({ kind }) => String(kind));
    const near = findClosestName(word, names);
    const hint = near === null ? `; known: ${names.join(', ')}` : formatNameSuggestion(near);
    throw new UsageError(`UNKNOWN_KIND: there is no kind ${word}${hint}`);
  }

  /**
   * Returns the declaration of the record kind that a command operates on. Returns null if the kind
   * is unknown or the user may not read kind declarations.
   */
  ofCommand(command: string): Promise<KindDeclaration | null> {
    const cached = this.byCommand.get(command);
    if (cached !== undefined) return cached;
    if (!/^[A-Z]/.test(command) || RESERVED_MESSAGE_NAMES.has(command))
      return Promise.resolve(null);
    const kind = this.searchCommand(command).catch(nullIfDenied);
    this.byCommand.set(command, kind);
    return kind;
  }

  /** The name of a declared command says nothing about its kind, even if it looks like a standard one. */
  private async searchCommand(command: string): Promise<KindDeclaration | null> {
    const [, name] = NAMED_AFTER.exec(command) ?? [];
    const named = name === undefined ? null : await this.applied(kindIn(name));
    if (named !== null && Object.hasOwn(named.commands, command)) return named;
    // A command in the server's code needs no declaration, and is retried while no node is running.
    const all = await this.listApplied().catch((error: unknown) => {
      if (error instanceof NoRespondersError) return [];
      throw error;
    });
    return all.find((kind) => findDeclaredCommand(kind, command) !== undefined) ?? named;
  }

  /** Returns the declarations of the kinds that were created with `kind apply`. */
  listApplied(): Promise<readonly KindDeclaration[]> {
    return (this.allApplied ??= this.list().then(async (items) => {
      const names = items.flatMap(({ kind, applied }) => (applied === true ? [String(kind)] : []));
      const found = await Promise.all(names.map((name) => this.applied(name)));
      return found.filter((kind) => kind !== null);
    }));
  }

  /** Returns a custom kind, or null if it is unknown or the user may not read declarations. */
  findIfPermitted(kind: string): Promise<KindDeclaration | null> {
    return this.applied(kind).catch(nullIfDenied);
  }

  /** Returns the kind with exactly this name, or null. */
  async find(kind: string): Promise<KindDeclaration | null> {
    return builtIn(kind) ?? this.applied(kind);
  }

  /** Lists the kinds of the cluster. */
  async list(): Promise<readonly OutputTableRow[]> {
    return (await this.ask('list', {}))['items'] as readonly OutputTableRow[];
  }

  private applied(kind: string): Promise<KindDeclaration | null> {
    const before = this.asked.get(kind);
    if (before !== undefined) return before;
    const asking = this.show(kind);
    this.asked.set(kind, asking);
    return asking;
  }

  private async show(kind: string): Promise<KindDeclaration | null> {
    try {
      const { declaration, fieldHistory, defaultHistory, recomputed } = await this.ask('show', {
        kind,
      });
      // A past version or an exported record may have its values from an earlier expression.
      const current = withRecomputedFields(
        declaration as KindDeclaration,
        recomputed as string[] | undefined,
      );
      return withFieldHistory(
        withDefaultHistory(current, defaultHistory as DefaultHistory | undefined),
        fieldHistory as FieldHistory | undefined,
      );
    } catch (error) {
      if (isUnknown(error)) return null;
      throw error;
    }
  }
}

function nullIfDenied(error: unknown): null {
  if (isPermissionDeniedError(error)) return null;
  throw error;
}

/**
 * Returns true if the server answered 404 (unknown kind) or 400 (invalid kind name).
 */
const isUnknown = (error: unknown): boolean =>
  error instanceof MetadError && (error.status === 404 || error.status === 400);

/**
 * Returns true if a request failed because the user lacks permission. For example, users who may
 * only send commands and queries cannot read kind declarations.
 */
export const isPermissionDeniedError = (error: unknown): boolean =>
  error instanceof NotPermitted || (error instanceof MetadError && error.status === 403);
