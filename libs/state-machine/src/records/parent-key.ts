import type { JsonRecordData } from '@metad/eventsourcing';
import type { KindDeclaration } from '@metad/kinds';

/** Returns the key of the parent that a child's key fields name. */
export const parentKeyOf = ({ parent }: KindDeclaration, child: JsonRecordData): string =>
  (parent?.by ?? []).map((field) => child[field]).join('/');
