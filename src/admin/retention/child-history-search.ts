import { Inject, Injectable } from '@nestjs/common';
import type { ChildHistory } from '@metad/contract';
import type { ErasureScope } from '@metad/eventsourcing';
import type { KindDeclaration } from '@metad/kinds';
import type { Logger } from '../../common/logger.js';
import { LOGGER } from '../../common/tokens.js';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { ProjectionTableReader } from '../../projection/projection-table-reader.js';

/** Maximum number of children that a reply names. */
const namedChildrenMax = 100;

interface DescendantKind {
  readonly declaration: KindDeclaration;
  /** For each key field of the ancestor, the position of its value in the descendant's id. */
  readonly positions: readonly number[];
}

/** Finds the descendants of a record that have history, which the record's erasure does not remove. */
@Injectable()
export class ChildHistorySearch {
  constructor(
    @Inject(ProjectionTableReader) private readonly tables: ProjectionTableReader | null,
    private readonly kinds: KnownKinds,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  /** Returns null if there is nothing to report. An erasure needs no database, so the search never fails. */
  async find({ namespace, kind, key }: ErasureScope): Promise<ChildHistory | null> {
    if (kind === undefined || key === undefined) return null;
    const parts = key.split('/');
    const items: { kind: string; id: string }[] = [];
    const unsearchedKinds: string[] = [];
    for (const descendant of this.descendantsOf(kind, [...parts.keys()])) {
      const name = descendant.declaration.kind;
      const ids = await this.findIds(namespace, descendant, parts);
      if (ids === null) unsearchedKinds.push(name);
      else items.push(...ids.map((id) => ({ kind: name, id })));
    }
    if (items.length === 0 && unsearchedKinds.length === 0) return null;
    const hasMore = items.length > namedChildrenMax;
    return { items: items.slice(0, namedChildrenMax), hasMore, unsearchedKinds };
  }

  private descendantsOf(kind: string, inParent: readonly number[]): DescendantKind[] {
    return this.kinds.declarations.flatMap((declaration) => {
      const { parent, key } = declaration;
      if (parent?.kind !== kind) return [];
      const positions = inParent.map((at) => key.indexOf(parent.by[at] ?? ''));
      return [{ declaration, positions }, ...this.descendantsOf(declaration.kind, positions)];
    });
  }

  /** Returns null if the history table cannot answer. */
  private async findIds(
    namespace: string,
    { declaration, positions }: DescendantKind,
    parts: readonly string[],
  ): Promise<string[] | null> {
    if (this.tables === null || declaration.history === false) return null;
    const matches = positions.map(
      (position, at) => `split_part(c.record_id, '/', ${position + 1}) = $${at + 3}`,
    );
    const text = `SELECT DISTINCT c.record_id FROM change c
      WHERE c.namespace = $1 AND c.kind = $2 AND ${matches.join(' AND ')}
      ORDER BY c.record_id LIMIT ${namedChildrenMax + 1}`;
    try {
      const values = [namespace, declaration.kind, ...parts];
      const { rows } = await this.tables.select('history', text, values);
      return rows.map((row) => String(row['record_id']));
    } catch (error) {
      this.logger.warn(
        { err: error },
        "failed to search the history for an erased record's children",
      );
      return null;
    }
  }
}
