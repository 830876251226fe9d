import type { CapacityUse, KindDeclaration } from '../../../declaration.js';
import { capacityUsesOf } from '../../capacity-fields.js';
import { referenceName } from '../../references/reference-names.js';
import { commonPaths } from './moved-rules.js';

/** Returns true if a change ends a use by the given field, or by the whole record if there is none. */
export function losesUse(was: KindDeclaration, is: KindDeclaration, field?: string): boolean {
  const common = commonPaths(was, is);
  const nameOf = (use: CapacityUse): string =>
    `${common(use.field ?? '')} of ${referenceName({ ...use, by: use.by.map(common) })}.${use.remainder}`;
  const kept = capacityUsesOf(is).map(nameOf);
  return capacityUsesOf(was).some((use) => use.field === field && !kept.includes(nameOf(use)));
}
