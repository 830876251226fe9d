import type { WatchFilter } from '@metad/kinds/queries';
import type { ChangeSelection } from '../entries/change-selection.js';

/** Returns the namespace and kind pairs whose changes can match a filter. */
export const selectionOfFilter = ({ namespace, kind, listedKinds }: WatchFilter): ChangeSelection =>
  (listedKinds ?? [kind]).map((one) => ({ namespace, kind: one }));
