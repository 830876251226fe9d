import { LEVEL_OF } from '@metad/contract';
import { whyGathered, type KindDefinition } from '@metad/kinds/rules';

type Declared = Pick<KindDefinition, 'declaration' | 'next'>;

const reasonOf = ({ declaration, next }: Declared): string | null =>
  whyGathered(declaration) ?? (next ? whyGathered(next.declaration) : null);

/** Returns true if the writes of a kind's current or pending declaration read their targets. */
export const needsGatheredNamespace = (kind: Declared): boolean => reasonOf(kind) !== null;

/** A rejection is replicated state, so it passes its entry's `level` and keeps the text of that level. */
export const describeSpreadNamespace = (
  kind: Declared,
  namespace: string,
  level = Infinity,
): string =>
  `the kind ${kind.declaration.kind} ${reasonOf(kind)}, which needs a gathered namespace, but ${namespace} is spread; ` +
  'set METAD_GATHERED_NAMESPACES for a new cluster, or change the layout with metad restore --gather' +
  (level < LEVEL_OF.transcripts
    ? ''
    : ' <namespaces> --keep-history; start a local cluster with --gather --change-layout');
